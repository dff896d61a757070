internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// What `Participant` cannot do alone: starting rounds, and releasing the locks of a branch, which
/// lets other requests run.
extension Coordination {
    /// Continues a step whose object is in memory.
    @inline(never)
    mutating func attemptStep(
        _ command: PendingCommand, on handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step {
        let request = command.request
        switch request.operation.transactionStep?.kind {
        case .begin:
            let reachable =
                replicas.primaries
                - context.routing.unreachedPlaces(of: replicas).count(below: replicas.primaries)
            let (size, isSpilled) = store.withEntry(handle) { (Int($0.size), $0.spill != nil) }
            let r = request.consistency.bounded(by: replicas.primaries).r
            if reachable < r,
                context.fallbacksAllowed(inQuorumOf: r, request.key, replicas) < r - reachable
            {
                // Key by key it would fail too, but only after writing other keys.
                let error = CoordinationError.unreachable(reachable, of: r, arePrimaries: false)
                rejectForQuorum(request.origin, error, &context)
            } else if !replicas.isHeldHere
                || reachable < r
                    && reachable + replicas.fallbacks.count(where: context.routing.canReach) < r
            {
                respond(to: request.origin, TransactionStep.unavailable, &context)
            } else if !lockService.rejectIfBusy(request, &logs, &replies, &context),
                replies.admitValue(of: size, isSpilled: isSpilled, request, &context)
            {
                guard
                    let grant = participant.lockAlone(
                        for: command, replicas, &lockService, &queues, &context)
                else {
                    let isBatched = batch(begin: command, handle, replicas, &store, &context)
                    return isBatched ? .done : .read(handle, replicas)
                }
                participant.beginBranch(for: command, handle, grant, &replies, &store, &context)
            }
        case .commit(let record):
            if let id = request.operation.transactionStep?.id,
                let index = participant.branches.index(of: request.key, id),
                participant.branches[at: index].commitsByProposal
            {
                propose(branchAt: index, for: command, handle, &store, &context)
                break
            }
            guard request.ticket == nil else {
                refuse(request, CoordinationError.topologyChanging, .noReceipt, &context)
                break
            }
            var command = command
            // Its intents are dropped once it is stored.
            if locksMajority(request, replicas, context) {
                command.request.consistency = request.consistency.withMajorities(of: replicas)
            }
            if context.atomicity(of: request.key) != .available {
                command.request.consistency.raise([.w, .pw], toMajorityOf: replicas.primaries)
            }
            commitStep(command, record, handle, replicas, &store, &context)
        case .release: respond(to: request.origin, StepResult.Release.noBranch.reply, &context)
        case .run, .prepare, .commitTogether:
            respond(to: request.origin, TransactionStep.lost, &context)
        case nil: fatalError("the command is no step of a transaction")
        }
        return .done
    }

    /// Takes a step that needs nothing but its branch. Returns false for any other request.
    @inline(never)
    mutating func takeStep(
        _ request: Request, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard let step = request.operation.transactionStep,
            let index = participant.branches.index(of: request.key, step.id)
        else { return false }
        if precomputations.defers(
            step, request, on: &participant.branches[at: index], &store, &context)
        {
            return true
        }
        switch step.kind {
        case .begin, .commit: return false
        case .commitTogether(let keys): commitTogether(keys, of: step.id, request, &store, &context)
        case .release(let mayCommit):
            let branch = participant.branches.remove(request.key)
            if !mayCommit, branch.isPrepared {
                participant.withdrawIntent(of: branch, &lockService, &context)
            }
            var isValidated = step.validates && branch.locks.isOfMajority
            if injected(.skipsLockConfirmation) { isValidated = false }
            if isValidated {
                participant.confirmLocks(of: branch, for: request, &lockService, &replies, &context)
            }
            end(branch, mayCommit: mayCommit, &store, &context)
            if !isValidated {
                respond(to: request.origin, StepResult.Release.released.reply, &context)
            }
        case .prepare where step.confirms && isFull(for: request): rejectAsFull(request, &context)
        case .prepare where step.confirms:
            var request = request
            request.classify(&context)
            let branch = participant.branches[at: index]
            confirmInRegions(
                UnchangedCopy(object: branch.staged.base, hold: .none), then: .null, to: request,
                deadlineNs: context.deadlineNs(timeoutMs: request.consistency.waitMs),
                branch.locks.replicas, &context)
        case _
        where participant.branches[at: index].isPrepared || !store.isUndisturbed(request.key):
            respond(to: request.origin, TransactionStep.lost, &context)
        case .run:
            let reply = participant.run(step, request, at: index, &store, &context)
            respond(to: request.origin, reply, &context)
        case .prepare: prepare(branchAt: index, for: request, &context)
        }
        return true
    }

    private mutating func prepare(
        branchAt index: Int, for request: Request, _ context: inout ShardContext
    ) {
        let reply = participant.branches[at: index].update {
            $0.stamp(context)
            return $0.refusal(toPrepare: request, &context) ?? $0.prepare()
        }
        // An intent at a minority would protect nothing.
        guard participant.branches[at: index].hasMajority, !reply.isError else {
            return respond(to: request.origin, reply, &context)
        }
        guard !lockService.intents.isFull else { return rejectAsFull(request, &context) }
        guard let stored = participant.storeIntent(of: index, reply, &lockService, &context) else {
            return respond(to: request.origin, TransactionStep.lost, &context)
        }
        guard !batch(prepare: request, ofBranchAt: index, then: stored, &context) else { return }
        participant.sendIntent(
            of: participant.branches[at: index], then: stored, to: request, &replies, &context)
    }

    /// See `TransactionStep.Kind.commitTogether`.
    private mutating func commitTogether(
        _ keys: [ObjectKey], of id: TransactionID, _ request: Request, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard suspension == nil, clockJudgement == .sound, context.space.allows(.reserve),
            barrier(before: request, &context) == nil,
            case let handles = keys.compactMap({
                participant.soleEntry(of: $0, id, &store, &context)
            }),
            handles.count == keys.count
        else {
            return respond(to: request.origin, StepResult.CommitTogether.declined.reply, &context)
        }
        for handle in handles { store.pin(handle) }

        var reply = StepResult.CommitTogether.stored.reply
        var hold = Hold(batch: 0, isDurable: context.settings.acknowledgesDurable)
        for (key, handle) in zip(keys, handles) {
            let branch = participant.branches.remove(key)
            if !Participant.commitAlone(branch, to: handle, for: request, &hold, &store, &context) {
                reply = CoordinationError.notMerged
            }
            store.unpin(handle)
            end(branch, mayCommit: false, &store, &context)
        }
        if hold.isDurable { context.syncSoon() }
        respond(to: request.origin, reply, after: hold, &context)
    }

    /// Another transaction has asked for the key. Those that may not wait for it, but are waiting,
    /// give up: it may be ahead of them at another replica.
    mutating func rejectBusySteps(
        on key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let queue = queues.queue(of: key) else { return }
        if case .reading(let id) = queues[queue].state {
            _ = reads.rounds.update(id) { $0.locks.followsTransaction = $0.locks.isLocking }
        }
        var lanes = queues.waitingLanes(of: queue)
        if logs.lockCount > 0 {
            let first = queues.first(in: logs.all[context.routing.partition(of: key).index].line)
            lanes +=
                first.map {
                    sequence(first: $0, next: queues.next(after:)).filter {
                        queues[$0].queue == queue
                    }
                } ?? []
        }
        for lane in lanes {
            for id in queues.commands(in: lane)
            where lockService.isBusy(queues[id].command.request, &logs) {
                respond(to: dequeue(id).request.origin, TransactionStep.busy, &context)
            }
            if queues[lane].commands.count == 0 { queues.close(lane) }
        }
        if queues.queue(of: key) != nil { endWaitIfUnneeded(queue, &store) }
    }

    /// - Parameter mayCommit: whether its record may be stored although this node has not done so.
    mutating func endBranch(
        of key: ObjectKey, mayCommit: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        end(participant.branches.remove(key), mayCommit: mayCommit, &store, &context)
    }

    /// The same for a branch that has left its table.
    private mutating func end(
        _ branch: Branch, mayCommit: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        store.endStaging(branch.staged, mayBeMerged: mayCommit && branch.isPrepared)
        release(branch.locks, on: branch.key, &store, &context)
    }

    // MARK: Leases, and ending without the driver

    mutating func renewLease(of id: TransactionID, ms: UInt32, _ now: Now) {
        let untilNs = now.monotonicNs + UInt64(ms) * 1_000_000
        participant.branches.renewLeases(of: id, untilNs: untilNs)
        logs.renewLocks(of: id, untilNs: untilNs)
        lockService.renewLeases(of: id, untilNs: untilNs)
        for lane in queues.allLanes {
            let request = queues[queues.head(of: lane)].command.request
            guard request.mayBeForwarded, request.operation.transactionStep?.id != id,
                lockService.keyLocks.isHeld(by: id, on: request.key)
            else { continue }
            queues.extendTimeouts(in: lane, by: ms, now)
        }
    }

    mutating func noteRecovered(
        _ id: TransactionID, isResolved: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if isResolved { lockService.intents.drop(id, &context) }
        wakeRetries(&context)
        logs.unlockAll(of: id, &queues, &context)
        for branch in participant.branches.all where branch.id == id {
            endBranch(of: branch.key, mayCommit: true, &store, &context)
        }
        for (key, lock) in lockService.keyLocks.all where lock.claim?.id == id && lock.isRecovering
        {
            unlock(key, of: lock.owner, &store, &context)
        }
    }

    /// A branch that is not prepared can simply go, since its transaction cannot commit without it.
    /// Any other waits for its recovery, or for the end of that.
    mutating func expireBranches(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard !participant.branches.isEmpty else { return }
        let nowNs = context.now.monotonicNs
        for branch in participant.branches.expired(nowNs: nowNs) {
            guard branch.isPrepared, !branch.isRecovering else {
                endBranch(of: branch.key, mayCommit: true, &store, &context)
                continue
            }
            participant.branches.beginRecovery(of: branch.key, untilNs: nowNs + Intents.waitNs)
            context.effects.append(.recoverTransaction(branch.id))
        }
    }

    mutating func dropBranches(
        ofDriver node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        participant.branches.driversLostNs[node] = context.now.monotonicNs
        logs.expireLocks { $0.driver == node }
        for branch in participant.branches.all where branch.id.driver == node && !branch.isPrepared
        {
            endBranch(of: branch.key, mayCommit: false, &store, &context)
        }
    }

    /// A move waits for the branches of earlier epochs (`oldestEpoch`), so they can continue. After
    /// a flush, or on a replica that turns out to be unverified, what they have read is void.
    mutating func interruptBranches(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if change.isFlush { lockService.intents.removeAll(of: nil, &context) }
        guard change.isFlush || !change.isMove else { return }
        for branch in participant.branches.all where change.concerns(branch.key.position) {
            // Its transaction may still commit, and must keep its locks until then.
            if change.onlyReorders(branch.key.position) { continue }
            endBranch(of: branch.key, mayCommit: true, &store, &context)
        }
    }

    /// Peers send no steps to a node that is stopping, so their branches would delay the stop and
    /// keep their keys locked for the whole lease.
    mutating func abandonPeersBranches(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        logs.expireLocks { [own = context.routing.node] in $0.driver != own }
        for branch in participant.branches.all
        where branch.id.driver != context.routing.node && !branch.isPrepared {
            endBranch(of: branch.key, mayCommit: false, &store, &context)
        }
        participant.branches.shortenLeases(
            where: { $0.id.driver != context.routing.node }, context.now)
    }
}
