internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement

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

    /// Nil unless the partition was without values at some time in this run.
    var lifetime: LifetimeBound?

    init() {}

    /// A vnode that this batch empties.
    init(droppedIn batch: UInt64) {
        stage = .dropping(batch: batch)

    }
}

/// The state of a shard's vnodes.
struct Vnodes: Sendable {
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

    mutating func split(_ split: Split) {
        vnodes = vnodes.flatMap { vnode in
            var part = vnode
            part.lifetime = nil
            return repeatElement(part, count: split.partCount)
        }
    }

    // MARK: Lifetimes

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
        at position: Position, _ partitioning: Partitioning, from old: Lifetime, to new: Lifetime,
        _ trees: borrowing Trees
    ) {
        open(partitioning)
        let partition = partitioning.partition(of: position)
        if old == .over, trees.hasNoValues(in: partition) {
            vnodes[partition.index].lifetime = LifetimeBound()
        }
        vnodes[partition.index].lifetime?.note(from: old, to: new)
    }

    /// The partition gets values past the store.
    mutating func forgetLifetime(of partition: PartitionID) {
        if partition.index < vnodes.count { vnodes[partition.index].lifetime = nil }
    }
}
