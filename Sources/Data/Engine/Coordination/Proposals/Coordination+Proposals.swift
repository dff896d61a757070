internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// A write that was evaluated on this node's copy alone.
struct DirectWrite {
    let mutation: Mutation
    let reply: Reply
    let handle: CacheHandle
    let replicas: ReplicaSet
}

/// Moving commands from their queue into a proposal, and back.
///
/// A key has one proposal in flight. Commands that arrive meanwhile wait in its queue, and share
/// the next.
extension Coordination {
    /// Whether no other coordinator or transaction is likely to be writing the key.
    @inline(__always)
    mutating func isUnclaimed(
        _ key: ObjectKey, _ store: inout ReplicaStore, _ context: borrowing ShardContext
    ) -> Bool {
        !proposer.collisions.contended.contains(key, context.now) && !locks.keyLocks.contains(key)
            && !locks.intents.contains(key) && !participant.branches.contains(key)
            && !store.acceptor.contains(key)
    }

    /// Rule 6: whether a write may be proposed without a locking round, since any acceptance
    /// chooses it.
    @inline(__always)
    mutating func mayProposeAtOnce(
        _ key: ObjectKey, _ replicas: ReplicaSet, _ store: inout ReplicaStore,
        _ context: borrowing ShardContext
    ) -> Bool {
        var isEnough = replicas.isAnyPairMajority
        if injected(.proposesWithoutLocks) { isEnough = true }
        return isEnough && isUnclaimed(key, &store, context)
            && queues.queue(of: key).flatMap { reads.round(of: queues[$0].state) }?.round.hasLocks
                != true
    }

    /// Whether a state-dependent command is evaluated on this node's copy alone. A replica that
    /// accepts the write confirms that the copy was current.
    @inline(never)
    mutating func mayEvaluateWithoutLocks(
        _ command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (request, key, operation) = (
            command.request, command.request.key, command.request.operation
        )
        guard !request.isRecovery, command.lock.need == .none,
            request.readQuorum(beyondMajorityOf: replicas) == nil,
            request.locksMajority(of: replicas, context),
            mayProposeAtOnce(key, replicas, &store, context),
            store.isSettled(key, handle, context)
        else { return false }
        let isCollisionCostly =
            store.withEntry(handle) { $0.isShared(context.now) } || context.isGlobal(key)
            || !proposer.collisions.areAllResponding(replicas, context)
        // It may be evaluated twice.
        let isQuick =
            context.precomputed.isEmpty
            && (operation.payloadSize > 0 || operation.carriesElements
                || store.withEntry(handle) { $0.spill == nil })
        // One locking round serves all the commands that wait.
        return !isCollisionCostly && isQuick && queues.isAlone(request)
    }

    /// Proposes a write without locks, with the reads and blind writes that wait for the same key.
    ///
    /// - Parameter lane: the running lane that the command has left, if it had one.
    mutating func proposeAtOnce(
        _ write: DirectWrite, for command: PendingCommand, from lane: LaneID?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let ballot =
            context.routing.usesBallots
            ? store.promiseNewBallot(for: write.handle, &context) : .zero
        let round = KeyRound(directAt: ballot, among: write.replicas)
        guard
            var draft = ProposalDraft(
                (write.mutation, write.reply), for: command, write.handle, round, &replies, &store,
                &context)
        else { return }
        if let lane {
            fill(&draft, from: lane, isComplete: false, &store, &context)
            fill(&draft, fromLanesOf: queues[lane].queue, isComplete: false, &store, &context)
        }
        propose(&draft, &store, &context)
    }

    /// Adds the commands that wait for the key.
    ///
    /// - Parameter isComplete: whether its round has seen the copy of every primary.
    mutating func fill(
        _ draft: inout ProposalDraft, fromLanesOf queue: QueueID, isComplete: Bool,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var next = queues[queue].waiting.first
        while let lane = next {
            next = queues.next(after: lane)
            // A read round in flight will serve it.
            if case .read = queues[lane].wait, draft.proposal.round.isDirect { continue }
            fill(&draft, from: lane, isComplete: isComplete, &store, &context)
            if queues[lane].commands.count == 0 { queues.close(lane) }
        }
    }

    private mutating func fill(
        _ draft: inout ProposalDraft, from lane: LaneID, isComplete: Bool,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard replies.repeated.isEmpty,
            !draft.proposal.staged.base.isPaged || !store.arePagesCold(context.now)
        else { return }
        while let id = queues[lane].commands.first, queues.isCleared(id) {
            let (command, isServed) = (queues[id].command, queues.isServed(id))
            guard draft.admits(command, isServed: isServed, context),
                !doubts.holdsBack(command.request, &context),
                !context.work.isSpent
                    || !HeavyWork.isTooHeavy(
                        command.request.operation, on: draft.proposal.handle, &store, context),
                draft.add(command, hasSeenAll: isComplete && isServed, &replies, &store, &context)
            else { return }
            _ = dequeue(id)
        }
    }

    @inline(__always)
    mutating func propose(
        _ draft: inout ProposalDraft, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        conclude(proposer.propose(&draft, &writes, &replies, &store, &context), &context)
    }

    /// Releases a proposal's locks, and wakes the commands that have waited for it.
    ///
    /// - Parameter ending: nil while the proposal goes on.
    @inline(__always)
    mutating func conclude(_ ending: consuming Proposer.Ending?, _ context: inout ShardContext) {
        guard let ending = consume ending else { return }
        if let doubt = ending.doubt { doubts.add(doubt) }
        if !ending.repeated.isEmpty { requeue(ending.repeated, in: ending.line) }
        if ending.delaysQueue { delayLanes(of: ending.key, &context) }
        if ending.round.id != 0 {
            locks.release(ending.round, at: ending.locked, on: ending.key, &context)
        } else if locks.keyLocks.contains(ending.key) {
            notices.post(.grantLocks(ending.key), &context)
        }
        if queues.queue(of: ending.key) != nil { notices.post(.writeEnded(ending.key), &context) }
    }
}
