internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletPlacement
internal import MartletRecords

/// Partitions that move to or from this node: see `Transfer`.
extension ReplicaStore {
    /// Cache slots, each a miss of the processor's cache. A million take 2.5 s.
    private static let staleSweptPerTick = 4096
    /// Fewer for keys that have moved away: they only waste memory, and this sweep lasts as long
    /// as the rebalance.
    private static let movedSweptPerTick = 512

    /// Prepares for keys that this node gains.
    mutating func gain(
        _ change: Routing.Change, isStreamed: (PartitionID) -> Bool, _ context: inout ShardContext
    ) {
        let partitions = change.taken.filter(context.isOfThisShard)
        clear(partitions.filter { !isStreamed($0) }, &context)
        // This node's fallback writes may now exist only elsewhere, and it may become a fallback
        // for keys that it was a primary of.
        if change.widens || change.narrows || !partitions.isEmpty { dots.endFallbackWrites() }
        guard change.widens || !partitions.isEmpty else { return }
        dots.renewActorsAfterRelease(context.now, into: &context.effects)
    }

    /// Drops stale leftovers of partitions that this node held earlier.
    ///
    /// - Parameter isInUse: whether some of their keys are known to be cached.
    mutating func clear(
        _ partitions: [PartitionID], isInUse: Bool = false, _ context: inout ShardContext
    ) {
        guard !partitions.isEmpty else { return }
        let arcs = partitions.map(context.routing.partitioning.positions(of:))
        if isInUse || mayHoldUnownedPartitions || arcs.contains(where: cache.isUnswept) {
            cache.removeWritten(in: 0..<cache.slotCount) { position, _ in
                arcs.contains { $0.contains(position) }
            }
        }
        // A needless range deletion would force a memtable flush before SST ingestion.
        delete(partitions.filter { trees[$0, nil]?.total.count != 0 }, &context)
        resetIndexes(of: partitions, hadRecords: false, &context)
        forget(partitions, &context)
        dropBounded(partitions, &context)
    }

    private mutating func delete(_ partitions: [PartitionID], _ context: inout ShardContext) {
        resetIndexes(of: partitions, hadRecords: true, &context)
        for partition in partitions {
            context.write(RecordKey.deletion(of: partition, context.routing.partitioning))
        }
    }

    /// Deletes a key that has moved away, unless it is in use.
    mutating func cleanUp(handle: CacheHandle, _ context: inout ShardContext) {
        // Cleanup finds the key again if it is in use now.
        guard isIdle(handle), cache[handle].digest != .none,
            !context.routing.replicas(of: cache[handle].key).isStoredHere
        else { return }
        context.counters.keysCleanedUp += 1
        dots.noteLeft()
        _ = remove(handle: handle, &context)
    }

    /// Drops partitions that have moved away.
    mutating func leave(_ partitions: [PartitionID], _ context: inout ShardContext) {
        let partitions = partitions.filter(context.isOfThisShard)
        if injected(.keepsWhatIsGiven) { return }
        guard !partitions.isEmpty else { return }
        dots.noteLeft()
        delete(partitions, &context)
        forget(partitions, &context)
        dropBounded(partitions, &context)
        cache.beginSweep(of: partitions.map(context.routing.partitioning.positions(of:)))
    }

    /// An empty cluster's partitions were reassigned. Cached entries must go, or they would pass
    /// for stored if their partition came back.
    mutating func noteReassignment() {
        cache.beginSweep(of: [Position(rawValue: 0)...Position(rawValue: .max)])
    }

    /// Drops what a new topology has flushed or moved away.
    mutating func follow(_ change: Routing.Change, _ context: inout ShardContext) {
        if change.isFlush { dropFlushed(&context) }
        acceptor.dropMoved(&context)
        leave(change.given, &context)
        if !change.isMove { noteReassignment() }
    }

    /// Drops all data of this shard in one batch, after a cluster flush.
    mutating func dropFlushed(_ context: inout ShardContext) {
        let flushStamp = context.routing.flushStamp
        context.clock.pass(flushStamp)
        dropAll(&context)
        // Skip all issued epochs, but do not follow a flush timestamp from a wrong clock.
        let usedMs = min(flushStamp.wallMs, max(dots.epochCeilingMs, 1) - 1)
        dots.moveHorizon(
            pastEpochMs: usedMs, hasForgotten: false, context.now, into: &context.effects)
        let (partitioning, settings) = (context.routing.partitioning, context.settings)
        delete(partitioning.all.filter(context.isOfThisShard), &context)
        let mark = FlushMark(
            shard: settings.shard, shards: settings.shards, stamp: flushStamp.rawValue)
        context.write(.put(.meta, key: mark.key, value: mark.value))
        hints.dropAll(&context)
    }

    mutating func start(with found: FoundTrees, _ context: inout ShardContext) {
        trees.start(with: found, &context)
        mayHoldUnownedPartitions = true
        startIndexes(&context)
        startExpiryIndex(context)
    }

    /// Drops partitions that the last run stopped before dropping. Call it only once a majority has
    /// confirmed the topology, since a corrupt disk may have brought back an older one.
    mutating func dropUnownedPartitions(_ context: inout ShardContext) {
        guard mayHoldUnownedPartitions else { return }
        mayHoldUnownedPartitions = false
        let others = trees.whole.inUse.filter { !context.routing.holds($0) }
        leave(others, &context)
    }

    /// Gradually evicts keys that have moved away or that the disk has lost.
    mutating func sweepMemory(_ context: inout ShardContext) {
        // Paced work wakes the shard up to ten times between its regular ticks.
        let tick = context.now.monotonicNs / (ShardContext.tickMs * 1_000_000)
        guard exchange(&lastSweptTick, with: tick) != tick else { return }
        let partitioning = context.routing.partitioning
        if !staleEntries.isEmpty {
            staleEntries.sweep(Self.staleSweptPerTick, partitioning, &cache)
        }
        guard cache.isSweeping else { return }
        cache.sweep(Self.movedSweptPerTick) {
            !context.routing.holds(partitioning.partition(of: $0))
        }
    }
}
