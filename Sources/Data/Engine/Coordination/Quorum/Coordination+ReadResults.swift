internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Running the commands that a read or locking round has served, or starting them again.
extension Coordination {
    /// - Parameter ended: nil while the round goes on.
    @inline(__always)
    mutating func conclude(
        _ ended: consuming ReadRound.Result?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if var result = consume ended { conclude(read: &result, &store, &context) }
    }

    private mutating func conclude(
        read result: inout ReadRound.Result, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (queue, handle) = (result.queue, result.handle)
        guard case .reading = queues[queue].state else { fatalError("the queue awaits no read") }
        if !result.lostCopies.isEmpty {
            queues.updateLocks(ofHeadsIn: queue) {
                $0.lostCopies = $0.lostCopies.union(result.lostCopies)
            }
        }
        var hasLocks = result.round.hasLocks
        switch result.ending {
        case .succeeded(let isReplicated):
            if serve(&result, isReplicated: isReplicated, &store, &context) { hasLocks = false }
        case .failed(let shortfall): reject(after: result, shortfall, &context)
        case .restart(let avoided):
            queues.updateLocks(ofHeadsIn: queue) { $0.avoided = $0.avoided.union(avoided) }
            reject(after: result, nil, &context)
        case .refused(let isBusy): backOff(after: result, isBusy: isBusy, &context)
        case .interrupted:
            for lane in queues.waitingLanes(of: queue) { queues.park(lane, .line(.restart)) }
        }
        if hasLocks, case let key = queues[queue].key,
            !participant.branches.hasLocks(ofRound: result.round.id, on: key)
        {
            locks.release(result.round, on: key, &context)
        }
        wake(queue, Turn(handle: handle), &store, &context)
        store.unpin(handle)
    }

    /// Closes the lanes that `body` empties.
    @inline(__always)
    private mutating func forEachServedLane(
        of queue: QueueID, _ body: (inout Coordination, LaneID) -> Void
    ) {
        var next = queues[queue].waiting.first
        while let lane = next {
            next = queues.next(after: lane)
            guard case .read = queues[lane].wait else { continue }
            body(&self, lane)
            if queues[lane].commands.count == 0 { queues.close(lane) }
        }
    }

    // MARK: Failure

    /// Rejects the served commands that need the read, unless they outlast the stall that has ended
    /// it. The others go on without it.
    ///
    /// - Parameter shortfall: nil to reject none.
    private mutating func reject(
        after result: ReadRound.Result, _ shortfall: ReadQuorum.Shortfall?,
        _ context: inout ShardContext
    ) {
        forEachServedLane(of: result.queue) { this, lane in
            var next = this.queues[lane].commands.first
            while let shortfall, let id = next, this.queues.isServed(id) {
                next = this.queues.next(after: id)
                guard this.queues[id].command.needsRead(result.replicas),
                    !result.isStalled || !this.queues[id].command.outlastsStall(context.now)
                else { continue }
                this.replies.rejectRead(this.dequeue(id), shortfall, result.replicas, &context)
            }
            this.queues.unassignRead(from: lane)
            // On a linearizable key every command needs the read, and would repeat it at once.
            if result.logSerial != nil, this.queues[lane].commands.count > 0 {
                this.queues.park(lane, .line(.retry))
            }
        }
    }

    /// The commands try again after a tick, so that nobody waits for the round's other locks.
    ///
    /// - Parameter isBusy: they wait for a transaction as if it had its lock here.
    private mutating func backOff(
        after result: ReadRound.Result, isBusy: Bool, _ context: inout ShardContext
    ) {
        for lane in queues.waitingLanes(of: result.queue) {
            for id in queues.commands(in: lane) {
                let request = queues[id].command.request
                if request.claim?.mayWait == false || request.stableSinceNs != nil {
                    replies.respond(to: dequeue(id).request.origin, TransactionStep.busy, &context)
                } else if isBusy {
                    queues[lockOf: id].busyUntilNs = context.deadlineNs(
                        timeoutMs: context.settings.requestTimeoutMs)
                    if result.round.ungranted != result.round.places {
                        queues[lockOf: id].locksInOrder = true
                    }
                }
            }
            guard let head = queues[lane].commands.first else {
                queues.close(lane)
                continue
            }
            queues[lockOf: head].wasRefused = true
            // Transactions that follow each other could refuse a round without locks for ever.
            if !result.round.hasLocks, result.replicas.isHeldHere,
                !queues[head].command.request.isTransactionStep
            {
                locks.queueBehindTransaction(head, &queues, &context)
            }
            park(lane, in: .retry, &context)
        }
    }

    // MARK: Success

    /// Returns whether a proposal has taken over the round's locks.
    @inline(__always)
    private mutating func serve(
        _ result: inout ReadRound.Result, isReplicated: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        var (draft, reading) = (ProposalDraft?.none, Reading(result, hasWritten: !isReplicated))
        var mayRun = isCurrent(result, &store, &context)
        if !isReplicated {
            queues.updateLocks(ofHeadsIn: result.queue) { $0.hasSkippedRepair = true }
        }
        if mayRun, result.round.hasLocks {
            draft = adoptIfOpen(&result, &store, &context)
            mayRun = result.round.state == .evaluating
            // An intent that was open at the round's start may have been acknowledged before it.
            var versions: Versions { store.withObject(result.handle) { $0.versions } }
            if reading.shown.map({ $0.object.versions != versions }) == true { reading.shown = nil }
        }
        if mayRun, let removal = store.removalOfExpired(result.handle, &context),
            result.replicas.isHeldHere, result.replicas.isMajority(result.counted),
            context.usesMajorities(result.replicas)
        {
            (draft, mayRun) = (recordExpiry(by: removal, after: result, &store, &context), false)
        }
        // Reads come before all writes of the same round, so that they can show what r replicas
        // hold.
        if mayRun, isReplicated, !result.round.plan.isOfMajority || result.round.hasMajority {
            forEachServedLane(of: result.queue) {
                _ = $0.run($1, after: result, &reading, onlyReads: true, &store, &context)
            }
        }
        forEachServedLane(of: result.queue) { this, lane in
            guard mayRun, draft == nil else { return }
            draft = this.run(lane, after: result, &reading, onlyReads: false, &store, &context)
        }
        guard var draft = consume draft else {
            queues.unassignRead(on: result.queue)
            return false
        }
        if mayRun {
            fill(&draft, fromLanesOf: result.queue, isComplete: result.isComplete, &store, &context)
        }
        queues.unassignRead(on: result.queue)
        propose(&draft, &store, &context)
        return true
    }

    /// Whether nothing has come between the round and its commands.
    @inline(__always)
    private mutating func isCurrent(
        _ result: ReadRound.Result, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        var key: ObjectKey { queues[result.queue].key }
        if let serial = result.logSerial {
            if !result.isStale { logs.noteCurrent(key, serial: serial, &context) }
            return false
        }
        if locks.intents.hasDropped, result.replicas.isMajority(result.counted) {
            locks.intents.noteRepaired(key, sinceNs: result.startedNs)
        }
        guard !result.isStale, !store.hasMergedRemoteValue(result.handle) else { return false }
        if result.round.hasLocks {
            var hasOwnLock = locks.keyLocks.isHeld(
                by: .init(round: result.round.id, link: nil), on: key)
            if injected(.proposesWithoutOwnLock) { hasOwnLock = true }
            guard hasOwnLock, !store.isStaged(result.handle) else { return false }
        }
        if context.routing.hasUnreachable, !context.routing.access(to: key).isLogged {
            // A replica has fallen silent during the round, and a command now has to wait for it.
            for head in queues.waitingLanes(of: result.queue).compactMap(queues.servedHead)
            where queues[head].command.request.awaitsSilentReplicas(result.replicas, &context) {
                return false
            }
        }
        return locks.intents.isEmpty || !locks.hasMissedIntent(result, on: key, &store, &context)
    }

    /// Adds this replica's promise to those of the round, and adopts the highest open intent.
    private mutating func adoptIfOpen(
        _ result: inout ReadRound.Result, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> ProposalDraft? {
        let (handle, key, ballot) = (result.handle, queues[result.queue].key, result.round.ballot)
        var isPromised = ballot.isZero || store.promise(ballot, for: handle, &context)
        var version: Ballot { store.version(of: handle, context) }
        if injected(.coordinatorSkipsPromise) { isPromised = ballot.isZero || ballot > version }
        guard isPromised else { return nil }
        if let own = store.acceptor[key], context.batches.isReached(own.hold),
            result.round.provesChosen(own.proposal.ballot)
        {
            store.mergeIntent(chosenAt: own.proposal.ballot, handle, &context)
        }
        let open =
            ballot.isZero
            ? [] : store.openIntents(of: handle, besides: result.round.intent, &context)
        if !open.isEmpty { proposer.collisions.contended.note(key, context.now) }
        guard case .adopt(let intent) = result.round.apply(.promised(open: open)) else {
            return nil
        }
        var request = Request.settlement(of: key, context)
        request.classify(&context)
        var holdsBase = store.holdsBase(of: intent.record, handle)
        if injected(.adoptsWithoutBase) { holdsBase = true }
        guard !isFull(for: request), holdsBase else {
            delayLanes(of: key, &context)
            return nil
        }
        let command = PendingCommand(
            request: request, arrivedNs: context.now.monotonicNs, sequence: lastSequence)
        return ProposalDraft(adopting: intent, for: command, handle, result.round, &store, &context)
    }

    /// No reply may depend on an expiry until a write has recorded it. Otherwise a delayed
    /// `PERSIST`, or one from a node with a slower clock, could revive a key that a client has
    /// found expired.
    @inline(never)
    private mutating func recordExpiry(
        by removal: Mutation, after result: ReadRound.Result, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> ProposalDraft? {
        guard result.round.plan.isProposing, result.round.hasMajority else {
            forEachServedLane(of: result.queue) { this, lane in
                for id in this.queues.commands(in: lane)
                where this.queues[id].command.request.stableSinceNs != nil {
                    this.replies.respond(
                        to: this.dequeue(id).request.origin, TransactionStep.busy, &context)
                }
            }
            queues.updateLocks(ofHeadsIn: result.queue) {
                if $0.need == .none { $0.need = .behindLock }
            }
            return nil
        }
        let expiryMs = min(
            store.withObject(result.handle) { $0.deadlineMs } ?? .max, context.ttlClockMs)
        queues.updateLocks(ofHeadsIn: result.queue) { $0.expiryMs = expiryMs }
        var request = Request.settlement(of: queues[result.queue].key, context)
        request.classify(&context)
        let command = PendingCommand(
            request: request, arrivedNs: context.now.monotonicNs, sequence: lastSequence)
        let draft =
            isFull(for: request)
            ? nil
            : ProposalDraft(
                (removal, .null), for: command, result.handle, result.round, &replies, &store,
                &context)
        if draft == nil { delayLanes(of: request.key, &context) }
        return draft
    }
    /// Runs a lane's served commands. Under a proposing round it stops at the first that writes,
    /// and begins a proposal with that.
    private mutating func run(
        _ lane: LaneID, after result: ReadRound.Result, _ reading: inout Reading, onlyReads: Bool,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> ProposalDraft? {
        let (handle, replicas, isProposing) = (
            result.handle, result.replicas, result.round.plan.isProposing
        )
        let count = queues[lane].commands.count
        if injected(.readsOvertakeWrites), onlyReads { queues.letReadOvertake(in: lane) }
        while let id = queues.servedHead(of: lane),
            !onlyReads || queues[id].command.request.operation.kind == .read,
            !postponeIfHeavy(id, handle, &store, &context),
            mayRun(id, after: result, onlyReads: onlyReads, &context)
        {
            let command = queues[id].command
            if command.request.opensBranch {
                participant.begin(
                    for: dequeue(id), handle, result.round, isComplete: result.isComplete, &replies,
                    &store, &context)
                break
            } else if command.request.isRecovery {
                if let draft = ProposalDraft(
                    recovering: dequeue(id), handle, result.round, &replies, &store, &context)
                {
                    return draft
                }
                continue
            }
            guard
                let evaluation = evaluate(
                    command, on: handle, replicas, after: &reading, &store, &context)
            else { break }
            _ = dequeue(id)
            if isProposing, case .run(.write(let reply, .plain(let mutation))) = evaluation {
                if let draft = ProposalDraft(
                    (mutation, reply), for: command, handle, result.round, &replies, &store,
                    &context)
                {
                    return draft
                }
            } else if case .run(let evaluation) = evaluation {
                perform(evaluation, for: command, handle, replicas, &store, &context)
                guard reading.hasWritten else { continue }
                // A write with a causal context must be replicated before other commands show it.
                if isProposing, case .write = evaluation { queues.unassignRead(on: result.queue) }
                if !isProposing { reading.lastWrite = writes.lastWrite(of: handle, &store) }
            }
        }
        // Lanes that got nothing from this round go first in the next.
        if !onlyReads, !isProposing, 1..<max(1, count) ~= queues[lane].commands.count,
            queues[lane].wait.isForKey
        {
            queues.park(lane, .key)
        }
        return nil
    }

    /// Whether the round has done all that a command which it serves needs.
    @inline(__always)
    private mutating func mayRun(
        _ id: EntryID, after result: ReadRound.Result, onlyReads: Bool,
        _ context: inout ShardContext
    ) -> Bool {
        // Its lane may have joined the round without another attempt.
        var isHeldBack = !doubts.isEmpty && doubts.holdsBack(queues[id].command.request, &context)
        if injected(.readsPassDoubts), onlyReads { isHeldBack = false }
        guard !isHeldBack else { return false }
        if let sinceNs = queues[id].command.request.stableSinceNs {
            // Otherwise the replicas were asked about no time, or a later one.
            return onlyReads && result.sinceNs != 0 && result.sinceNs <= sinceNs
        }
        guard !onlyReads else { return true }
        let (command, round, replicas) = (queues[id].command, result.round, result.replicas)
        let request = command.request
        if round.plan.isProposing {
            return request.opensBranch
                || !request.continuesBranch
                    && (round.plan.locksAll || !request.operation.mayBeRedundant)
                    && (round.hasMajority || request.operation.kind == .blindWrite)

                    && (!request.isRecovery || !round.ballot.isZero && round.hasMajority)
        }
        // Its write must be a proposal, or wait for one or for a transaction.
        guard request.operation.kind != .read,
            request.locksMajority(of: replicas, context) || request.isRecovery
                || proposer.contains(request.key)
                || !round.hasLocks && replicas.isHeldHere && locks.meetsTransaction(command)
                || context.routing.hasUnreachable && context.routing.isMajorityGone(replicas)
                    && request.needsMajority(of: replicas, context)
        else { return true }
        // The key may have become `ordered` since it arrived, and another read would not help.
        queues.update(id) { $0.lockIfOrdered(context) }
        return false
    }

    /// Moves a served command's lane to the next pass if this one has no room for the command.
    @inline(__always)
    private mutating func postponeIfHeavy(
        _ id: EntryID, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard context.work.isSpent,
            HeavyWork.isTooHeavy(queues[id].command.request.operation, on: handle, &store, context)
        else { return false }
        if injected(.loadsChangeOrder) { queues.swapFirstTwo(in: queues[id].lane) }
        park(queues[id].lane, in: .nextPass, &context)
        return true
    }
}
