internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP

/// Becoming and ceasing to be the leader of a partition's log.
///
/// A node runs for leader when it gets a command, or when its copy of the log needs a leader and
/// hears of none. Safety rests on the ballots alone; the timeouts here only avoid duels.
extension PartitionLogs {
    /// How long a leader goes on with its requests for a successor.
    private static let resignNs: UInt64 = 200_000_000
    /// How long a node gets no commands after it has lost an election, or was too slow.
    static let defeatNs: UInt64 = 50_000_000
    static let failureNs: UInt64 = 3_000_000_000
    /// An election between regions outlasts `defeatNs`, so rivals would preempt each other forever.
    /// There a loser waits this long for each place up to its own.
    private static let wideAreaDefeatNs: UInt64 = 300_000_000

    /// Returns false if too few replicas can be reached.
    @discardableResult
    mutating func campaign(
        for partition: PartitionID, _ queues: inout KeyQueues, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let index = partition.index
        invariant(all[index].candidate == nil && all[index].leader == nil, "it leads")
        let candidate = LogCandidate(
            LogQuorum(of: partition, &context.routing),
            isRecovery: context.routing.doubtsLog(of: partition),
            promised: all[index].replica.promised, context)
        guard candidate.isReachable(context.routing) else { return false }
        all[index].candidate = candidate
        activate(partition)
        all[partition.index].solicit(&context)
        advanceElection(partition, &queues, &store, &context)
        return true
    }

    mutating func advanceElection(
        _ partition: PartitionID, _ queues: inout KeyQueues, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let index = partition.index
        let promised = all[index].replica.promised
        if let ballot = all[index].candidate?.chooseBallot(above: promised, context) {
            all[index].replica.promise(ballot, &context)
            let own = makePromise(partition, context)
            all[index].candidate?.note(own, from: context.routing.node)
            all[partition.index].solicit(&context)
        }
        guard let election = all[index].candidate, let ballot = election.ballot,
            let adopted = election.adopted
        else { return }
        invariant(all[index].state == nil, "an earlier leadership has not ended")
        context.counters.logElections += 1
        lastSerial += 1
        all[index].candidate = nil
        all[index].replica.restart(under: ballot, &context)
        for entry in adopted { all[index].replica.append(entry, sinceNs: 0, &context) }
        all[index].leader = LogLeader(ballot, election, start: UInt64(adopted.count) + 1)
        let state = LeaderState(serial: lastSerial, adopted: adopted, context)
        all[index].state = state
        lockCount += state.locks.count
        append(.empty, to: partition, &context)
        if injected(.servesBeforeEmptyEntry) { wakeLog(partition, &queues, &context) }
    }

    /// Another node wants to lead. A leader responds when it has ended its requests.
    mutating func noteCanvass(
        of partition: PartitionID, by node: NodeNumber, link: LinkID, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ context: inout ShardContext
    ) {
        let (index, nowNs) = (partition.index, context.now.monotonicNs)
        guard var state = all[index].state.take() else {
            let promised = all[index].replica.promised
            return answer(.canvassed(promised: promised), partition, link, &context)
        }
        if !state.successors.contains(link) { state.successors.append(link) }
        state.resignNs = min(state.resignNs, nowNs + Self.resignNs)
        all[index].state = state
        activate(partition)
        resignIfDue(partition, &queues, &replies, &context)
    }

    mutating func resignIfDue(
        _ partition: PartitionID, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        let index = partition.index
        guard let resignNs = all[index].look({ $0.state?.resignNs }), resignNs < .max,
            let start = all[index].leader?.start
        else { return }
        let isBusy = all[index].state?.isBusy == true || all[index].replica.commit < start
        if !isBusy || resignNs <= context.now.monotonicNs {
            stepDown(from: partition, forNs: Self.defeatNs, &queues, &replies, &context)
        }
    }

    /// Ends an election or a leadership. The next leader decides the writes that have no reply.
    mutating func stepDown(
        from partition: PartitionID, forNs: UInt64, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ context: inout ShardContext
    ) {
        let index = partition.index
        guard all[index].hasRole else { return }
        var forNs = forNs
        if forNs > 0, context.routing.regions.areSeveral, all[index].state?.isServing != true {
            let replicas = context.routing.logReplicas(of: partition)
            let place = replicas.holderPlace(of: context.routing.node) ?? 0
            forNs = max(forNs, min(Self.wideAreaDefeatNs * UInt64(1 + place), Self.failureNs))
        }
        (all[index].candidate, all[index].leader) = (nil, nil)
        all[index].choice.avoid(context.routing.node, untilNs: context.now.monotonicNs + forNs)
        activate(partition)
        // After the pops that are now in doubt have been noticed.
        defer { wakeLog(partition, &queues, &context) }
        guard let state = all[index].state.take() else { return }
        lockCount -= state.locks.count
        for held in state.replies { abandon(held, &replies, &context) }
        for link in state.successors {
            answer(
                .canvassed(promised: all[index].replica.promised), partition, link, &context)
        }
    }

    mutating func abandon(
        _ held: LeaderState.HeldReply, _ replies: inout Replies, _ context: inout ShardContext
    ) {
        replyCount -= 1
        if held.round > 0, case .peer(let link, let id) = held.origin {
            return context.refuse(id, .notReplica, link)
        }
        if let command = held.ticketed.first, !command.request.isRecovery {
            guard !command.isLoggedPop else {
                return notices.post(.loggedPopEnded(command, nil), &context)
            }
            replies.emitChange(of: held.origin, hasFailed: true, after: .none, &context)
            return replies.refuse(command.request, CoordinationError.abandoned, .fenced, &context)
        }
        if held.round == 0, held.ticketed.isEmpty {
            replies.failedWrites.noteFailure(
                of: FailedWrites.subject(held.position, nil), nowNs: context.now.monotonicNs)
        }
        replies.rejectForQuorum(
            held.origin, CoordinationError.uncommitted(isWrite: held.round == 0), &context)
    }

    mutating func wakeLog(
        _ partition: PartitionID, _ queues: inout KeyQueues, _ context: inout ShardContext
    ) {
        let line = all[partition.index].line
        if queues.first(in: line) != nil { notices.post(.wake(line), &context) }
    }
}
