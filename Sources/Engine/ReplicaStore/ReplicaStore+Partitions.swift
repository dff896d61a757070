internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletPlacement
internal import MartletRecords

/// Partitions that move to or from this node: see `Transfer`.
extension ReplicaStore {
    /// Slots: a tenth of a millisecond, which clients do not notice. A million take 2.5 s.
    private static let sweptPerTick = 4096

    /// Prepares for keys that this node gains.
    mutating func gain(
        _ change: Routing.Change, isStreamed: (PartitionID) -> Bool, _ context: inout ShardContext
    ) {
        let partitions = change.taken.filter(context.isOfThisShard)
        clear(partitions.filter { !isStreamed($0) }, &context)
        // What it has written there without a primary may lie elsewhere only; and it may stand
        // in for what it was a primary of.
        if change.widens || change.narrows || !partitions.isEmpty { dots.endFallbackWrites() }
        guard change.widens || !partitions.isEmpty else { return }
        dots.beginAgain(context.now, into: &context.effects)
    }

    /// Drops what may be left of partitions from an earlier time: it was not kept up to date since.
    ///
    /// - Parameter isInUse: whether some of it is in memory in any case.
    mutating func clear(
        _ partitions: [PartitionID], isInUse: Bool = false, _ context: inout ShardContext
    ) {
        guard !partitions.isEmpty else { return }
        let arcs = partitions.map(context.routing.partitioning.positions(of:))
        if isInUse || mayHoldOthers || arcs.contains(where: cache.isUnswept) {
            cache.removeWritten(in: 0..<cache.slotCount) { position, _ in
                arcs.contains { $0.contains(position) }
            }
        }
        // A deletion in memory would have to be flushed before a table is put in there.
        delete(partitions.filter { trees[$0, nil]?.total.count != 0 }, &context)
        forget(partitions, &context)
    }

    private func delete(_ partitions: [PartitionID], _ context: inout ShardContext) {
        for partition in partitions {
            context.write(RecordKey.deletion(of: partition, context.routing.partitioning))
        }
    }

    /// Deletes a key that has moved away, unless it is in use.
    mutating func shed(handle: CacheHandle, _ context: inout ShardContext) {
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
        cache.beginSweep(of: partitions.map(context.routing.partitioning.positions(of:)))
    }

    /// An empty cluster's partitions were reassigned. Cached entries must go, or they would pass
    /// for stored if their partition came back.
    mutating func noteOtherHolders() {
        cache.beginSweep(of: [Position(rawValue: 0)...Position(rawValue: .max)])
    }

    /// Drops what a new topology has flushed or moved away.
    mutating func follow(_ change: Routing.Change, _ context: inout ShardContext) {
        if change.isFlush { dropFlushed(&context) }
        leave(change.given, &context)
        if !change.isMove { noteOtherHolders() }
    }

    /// The cluster was flushed: what this shard holds goes, in one batch.
    mutating func dropFlushed(_ context: inout ShardContext) {
        let flushStamp = context.routing.flushStamp
        context.clock.pass(flushStamp)
        dropAll(&context)
        // Past all epochs that were given out: a flush by a wrong clock does not move them.
        let usedMs = min(flushStamp.wallMs, max(dots.epochCeilingMs, 1) - 1)
        dots.moveHorizon(
            pastEpochMs: usedMs, hasForgotten: false, context.now, into: &context.effects)
        context.batches.noteStore()
        let (partitioning, settings) = (context.routing.partitioning, context.settings)
        for partition in partitioning.all where context.isOfThisShard(partition) {
            context.effects.append(.write(RecordKey.deletion(of: partition, partitioning)))
        }
        let mark = FlushMark(
            shard: settings.shard, shards: settings.shards, stamp: flushStamp.rawValue)
        context.effects.append(.write(.put(.meta, key: mark.key, value: mark.value)))
        hints.dropAll(&context)
    }

    /// What a start has found.
    mutating func start(with found: FoundTrees, _ context: inout ShardContext) {
        trees.start(with: found, &context)
        mayHoldOthers = true
    }

    /// Drops partitions that the last run stopped before dropping. Call it only once a majority has
    /// confirmed the topology, since a corrupt disk may have brought back an older one.
    mutating func leaveOthers(_ context: inout ShardContext) {
        guard mayHoldOthers else { return }
        mayHoldOthers = false
        let others = trees.whole.inUse.filter { !context.routing.holds($0) }
        leave(others, &context)
    }

    /// Gradually evicts keys that have moved away or that the disk has lost. Called every tick.
    mutating func sweepMemory(_ context: ShardContext) {
        let partitioning = context.routing.partitioning
        if !staleEntries.isEmpty { staleEntries.sweep(Self.sweptPerTick, partitioning, &cache) }
        guard cache.isSweeping else { return }
        cache.sweep(Self.sweptPerTick) { !context.routing.holds(partitioning.partition(of: $0)) }
    }
}
