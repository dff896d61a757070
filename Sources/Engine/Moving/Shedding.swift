internal import MartletAntiEntropy
internal import MartletEssentials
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

        func lasts(_ scope: Scope) -> Bool {
            untilNs > scope.now.monotonicNs
                && fruitlessAt ?? scope.counters.recordsHealed == scope.counters.recordsHealed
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
    func isDone(_ partition: PartitionID, _ trees: Forest, _ scope: Scope) -> Bool {
        guard let synced, synced.keys == scope.counters.keysShed,
            scope.batches.isReached(Hold(batch: synced.batch, isDurable: true))
        else { return false }
        return hasOthers(partition, trees, scope) == false
            || rests[partition].map { $0.fruitlessAt != nil && $0.lasts(scope) } ?? false
            || scope.bug == .shedsNothing
    }

    /// Nil as long as that is not known.
    private func hasOthers(_ partition: PartitionID, _ trees: Forest, _ scope: Scope) -> Bool? {
        guard let share = scope.routing.share(of: partition, with: scope.routing.node) else {
            return false
        }
        guard let all = trees[partition, nil], let own = trees[partition, share] else { return nil }
        return all.total.count != own.total.count
    }

    /// Called every tick.
    mutating func tick(_ objects: inout ObjectStore, _ scope: inout Scope) {
        wakeNs = .max
        guard scope.routing.isTiered || !scope.routing.transfers.isEmpty else { return walk = nil }
        if walk == nil, synced?.keys != scope.counters.keysShed {
            synced = (scope.counters.keysShed, scope.batches.last)
            scope.syncSoon()
        }
        if scope.routing.isTiered, scope.bug != .shedsNothing { goOn(&objects, &scope) }
    }

    private mutating func goOn(_ objects: inout ObjectStore, _ scope: inout Scope) {
        let partitioning = scope.routing.partitioning
        for _ in 0..<Self.partitionsPerTick where walk == nil {
            next = (next + 1) % partitioning.count
            let partition = PartitionID(rawValue: UInt16(next))
            guard scope.isOfThisShard(partition), scope.routing.holds(partition),
                rests[partition]?.lasts(scope) != true,
                hasOthers(partition, objects.trees, scope) ?? false
            else { continue }
            let start = RecordKey.first(at: partitioning.positions(of: partition).lowerBound)
            walk = Walk(partition: partition, from: start, healed: scope.counters.recordsHealed)
        }
        guard let walk, walk.token == nil, objects.parkedCount < Self.parkedMax,
            scope.mayWorkInBackground(orWakeAt: &wakeNs)
        else { return }
        let end = RecordKey.end(of: partitioning.positions(of: walk.partition).upperBound)
        self.walk?.token = scope.beginScan(from: walk.from, to: end, Self.chunkMax)
    }

    /// Takes in own records; false where they were not read for this.
    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ objects: inout ObjectStore, _ scope: inout Scope
    ) -> Bool {
        guard var walk, walk.token == token else { return false }
        self.walk = nil
        let nowNs = scope.now.monotonicNs
        guard case .chunk(let records, let next) = outcome else {
            rests[walk.partition] = Rest(untilNs: nowNs + Exchanges.againNs)
            return true
        }
        scope.pay(for: records)
        for record in records {
            // One that is damaged is found, and given back, by whoever counts.
            guard let key = try? RecordKey.parseHead(record.key),
                !scope.routing.replicas(of: key).isStoredHere,
                (try? Object(decoding: record.value)) != nil
            else { continue }
            walk.hasFound = true
            scope.pacer.spend(Pacer.recordCost)
            objects.shed(key, &scope)
        }
        if let next {
            (walk.from, walk.token) = (next, nil)
            self.walk = walk
        } else if walk.hasFound {
            rests[walk.partition] = Rest(untilNs: nowNs + Self.restNs)
        } else if hasOthers(walk.partition, objects.trees, scope) ?? false {
            // A tree speaks of what the disk has lost.
            rests[walk.partition] = Rest(
                untilNs: nowNs + Self.fruitlessNs, fruitlessAt: walk.healed)
            scope.errands.append(.healing(.suspectTree(walk.partition)))
        }
        goOn(&objects, &scope)
        return true
    }
}
