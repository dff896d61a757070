internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// What partition logs do without a command: timeouts, topology changes, and their part in moves,
/// purges and verification.
extension PartitionLogs {
    /// A leader that commits nothing for this long makes way for another.
    private static let stallNs: UInt64 = 2_000_000_000
    /// A replica that needs a leader waits this long for one, and a step more for each earlier one.
    private static let silenceNs = 3 * LogLeader.heartbeatNs
    private static let silenceStepNs: UInt64 = 100_000_000
    /// Logs are ticked less often than the shard, since all of them may be active.
    private static let tickNs: UInt64 = 25_000_000
    /// Elections that no command waits for, started in one tick.
    private static let campaignsMax = 40

    @inline(never)
    mutating func tick(
        _ conditions: NodeConditions, _ storeWaiters: inout StoreWaiters, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        if nowNs >= nextTickNs {
            nextTickNs = nowNs + Self.tickNs
            tickActiveLogs(conditions, &storeWaiters, &queues, &replies, &store, &context)
        }
        if !unsent.isEmpty || marks.first != nil {
            noteStored(&storeWaiters, &queues, &replies, &store, &context)
        }
    }

    private mutating func tickActiveLogs(
        _ conditions: NodeConditions, _ storeWaiters: inout StoreWaiters, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for partition in context.routing.unverified.awaitingLogs
        where context.isOfThisShard(partition) {
            prepare(context.routing.partitioning)
            activate(partition)
        }
        var campaigns = Self.campaignsMax
        bytes = 0
        for partition in exchange(&active, with: []) {
            let index = partition.index
            all[index].replica.retry()
            applyDue(partition, &storeWaiters, &queues, &replies, &store, &context)
            if all[index].candidate != nil {
                tickCandidate(partition, &queues, &replies, &store, &context)
            }
            let isBusy =
                all[index].leader != nil
                ? tickLeader(partition, &storeWaiters, &queues, &replies, &store, &context)
                : all[index].candidate != nil
                    || tickFollower(partition, &campaigns, conditions, &queues, &store, &context)
            all[index].trackProgress(nowNs: context.now.monotonicNs)
            bytes += all[index].replica.bytes
            if isBusy { active.append(partition) } else { all[index].isActive = false }
        }
    }

    private mutating func tickCandidate(
        _ partition: PartitionID, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let candidate = all[partition.index].candidate else { fatalError("no election") }
        let nowNs = context.now.monotonicNs
        guard candidate.isReachable(context.routing) else {
            return stepDown(from: partition, forNs: 0, &queues, &replies, &context)
        }
        guard nowNs < candidate.startedNs + LogCandidate.timeoutNs + context.diskAllowanceNs else {
            return stepDown(from: partition, forNs: Self.failureNs, &queues, &replies, &context)
        }
        if nowNs >= candidate.sentNs + LogLeader.heartbeatNs {
            all[partition.index].solicit(&context)
        }
        advanceElection(partition, &queues, &store, &context)
    }

    /// Returns whether it needs further ticks.
    private mutating func tickLeader(
        _ partition: PartitionID, _ storeWaiters: inout StoreWaiters, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (index, nowNs, counter) = (partition.index, context.now.monotonicNs, counter)
        reviewLog(partition, &storeWaiters, &queues, &replies, &store, &context)
        // To step down would leave the outcome of its writes unknown, and only helps if the stall
        // is its own and the others can do without it.
        let isInTheWay =
            context.disk.isStallSettled
            && all[index].leader?.quorum.isMet { context.fitnessToLead($0) < .stalled } == true
        let silenceMs = isInTheWay ? 0 : context.settings.usualWait.silenceMs
        guard
            let (isReachable, stalledNs) = all[index].leader.map({
                ($0.quorum.isMet { context.expects($0, forMs: silenceMs) }, $0.stalledNs)
            })
        else { return true }
        let stallNs = max(Self.stallNs, UInt64(silenceMs) * 1_000_000)
        let isStalled = stalledNs.map { nowNs >= $0 + stallNs } ?? false
        guard isReachable, !isStalled else {
            stepDown(
                from: partition, forNs: isReachable ? Self.failureNs : 0, &queues, &replies,
                &context)
            return true
        }
        let late = all[index].state?.replies.filter { $0.deadlineNs <= nowNs } ?? []
        if !late.isEmpty { all[index].state?.replies.removeAll { $0.deadlineNs <= nowNs } }
        for held in late { abandon(held, &replies, &context) }
        tickLocks(partition, &queues, &context)
        if all[index].marked < all[index].replica.applied {
            mark(partition, &context)
        }
        var isBusy = all[index].state.map { $0.resignNs < .max || !$0.locks.isEmpty } ?? false
        all[index].update { if $0.tick($1, counter: counter, &context) { isBusy = true } }
        return isBusy
    }

    private mutating func tickFollower(
        _ partition: PartitionID, _ campaigns: inout Int, _ conditions: NodeConditions,
        _ queues: inout KeyQueues, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (index, nowNs) = (partition.index, context.now.monotonicNs)
        let replicas = context.routing.logReplicas(of: partition)
        let isDoubtful = context.routing.doubtsLog(of: partition)
        // An old topology may be wrong about who has the partition. A single node has no peers.
        guard context.confirmation.isConfirmed || context.routing.isAlone, !conditions.isSuspended,
            !isDoubtful || context.routing.unverified.topologyState == .current
        else { return !conditions.isSuspended }
        guard let place = replicas.holderPlace(of: context.routing.node) else {
            all[index].replica.clear(&context)
            context.routing.unverified.noteLogRecovered(partition)
            return false
        }
        guard
            isDoubtful || holdsUpMove(partition, &context.routing)
                || all[index].replica.contains(where: { _, _ in true })
        else { return false }
        var dueNs: UInt64 = 0
        let fitness = context.fitnessToLead(context.routing.node)
        if !isDoubtful, let heard = all[index].heard {
            let isLive = context.routing.canReach(heard.node)
            let rank = place + (fitness == .serving ? 0 : replicas.holders)
            dueNs = heard.atNs + (isLive ? Self.silenceNs : 0) + UInt64(rank) * Self.silenceStepNs
        }
        guard nowNs >= dueNs, campaigns > 0, !conditions.isLeaving, fitness < .stalled,
            !all[index].choice.avoids(context.routing.node, nowNs: nowNs)
        else { return true }
        if campaign(for: partition, &queues, &store, &context) {
            campaigns -= 1
        } else {
            all[index].choice.avoid(context.routing.node, untilNs: nowNs + Self.defeatNs)
        }
        return true
    }

    // MARK: Topology changes

    /// Call after the routing has adopted a topology.
    mutating func followTopology(
        _ queues: inout KeyQueues, _ replies: inout Replies, _ context: inout ShardContext
    ) {
        prepare(context.routing.partitioning)
        for partition in context.routing.partitioning.all.prefix(all.count)
        where all[partition.index].replica.promised != .none
            || all[partition.index].isActive
        {
            let index = partition.index
            activate(partition)
            wakeLog(partition, &queues, &context)
            guard let former = all[index].leader?.quorum ?? all[index].candidate?.quorum,
                case let quorum = LogQuorum(of: partition, &context.routing), quorum != former
            else { continue }
            // Only a leader whose log a quorum has taken may carry it over to other replicas.
            guard let start = all[index].leader?.start,
                all[index].replica.commit >= start,
                quorum.members.contains(context.routing.node)
            else {
                stepDown(from: partition, forNs: 0, &queues, &replies, &context)
                continue
            }
            let first = append(.empty, to: partition, &context)
            all[index].leader?.follow(quorum, from: first)
        }
    }

    /// After a flush, a reassignment or a rollback, what a leader knows of its keys is void.
    mutating func interrupt(
        _ change: Routing.Change, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        guard change.isFlush || !change.isMove else { return }
        for partition in context.routing.partitioning.all.prefix(all.count)
        where change.concerns(partition) {
            stepDown(from: partition, forNs: 0, &queues, &replies, &context)
        }
    }

    // MARK: What waits for logs

    /// The latest epoch that this shard may report as settled: see `MoveProgress`.
    func settledEpoch(_ routing: Routing, _ keyLocks: KeyLocks) -> UInt64 {
        var (routing, epoch) = (routing, UInt64.max)
        for transfer in routing.transfers
        where !all.isEmpty && holdsUpMove(transfer.partition, &routing) {
            epoch = min(epoch, transfer.since - 1)
        }
        guard let change = routing.linearizable.change, change.stage == .draining else {
            return epoch
        }
        let isDraining = { (key: ObjectKey) in routing.access(to: key).isDraining }
        let isUsed =
            keyLocks.all.contains { isDraining($0.key) }
            || active.contains { partition in
                let log = all[partition.index]
                return log.replica.contains { entry, _ in
                    entry.key.map { isDraining(ObjectKey($0)) } ?? false
                }
                    || log.state?.locks.keys.contains(where: isDraining) ?? false
            }
        return isUsed ? min(epoch, change.since - 1) : epoch
    }
}
