internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Passing the steps of transactions to `Participant`.
extension Coordination {
    /// Continues a `begin` whose object is in memory.
    @inline(never)
    mutating func attemptBegin(
        _ command: PendingCommand, on handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step {
        let request = command.request
        guard !locks.rejectIfBusy(request, &logs, &replies, &context),
            participant.admit(request, handle, replicas, &replies, &store, &context)
        else { return .done }
        let isSole =
            replicas.isSole && request.mayBeForwarded && !locks.keyLocks.contains(request.key)
            && !store.isStaged(handle)
        guard isSole || mayBeginDirectly(command, handle, replicas, &store, &context) else {
            return .read(handle, replicas)
        }
        participant.beginAtOnce(
            for: command, isDirect: !isSole, handle, replicas, &locks, &replies, &store, &context)
        return .done
    }

    /// Whether the other replicas are likely to have this copy, and nobody else wants the key.
    private mutating func mayBeginDirectly(
        _ command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let (request, key) = (command.request, command.request.key)
        guard let direct = request.operation.transactionStep?.direct, direct != .none,
            store.removalOfExpired(handle, &context) == nil,
            context.routing.usesBallots,
            direct == .prepare || replicas.isAnyPairMajority,
            replicas.holders == replicas.primaries,
            request.locksMajority(of: replicas, context),
            request.readQuorum(beyondMajorityOf: replicas) == nil,
            !context.isGlobal(key), request.regionQuorum(in: replicas) == nil,
            !command.lock.wasRefused
        else { return false }
        let serving = context.routing.peers(in: replicas, asFitAs: .serving).union(
            replicas.ownPlace)
        return replicas.isMajority(serving) && queues.isAlone(request)
            && isUnclaimed(key, &store, context)
            && locks.intents.isClear(key) && store.isSettled(key, handle, context)
    }

    /// Continues a later step that `takeStep` has left, once its object is in memory.
    @inline(never)
    mutating func attemptStep(
        _ command: PendingCommand, on handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let request = command.request
        guard let step = request.operation.transactionStep, case .commit(let record) = step.kind
        else {
            guard let step = request.operation.transactionStep, case .release = step.kind else {
                return replies.respond(to: request.origin, TransactionStep.lost, &context)
            }
            // Its driver may have given up a `begin` that has run meanwhile, or still waits.
            if takeStep(request, &store, &context) { return }
            notices.post(.claimEnded(step.id, request.key), &context)
            return replies.respond(to: request.origin, StepResult.Release.noBranch.reply, &context)
        }
        if let index = participant.branches.index(of: request.key, step.id),
            participant.branches[at: index].commitsByProposal
        {
            return propose(branchAt: index, for: command, handle, &store, &context)
        }
        guard request.ticket == nil else { return replies.refuseTicket(of: request, &context) }
        guard replicas.isHeldHere else {
            return replies.rejectForQuorum(
                request.origin, CoordinationError.needsPrimaryToCommit, &context)
        }
        var command = command
        // Its intents are dropped once it is stored.
        if request.locksMajority(of: replicas, context) {
            command.request.consistency = request.consistency.withMajorities(of: replicas)
        }
        if context.atomicity(of: request.key) != .available {
            command.request.consistency.raise([.w, .pw], toMajorityOf: replicas.primaries)
        }
        participant.commit(
            command, record, handle, replicas, &writes, &locks, &replies, &store, &context)
    }

    private mutating func propose(
        branchAt index: Int, for command: PendingCommand, _ handle: CacheHandle,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (branch, request) = (participant.branches[at: index], command.request)
        // A majority would choose it, and the rest would not confirm what it has left out.
        guard store.isUndisturbed(request.key), branch.isCurrent(&locks, &store),
            !branch.hasSkippedWrite
        else {
            return replies.respond(to: request.origin, TransactionStep.lost, &context)
        }
        let size = branch.staged.base.payloadSize
        guard replies.mayPropose(command, branch.needs, size: size, branch.round.replicas, &context)
        else { return }
        guard request.ticket == nil || !branch.round.ballot.isZero else {
            return replies.refuseTicket(of: request, &context)
        }
        var draft = ProposalDraft(
            committing: participant.branches.remove(request.key), for: command, handle, &store,
            &context)
        propose(&draft, &store, &context)
    }

    /// Takes a step that needs nothing but its branch. Returns false for any other request.
    @inline(never)
    mutating func takeStep(
        _ request: Request, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard let step = request.operation.transactionStep,
            let index = participant.branches.index(of: request.key, step.id)
        else { return false }
        if mustWait(step, at: index, &store, &context) {
            deferredSteps.append(request, context)
            return true
        }
        switch step.kind {
        case .begin, .commit: return false
        case .commitTogether(let keys):
            var (reply, hold) = (StepResult.CommitTogether.declined.reply, Hold.none)
            if suspension == nil, clockJudgement == .sound, context.space.allows(.reserve),
                barrier(before: request, &context) == nil
            {
                (reply, hold) = participant.commitTogether(
                    keys, of: step.id, for: request, &locks, &store, &context)
            }
            replies.respond(to: request.origin, reply, after: hold, &context)
        case .prepare where step.confirms && isFull(for: request): rejectAsFull(request, &context)
        case .prepare where step.confirms:
            var request = request
            request.classify(&context)
            let branch = participant.branches[at: index]
            let copy = UnchangedCopy(
                object: branch.staged.base, hold: .none, reply: .null,
                deadlineNs: context.deadlineNs(timeoutMs: request.consistency.waitMs))
            writes.confirm(copy, to: request, branch.round.replicas, &replies, &context)
        case .run, .prepare, .release:
            participant.take(step, request, at: index, &locks, &replies, &store, &context)
        }
        return true
    }

    /// Whether the step waits for a worker, for a pass with room, or behind one that does.
    /// Otherwise its work is charged to this pass.
    private mutating func mustWait(
        _ step: TransactionStep, at index: Int, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        switch step.kind {
        case .begin, .release: return false
        case .run, .prepare, .commit, .commitTogether: break
        }
        let key = participant.branches[at: index].key
        if deferredSteps.contains(key) || precomputations.isPrecomputing(key) { return true }
        guard case .run(let operation, _) = step.kind, !participant.branches[at: index].isPrepared
        else { return false }
        guard HeavyWork.admit(operation, on: participant.branches[at: index].staged, &context)
        else {
            heavyWork.noteWaiting(nowNs: context.now.monotonicNs)
            return true
        }
        guard operation.mayProcessMuch else { return false }
        participant.branches[at: index].setClock(step.nowMs)
        return precomputations.awaitsPrecomputation(
            operation, on: participant.branches[at: index], &store, &context)
    }

    mutating func resumeSteps(
        of key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for step in deferredSteps.take(of: key) { receive(step, &store, &context) }
    }

    /// Another transaction has asked for the key. Those that may not wait for it, but are waiting,
    /// give up: it may be ahead of them at another replica. So does one that has `ended`.
    mutating func rejectBusySteps(
        on key: ObjectKey, ended: TransactionID? = nil, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let queue = queues.queue(of: key) else { return }
        if case .reading(let id) = queues[queue].state { reads.noteTransaction(beside: id) }
        var lanes = queues.waitingLanes(of: queue)
        if logs.lockCount > 0,
            let first = queues.first(in: logs.all[context.routing.partition(of: key).index].line)
        {
            lanes += sequence(first: first, next: queues.next(after:)).filter {
                queues[$0].queue == queue
            }
        }
        for lane in lanes {
            for id in queues.commands(in: lane)
            where ended.map({ queues[id].command.request.claim?.id == $0 })
                ?? locks.isBusy(queues[id].command.request, &logs)
            {
                replies.respond(to: dequeue(id).request.origin, TransactionStep.busy, &context)
            }
            if queues[lane].commands.count == 0 { queues.close(lane) }
        }
        if queues.queue(of: key) != nil { endWaitIfUnneeded(queue, &store) }
    }

    mutating func renewLease(of id: TransactionID, ms: UInt32, _ now: Now) {
        let untilNs = now.monotonicNs + UInt64(ms) * 1_000_000
        participant.branches.renewLeases(of: id, untilNs: untilNs)
        logs.renewLocks(of: id, untilNs: untilNs)
        locks.renewLeases(of: id, untilNs: untilNs)
        for lane in queues.allLanes {
            let request = queues[queues.head(of: lane)].command.request
            guard request.mayBeForwarded, request.operation.transactionStep?.id != id,
                locks.keyLocks.isHeld(by: id, on: request.key)
            else { continue }
            queues.extendTimeouts(in: lane, by: ms, now)
        }
    }

    mutating func noteRecovered(
        _ id: TransactionID, isResolved: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if isResolved { locks.intents.drop(id, &context) }
        wakeRetries(&context)
        logs.unlockAll(of: id, &queues, &context)
        participant.endAll(where: { $0.id == id }, &locks, &store, &context)
        locks.noteRecovered(id, &context)
    }
}
