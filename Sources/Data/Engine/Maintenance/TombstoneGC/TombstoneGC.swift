internal import MartletAntiEntropy
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Schedules the purge rounds of the partitions whose first replica this node is.
///
/// A tombstone keeps a deleted or expired value from coming back from a replica or a hint that has
/// missed the deletion. So it is purged by proof (`PurgeRound`), never by age. A member that does
/// not respond, or holds something else, blocks the partition and is named. A round may stop
/// anywhere: a tombstone that is left on one replica returns to the others and is purged later.
///
/// A former member's entry in a live key's context keeps superseded values away in the same way,
/// and is removed by the same proof. No tree tells where such entries are, so the partition is read
/// once after a member has left, and again if a scrub finds that some were missed.
struct TombstoneGC: MaintenanceJob {
    typealias View = ReplicaPairs

    enum Notice: Sendable {
        /// This node's response as a replica, in a round that it leads; nil if it is overloaded.
        case localResponse(id: UInt64, PurgeResponse?)
        /// A scrub has found contexts that name former members.
        case departedActorsFound(PartitionID)
        /// The key has expired, and its payload is still stored.
        case expire(ObjectKey)
    }

    /// Rounds with requests in flight; of these, those that compare keys and those that delete.
    private static let runningMax = 64
    private static let roomMax = PurgeRound.Room(comparisons: 2, deletions: 8)
    private static let partitionsPerTick = 16
    private static let retryNsMin: UInt64 = 200_000_000

    var outbox = Outbox<MaintenanceNotice>()
    var participant = PurgeParticipant()
    /// Each belongs to a round in `running`.
    var requests = RequestTable<PendingPurgeRequest>(.purge)
    var running: [PurgeRound] = []
    var scanWakeNs = UInt64.max
    private var epoch: UInt64 = 0
    /// Partitions of which this node is the first replica, and when each may have another round.
    private var led: [(partition: PartitionID, dueNs: UInt64)] = []
    private var cursor = 0
    // These are looked up, never iterated.
    /// Rounds that rest, or wait for a retry.
    private var resting: [PartitionID: PurgeRound] = [:]
    private var blockers: [PartitionID: PurgeBlocker] = [:]
    /// Since when partitions have had tombstones that no round has covered.
    private var waitingSinceNs: [PartitionID: UInt64] = [:]
    /// Since when contexts are known to name former members.
    private var departedSinceNs: [PartitionID: UInt64] = [:]

    @inline(__always) var wakeNs: UInt64 { min(scanWakeNs, participant.wakeNs) }

    /// The longest that tombstones have waited.
    func ageNs(nowNs: UInt64) -> UInt64 {
        nowNs - led.reduce(nowNs) { min($0, waitingSinceNs[$1.partition] ?? nowNs) }
    }

    /// Ascending by partition.
    var blocked: [(partition: PartitionID, by: PurgeBlocker)] {
        led.compactMap { one in blockers[one.partition].map { (one.partition, $0) } }
    }

    // MARK: Topology changes

    /// Rounds start again at the next tick.
    mutating func split(_ split: Split, _ store: inout ReplicaStore, _: inout ShardContext) {
        (running, resting, led, blockers) = ([], [:], [], [:])
        requests.cancel { _ in true }
        store.changes.endAll()
        waitingSinceNs = split.copyToParts(waitingSinceNs)
        departedSinceNs = split.copyToParts(departedSinceNs)
    }

    mutating func follow(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        reschedule(&store.changes, &context)
        guard change.hasDepartures else { return }
        // A round that began before the member left does not count.
        for partition in context.routing.partitioning.all where context.isOfThisShard(partition) {
            departedSinceNs[partition] = context.now.monotonicNs
        }
    }

    /// A proof holds for one topology. A round's rest still counts if the partition has the same
    /// replicas, so that a long rebalance does not stop every purge.
    private mutating func reschedule(_ changes: inout ChangeFilter, _ context: inout ShardContext) {
        epoch = context.routing.epoch
        for round in exchange(&running, with: []) { resting[round.partition] = round }
        requests.cancel { _ in true }
        for (partition, _) in led {
            guard var round = resting.removeValue(forKey: partition) else { continue }
            if leads(partition, context), round.follow(context.routing.replicas(of: partition)) {
                round.suspend(untilNs: 0, &changes)
                resting[partition] = round
            } else {
                changes.end(partition)
            }
        }
        invariant(resting.count <= led.count, "a round belongs to a partition that is not led")
        blockers = [:]
        // Spread over the least time that a round takes.
        let stepNs = PurgeRound.restNs(context) / UInt64(context.routing.partitioning.count)
        let duesNs = Dictionary(uniqueKeysWithValues: led.map { ($0.partition, $0.dueNs) })
        led = context.routing.partitioning.all.filter { leads($0, context) }.map {
            ($0, duesNs[$0] ?? context.now.monotonicNs + UInt64($0.index) * stepNs)
        }
    }

    private func leads(_ partition: PartitionID, _ context: borrowing ShardContext) -> Bool {
        guard context.isOfThisShard(partition),
            context.routing.primaries(of: partition).first == context.routing.node
        else { return false }
        if injected(.purgesWhileSeeding) { return true }
        // A node that streams it now may get a value whose tombstone it would never see.
        return context.routing.transfer(of: partition)?.stage != .seeding
    }

    // MARK: Time

    /// Starts the rounds that are due. Called before each `tick`.
    mutating func startRounds(
        _ pairs: ReplicaPairs, _ inFlight: some InFlightRequests, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if epoch != context.routing.epoch { reschedule(&store.changes, &context) }
        for _ in 0..<min(Self.partitionsPerTick, led.count) where running.count < Self.runningMax {
            cursor = cursor + 1 < led.count ? cursor + 1 : 0
            guard var round = takeDue(cursor, &store, &context) else { continue }
            do throws(PurgeBlocker) {
                let actions = try round.start(pairs, inFlight, store, &context)
                running.append(round)
                perform(actions, for: running.count - 1, &store, &context)
            } catch {
                block(round, by: error, &store.changes, context)
            }
        }
    }

    mutating func tick(
        _ pairs: ReplicaPairs, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        scanWakeNs = .max
        var room = Self.roomMax
        room.comparisons -= running.count(where: \.comparesKeys)
        room.deletions -= running.count { $0.stage == .deleting }
        for partition in running.map(\.partition) {
            advance(partition, &store, &context) { round, store, context throws(PurgeBlocker) in
                try round.tick(&room, pairs, &store.changes, context)
            }
        }
        participant.tick(&store, &context)
        postLocalResponses(&context)
    }

    /// The round of `led[place]`, if one is to begin or to continue.
    private mutating func takeDue(
        _ place: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> PurgeRound? {
        let (partition, nowNs) = (led[place].partition, context.now.monotonicNs)
        if let round = resting[partition] {
            guard round.isDue(context) else { return nil }
            guard let node = round.memberAhead(context) else {
                if blockers[partition]?.reason == .clock { blockers[partition] = nil }
                return resting.removeValue(forKey: partition)
            }
            blockers[partition] = PurgeBlocker(node: node, reason: .clock)
            guard round.isOutdated(context) else { return nil }
            resting[partition] = nil
            store.changes.end(partition)
        }
        // `purge-rest` may have been lowered.
        led[place].dueNs = min(led[place].dueNs, nowNs + PurgeRound.restNs(context))
        guard led[place].dueNs <= nowNs, !running.contains(where: { $0.partition == partition })
        else { return nil }
        led[place].dueNs = nowNs + PurgeRound.restNs(context)
        // The tree is still being counted.
        guard let total = store.trees.whole[partition]?.total else { return nil }
        waitingSinceNs[partition] = total.tombstones > 0 ? waitingSinceNs[partition] ?? nowNs : nil
        if total.count == 0 { departedSinceNs[partition] = nil }
        let readsAll = departedSinceNs[partition] != nil
        let isAged = store.retirement.aged.contains(partition)
        guard total.tombstones > 0 || readsAll || isAged else {
            blockers[partition] = nil
            return nil
        }
        // About as many keys will change during this round as have since the last.
        store.changes.begin(
            partition, keys: Int(readsAll ? total.count : total.tombstones), includesLive: readsAll,
            cacheBytes: context.settings.cacheBytesMax)
        let replicas = context.routing.replicas(of: partition)
        return PurgeRound(replicas, readsAll: readsAll, announces: isAged, context)
    }

    // MARK: Running rounds

    /// Gives a running round an event, lets it continue, and files it by its new stage.
    mutating func advance(
        _ partition: PartitionID, _ store: inout ReplicaStore, _ context: inout ShardContext,
        _ event: (inout PurgeRound, inout ReplicaStore, ShardContext) throws(PurgeBlocker) ->
            [PurgeAction]
    ) {
        guard let index = running.firstIndex(where: { $0.partition == partition }) else {
            fatalError("a request has outlived its purge round")
        }
        do throws(PurgeBlocker) {
            perform(try event(&running[index], &store, context), for: index, &store, &context)
            let expired = requests.expire(context.now.monotonicNs) { $0.partition == partition }
            if let silent = expired.first?.waiting.first {
                throw PurgeBlocker(node: silent, reason: .unanswered)
            }
            perform(try running[index].proceed(store.trees, context), for: index, &store, &context)
        } catch {
            return block(running.remove(at: index), by: error, &store.changes, context)
        }
        if running[index].isDone {
            // The round has covered every tombstone that existed when it began.
            let round = running.remove(at: index)
            store.changes.end(partition)
            blockers[partition] = nil
            if round.announces, store.retirement.isProven(partition, context.routing) {
                store.retirement.aged.remove(partition)
            }
            let isClean = store.trees.whole[partition]?.total.tombstones == 0
            waitingSinceNs[partition] = isClean ? nil : round.startNs
            if round.readsAll, departedSinceNs[partition] ?? .max < round.startNs {
                departedSinceNs[partition] = nil
            }
            schedule(partition, atNs: round.startNs + PurgeRound.restNs(context))
        } else if running[index].stage == .waiting {
            // Every member has responded, and the replicas have been compared.
            if [.unreachable, .differs].contains(blockers[partition]?.reason) {
                blockers[partition] = nil
            }
            resting[partition] = running.remove(at: index)
        } else if running[index].stage == .deleting {
            blockers[partition] = running[index].dissenter.map {
                PurgeBlocker(node: $0, reason: .holdsOthers)
            }
        }
    }

    /// Retries soon. A round that has been blocked for long gives way to a new one, which also
    /// covers the tombstones that were made since.
    private mutating func block(
        _ round: PurgeRound, by blocker: PurgeBlocker, _ changes: inout ChangeFilter,
        _ context: ShardContext
    ) {
        let (nowNs, restNs) = (context.now.monotonicNs, PurgeRound.restNs(context))
        let retryNs = nowNs + min(max(restNs / 8, Self.retryNsMin), PurgeRound.timeoutNs)
        requests.cancel { $0.partition == round.partition }
        blockers[round.partition] = blocker
        guard round.hasBegunRest, nowNs < round.startNs + 3 * restNs + PurgeRound.timeoutNs else {
            changes.end(round.partition)
            return schedule(round.partition, atNs: retryNs)
        }
        var round = round
        round.suspend(untilNs: retryNs, &changes)
        resting[round.partition] = round
    }

    private mutating func schedule(_ partition: PartitionID, atNs: UInt64) {
        guard let place = led.firstIndex(where: { $0.partition == partition }) else {
            fatalError("a round has run for a partition that this node does not lead")
        }
        led[place].dueNs = atNs
    }

    // MARK: Other events

    /// The node may restart, which voids the proof of a round that it is a replica of.
    mutating func noteLost(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let unanswered = requests.fail(node).map(\.pending.partition)
        let blocker = PurgeBlocker(node: node, reason: .unreachable)
        for index in running.indices.reversed()
        where unanswered.contains(running[index].partition)
            || running[index].replicas.holderPlace(of: node) != nil
        {
            block(running.remove(at: index), by: blocker, &store.changes, context)
        }
    }

    mutating func receive(
        _ notice: Notice, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch notice {
        case .localResponse(let id, let response):
            let message = response?.message(id: id) ?? .refused(id: id, .overloaded)
            let node = context.routing.node
            receive(PeerResponse(id: id, node: node, message: message), &store, &context)
        case .departedActorsFound(let partition):
            departedSinceNs[partition] = departedSinceNs[partition] ?? context.now.monotonicNs
        case .expire(let key):
            // The partition may have moved away since the key was read.
            guard context.routing.holds(key) else { return }
            if let handle = store.peek(key) { return store.expire(handle: handle, &context) }
            // Without room for the load, a later sweep finds the key again.
            _ = KeyLoad.begin(key, task: PurgeParticipant.expiryTask, &store, &context)
        }
    }
}
