internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPlacement

/// Purge watermarks.
extension ReplicaStore {
    /// Tombstones of the partition are purged up to `watermarkMs`, in ms since 1970.
    mutating func advanceWatermark(
        of partition: PartitionID, to watermarkMs: UInt64, _ context: inout ShardContext
    ) {
        // The watermark may be that far already.
        guard trees.whole.advanceWatermark(of: partition, to: watermarkMs) else { return }
        context.batches.noteStore()
        passWatermark(of: partition, &context)
    }

    /// Call when the partition's watermark is not the cluster's.
    mutating func resetWatermark(of partition: PartitionID, _ context: inout ShardContext) {
        if trees.whole.resetWatermark(of: partition) { context.batches.noteStore() }
    }

    /// Makes future timestamps later than the watermark, even if the clock has gone back: an older
    /// value that is missing somewhere is taken for purged.
    func passWatermark(of partition: PartitionID, _ context: inout ShardContext) {
        let watermarkMs = trees.whole.watermarkMs(of: partition)
        if watermarkMs > 0 {
            _ = context.clock.accepts(Timestamp(wallMs: watermarkMs + 1), context.now)
        }
    }

    /// Removes values from the delta that are older than the watermark and unknown here: they were
    /// purged.
    mutating func dropPurged(of delta: inout Delta, handle: CacheHandle, _ context: ShardContext) {
        let partition = context.routing.partition(of: cache[handle].key)
        let watermarkMs = max(
            trees.whole.watermarkMs(of: partition),
            context.routing.unverified.watermarkMs(of: partition))
        // If clocks were set back, new writes may look older than the watermark.
        guard watermarkMs > 0, watermarkMs <= context.now.wallMs else { return }
        let own = copy(of: handle)
        var rest = delta.head
        // Most cells of a completed patch are this replica's own, and need no visit.
        guard
            rest.containsEvent(
                beyond: own,
                where: { $0.stamp.wallMs <= watermarkMs && !own.context.contains($0.dot) }),
            rest.forgetEntries(untilMs: watermarkMs, notIn: own.context), !delta.head.isCorrupt
        else { return }
        delta = Delta(head: rest, headRecord: rest.isPaged ? nil : rest.encoded())
    }

    /// The actors of departed members that the object's context can do without.
    static func retirableActors(in object: Object, departed: Set<NodeNumber>) -> [Actor] {
        if injected(.retiresLiveActors) { return object.allActors(of: departed) }
        return object.idleActors(of: departed)
    }
}
