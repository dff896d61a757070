internal import MartletAccessControl
internal import MartletAdmin
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// The admin port of a node, from before its data is opened to its end.
///
/// Opening may take long: the log is read anew, other members are asked. Whoever watches over the
/// process must see meanwhile that it lives, and how far it is.
final class AdminPort: Sendable {
    /// Made here because the port opens before the rest of the node.
    let access: NodeAccess
    private let backend: Mutex<any AdminBackend>
    private let start: StartingNode
    private let server = Mutex<HTTPServer?>(nil)

    init(
        on socket: ListeningSocket, _ tls: NodeTLS, _ store: ConfigurationStore, _ log: Log
    ) throws(StartFailure) {
        start = StartingNode(dataDirectory: store.current.dataDirectory)
        backend = Mutex(start)
        do throws(PlatformError) {
            access = try NodeAccess(store, log)
        } catch {
            throw StartFailure("'audit-log': \(error)")
        }
        let logins = LoginGuard()
        do throws(PlatformError) {
            let acceptor: @Sendable () -> TLSAcceptor? = {
                tls.mode == .no ? nil : tls.acceptor(for: .admin)
            }
            let server = try HTTPServer(on: socket, probes: AdminRouter.probes, tls: acceptor) {
                [unowned self] request in
                if let refusal = tls.refusal(of: request) { return refusal }
                let backend = backend.withLock { $0 }
                let router = AdminRouter(
                    backend: backend, configuration: store, logins: logins,
                    users: access.sessionState.users.current,
                    audit: access.audit, log: log)
                return router.respond(to: request)
            }
            self.server.withLock { $0 = server }
        } catch {
            throw StartFailure(error.description)
        }
    }

    /// Says what the start is at.
    func note(_ step: StartingNode.Step) { start.note(step) }

    var startProgress: String? { start.unreadiness }

    /// From now on the node answers for itself.
    func serve(_ node: any AdminBackend) { backend.withLock { $0 = node } }

    func stop() {
        let server = server.withLock { server in
            defer { server = nil }
            return server
        }
        server?.stop()
    }
}

/// A node that does not serve yet: all that it answers is how far it is.
final class StartingNode: AdminBackend {
    enum Step: Equatable {
        case openingStorage
        case restoring
        case joining
        case waitingToJoin(reason: String)
        case startingShards
    }

    private let dataDirectory: String
    private let step = Mutex(Step.openingStorage)

    init(dataDirectory: String) { self.dataDirectory = dataDirectory }

    func note(_ step: Step) { self.step.withLock { $0 = step } }

    var unreadiness: String? { "the node is starting: \(progress)" }
    var reasonToAvoid: String? { unreadiness }

    private var progress: String {
        switch step.withLock({ $0 }) {
        case .openingStorage:
            guard let log = LogProgress.current(of: dataDirectory) else {
                return "opening the database"
            }
            return "replaying the write-ahead log, \(log.readBytes >> 20) of \(log.bytes >> 20) MiB"
        case .restoring: return "restoring the backup"
        case .joining: return "joining the cluster"
        case .waitingToJoin(let reason): return "waiting to join its cluster: \(reason)"
        case .startingShards: return "starting the shards"
        }
    }

    private var refusal: AdminError { .unavailable(unreadiness ?? "") }

    func status() throws(AdminError) -> StatusReport { throw refusal }
    func ring() throws(AdminError) -> RingReport { throw refusal }
    func statistics() throws(AdminError) -> StatisticsReport { throw refusal }
    func regions() throws(AdminError) -> RegionReport { throw refusal }
    func changeRegions(_: RegionChange) throws(AdminError) -> TransferReport { throw refusal }
    func hints() throws(AdminError) -> HintReport { throw refusal }
    func indexes() throws(AdminError) -> [IndexReport] { throw refusal }
    func repair(listsPartitions: Bool) throws(AdminError) -> RepairReport { throw refusal }
    func compareNow(_ order: RepairOrder) throws(AdminError) -> RepairReport { throw refusal }
    func keyspaces() throws(AdminError) -> KeyspaceReport { throw refusal }
    func transfers() throws(AdminError) -> TransferReport { throw refusal }
    func plan() throws(AdminError) -> TransferReport { throw refusal }
    func preview(_ dryRun: DryRun) throws(AdminError) -> TransferReport { throw refusal }
    func leave(_ words: [String]) throws(AdminError) -> TransferReport { throw refusal }
    func backup(operation: Int?) throws(AdminError) -> BackupReport { throw refusal }
    func beginBackup(_ order: BackupOrder) throws(AdminError) -> BackupReport { throw refusal }
    func stopBackup(operation: Int?) throws(AdminError) -> BackupReport { throw refusal }
    func upgrade() throws(AdminError) -> UpgradeReport { throw refusal }
    func finalizeUpgrade() throws(AdminError) -> UpgradeReport { throw refusal }
    func explain(key: [UInt8], in _: Database) throws(AdminError) -> KeyReport { throw refusal }
    func metrics() throws(AdminError) -> [Metric] { throw refusal }
    func runKeysCommand(_: [[UInt8]], as _: User) throws(AdminError) -> Reply { throw refusal }

    func setKeyspace(
        prefix: [UInt8], _ quorums: Quorums, n: Keyspace.Replicas?, mode: Keyspace.Mode?,
        atomicity: Keyspace.AtomicitySetting?, scope: Keyspace.ScopeSetting?
    ) throws(AdminError) -> KeyspaceReport { throw refusal }

    func setBound(_ update: SizeBound.Update, after change: TopologyChange?) throws(AdminError)
        -> KeyspaceReport
    {
        throw refusal
    }

    func setChangePolicy(_ policy: ChangeStream.Policy) throws(AdminError) -> KeyspaceReport {
        throw refusal
    }

    func unsetKeyspace(prefix: [UInt8]) throws(AdminError) -> KeyspaceReport { throw refusal }

    func setDatabase(_ database: Database, isLinearizable: Bool) throws(AdminError)
        -> KeyspaceReport
    {
        throw refusal
    }

    func split(into partitions: Int) throws(AdminError) -> TransferReport { throw refusal }

    func replicate(_ n: Int) throws(AdminError) -> TransferReport { throw refusal }

    func weigh(
        _ word: String, weight: Int
    ) throws(AdminError) -> TransferReport { throw refusal }

    func rezone(_ word: String, zone: String) throws(AdminError) -> TransferReport { throw refusal }

    func replace(
        _ lost: String, by heir: String
    ) throws(AdminError) -> TransferReport { throw refusal }

    func steer(
        _ order: MovePlan.Order, plan: UInt64?
    ) throws(AdminError) -> TransferReport { throw refusal }

    func planRemoval(
        _ removal: Removal, of words: [String]
    ) throws(AdminError) -> RemovalReport { throw refusal }

    func remove(
        _ removal: Removal, _ words: [String]
    ) throws(AdminError) -> RemovalReport { throw refusal }
}
