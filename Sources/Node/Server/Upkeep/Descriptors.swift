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

        /// More table files than this are not worth a descriptor each: see `StorageOptions`.
        static let tableFilesMax = 1024
        static let othersMax = 1024

        init(limit: Int) {
            tableFiles = min(Self.tableFilesMax, limit / 4)
            others = min(Self.othersMax, limit / 4)
            clients = max(1, limit - tableFiles - others)
        }
    }

    let tableFilesMax: Int
    /// Connections of strangers to the peers' port.
    let strangersMax: Int
    private let allowed: Atomic<Int>

    init(_ configuration: Configuration, _ log: Log) {
        let shares = Self.shares(for: configuration.clientsMax)
        tableFilesMax = shares.tableFiles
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
        let possible = Self.shares(for: wanted).clients
        guard wanted > possible else { return nil }
        return .conflict(
            name: "maxclients",
            reason: "'maxclients' is \(wanted), but the open file limit of this process allows "
                + "only \(possible) clients (ulimit -n)")
    }

    func configure(_ configuration: Configuration) {
        let possible = Self.shares(for: configuration.clientsMax).clients
        allowed.store(min(configuration.clientsMax, possible), ordering: .relaxed)
    }

    /// Raises the limit as far as so many clients need it and the system lets us.
    private static func shares(for clients: Int) -> Shares {
        let wanted = clients + Shares.tableFilesMax + Shares.othersMax
        return Shares(limit: ProcessFacts.raiseOpenFilesLimit(to: wanted))
    }
}
