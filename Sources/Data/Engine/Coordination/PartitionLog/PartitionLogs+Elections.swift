internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP

/// Becoming and ceasing to be the leader of a partition's log.
///
/// A node runs for leader when it gets a command, or when its copy of the log needs a leader and
/// hears of none. Safety rests on the ballots alone; the timeouts here only avoid duels.
extension Coordination {
    /// How long a leader goes on with its requests for a successor.
    private static let resignNs: UInt64 = 200_000_000
    /// How long a node gets no commands after it has lost an election, or was too slow.
    static let defeatNs: UInt64 = 50_000_000
    static let failureNs: UInt64 = 3_000_000_000

    /// Returns false if too few replicas can be reached.
    @discardableResult
    mutating func campaign(
        for partition: PartitionID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let index = partition.index
        invariant(logs.all[index].candidate == nil && logs.all[index].leader == nil, "it leads")
        let candidate = LogCandidate(
            LogQuorum(of: partition, &context.routing),
            isRecovery: context.routing.doubtsLog(of: partition),
            promised: logs.all[index].replica.promised, context)
        guard candidate.isReachable(context.routing) else { return false }
        logs.all[index].candidate = candidate
        logs.activate(partition)
        logs.all[partition.index].solicit(&context)
        advanceElection(partition, &store, &context)
        return true
    }

    mutating func advanceElection(
        _ partition: PartitionID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let index = partition.index
        let promised = logs.all[index].replica.promised
        if let ballot = logs.all[index].candidate?.chooseBallot(above: promised, context) {
            logs.all[index].replica.promise(ballot, &context)
            let own = logs.makePromise(partition, context)
            logs.all[index].candidate?.note(own, from: context.routing.node)
            logs.all[partition.index].solicit(&context)
        }
        guard let election = logs.all[index].candidate, let ballot = election.ballot,
            let adopted = election.adopted
        else { return }
        invariant(logs.all[index].state == nil, "an earlier leadership has not ended")
        context.counters.logElections += 1
        logs.lastSerial += 1
        logs.all[index].candidate = nil
        logs.all[index].replica.restart(under: ballot, &context)
        for entry in adopted { logs.all[index].replica.append(entry, sinceNs: 0, &context) }
        logs.all[index].leader = LogLeader(ballot, election, start: UInt64(adopted.count) + 1)
        let state = LeaderState(serial: logs.lastSerial, adopted: adopted, context)
        logs.all[index].state = state
        logs.lockCount += state.locks.count
        logs.append(.empty, to: partition, &context)
        if injected(.servesBeforeEmptyEntry) { wakeLog(partition, &context) }
    }

    /// Another node wants to lead. A leader responds when it has ended its requests.
    mutating func noteCanvass(
        of partition: PartitionID, by node: NodeNumber, link: LinkID, _ context: inout ShardContext
    ) {
        let (index, nowNs) = (partition.index, context.now.monotonicNs)
        guard var state = logs.all[index].state.take() else {
            let promised = logs.all[index].replica.promised
            return answer(.canvassed(promised: promised), partition, link, &context)
        }
        if !state.successors.contains(link) { state.successors.append(link) }
        state.resignNs = min(state.resignNs, nowNs + Self.resignNs)
        logs.all[index].state = state
        logs.activate(partition)
        resignIfDue(partition, &context)
    }

    mutating func resignIfDue(_ partition: PartitionID, _ context: inout ShardContext) {
        let index = partition.index
        guard let resignNs = logs.all[index].state?.resignNs, resignNs < .max,
            let start = logs.all[index].leader?.start
        else { return }
        let isBusy = logs.all[index].state?.isBusy == true || logs.all[index].replica.commit < start
        if !isBusy || resignNs <= context.now.monotonicNs {
            stepDown(from: partition, forNs: Self.defeatNs, &context)
        }
    }

    /// Ends an election or a leadership. The next leader decides the writes that have no reply.
    mutating func stepDown(
        from partition: PartitionID, forNs: UInt64, _ context: inout ShardContext
    ) {
        let index = partition.index
        guard logs.all[index].candidate != nil || logs.all[index].leader != nil else { return }
        (logs.all[index].candidate, logs.all[index].leader) = (nil, nil)
        logs.all[index].avoid(context.routing.node, untilNs: context.now.monotonicNs + forNs)
        logs.activate(partition)
        wakeLog(partition, &context)
        guard let state = logs.all[index].state.take() else { return }
        logs.lockCount -= state.locks.count
        for held in state.replies { abandon(held, &context) }
        for link in state.successors {
            answer(
                .canvassed(promised: logs.all[index].replica.promised), partition, link, &context)
        }
    }

    mutating func abandon(_ held: LeaderState.HeldReply, _ context: inout ShardContext) {
        logs.replyCount -= 1
        if held.round > 0, case .peer(let link, let id) = held.origin {
            return context.refuse(id, .notReplica, link)
        }
        if held.round == 0 {
            failedWrites.noteFailure(
                of: FailedWrites.subject(held.position, nil), nowNs: context.now.monotonicNs)
        }
        rejectForQuorum(
            held.origin, CoordinationError.uncommitted(isWrite: held.round == 0), &context)
    }

    mutating func wakeLog(_ partition: PartitionID, _ context: inout ShardContext) {
        let line = logs.all[partition.index].line
        if queues.first(in: line) != nil { notices.post(.wake(line), &context) }
    }
}
