internal import MartletCausality
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Keeps the cluster within its size bounds.
///
/// Every shard reports its partitions' bytes to the first shard of every node, and gets the total
/// from its own node's. Above the bound, each home evicts the share of the excess that it has of
/// the unused keys, or of the bytes if all keys stay in use. `DataPlane` deletes the victims as it
/// would for a client, so an eviction is replicated and leaves a tombstone. Confined to its shard.
struct Eviction: Sendable {
    private struct State: Sendable {
        var hand = ClockHand()
        var table = UsageTable()
        /// The partitions whose home this shard was at its last report.
        var reported: [BoundMessage.Part] = []
        var reportedRecency = BoundMessage.Recency()
        var evictions = 0
    }

    /// A cache exceeds its bound by what is written in one or two periods.
    private static let periodNsMin: UInt64 = 100_000_000
    /// Between the reports that include every replica, changed or not.
    private static let fullPeriodNs: UInt64 = 1_000_000_000
    private static let scansPerTickMax = 16

    /// By bound.
    private var states: [State] = []
    /// The deletions in flight, by their numbers. Only summed, so the order does not matter.
    private var victims: [UInt64: (bound: UInt64, candidate: EvictionIndex.Candidate)] = [:]
    private var lastNumber: UInt64 = 0
    private var scansLeft = 0
    private var reportNs: UInt64 = 0
    private var fullReportNs: UInt64 = 0

    var inFlightCount: Int { victims.count }

    /// Reports from before a flush or a split are void.
    private static func basis(of routing: Routing) -> UInt64 {
        routing.flushStamp.rawValue &* 31 &+ UInt64(routing.partitioning.count)
    }

    /// - Parameters:
    ///   - former: the former index of each bound.
    ///   - isReset: whether the basis has changed.
    mutating func follow(_ former: [Int?], isReset: Bool, _ context: inout ShardContext) {
        states = former.map { $0.map { states[$0] } ?? State() }
        for bound in states.indices {
            // The bound may have been raised.
            states[bound].hand.debt = 0
            guard isReset else { continue }
            states[bound] = State(evictions: states[bound].evictions)
            context.bounds.all[bound].total = 0
        }
    }

    func statistics(_ context: ShardContext) -> [BoundStatistics] {
        zip(context.bounds.all, states).map { entry, state in
            let total = state.table.total(nowNs: context.now.monotonicNs)
            return BoundStatistics(
                bound: entry.bound, bytes: total.bytes,
                isComplete: total.partitions == context.routing.partitioning.count,
                clusterEvictions: state.table.evictions, evictions: state.evictions)
        }
    }

    // MARK: Reports

    /// - Parameter shardCounts: of the peers that have told theirs.
    mutating func tick(
        _ accounts: BoundAccounts, shardCounts: [NodeNumber: Int], _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        scansLeft = Self.scansPerTickMax
        guard nowNs >= reportNs, !context.confirmation.isSuspended else { return }
        // At an estimated 20 µs a message and 0.2 µs a partition, reports get 1 % of a loop.
        let messages = context.routing.members.count * context.settings.shards
        let costNs = states.count * (messages * 20_000 + context.routing.partitioning.count * 200)
        reportNs = nowNs + min(max(Self.periodNsMin, 100 * UInt64(costNs)), Self.fullPeriodNs)
        let isFull = nowNs >= fullReportNs
        if isFull { fullReportNs = nowNs + Self.fullPeriodNs }
        for bound in states.indices {
            sendUses(of: bound, shardCounts, &context)
            report(bound, accounts.usage[bound], isFull: isFull, &context)
        }
    }

    /// A key that has the replicas of the bound's keys at this position.
    private static func sampleKey(of bound: Int, at position: Position, _ bounds: ShardBounds)
        -> ObjectKey
    {
        ObjectKey(position: position, bytes: bounds.all[bound].bound.scope.prefix)
    }

    private mutating func sendUses(
        of bound: Int, _ shardCounts: [NodeNumber: Int], _ context: inout ShardContext
    ) {
        let partitioning = context.routing.partitioning
        var batches: [(node: NodeNumber, shard: Int, positions: [UInt64])] = []
        var batchOfPartition = [Int?](repeating: nil, count: partitioning.count)
        for position in exchange(&context.bounds.all[bound].uses, with: RecentUses()).positions {
            let partition = partitioning.partition(of: position)
            if batchOfPartition[partition.index] == nil,
                let home = context.globalHome(
                    of: Self.sampleKey(of: bound, at: position, context.bounds))
            {
                let shards = home == context.routing.node ? 1 : shardCounts[home] ?? .max
                let shard = partitioning.shard(of: partition, among: shards)
                let known = batches.firstIndex { $0.node == home && $0.shard == shard }
                batchOfPartition[partition.index] = known ?? batches.count
                if known == nil { batches.append((home, shard, [])) }
            }
            guard let batch = batchOfPartition[partition.index] else { continue }
            batches[batch].positions.append(position.rawValue)
        }
        for batch in batches {
            send(
                .uses(batch.positions), of: bound, to: batch.node, shard: context.settings.shard,
                &context)
        }
    }

    private mutating func report(
        _ bound: Int, _ usages: [BoundUsage?], isFull: Bool, _ context: inout ShardContext
    ) {
        let (partitioning, node) = (context.routing.partitioning, context.routing.node)
        var parts: [BoundMessage.Part] = []
        (states[bound].hand.partitions, states[bound].hand.recent.keyCount) = ([], 0)
        for case (let partition, let usage?) in zip(partitioning.all, usages) {
            let first = partitioning.positions(of: partition).lowerBound
            let key = Self.sampleKey(of: bound, at: first, context.bounds)
            let isHome = context.globalHome(of: key) == node
            guard isHome || isFull, context.routing.replicas(of: key).isServedHere else { continue }
            parts.append(
                .init(partition: partition.rawValue, isHome: isHome, bytes: max(0, usage.bytes)))
            guard isHome, usage.keys > 0 else { continue }
            states[bound].hand.partitions.append(partition)
            states[bound].hand.recent.keyCount += usage.keys
        }
        let (own, recency) = (parts.filter(\.isHome), states[bound].hand.recent.summary)
        let isNews =
            isFull || (own, recency) != (states[bound].reported, states[bound].reportedRecency)
        (states[bound].reported, states[bound].reportedRecency) = (own, recency)
        let body = BoundMessage.Body.usage(
            basis: Self.basis(of: context.routing), shard: UInt16(context.settings.shard),
            evictions: states[bound].evictions, recency, parts)
        for member in context.routing.members
        where member == node || isNews && context.routing.canReach(member) {
            send(body, of: bound, to: member, shard: 0, &context)
        }
    }

    /// - Parameter shard: the receiver if `node` is this one. Peers route by the position.
    private mutating func send(
        _ body: BoundMessage.Body, of bound: Int, to node: NodeNumber, shard: Int,
        _ context: inout ShardContext
    ) {
        let message = BoundMessage(bound: context.bounds.all[bound].id, body)
        if node != context.routing.node {
            context.effects.append(.send(node, .bound(message), by: nil, after: .none))
        } else if shard != context.settings.shard {
            context.effects.append(.sendToShard(shard, message))
        } else {
            receive(message, from: node, &context)
        }
    }

    mutating func receive(
        _ message: BoundMessage, from node: NodeNumber, _ context: inout ShardContext
    ) {
        guard let bound = context.bounds.all.firstIndex(where: { $0.id == message.bound }) else {
            return
        }
        let (basis, nowNs) = (Self.basis(of: context.routing), context.now.monotonicNs)
        let limit = context.bounds.all[bound].bound
        switch message.body {
        case .uses(let positions):
            for position in positions {
                states[bound].hand.recent.insert(.init(rawValue: position))
            }
        case .usage(basis, let shard, let evictions, let recency, let parts):
            let partitions = context.routing.partitioning.count
            states[bound].table.note(parts, partitions: partitions, nowNs: nowNs)
            states[bound].table.note(
                evictions: evictions, recency, by: node, shard: shard, nowNs: nowNs)
            guard node == context.routing.node, shard < context.settings.shards else { return }
            let bytes = states[bound].table.total(nowNs: nowNs).bytes
            let sum = states[bound].table.recency(
                hasExcess: limit.evicts && bytes > limit.sizeMax, nowNs: nowNs)
            send(
                .total(basis: basis, bytes: bytes, sum), of: bound, to: node, shard: Int(shard),
                &context
            )
        case .total(basis, let total, let sum):
            context.bounds.all[bound].total = total
            states[bound].hand.recent.advance(to: sum.generation)
            guard limit.evicts, total > limit.sizeMax else { return states[bound].hand.debt = 0 }
            states[bound].hand.isStarved = sum.unused == 0
            let (own, all) =
                sum.unused == 0
                ? (states[bound].reported.reduce(0) { $0 + $1.bytes }, total)
                : (states[bound].hand.recent.summary.unused, sum.unused)
            let share = Double(total - limit.sizeMax) * Double(own) / Double(max(all, own, 1))
            states[bound].hand.debt = victims.values.reduce(Int(share.rounded(.up))) {
                $0 - ($1.bound == message.bound ? $1.candidate.size : 0)
            }
        case .usage, .total: break
        }
    }

    // MARK: Victims

    /// The next key to delete, if any is known. `finish` must follow.
    mutating func takeVictim(_ context: inout ShardContext)
        -> (number: UInt64, candidate: EvictionIndex.Candidate)?
    {
        // The bounds take turns.
        let first = Int(lastNumber)
        for bound in states.indices.lazy.map({ [count = states.count] in (first + $0) % count }) {
            let id = context.bounds.all[bound].id
            if let candidate = states[bound].hand.takeVictim(nowNs: context.now.monotonicNs) {
                lastNumber += 1
                victims[lastNumber] = (id, candidate)
                return (lastNumber, candidate)
            }
            guard states[bound].hand.needsScan, scansLeft > 0 else { continue }
            (scansLeft, lastNumber) = (scansLeft - 1, lastNumber + 1)
            let index = EvictionIndex(shard: context.settings.shard, bound: id)
            states[bound].hand.scan(index, token: lastNumber, &context)
        }
        return nil
    }

    mutating func finishScan(_ token: UInt64, _ outcome: ScanOutcome, _ context: ShardContext) {
        guard let bound = states.firstIndex(where: { $0.hand.token == token }) else { return }
        let id = context.bounds.all[bound].id
        states[bound].hand.finishScan(
            outcome, of: EvictionIndex(shard: context.settings.shard, bound: id))
    }

    /// - Parameter isEvicted: nil after an error.
    /// - Returns: the key if it was spared, because it has changed or expired.
    mutating func finish(
        _ number: UInt64, isEvicted: Bool?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> ObjectKey? {
        guard let (id, candidate) = victims.removeValue(forKey: number),
            let bound = context.bounds.all.firstIndex(where: { $0.id == id })
        else { return nil }
        switch isEvicted {
        case nil: states[bound].hand.skipPartition()
        case true?:
            states[bound].evictions += 1
            context.counters.evictions += 1
        case false?:
            guard context.routing.holds(candidate.key) else { return nil }
            // The index outlives a record that the disk has lost.
            if let handle = store.peek(candidate.key) {
                store.updateIndex(candidate.key, store.copy(of: handle), in: bound, &context)
            }
            return candidate.key
        }
        return nil
    }
}
