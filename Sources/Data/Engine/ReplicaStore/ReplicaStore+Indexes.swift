internal import MartletAntiEntropy
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Telling the `ShardIndexer` of every change of the objects on disk, and pacing its work.
extension ReplicaStore {
    /// A chunk of a backfill is one write, of about half a millisecond under load.
    private static let (chunkCost, idleChunkCost) = (32 << 10, 512 << 10)

    /// A partition's Merkle tree is unknown whenever its records may have changed without a store,
    /// as in a salvage or an unfinished stream. The same holds for its indexes.
    mutating func startIndexes(_ context: inout ShardContext) {
        withIndexer(&context) { $0.start(&$1) }
        let own = context.routing.partitioning.all.filter(context.isOfThisShard)
        resetIndexes(of: own.filter { trees.whole[$0] == nil }, hadRecords: true, &context)
    }

    mutating func adoptIndexes(_ topology: Topology, _ context: inout ShardContext) {
        withIndexer(&context) { $0.adopt(topology, &$1) }
    }

    mutating func resetIndexes(
        of partitions: [PartitionID], hadRecords: Bool, _ context: inout ShardContext
    ) {
        guard hasIndexes, !partitions.isEmpty else { return }
        if injected(.indexesOutliveStreams) { return }
        let arcs = partitions.map(context.routing.partitioning.positions(of:))
        withIndexer(&context) { $0.reset(arcs, hadRecords: hadRecords, &$1) }
    }

    // MARK: Loads and stores

    @inline(never)
    mutating func noteIndexedLoad(_ handle: CacheHandle, _ context: borrowing ShardContext) {
        guard withObject(handle, { $0.needsCollections }),
            indexer?.covers(withEntry(handle) { $0.key }) == true
        else { return }
        remember(handle, batch: context.batches.open)
    }

    /// Call when the entry's record is stored or deleted.
    @inline(never)
    mutating func updateIndexes(_ handle: CacheHandle, isMerge: Bool, _ context: inout ShardContext)
    {
        if injected(.indexesMissMerges), isMerge { return }
        let (key, old) = withEntry(handle) { ($0.key, $0.indexed.take()) }
        guard indexer?.covers(key) == true else { return }
        let new = copy(of: handle)
        withIndexer(&context) { $0.update(key, from: old, to: new, &$1) }
        if new.needsCollections { remember(handle, batch: context.batches.open) }
    }

    private mutating func remember(_ handle: CacheHandle, batch: UInt64) {
        cache.look(handle) { $0.indexed = IndexedVersion($0.object, batch: batch) }
    }

    // MARK: Backfills and sweeps

    mutating func advanceIndexes(_ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        let mayWork = context.space.allows(.bulkCopy) && context.pacer.grant(nowNs: nowNs) > 0
        let allowance = !mayWork ? 0 : context.pacer.isIdle ? Self.idleChunkCost : Self.chunkCost
        var writes = IndexWrites(context.batches)
        let work = indexer?.advance(
            allowance: allowance, nowNs: nowNs,
            state: { partition in
                let transfer = context.routing.transfer(of: partition)
                guard context.routing.holds(partition), !trees.whole.isSealed(partition),
                    transfer?.stage != .seeding || transfer?.newcomer != context.routing.node
                else { return .notHeld }
                return trees.whole[partition]?.total.count == 0 ? .empty : .stored
            }, &writes)
        for change in writes.changes { context.write(change) }
        if let work {
            context.effects.append(.bulk(.index(work), after: context.batches.holdForStores))
        }
    }

    mutating func finishIndexing(_ chunk: IndexChunk?, _ context: inout ShardContext) {
        var keys: [ObjectKey] = []
        let nowNs = context.now.monotonicNs
        // It is read again once there is space.
        let usable = context.space.allows(.upkeep) ? chunk : nil
        withIndexer(&context) { keys = $0.finish(usable, nowNs: nowNs, &$1) }
        // These were cached before they had an index.
        for key in keys {
            guard let handle = peek(key), cache[handle].indexed == nil else { continue }
            remember(handle, batch: 0)
        }
        context.pacer.spend(chunk?.cost ?? 0)
        if hasIndexes { advanceIndexes(&context) }
    }

    private mutating func withIndexer(
        _ context: inout ShardContext, _ body: (inout any ShardIndexer, inout IndexWrites) -> Void
    ) {
        guard var own = indexer.take() else { return }
        var writes = IndexWrites(context.batches)
        body(&own, &writes)
        hasIndexes = own.isActive
        indexer = consume own
        for change in writes.changes { context.write(change) }
    }
}

extension IndexWrites {
    fileprivate init(_ batches: Batches) {
        self.init(batch: batches.open, writtenBatch: batches.written)
    }
}
