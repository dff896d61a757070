internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// What partition logs do without a command: timeouts, topology changes, and their part in moves,
/// purges and verification.
extension Coordination {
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
    mutating func tickLogs(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        if nowNs >= logs.nextTickNs {
            logs.nextTickNs = nowNs + Self.tickNs
            tickActiveLogs(&store, &context)
        }
        if !logs.unsent.isEmpty || logs.marks.first != nil { noteLogsStored(&store, &context) }
    }

    private mutating func tickActiveLogs(_ store: inout ReplicaStore, _ context: inout ShardContext)
    {
        for partition in context.routing.unverified.awaitingLogs
        where context.isOfThisShard(partition) {
            logs.prepare(context.routing.partitioning)
            logs.activate(partition)
        }
        var campaigns = Self.campaignsMax
        logs.bytes = 0
        for partition in exchange(&logs.active, with: []) {
            let index = partition.index
            logs.all[index].replica.retry()
            applyDue(partition, &store, &context)
            if logs.all[index].candidate != nil { tickCandidate(partition, &store, &context) }
            let isBusy =
                logs.all[index].leader != nil
                ? tickLeader(partition, &store, &context)
                : logs.all[index].candidate != nil
                    || tickFollower(partition, &campaigns, &store, &context)
            logs.all[index].trackProgress(nowNs: context.now.monotonicNs)
            logs.bytes += logs.all[index].replica.bytes
            if isBusy { logs.active.append(partition) } else { logs.all[index].isActive = false }
        }
    }

    private mutating func tickCandidate(
        _ partition: PartitionID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let candidate = logs.all[partition.index].candidate else { fatalError("no election") }
        let nowNs = context.now.monotonicNs
        guard candidate.isReachable(context.routing) else {
            return stepDown(from: partition, forNs: 0, &context)
        }
        guard nowNs < candidate.startedNs + LogCandidate.timeoutNs else {
            return stepDown(from: partition, forNs: Self.failureNs, &context)
        }
        if nowNs >= candidate.sentNs + LogLeader.heartbeatNs {
            logs.all[partition.index].solicit(&context)
        }
        advanceElection(partition, &store, &context)
    }

    /// Returns whether it needs further ticks.
    private mutating func tickLeader(
        _ partition: PartitionID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (index, nowNs, counter) = (partition.index, context.now.monotonicNs, logs.counter)
        reviewLog(partition, &store, &context)
        guard
            let (isReachable, stalledNs) = logs.all[index].leader.map({
                ($0.quorum.isReachable(context.routing), $0.stalledNs)
            })
        else { return true }
        let isStalled = stalledNs.map { nowNs >= $0 + Self.stallNs } ?? false
        guard isReachable, !isStalled else {
            stepDown(from: partition, forNs: isReachable ? Self.failureNs : 0, &context)
            return true
        }
        let late = logs.all[index].state?.replies.filter { $0.deadlineNs <= nowNs } ?? []
        if !late.isEmpty { logs.all[index].state?.replies.removeAll { $0.deadlineNs <= nowNs } }
        for held in late { abandon(held, &context) }
        tickLocks(partition, &context)
        if logs.all[index].marked < logs.all[index].replica.applied {
            logs.mark(partition, &context)
        }
        var isBusy = logs.all[index].state.map { $0.resignNs < .max || !$0.locks.isEmpty } ?? false
        logs.all[index].update { if $0.tick($1, counter: counter, &context) { isBusy = true } }
        return isBusy
    }

    private mutating func tickFollower(
        _ partition: PartitionID, _ campaigns: inout Int, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let (index, nowNs) = (partition.index, context.now.monotonicNs)
        let replicas = context.routing.logReplicas(of: partition)
        let isDoubtful = context.routing.doubtsLog(of: partition)
        // An old topology may be wrong about who has the partition.
        guard context.confirmation.isConfirmed, suspension == nil,
            !isDoubtful || context.routing.unverified.topologyState == .current
        else { return suspension == nil }
        guard let place = replicas.holderPlace(of: context.routing.node) else {
            logs.all[index].replica.clear(&context)
            context.routing.unverified.noteLogRecovered(partition)
            return false
        }
        guard
            isDoubtful || logs.holdsUpMove(partition, &context.routing)
                || logs.all[index].replica.contains(where: { _, _ in true })
        else { return false }
        var dueNs: UInt64 = 0
        if !isDoubtful, let heard = logs.all[index].heard {
            let isLive = context.routing.canReach(heard.node)
            dueNs = heard.atNs + (isLive ? Self.silenceNs : 0) + UInt64(place) * Self.silenceStepNs
        }
        guard nowNs >= dueNs, campaigns > 0, !isLeaving, !context.isSpaceExhausted,
            !logs.all[index].avoids(context.routing.node, nowNs: nowNs)
        else { return true }
        if campaign(for: partition, &store, &context) {
            campaigns -= 1
        } else {
            logs.all[index].avoid(context.routing.node, untilNs: nowNs + Self.defeatNs)
        }
        return true
    }

    // MARK: Topology changes

    /// Call after the routing has adopted a topology.
    mutating func followLogs(_ context: inout ShardContext) {
        guard context.routing.linearizable.isUsed else { return }
        logs.prepare(context.routing.partitioning)
        forwarding.forgetRefusals()
        wakeRetries(&context)
        for partition in context.routing.partitioning.all.prefix(logs.all.count)
        where logs.all[partition.index].replica.promised != .none
            || logs.all[partition.index].isActive
        {
            let index = partition.index
            logs.activate(partition)
            wakeLog(partition, &context)
            guard let former = logs.all[index].leader?.quorum ?? logs.all[index].candidate?.quorum,
                case let quorum = LogQuorum(of: partition, &context.routing), quorum != former
            else { continue }
            // Only a leader whose log a quorum has taken may carry it over to other replicas.
            guard let start = logs.all[index].leader?.start,
                logs.all[index].replica.commit >= start,
                quorum.members.contains(context.routing.node)
            else {
                stepDown(from: partition, forNs: 0, &context)
                continue
            }
            let first = logs.append(.empty, to: partition, &context)
            logs.all[index].leader?.follow(quorum, from: first)
        }
    }

    /// After a flush, a reassignment or a rollback, what a leader knows of its keys is void.
    mutating func interruptLogs(_ change: Routing.Change, _ context: inout ShardContext) {
        guard change.isFlush || !change.isMove else { return }
        for partition in context.routing.partitioning.all.prefix(logs.all.count)
        where change.concerns(partition) {
            stepDown(from: partition, forNs: 0, &context)
        }
    }

    // MARK: What waits for logs

    /// The latest epoch that this shard may report as settled: see `MoveProgress`.
    func logsSettledEpoch(_ routing: Routing) -> UInt64 {
        var (routing, epoch) = (routing, UInt64.max)
        for transfer in routing.transfers
        where !logs.all.isEmpty && logs.holdsUpMove(transfer.partition, &routing) {
            epoch = min(epoch, transfer.since - 1)
        }
        guard let change = routing.linearizable.change, change.stage == .draining else {
            return epoch
        }
        let isDraining = { (key: ObjectKey) in routing.access(to: key).isDraining }
        let isUsed =
            keyLocks.all.contains { isDraining($0.key) }
            || logs.active.contains { partition in
                let log = logs.all[partition.index]
                return log.replica.contains { entry, _ in
                    entry.key.map { isDraining(ObjectKey($0)) } ?? false
                }
                    || log.state?.locks.keys.contains(where: isDraining) ?? false
            }
        return isUsed ? min(epoch, change.since - 1) : epoch
    }

}
