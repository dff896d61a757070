internal import MartletAntiEntropy
internal import MartletPlacement
internal import MartletRecords

/// Partitions of which the disk has lost records. Cached copies would hide the loss from
/// anti-entropy, so they are evicted gradually, except those stored since.
struct StaleEntries {
    private struct Loss {
        let partition: PartitionID
        /// Entries stored by a later batch are not affected.
        let batch: UInt64
        /// The slots at the time of the loss. The cache may grow during the sweep.
        let slots: Range<Int>
        /// How many of them are left to visit.
        var left: Int
    }

    private var losses: [Loss] = []
    /// The next slot. The sweep wraps around, and each loss gets one full round.
    private var next = 0

    var isEmpty: Bool { losses.isEmpty }

    /// - Parameter batch: the last written batch.
    mutating func add(_ partition: PartitionID, upTo batch: UInt64, _ cache: ObjectCache) {
        losses.removeAll { $0.partition == partition }
        let slots = 0..<cache.slotCount
        losses.append(Loss(partition: partition, batch: batch, slots: slots, left: slots.count))
    }

    mutating func split(_ split: Split) {
        losses = losses.flatMap { loss in
            split.parts(of: loss.partition).map {
                Loss(partition: $0, batch: loss.batch, slots: loss.slots, left: loss.left)
            }
        }
    }

    /// Whether an object that was cached as of `batch` may be missing on the disk.
    func contains(_ partition: PartitionID, batch: UInt64) -> Bool {
        losses.contains { $0.partition == partition && batch <= $0.batch }
    }

    /// Visits this many entries. A pinned one cannot be evicted, so its partition gets another
    /// round.
    mutating func sweep(_ steps: Int, _ partitioning: Partitioning, _ cache: inout ObjectCache) {
        guard cache.slotCount > 0 else { return losses = [] }
        if next >= cache.slotCount { next = 0 }
        let end = min(next + steps, cache.slotCount)
        let pinned = cache.removeWritten(in: next..<end) { position, batch in
            contains(partitioning.partition(of: position), batch: batch)
        }.map(partitioning.partition(of:))
        for place in losses.indices {
            let isPinned = pinned.contains(losses[place].partition)
            let slots = losses[place].slots
            let seen = (next..<end).clamped(to: slots).count
            losses[place].left = isPinned ? slots.count : losses[place].left - seen
        }
        losses.removeAll { $0.left <= 0 }
        next = end
    }
}

extension ReplicaStore {
    /// The disk has lost records of the partition, which the cache would hide.
    mutating func noteRecordsLost(_ partition: PartitionID, _ context: inout ShardContext) {
        resetIndexes(of: [partition], hadRecords: true, &context)
        staleEntries.add(partition, upTo: context.batches.written, cache)
        accounts.invalidate(partition)
    }

    /// The object in `handle` is about to be replaced, which subtracts its digest from the trees.
    /// If its record may be one of those that were lost, the trees no longer contain that digest,
    /// and the partition has to be counted again.
    @inline(never)
    mutating func distrustDigest(handle: CacheHandle, _ context: ShardContext) {
        let key = cache[handle].key
        guard cache[handle].digest != .none, !cache[handle].isFallback,
            staleEntries.contains(context.routing.partition(of: key), batch: cache[handle].batch)
        else { return }
        trees.each { $0.invalidate(key.position) }
    }
}
