internal import MartletEssentials
internal import MartletObjects
public import MartletPlacement

/// What a shard keeps of one partition that this node holds.
private struct Vnode: Sendable {
    enum Stage: Sendable, Equatable {
        case serving
        /// Its records are deleted in this batch, which is not written yet: what is read of them
        /// is there no more.
        case dropping(batch: UInt64)
    }

    var stage = Stage.serving
    /// Loads up to this token may have read what was about to be dropped.
    var staleLoads: UInt64 = 0
    /// By how much the keys with a value have become more or fewer since the start or the last
    /// flush. Those past their deadlines count until the sweeper comes.
    var keyChange = 0
    /// How many there were before that; nil until the disk has been counted.
    var keysBefore: Int?
    /// Whether these are only its share of a partition that was split.
    var isGuessed = false
    /// When they expire.
    var deadlines: DeadlineTally
    /// While the disk is being counted: `keyChange` when that began, and the deadlines that have
    /// come and gone since.
    var recount: (keyChange: Int, deadlines: DeadlineTally)?
    /// Nil unless the partition was without values at some time in this run.
    var lifetime: LifetimeBound?

    init(nowMs: UInt64) { deadlines = DeadlineTally(nowMs: nowMs) }

    /// One whose records are deleted in this batch: nothing needs no counting.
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

/// The vnodes of a shard: what is done to each, and how many keys it has. DBSIZE and INFO tell
/// that, with what was counted on the disk.
public struct Vnodes: Sendable {
    /// By partition; none before the first is needed.
    private var vnodes: [Vnode] = []
    private var areDropping = false

    // MARK: Stages

    /// All that is stored is deleted in this batch.
    mutating func dropAll(_ partitioning: Partitioning, batch: UInt64, nowMs: UInt64) {
        vnodes = Array(repeating: Vnode(droppedIn: batch, nowMs: nowMs), count: partitioning.count)
        areDropping = true
    }

    /// All that is stored of the partition is deleted in this batch.
    mutating func drop(
        _ partition: PartitionID, _ partitioning: Partitioning, batch: UInt64, nowMs: UInt64
    ) {
        open(partitioning, nowMs)
        vnodes[partition.index] = Vnode(droppedIn: batch, nowMs: nowMs)
        areDropping = true
    }

    /// - Parameter lastLoad: the token of the load that was asked for last.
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

    /// Whether the load may have read what was dropped since it was asked for.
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

    /// By how much the keys of each partition have become more or fewer; empty where nothing has
    /// changed.
    public var changes: [Int] { vnodes.map(\.keyChange) }

    /// The sum of all changes.
    public var sum: Int { vnodes.reduce(0) { $0 + $1.keyChange } }

    /// Whether it is known how many keys the partition has.
    public func hasCounted(_ partition: PartitionID) -> Bool {
        partition.index < vnodes.count && vnodes[partition.index].keysBefore != nil
            && !vnodes[partition.index].isGuessed
    }

    /// Whether keys came or went since counting began: a scan may have seen them, or not.
    public func isCountBlurred(_ partition: PartitionID) -> Bool {
        guard partition.index < vnodes.count else { return true }
        return vnodes[partition.index].recount?.keyChange != vnodes[partition.index].keyChange
    }

    /// The keys of these partitions. Those that were counted since the start speak for the others.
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

    /// True only if every value of the partition is past its deadline.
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
            vnodes[index].recount = (vnodes[index].keyChange, DeadlineTally(nowMs: nowMs))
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
