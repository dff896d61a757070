internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Deleting keys that are only others' by now, of partitions of which this node still keeps some:
/// `Transfer.Stage.dropping`.
///
/// They lie between the keys that stay, so they go one by one. Nothing is stored about it: there
/// are such keys as long as a partition's tree has more than that of this node's share.
///
/// Confined to its shard.
struct Shedding: Sendable {
    private struct Walk: Sendable {
        let partition: PartitionID
        var from: [UInt8]
        /// How many records had been healed when it began.
        let healed: UInt64
        var token: UInt64?
        var hasFound = false
    }

    private struct Rest: Sendable {
        let untilNs: UInt64
        /// Where a walk has found nothing but damage: its `healed`. What is given back after that
        /// can be read, and may have to go.
        var fruitlessAt: UInt64?

        func lasts(_ context: ShardContext) -> Bool {
            untilNs > context.now.monotonicNs
                && fruitlessAt ?? context.counters.recordsRepaired
                    == context.counters.recordsRepaired
        }
    }

    private static let chunkMax = ScanLimits(entriesMax: 256, bytesMax: 256 << 10)
    /// Looked at in one tick.
    private static let partitionsPerTick = 64
    /// Each key is read before it goes: not while so much waits for the disk.
    private static let parkedMax = 512
    /// Until a partition is looked at again: what was found has gone by then; and where nothing
    /// was.
    private static let restNs: UInt64 = 100_000_000
    private static let fruitlessNs: UInt64 = 60_000_000_000

    private var walk: Walk?
    private var next = 0
    /// By partition. Looked up and never iterated.
    private var rests: [PartitionID: Rest] = [:]
    /// How many keys had gone when an fsync was asked for last, and in which batch.
    private var synced: (keys: UInt64, batch: UInt64)?
    private(set) var wakeNs = UInt64.max

    /// Whether nothing is left of the partition that is only others', even after a loss of power.
    func isDone(_ partition: PartitionID, _ trees: Forest, _ context: ShardContext) -> Bool {
        guard let synced, synced.keys == context.counters.keysCleanedUp,
            context.batches.isReached(Hold(batch: synced.batch, isDurable: true))
        else { return false }
        return hasOthers(partition, trees, context) == false
            || rests[partition].map { $0.fruitlessAt != nil && $0.lasts(context) } ?? false
            || injected(.shedsNothing)
    }

    /// Nil as long as that is not known.
    private func hasOthers(_ partition: PartitionID, _ trees: Forest, _ context: ShardContext)
        -> Bool?
    {
        guard let share = context.routing.share(of: partition, with: context.routing.node) else {
            return false
        }
        guard let all = trees[partition, nil], let own = trees[partition, share] else { return nil }
        return all.total.count != own.total.count
    }

    /// Called every tick.
    mutating func tick(
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        wakeNs = .max
        guard context.routing.isTiered || !context.routing.transfers.isEmpty else {
            return walk = nil
        }
        if walk == nil, synced?.keys != context.counters.keysCleanedUp {
            synced = (context.counters.keysCleanedUp, context.batches.last)
            context.syncSoon()
        }
        if context.routing.isTiered, !injected(.shedsNothing) { goOn(&shared, &store, &context) }
    }

    private mutating func goOn(
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let partitioning = context.routing.partitioning
        for _ in 0..<Self.partitionsPerTick where walk == nil {
            next = (next + 1) % partitioning.count
            let partition = PartitionID(rawValue: UInt16(next))
            guard context.isOfThisShard(partition), context.routing.holds(partition),
                rests[partition]?.lasts(context) != true,
                hasOthers(partition, store.trees, context) ?? false
            else { continue }
            let start = RecordKey.first(at: partitioning.positions(of: partition).lowerBound)
            walk = Walk(partition: partition, from: start, healed: context.counters.recordsRepaired)
        }
        guard let walk, walk.token == nil, store.loads.count < Self.parkedMax,
            context.mayWorkInBackground(orWakeAt: &wakeNs)
        else { return }
        let end = RecordKey.end(of: partitioning.positions(of: walk.partition).upperBound)
        self.walk?.token = shared.beginScan(
            from: walk.from, to: end, Self.chunkMax, &store, &context)
    }

    /// Takes in own records; false where they were not read for this.
    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard var walk, walk.token == token else { return false }
        self.walk = nil
        let nowNs = context.now.monotonicNs
        guard case .chunk(let records, let next) = outcome else {
            rests[walk.partition] = Rest(untilNs: nowNs + Exchanges.againNs)
            return true
        }
        shared.pay(for: records, &store, &context)
        for record in records {
            let key: ObjectKey
            switch RecordKind(of: record.key) {
            case .head(let head): key = head
            case .unknown: continue
            }
            // A corrupt record is found and repaired when the partition is counted.
            guard
                !context.routing.replicas(of: key).isStoredHere,
                (try? Object(decoding: record.value)) != nil
            else { continue }
            walk.hasFound = true
            context.pacer.spend(Pacer.recordCost)
            if let handle = store.peek(key) {
                store.shed(handle: handle, &context)
            } else {
                _ = shared.park(.shedding, for: key, &store, &context)
            }
        }
        if let next {
            (walk.from, walk.token) = (next, nil)
            self.walk = walk
        } else if walk.hasFound {
            rests[walk.partition] = Rest(untilNs: nowNs + Self.restNs)
        } else if hasOthers(walk.partition, store.trees, context) ?? false {
            // A tree speaks of what the disk has lost.
            rests[walk.partition] = Rest(
                untilNs: nowNs + Self.fruitlessNs, fruitlessAt: walk.healed)
            shared.notices.post(.healing(.suspectTree(walk.partition)), &context)
        }
        goOn(&shared, &store, &context)
        return true
    }
}
