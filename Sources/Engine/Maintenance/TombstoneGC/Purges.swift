internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Tombstone GC: schedules the purge rounds of the partitions whose first replica this node is.
///
/// A tombstone keeps a deleted or expired value from coming back from a replica or a hint that has
/// missed the deletion. So it is purged by proof (`PurgeRound`), never by age. A member that does
/// not answer, or holds something else, holds the partition back and is named. A round may break
/// off anywhere: a tombstone that is left on one replica returns to the others and is purged later.
///
/// What a live key's context says of a member that is gone keeps superseded values away in the same
/// way, and is removed by the same proof. No tree tells where there is any, so the partition is
/// read once after a member has left, and again where a scrub finds that some was passed over.
///
/// Confined to its shard.
struct Purges: Sendable {
    /// Rounds with requests in flight; of these, those that compare keys and those that delete.
    private static let runningMax = 64
    private static let roomMax = PurgeRound.Room(comparisons: 2, deletions: 8)
    /// Partitions looked at in one tick.
    private static let partitionsPerTick = 16
    private static let retryNsMin: UInt64 = 200_000_000

    private var epoch: UInt64 = 0
    /// Partitions of which this node is the first replica, and when each may have another round.
    private var led: [(partition: PartitionID, dueNs: UInt64)] = []
    private var next = 0
    private var running: [PurgeRound] = []
    /// Rounds that rest, or wait for a retry. Looked up and never iterated.
    private var waiting: [PartitionID: PurgeRound] = [:]
    /// By partition. Looked up and never iterated.
    private var obstacles: [PartitionID: PurgeHold] = [:]
    /// Since when partitions have had tombstones that no round has seen to. Looked up.
    private var waitingSinceNs: [PartitionID: UInt64] = [:]
    /// Since when contexts are known to name members that are gone. Looked up.
    private var departedSinceNs: [PartitionID: UInt64] = [:]
    private(set) var wakeNs = UInt64.max

    /// The longest that tombstones have waited.
    func ageNs(nowNs: UInt64) -> UInt64 {
        nowNs - led.reduce(nowNs) { min($0, waitingSinceNs[$1.partition] ?? nowNs) }
    }

    /// What holds back partitions that have tombstones, in their order.
    var heldBack: [(partition: PartitionID, by: PurgeHold)] {
        led.compactMap { one in obstacles[one.partition].map { (one.partition, $0) } }
    }

    /// Contexts of the partition may name members that are gone.
    ///
    /// - Parameter isNews: one has just left, so a round that has begun already does not count.
    mutating func noteDeparted(in partition: PartitionID, isNews: Bool, _ context: ShardContext) {
        guard isNews || departedSinceNs[partition] == nil else { return }
        departedSinceNs[partition] = context.now.monotonicNs
    }

    // MARK: Topologies

    /// Rounds begin anew at the next tick.
    mutating func split(_ split: Split, _ store: inout ReplicaStore, _ context: inout ShardContext)
    {
        (running, waiting, led, obstacles) = ([], [:], [], [:])
        store.changes.endAll()
        waitingSinceNs = split.handDown(waitingSinceNs)
        departedSinceNs = split.handDown(departedSinceNs)
    }

    /// A proof holds for one topology. The rest of a round still counts where the partition has the
    /// same replicas, so that a long rebalance does not stop every purge.
    mutating func follow(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard epoch != context.routing.epoch else { return }
        epoch = context.routing.epoch
        for round in exchange(&running, with: []) { waiting[round.partition] = round }
        let duesNs = Dictionary(uniqueKeysWithValues: led.map { ($0.partition, $0.dueNs) })
        for (partition, _) in led {
            guard var round = waiting.removeValue(forKey: partition) else { continue }
            if leads(partition, context), round.follow(&store, &context) {
                waiting[partition] = round
            } else {
                store.changes.end(partition)
            }
        }
        obstacles = [:]
        // Spread over the time that a round takes at least.
        let stepNs = context.settings.purgeRestNs / UInt64(context.routing.partitioning.count)
        led = context.routing.partitioning.all.filter { leads($0, context) }.map {
            ($0, duesNs[$0] ?? context.now.monotonicNs + UInt64($0.index) * stepNs)
        }
    }

    private func leads(_ partition: PartitionID, _ context: borrowing ShardContext) -> Bool {
        guard context.isOfThisShard(partition),
            context.routing.primaries(of: partition).first == context.routing.node
        else { return false }
        // A node that streams it now may get a value whose tombstone it would never see.
        return context.routing.transfer(of: partition)?.stage != .seeding
            || injected(.purgesWhileSeeding)
    }

    // MARK: Time

    /// Called every tick.
    mutating func tick(
        _ inFlight: some InFlightRequests, _ exchanges: inout Exchanges,
        _ participant: inout PurgeParticipant, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        wakeNs = .max
        follow(&store, &context)
        for _ in 0..<min(Self.partitionsPerTick, led.count) where running.count < Self.runningMax {
            next = next + 1 < led.count ? next + 1 : 0
            guard var round = takeDue(next, store.trees.whole, &store, &context) else { continue }
            do throws(PurgeHold) {
                try round.start(inFlight, exchanges, &shared, &store, &context)
                running.append(round)
            } catch {
                hold(round, error, &store, &context)
            }
        }
        guard !running.isEmpty else { return }
        var room = Self.roomMax
        room.comparisons -= running.count(where: \.comparesKeys)
        room.deletions -= running.count { $0.stage == .deleting }
        for partition in running.map(\.partition) {
            guard let index = running.firstIndex(where: { $0.partition == partition }) else {
                continue
            }
            advance(index, &participant, &shared, &store, &context) {
                round, _, shared, store, context throws(PurgeHold) in
                try round.tick(&room, &exchanges, &store, &context)
            }
        }
    }

    /// The round of `led[place]`, if one is to begin or to go on.
    private mutating func takeDue(
        _ place: Int, _ trees: Trees, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> PurgeRound? {
        let (partition, nowNs) = (led[place].partition, context.now.monotonicNs)
        if let round = waiting[partition] {
            guard round.isDue(context) else { return nil }
            guard let node = round.memberAhead(context) else {
                if obstacles[partition]?.reason == .clock { obstacles[partition] = nil }
                return waiting.removeValue(forKey: partition)
            }
            obstacles[partition] = PurgeHold(node: node, reason: .clock)
            guard round.isOutdated(context) else { return nil }
            waiting[partition] = nil
            store.changes.end(partition)
        }
        // `purge-rest` may have been lowered.
        led[place].dueNs = min(led[place].dueNs, nowNs + context.settings.purgeRestNs)
        guard led[place].dueNs <= nowNs, !running.contains(where: { $0.partition == partition })
        else { return nil }
        led[place].dueNs = nowNs + context.settings.purgeRestNs
        return begin(partition, trees, &store, &context)
    }

    private mutating func begin(
        _ partition: PartitionID, _ trees: Trees, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> PurgeRound? {
        guard let total = trees[partition]?.total else { return nil }
        waitingSinceNs[partition] =
            total.tombstones > 0 ? waitingSinceNs[partition] ?? context.now.monotonicNs : nil
        if total.count == 0 { departedSinceNs[partition] = nil }
        let readsAll = departedSinceNs[partition] != nil
        guard total.tombstones > 0 || readsAll else {
            obstacles[partition] = nil
            return nil
        }
        // About as many will change during this round as have since the last.
        store.changes.begin(
            partition, keys: Int(readsAll ? total.count : total.tombstones), includesLive: readsAll,
            cacheBytes: context.settings.cacheBytesMax)
        let replicas = context.routing.replicas(of: partition)
        return PurgeRound(replicas, readsAll: readsAll, context)
    }

    // MARK: Running rounds

    /// Tells a running round of an event, lets it go on, and puts it where it belongs then.
    private mutating func advance(
        _ index: Int, _ participant: inout PurgeParticipant, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext,
        _ event: (
            inout PurgeRound, inout PurgeParticipant, inout MaintenanceContext, inout ReplicaStore,
            inout ShardContext
        )
            throws(PurgeHold) -> Void
    ) {
        let partition = running[index].partition
        var wakeNs = wakeNs
        defer { self.wakeNs = wakeNs }
        do throws(PurgeHold) {
            try event(&running[index], &participant, &shared, &store, &context)
            try running[index].goOn(&participant, &wakeNs, &shared, &store, &context)
        } catch {
            return hold(running.remove(at: index), error, &store, &context)
        }
        if running[index].isDone {
            finish(running.remove(at: index), store.trees.whole, &store, &context)
        } else if running[index].stage == .waiting {
            // Every member has answered.
            if obstacles[partition]?.reason == .unreachable { obstacles[partition] = nil }
            waiting[partition] = running.remove(at: index)
        } else if running[index].stage == .deleting {
            obstacles[partition] = running[index].dissenter.map {
                PurgeHold(node: $0, reason: .holdsOthers)
            }
        }
    }

    /// The round has seen to every tombstone that was there when it began.
    private mutating func finish(
        _ round: PurgeRound, _ trees: Trees, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let partition = round.partition
        store.changes.end(partition)
        obstacles[partition] = nil
        let isClean = trees[partition]?.total.tombstones == 0
        waitingSinceNs[partition] = isClean ? nil : round.startNs
        if round.readsAll, departedSinceNs[partition] ?? .max < round.startNs {
            departedSinceNs[partition] = nil
        }
        schedule(partition, atNs: round.startNs + context.settings.purgeRestNs)
    }

    /// Tries again soon. A round that has been held for long gives way to a new one, which covers
    /// the tombstones that have come since.
    private mutating func hold(
        _ round: PurgeRound, _ obstacle: PurgeHold, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (nowNs, restNs) = (context.now.monotonicNs, context.settings.purgeRestNs)
        let retryNs = nowNs + min(max(restNs / 8, Self.retryNsMin), PurgePoll.timeoutNs)
        obstacles[round.partition] = obstacle
        guard round.isProbed, nowNs < round.startNs + 3 * restNs + PurgePoll.timeoutNs else {
            store.changes.end(round.partition)
            return schedule(round.partition, atNs: retryNs)
        }
        var round = round
        round.suspend(untilNs: retryNs, &store, &context)
        waiting[round.partition] = round
    }

    private mutating func schedule(_ partition: PartitionID, atNs: UInt64) {
        guard let place = led.firstIndex(where: { $0.partition == partition }) else { return }
        led[place].dueNs = atNs
    }

    // MARK: Events

    /// Takes in own records; false where they were not read for this.
    mutating func finishScan(
        _ token: UInt64, _ outcome: ScanOutcome, _ participant: inout PurgeParticipant,
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard let index = running.firstIndex(where: { $0.awaits(scan: token) }) else {
            return false
        }
        advance(index, &participant, &shared, &store, &context) {
            round, _, shared, store, context throws(PurgeHold) in
            try round.finishScan(token, outcome, &shared, &store, &context)
        }
        return true
    }

    /// A member, or this node as a replica, has answered.
    mutating func note(
        _ answer: PeerMessage, to id: UInt64, from node: NodeNumber,
        _ participant: inout PurgeParticipant, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let index = running.firstIndex(where: { $0.awaits(id, from: node) }) else { return }
        advance(index, &participant, &shared, &store, &context) {
            round, participant, shared, store, context throws(PurgeHold) in
            try round.note(answer, to: id, from: node, &participant, &shared, &store, &context)
        }
    }

    /// The node cannot be reached any more.
    mutating func noteLost(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for index in running.indices.reversed() where running[index].depends(on: node) {
            hold(
                running.remove(at: index), PurgeHold(node: node, reason: .unreachable), &store,
                &context)
        }
    }
}
