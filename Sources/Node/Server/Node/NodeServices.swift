internal import MartletAdmin
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSearch
internal import MartletSessions
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// What a node opens before it knows its cluster.
struct NodeResources {
    let configuration: ConfigurationStore
    let log: Log
    let storage: RocksDBStorage
    let descriptors: Descriptors
    let tls: NodeTLS
    let access: NodeAccess
}

/// What all parts of a node share, from any thread. Made once, before the first connection.
final class NodeServices: Sendable {
    let configuration: ConfigurationStore
    let log: Log
    let database: RocksDBStorage
    var storage: any StorageEngine { database }
    let nodeID: UniqueID
    let startedAt: Now
    let hosts: [ShardHost]
    let mailboxes: [Mailbox<ShardMessage>]
    let committer: Committer
    let lateWriters: [LateWriter]
    /// Reads that would block a loop, scans, and other work with the disk.
    let workers: WorkerPool
    /// For scans and sweeps that no client waits for.
    let backgroundWorkers: WorkerPool
    /// For the pages of cluster-wide jobs, which must not delay maintenance.
    let jobWorkers: WorkerPool
    /// For the queries of indexes, which clients wait for.
    let queryWorkers: WorkerPool
    let indexes: NodeIndexes
    /// Puts in table files, one at a time. All writes wait for it, so it gives way to nobody.
    let ingestWorker = WorkerPool(name: "ingest", threads: 1, queueMax: 4096)
    let soleCopies = SoleCopyGuard()
    /// Set before the shards start.
    let backups = Mutex<BackupKeeper?>(nil)
    let snapshots = Mutex<SnapshotKeeper?>(nil)
    let descriptors: Descriptors
    let tls: NodeTLS
    let clients = ClientRegistry()
    let logins = LoginGuard()
    let access: NodeAccess
    let scripts: ScriptStorage
    let scriptWriter = WorkerPool(name: "scripts", threads: 1, queueMax: 16_384)
    /// Of the last `SAVE`, or of the start.
    let lastSaveSeconds: Atomic<UInt64>
    let keyEvents: KeyEventSetting
    let sentinel: Sentinel
    let statisticsBase = StatisticsBase()
    let reachability: Reachability
    let events: EventLog
    let addresses: PeerAddresses
    let wanSchedule = SharedWANSchedule()
    /// The time that the members agree on: what all that has to do with data goes by.
    let clock: SharedClock
    /// Partitions rewritten because the disk was nearly full.
    let reclaims = Atomic<UInt64>(0)
    /// Partitions that this node does not serve because they are unverified.
    let gaps = Atomic<Int>(0)
    /// Those of them that wait for an operator: see `MaintenanceStatus.undecidedPartitions`.
    let undecidedPartitions = Atomic<Int>(0)
    /// Starts of this data directory after a run that had not ended in order.
    let uncleanStarts: UInt64
    /// Whether this start is one of them.
    let wasUnclean: Bool
    /// Whether the cluster was below the lowest feature level at this start: see `Migration`.
    let isMigrating: Bool
    let directoryLevelAtStart: FeatureLevel
    /// Ends the process with one line: an operating error that nobody can go on after.
    let fail: @Sendable (String) -> Never
    /// Asks the whole node to stop in order.
    let requestStop: @Sendable () -> Void = { Lifecycle.shared.requestStop() }

    /// As the ring was cut at the start.
    private let partitioning: Partitioning

    let lives: PeerLives
    let rollbacks: RollbackWatch
    /// One thread, so that a later state is stored later.
    let sequenceWriter = WorkerPool(name: "sequences", threads: 1, queueMax: 1)
    let founding: Founding

    /// What actor epochs may reach to without another record on the disk; see `EpochCeiling`.
    let epochCeiling: EpochCeiling

    init(
        _ resources: NodeResources, past: DirectoryHistory, topology: Topology,
        addresses: PeerAddresses, startedAt: Now, hosts: [ShardHost]
    ) {
        let (storage, log) = (resources.storage, resources.log)
        let mailboxes = hosts.map { host in
            Mailbox<ShardMessage>(loop: host.loop) { messages in
                host.assumeIsolated { $0.shard?.receive(&messages, host: $0) }
            }
        }
        let fail: @Sendable (String) -> Never = { reason in
            log.error("fatal error: the node is exiting", ["reason": .text(reason)])
            StandardError.write("martlet: \(reason.printable)\n")
            ProcessExit.now(status: 1)
        }
        (configuration, self.log, database) = (resources.configuration, log, storage)
        (descriptors, tls, access) = (resources.descriptors, resources.tls, resources.access)
        scripts = ScriptStorage(
            of: access.sessionState, storage: storage, writer: scriptWriter, log: log)
        scripts.load()
        keyEvents = KeyEventSetting(configuration, storage: storage, log: log)
        sentinel = Sentinel(configuration.current)
        lastSaveSeconds = Atomic(startedAt.wallMs / 1000)
        partitioning = topology.partitioning
        nodeID = past.nodeID
        uncleanStarts = past.uncleanStarts
        (wasUnclean, isMigrating) = (past.wasUnclean, topology.featureLevel < .lowest)
        // Joining or founding has raised the directory since `past` was read.
        directoryLevelAtStart = max(past.directoryLevel, topology.featureLevel)
        lives = PeerLives(
            life: past.life, previousLife: past.previousLife, pastLives: past.pastLives,
            meetings: past.meetings)
        rollbacks = RollbackWatch(ownEnds: past.runEnds, peers: past.peerSequences)
        founding = Founding(isAsked: configuration.current.isFounding)
        reachability = Reachability(
            shards: hosts.count, topology: topology, founding: founding)
        events = EventLog(startingIn: topology, past)
        self.addresses = addresses
        self.startedAt = startedAt
        access.sessionState.users.follow(topology)
        clock = SharedClock(startedAt)
        self.hosts = hosts
        self.mailboxes = mailboxes
        epochCeiling = past.ceiling
        self.fail = fail
        let failed: @Sendable (StorageError) -> Void = { fail($0.description) }
        committer = Committer(
            storage: storage, shards: hosts.count,
            durable: { mailboxes[$0].send(.durable($1)) }, failed: failed)
        lateWriters = hosts.indices.map {
            LateWriter(storage: storage, name: "late-writer-\($0)", failed: failed)
        }
        workers = WorkerPool(
            name: "storage-io", threads: LoadTurns.workers, queueMax: 16_384)
        backgroundWorkers = WorkerPool(
            name: "background-io", threads: 2, queueMax: 4096, isBackground: true)
        jobWorkers = WorkerPool(
            name: "jobs", threads: min(hosts.count, 4), queueMax: 256, isBackground: true)
        queryWorkers = WorkerPool(name: "queries", threads: max(hosts.count, 2), queueMax: 4096)
        var limits = QueryLimits()
        limits.cachedSizeMax = storage.options.blockCacheBytes / 2
        indexes = NodeIndexes(
            RocksDBIndexes(storage: storage) { [reachability] in
                log.error("an index cannot be read", ["reason": .describing($0)])
                reachability.noteDamage(nowNs: SystemClock.monotonicNs())
            }, limits: limits)
    }

    var shardCount: Int { hosts.count }

    /// The shard that owns a position, however often partitions are split.
    func shard(of position: Position) -> Int {
        partitioning.shard(of: position, among: hosts.count)
    }

    /// Nil for a name that no partition of this cluster can have.
    func shard(of name: PartitionName) -> Int? {
        partitioning.meaning(of: name).map { $1.shard(of: $0, among: hosts.count) }
    }

    /// Whether peers are to be read from: not while what they write piles up for a disk that lags.
    var acceptsPeerWrites: Bool { !lateWriters.contains { $0.isFull } }

    /// Lets go of what takes long to free, since it has very many parts: not on a loop.
    func discard(_ value: some Sendable) {
        _ = backgroundWorkers.submit { withExtendedLifetime(value) {} }
    }

    /// Says that the disk has given something damaged, or not at all.
    func noteDamage(_ what: String, _ error: StorageError) {
        log.error(what, ["reason": .describing(error)])
        reachability.noteDamage(nowNs: SystemClock.monotonicNs())
    }

    /// Runs `collect` on every shard's loop and hands all results, in the order of shards, to
    /// `done` on the loop of shard `origin`.
    func gather<Result: Sendable>(
        origin: Int, _ collect: @escaping @Sendable (Shard) -> Result,
        done: @escaping @Sendable (isolated ShardHost, [Result]) -> Void
    ) {
        let gathered = Mutex<[Int: Result]>([:])
        let box = SharedBox(gathered)
        let mailboxes = mailboxes
        let count = hosts.count
        for index in hosts.indices {
            mailboxes[index].send(
                .call { host in
                    guard let shard = host.shard else { return }
                    let result = collect(shard)
                    let all: [Result]? = box.value.withLock { results in
                        results[index] = result
                        guard results.count == count else { return nil }
                        return (0..<count).compactMap { results[$0] }
                    }
                    guard let all else { return }
                    mailboxes[origin].send(.call { done($0, all) })
                })
        }
    }
}

/// Lets closures share what cannot be copied.
private final class SharedBox<Value: Sendable & ~Copyable>: Sendable {
    let value: Value

    init(_ value: consuming Value) { self.value = value }
}
