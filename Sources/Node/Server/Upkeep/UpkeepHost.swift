internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRecords
internal import MartletSearch
internal import MartletSettings
internal import MartletStorage

/// What the node's upkeep asks of a shard.
protocol UpkeepHost: AnyObject {
    var loop: EventLoop { get }
    var topology: Topology { get }

    /// A pause of background work, longer when clients would notice it.
    func lengthened(pauseMs: UInt64) -> UInt64
}

/// What the node's upkeep uses of the node, from any thread.
protocol UpkeepServices: AnyObject, Sendable {
    var configuration: ConfigurationStore { get }
    var log: Log { get }
    var nodeID: UniqueID { get }
    var storage: any StorageEngine { get }
    var indexes: NodeIndexes { get }
    var clock: SharedClock { get }
    var reachability: Reachability { get }
    /// Whether no partition is withheld as unverified.
    var isVerified: Bool { get }
    var epochCeiling: EpochCeiling { get }
    var workers: WorkerPool { get }
    var backgroundWorkers: WorkerPool { get }
    var fail: @Sendable (String) -> Never { get }
    /// Bytes a second that background work may read or write now, of all shards. Waits for them.
    func leaseBackgroundRate() -> Int

    /// Runs `work` on the loop of the shard that has the position.
    func run(at position: Position, _ work: @escaping @Sendable (any UpkeepHost) -> Void)
    /// Says that the disk has given something damaged, or not at all.
    func noteDamage(_ what: String, _ error: StorageError)
    /// Has the other replicas give back what the disk has lost: see `ShardEvent.corruptionFound`.
    /// Returns a time of the shards' clocks before which none has begun with it; nil where some
    /// loop is too busy to answer. Waits for them.
    func heal(_ arcs: [ClosedRange<Position>], keys: [ObjectKey]) -> UInt64?
    /// Those of these arcs of the ring of which that is done. Waits for the shards.
    ///
    /// - Parameter arcs: each of one partition, or of the parts of one.
    func whole(among arcs: [ClosedRange<Position>], sinceNs: UInt64) -> Set<ClosedRange<Position>>
    /// The stamp of the last `FLUSHALL` whose deletions all shards have written; nil where some
    /// loop is too busy to answer. Waits for them.
    func writtenFlushStamp() -> UInt64?
    /// The node goes on under new actors, since it is about to forget records. False where some
    /// loop is too busy to answer. Waits for them.
    func renewActors() -> Bool
    /// A partition's space was got back.
    func noteReclaim()
    /// The keys with a value in each partition, by shard.
    func countValues(done: @escaping @Sendable (any UpkeepHost, [[Int]]) -> Void)
}
