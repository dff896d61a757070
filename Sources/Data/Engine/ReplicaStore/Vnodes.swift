internal import MartletEssentials
internal import MartletObjects
public import MartletPlacement
internal import MartletRecords

/// What a shard keeps of one partition that this node holds.
private struct Vnode: Sendable {
    enum Stage: Sendable, Equatable {
        case serving
        /// This unwritten batch deletes its records, so reads return stale data.
        case dropping(batch: UInt64)
    }

    var stage = Stage.serving
    /// Loads up to this token may have read dropped records.
    var staleLoads: UInt64 = 0
    var keys = VnodeKeys(isEmpty: false)
    /// Nil unless the partition was without values at some time in this run.
    var lifetime: LifetimeBound?

    init() {}

    /// A vnode that this batch empties.
    init(droppedIn batch: UInt64) {
        stage = .dropping(batch: batch)
        keys = VnodeKeys(isEmpty: true)
    }
}

/// The state and key counts of a shard's vnodes, for DBSIZE and INFO.
public struct Vnodes: Sendable {
    /// By partition; allocated on first use.
    private var vnodes: [Vnode] = []
    private var areDropping = false

    // MARK: Stages

    mutating func dropAll(_ partitioning: Partitioning, batch: UInt64) {
        vnodes = Array(repeating: Vnode(droppedIn: batch), count: partitioning.count)
        areDropping = true
    }

    mutating func drop(_ partition: PartitionID, _ partitioning: Partitioning, batch: UInt64) {
        open(partitioning)
        vnodes[partition.index] = Vnode(droppedIn: batch)
        areDropping = true
    }

    /// - Parameter lastLoad: the token of the latest load.
    mutating func noteWritten(_ batch: UInt64, lastLoad: UInt64) {
        guard areDropping else { return }
        areDropping = false
        for index in vnodes.indices {
            guard case .dropping(let dropBatch) = vnodes[index].stage else { continue }
            guard dropBatch <= batch else {
                areDropping = true
                continue
            }
            vnodes[index].stage = .serving
            vnodes[index].staleLoads = lastLoad
        }
    }

    /// Whether the load may have read records that were dropped after it began.
    func isStale(_ load: UInt64, of partition: PartitionID) -> Bool {
        guard partition.index < vnodes.count else { return false }
        let vnode = vnodes[partition.index]
        return vnode.stage != .serving || load <= vnode.staleLoads
    }

    /// Parts share their partition's keys evenly, until they are counted.
    mutating func split(_ split: Split) {
        let count = split.partCount
        vnodes = vnodes.flatMap { vnode in
            (0..<count).map { place in
                var part = vnode
                (part.keys, part.lifetime) = (vnode.keys.share(place, of: count), nil)
                return part
            }
        }
    }

    // MARK: Keys

    private func keys(of partition: PartitionID) -> VnodeKeys {
        partition.index < vnodes.count ? vnodes[partition.index].keys : VnodeKeys(isEmpty: false)
    }

    /// The change in each partition's key count; empty if nothing has changed.
    public var changes: [Int] { vnodes.map(\.keys.change) }

    /// Whether it is known how many keys the partition has.
    public func hasCounted(_ partition: PartitionID) -> Bool {
        keys(of: partition).isCounted && !keys(of: partition).isGuessed
    }

    /// Whether the count has changed during a scan, which may or may not have seen that.
    public func hasChangedDuringCount(_ partition: PartitionID) -> Bool {
        keys(of: partition).hasChangedDuringCount
    }

    /// The keys of these partitions. `KeyCount` extrapolates to those not yet counted.
    public func count(_ partitions: [PartitionID], nowMs: UInt64) -> KeyCount {
        var count = KeyCount(partitionsHeld: partitions.count)
        for partition in partitions { keys(of: partition).add(to: &count, nowMs: nowMs) }
        return count
    }

    /// False only if the partition has no value in the database.
    func mayHaveKeys(in partition: PartitionID, of database: Database) -> Bool {
        keys(of: partition).mayHaveKeys(in: database)
    }

    /// True only if every value of the partition has expired.
    func hasExpired(_ partition: PartitionID, nowMs: UInt64) -> Bool {
        partition.index < vnodes.count
            && vnodes[partition.index].lifetime?.isOver(nowMs: nowMs) ?? false
    }

    private mutating func open(_ partitioning: Partitioning) {
        guard vnodes.count != partitioning.count else { return }
        vnodes = Array(repeating: Vnode(), count: partitioning.count)
    }

    /// - Parameter trees: as they were before this change.
    mutating func note(
        _ key: ObjectKey, _ partitioning: Partitioning, from old: Lifetime, to new: Lifetime,
        nowMs: UInt64, _ trees: borrowing Trees
    ) {
        open(partitioning)
        let partition = partitioning.partition(of: key.position)
        if old == .over, trees.hasNoValues(in: partition) {
            vnodes[partition.index].lifetime = LifetimeBound()
        }
        vnodes[partition.index].lifetime?.note(from: old, to: new)
        vnodes[partition.index].keys.note(from: old, to: new, in: key.database, nowMs: nowMs)
    }

    /// - Parameter found: see `ShardEvent.counted`.
    mutating func recount(
        _ partition: PartitionID, _ partitioning: Partitioning, _ found: KeyCensus?, nowMs: UInt64
    ) {
        open(partitioning)
        guard let found else { return vnodes[partition.index].keys.beginCount(nowMs: nowMs) }
        vnodes[partition.index].keys.finishCount(found, nowMs: nowMs)
    }
}
