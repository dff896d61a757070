internal import MartletLogging
internal import MartletPlatform
internal import MartletSettings
internal import Synchronization

/// Shares out what the system lets the process open, so that no crowd of clients takes what the
/// node needs for itself: a log that cannot be rotated ends it. Any thread.
final class Descriptors: Sendable {
    /// What there is for whom.
    struct Shares: Equatable {
        /// Table files that the storage engine keeps open.
        let tableFiles: Int
        /// Logs, peers, admins, and what is open only for a moment.
        let others: Int
        /// The rest.
        let clients: Int

        /// What table files get even if clients then have too few.
        private static let tableFilesMin = 1024
        private static let othersMax = 1024

        /// - Parameter wanted: how many clients are to be served.
        init(limit: Int, clients wanted: Int) {
            others = min(Self.othersMax, limit / 4)
            tableFiles = min(limit / 4, max(Self.tableFilesMin, limit - others - wanted))
            clients = max(1, limit - tableFiles - others)
        }
    }

    /// Enough for ten terabytes in table files of the default size.
    private static let limitMax = 1 << 20

    let tableFilesMax: Int
    /// Connections of strangers to the peers' port.
    let strangersMax: Int
    private let possibleClients: Int
    private let allowed: Atomic<Int>

    init(_ configuration: Configuration, _ log: Log) {
        let limit = ProcessFacts.raiseOpenFilesLimit(
            to: max(Self.limitMax, 2 * configuration.clientsMax))
        let shares = Shares(limit: limit, clients: configuration.clientsMax)
        (tableFilesMax, possibleClients) = (shares.tableFiles, shares.clients)
        strangersMax = shares.others / 4
        allowed = Atomic(min(configuration.clientsMax, shares.clients))
        guard clientsMax < configuration.clientsMax else { return }
        log.warn(
            "the open file limit allows fewer clients than maxclients",
            [
                "clients_max": .integer(clientsMax),
                "maxclients": .integer(configuration.clientsMax),
            ])
    }

    /// How many clients may be connected: `maxclients`, where there is room for them.
    var clientsMax: Int { allowed.load(ordering: .relaxed) }

    /// Why there cannot be so many clients; nil when there can.
    func refusal(of configuration: Configuration) -> ConfigurationError? {
        let wanted = configuration.clientsMax
        guard wanted > possibleClients else { return nil }
        return .conflict(
            name: "maxclients",
            reason: "'maxclients' is \(wanted), but the open file limit of this process allows "
                + "only \(possibleClients) clients (ulimit -n)")
    }

    func configure(_ configuration: Configuration) {
        allowed.store(min(configuration.clientsMax, possibleClients), ordering: .relaxed)
    }

}
