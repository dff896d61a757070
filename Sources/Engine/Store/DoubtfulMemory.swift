internal import Placement

/// Partitions of which the disk has lost records. What memory has of them would hide that from all
/// who compare, so it goes, little by little, but for what was stored since.
struct DoubtfulMemory {
    private struct Doubt {
        let partition: PartitionID
        /// What came with a later batch is not in doubt.
        let batch: UInt64
        /// How many slots of the memory are still to be looked at.
        var left: Int
    }

    private var doubts: [Doubt] = []
    /// The slot that is looked at next: the walk goes round, and each doubt sees one round of it.
    private var next = 0

    var isEmpty: Bool { doubts.isEmpty }

    /// - Parameter batch: the last one that is written.
    mutating func add(_ partition: PartitionID, upTo batch: UInt64, _ cache: ObjectCache) {
        doubts.removeAll { $0.partition == partition }
        doubts.append(Doubt(partition: partition, batch: batch, left: cache.slotCount))
    }

    mutating func split(_ split: Split) {
        doubts = doubts.flatMap { doubt in
            split.parts(of: doubt.partition).map {
                Doubt(partition: $0, batch: doubt.batch, left: doubt.left)
            }
        }
    }

    /// Looks at so many slots.
    mutating func sweep(_ steps: Int, _ partitioning: Partitioning, _ cache: inout ObjectCache) {
        guard cache.slotCount > 0 else { return doubts = [] }
        if next >= cache.slotCount { next = 0 }
        let end = min(next + steps, cache.slotCount)
        cache.removeWritten(in: next..<end) { position, batch in
            let partition = partitioning.partition(of: position)
            return doubts.contains { $0.partition == partition && batch <= $0.batch }
        }
        for place in doubts.indices { doubts[place].left -= end - next }
        doubts.removeAll { $0.left <= 0 }
        next = end
    }
}
