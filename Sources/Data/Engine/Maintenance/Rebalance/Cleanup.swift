internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Deletes keys that now belong only to other replicas, from partitions of which this node still
/// keeps some: `Transfer.Stage.dropping`.
///
/// They lie between the keys that stay, so they are deleted one by one. No progress is stored: such
/// keys exist as long as a partition's tree counts more than the tree of this node's share.
struct Cleanup: Sendable {
    private struct Walk: Sendable {
        let partition: PartitionID
        var from: [UInt8]
        /// `ShardCounters.recordsRepaired` when it began.
        let repaired: UInt64
        var scan: BackgroundScan?
        var hasFound = false
    }

    private struct Pause: Sendable {
        let untilNs: UInt64
        /// Set after a walk that found nothing readable: its `repaired`. A record that is repaired
        /// later can be read, and may have to be deleted.
        var fruitlessAt: UInt64?

        func lasts(_ context: ShardContext) -> Bool {
            untilNs > context.now.monotonicNs
                && (fruitlessAt == nil || fruitlessAt == context.counters.recordsRepaired)
        }
    }

    private static let chunkMax = ScanLimits(entriesMax: 256, bytesMax: 256 << 10)
    private static let partitionsPerTick = 64
    /// Each key is loaded before it is deleted, so cleanup waits while this many loads do.
    private static let loadsMax = 512
    /// By this time what a walk has found is deleted.
    private static let pauseNs: UInt64 = 100_000_000
    private static let fruitlessPauseNs: UInt64 = 60_000_000_000

    private(set) var wakeNs = UInt64.max
    private var walk: Walk?
    private var cursor = 0
    /// By partition, as of `epoch`: the keys that this shard keeps, if it keeps only some.
    private var shares: [KeyShare?] = []
    private var epoch: UInt64?
    /// How many partitions in a row had no surplus keys while this batch was open and empty. No
    /// tree changes without a write, so after a full cycle there is nothing to find.
    private var clean: (count: Int, batch: UInt64) = (0, 0)
    /// Looked up, never iterated.
    private var pauses: [PartitionID: Pause] = [:]
    /// How many keys had been deleted at the last request for an fsync, and its batch.
    private var synced: (keys: UInt64, batch: UInt64)?

    /// Whether none of the partition's surplus keys is left, even after a power failure.
    func isDone(_ partition: PartitionID, _ trees: Forest, _ context: ShardContext) -> Bool {
        guard let synced, synced.keys == context.counters.keysCleanedUp,
            context.batches.isReached(Hold(batch: synced.batch, isDurable: true))
        else { return false }
        if injected(.shedsNothing) { return true }
        let share = context.routing.share(of: partition, with: context.routing.node)
        return trees.hasKeys(in: partition, outside: share) == false
            || pauses[partition].map { $0.fruitlessAt != nil && $0.lasts(context) } ?? false
    }

    mutating func tick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        guard context.routing.isTiered || !context.routing.transfers.isEmpty else {
            return walk = nil
        }
        if walk == nil, synced?.keys != context.counters.keysCleanedUp {
            synced = (context.counters.keysCleanedUp, context.batches.last)
            context.syncSoon()
        }
        if injected(.shedsNothing) { return }
        if context.routing.isTiered { advance(&store, &context) }
    }

    private mutating func advance(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        let partitioning = context.routing.partitioning
        if epoch != context.routing.epoch {
            epoch = context.routing.epoch
            clean.count = 0
            shares = partitioning.all.map {
                context.isOfThisShard($0) && context.routing.holds($0)
                    ? context.routing.share(of: $0, with: context.routing.node) : nil
            }
        }
        if context.batches.hasStores || clean.batch != context.batches.open {
            clean = (0, context.batches.open)
        }
        for _ in 0..<min(Self.partitionsPerTick, shares.count) where walk == nil {
            cursor = (cursor + 1) % shares.count
            guard clean.count < shares.count else { continue }
            let partition = PartitionID(rawValue: UInt16(cursor))
            let hasSurplus = store.trees.hasKeys(in: partition, outside: shares[cursor]) == true
            clean.count = hasSurplus ? 0 : clean.count + 1
            guard hasSurplus, pauses[partition]?.lasts(context) != true else { continue }
            let start = RecordKey.first(at: partitioning.positions(of: partition).lowerBound)
            walk = Walk(
                partition: partition, from: start, repaired: context.counters.recordsRepaired)
        }
        guard let walk, walk.scan == nil, store.loads.count < Self.loadsMax,
            context.mayWorkInBackground(orWakeAt: &wakeNs)
        else { return }
        let end = RecordKey.end(of: partitioning.positions(of: walk.partition).upperBound)
        self.walk?.scan = store.beginScan(
            of: KeyRange(from: walk.from, to: end), Self.chunkMax, &context)
    }

    /// Returns a partition whose tree counts keys that the disk does not have.
    mutating func finishScan(
        _ token: ReadToken, _ outcome: ScanOutcome, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> PartitionID? {
        guard var walk, let scan = walk.scan, scan.token == token else { return nil }
        self.walk = nil
        let (partition, nowNs) = (walk.partition, context.now.monotonicNs)
        guard case .chunk(let records, let next) = outcome else {
            pauses[partition] = Pause(untilNs: nowNs + AntiEntropy.retryNs)
            return nil
        }
        store.pay(for: records, of: scan, &context.pacer)
        for record in records {
            // A corrupt record is found and repaired when the partition is scrubbed.
            guard let key = record.objectKey, !context.routing.replicas(of: key).isStoredHere,
                (try? Object(head: record.value)) != nil
            else { continue }
            walk.hasFound = true
            context.pacer.spend(Pacer.recordCost)
            if let handle = store.peek(key) {
                store.cleanUp(handle: handle, &context)
            } else {
                _ = KeyLoad.begin(key, task: BackgroundRequestKind.stream.id(0), &store, &context)
            }
        }
        defer { advance(&store, &context) }
        let share = context.routing.share(of: partition, with: context.routing.node)
        if let next {
            (walk.from, walk.scan) = (next, nil)
            self.walk = walk
        } else if walk.hasFound {
            pauses[partition] = Pause(untilNs: nowNs + Self.pauseNs)
        } else if store.trees.hasKeys(in: partition, outside: share) == true {
            pauses[partition] = Pause(
                untilNs: nowNs + Self.fruitlessPauseNs, fruitlessAt: walk.repaired)
            return partition
        }
        return nil
    }
}
