internal import MartletEssentials
internal import MartletObjects
public import MartletPlacement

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
    /// The change in live keys since startup or the last flush. Expired keys count until swept.
    var keyChange = 0
    /// The count before that; nil until the disk has been counted.
    var keysBefore: Int?
    /// Whether the counts are an even share of a split partition's.
    var isGuessed = false
    var deadlines: ExpiryHistogram
    /// During a count: `keyChange` at its start, and the expiry changes since.
    var recount: (keyChange: Int, deadlines: ExpiryHistogram)?
    /// Nil unless the partition was without values at some time in this run.
    var lifetime: LifetimeBound?

    init(nowMs: UInt64) { deadlines = ExpiryHistogram(nowMs: nowMs) }

    /// A vnode that this batch empties, so it needs no count.
    init(droppedIn batch: UInt64, nowMs: UInt64) {
        self.init(nowMs: nowMs)
        stage = .dropping(batch: batch)
        keysBefore = 0
    }

    mutating func noteDeadline(_ change: Int, at deadlineMs: UInt64) {
        deadlines.add(change, at: deadlineMs)
        recount?.deadlines.add(change, at: deadlineMs)
    }
}

/// The state and key counts of a shard's vnodes, for DBSIZE and INFO.
public struct Vnodes: Sendable {
    /// By partition; allocated on first use.
    private var vnodes: [Vnode] = []
    private var areDropping = false

    // MARK: Stages

    mutating func dropAll(_ partitioning: Partitioning, batch: UInt64, nowMs: UInt64) {
        vnodes = Array(repeating: Vnode(droppedIn: batch, nowMs: nowMs), count: partitioning.count)
        areDropping = true
    }

    mutating func drop(
        _ partition: PartitionID, _ partitioning: Partitioning, batch: UInt64, nowMs: UInt64
    ) {
        open(partitioning, nowMs)
        vnodes[partition.index] = Vnode(droppedIn: batch, nowMs: nowMs)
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
                part.keyChange = vnode.keyChange.share(place, of: count)
                part.keysBefore = vnode.keysBefore?.share(place, of: count)
                part.deadlines = vnode.deadlines.share(place, of: count)
                (part.isGuessed, part.recount, part.lifetime) = (true, nil, nil)
                return part
            }
        }
    }

    // MARK: Keys

    /// The change in each partition's key count; empty if nothing has changed.
    public var changes: [Int] { vnodes.map(\.keyChange) }

    /// Whether it is known how many keys the partition has.
    public func hasCounted(_ partition: PartitionID) -> Bool {
        partition.index < vnodes.count && vnodes[partition.index].keysBefore != nil
            && !vnodes[partition.index].isGuessed
    }

    /// Whether the count has changed during a scan, which may or may not have seen that.
    public func hasChangedDuringCount(_ partition: PartitionID) -> Bool {
        guard partition.index < vnodes.count else { return true }
        return vnodes[partition.index].recount?.keyChange != vnodes[partition.index].keyChange
    }

    /// The keys of these partitions. `KeyCount` extrapolates to those not yet counted.
    public func count(_ partitions: [PartitionID], nowMs: UInt64) -> KeyCount {
        var count = KeyCount(partitionsHeld: partitions.count)
        var leftMs = 0.0
        for partition in partitions where partition.index < vnodes.count {
            let vnode = vnodes[partition.index]
            let sums = vnode.deadlines.sums(nowMs: nowMs)
            count.change += vnode.keyChange
            count.expired += sums.expired
            count.expiring += sums.expiring
            leftMs += sums.leftMs
            guard let keys = vnode.keysBefore else { continue }
            count.counted += keys
            count.partitionsCounted += 1
        }
        count.leftMs = Int(min(max(leftMs, 0), Double(1 << 62)))
        return count
    }

    /// True only if every value of the partition has expired.
    func hasExpired(_ partition: PartitionID, nowMs: UInt64) -> Bool {
        partition.index < vnodes.count
            && vnodes[partition.index].lifetime?.isOver(nowMs: nowMs) ?? false
    }

    private mutating func open(_ partitioning: Partitioning, _ nowMs: UInt64) {
        guard vnodes.count != partitioning.count else { return }
        vnodes = Array(repeating: Vnode(nowMs: nowMs), count: partitioning.count)
    }

    /// - Parameter trees: as they were before this change.
    mutating func note(
        _ position: Position, _ partitioning: Partitioning, from old: Lifetime, to new: Lifetime,
        nowMs: UInt64, _ trees: borrowing Trees
    ) {
        open(partitioning, nowMs)
        let partition = partitioning.partition(of: position).index
        if old == .over, trees.hasNoValues(in: partitioning.partition(of: position)) {
            vnodes[partition].lifetime = LifetimeBound()
        }
        vnodes[partition].lifetime?.note(from: old, to: new)
        vnodes[partition].keyChange += (new == .over ? 0 : 1) - (old == .over ? 0 : 1)
        if case .until(let deadlineMs) = old { vnodes[partition].noteDeadline(-1, at: deadlineMs) }
        if case .until(let deadlineMs) = new { vnodes[partition].noteDeadline(1, at: deadlineMs) }
    }

    /// - Parameter found: see `ShardEvent.counted`.
    mutating func recount(
        _ partition: PartitionID, _ partitioning: Partitioning, _ found: KeyCensus?, nowMs: UInt64
    ) {
        open(partitioning, nowMs)
        let index = partition.index
        guard let found else {
            vnodes[index].recount = (vnodes[index].keyChange, ExpiryHistogram(nowMs: nowMs))
            return
        }
        // The partition may have been dropped during the count.
        guard let meanwhile = vnodes[index].recount.take() else { return }
        vnodes[index].keysBefore = found.live - meanwhile.keyChange
        vnodes[index].isGuessed = false
        vnodes[index].deadlines = found.deadlines
        vnodes[index].deadlines.add(meanwhile.deadlines)
    }
}
