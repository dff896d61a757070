internal import MartletAntiEntropy
internal import MartletPlacement
internal import MartletRecords

/// Partitions of which the disk has lost records. What memory has of them would hide that from all
/// who compare, so it goes, little by little, but for what was stored since.
struct DoubtfulMemory {
    private struct Doubt {
        let partition: PartitionID
        /// What came with a later batch is not in doubt.
        let batch: UInt64
        /// The slots that there were then. The cache may grow during the walk.
        let slots: Range<Int>
        /// How many of these are still to be looked at.
        var left: Int
    }

    private var doubts: [Doubt] = []
    /// The slot that is looked at next: the walk goes round, and each doubt sees one round of it.
    private var next = 0

    var isEmpty: Bool { doubts.isEmpty }

    /// - Parameter batch: the last one that is written.
    mutating func add(_ partition: PartitionID, upTo batch: UInt64, _ cache: ObjectCache) {
        doubts.removeAll { $0.partition == partition }
        let slots = 0..<cache.slotCount
        doubts.append(Doubt(partition: partition, batch: batch, slots: slots, left: slots.count))
    }

    mutating func split(_ split: Split) {
        doubts = doubts.flatMap { doubt in
            split.parts(of: doubt.partition).map {
                Doubt(partition: $0, batch: doubt.batch, slots: doubt.slots, left: doubt.left)
            }
        }
    }

    /// Whether an object that was cached as of `batch` may be missing on the disk.
    func contains(_ partition: PartitionID, batch: UInt64) -> Bool {
        doubts.contains { $0.partition == partition && batch <= $0.batch }
    }

    /// Looks at so many slots. A pinned slot cannot be evicted, so its doubt lasts another round.
    mutating func sweep(_ steps: Int, _ partitioning: Partitioning, _ cache: inout ObjectCache) {
        guard cache.slotCount > 0 else { return doubts = [] }
        if next >= cache.slotCount { next = 0 }
        let end = min(next + steps, cache.slotCount)
        let pinned = cache.removeWritten(in: next..<end) { position, batch in
            contains(partitioning.partition(of: position), batch: batch)
        }.map(partitioning.partition(of:))
        for place in doubts.indices {
            let isPinned = pinned.contains(doubts[place].partition)
            let slots = doubts[place].slots
            let seen = (next..<end).clamped(to: slots).count
            doubts[place].left = isPinned ? slots.count : doubts[place].left - seen
        }
        doubts.removeAll { $0.left <= 0 }
        next = end
    }
}

extension ObjectStore {
    /// The disk has lost some of the partition's records: what memory has of them would hide that.
    mutating func readAnew(_ partition: PartitionID, _ scope: Scope) {
        doubtful.add(partition, upTo: scope.batches.written, cache)
    }

    /// The object in `slot` is about to be replaced, which subtracts its mark from the trees. If
    /// its record may be one of those that were lost, the trees no longer contain that mark, and
    /// the partition has to be counted again.
    @inline(never)
    mutating func distrustMark(slot: Int, _ scope: Scope) {
        let key = cache[slot].key
        guard cache[slot].mark != .none, !cache[slot].isStandIn,
            doubtful.contains(scope.routing.partition(of: key), batch: cache[slot].batch)
        else { return }
        trees.each { $0.doubt(key.position) }
    }
}
