internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Making a proposal: evaluating the commands that share it, and sending it.
///
/// A key has one proposal in flight. Commands that arrive meanwhile wait in its queue, and share
/// the next. `Coordination+Votes.swift` counts the responses.
extension Coordination {
    /// A proposal that has not been sent yet.
    struct Draft {
        /// In `proposals.table`. A proposal is large, and so is changed in place.
        let index: Int
        let replicas: ReplicaSet
        var recipients: WriteRound.Recipients
        /// The first command's, with a majority for w.
        let consistency: Consistency
        var deadlineNs: UInt64
        var payloadSize = 0
    }

    /// Whether a write may be proposed without a locking round: any acceptance chooses it, and no
    /// other coordinator is likely to be writing the key.
    @inline(__always)
    mutating func mayProposeAtOnce(
        _ key: ObjectKey, _ replicas: ReplicaSet, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        var isEnough = replicas.isAnyPairMajority
        if injected(.proposesWithoutLocks) { isEnough = true }
        guard isEnough, !collisions.contended.contains(key, context.now),
            !lockService.keyLocks.contains(key), !lockService.intents.contains(key),
            !participant.branches.contains(key), !store.acceptor.contains(key)
        else { return false }
        return queues.queue(of: key).flatMap { reads.round(of: queues[$0].state) }?.locks.isLocking
            != true
    }

    /// Evaluates a state-dependent command on this node's copy alone. A replica that accepts the
    /// write confirms that the copy was current. Nil if the command needs a locking round.
    @inline(never)
    mutating func evaluateWithoutLocks(
        _ command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Evaluation? {
        let (key, operation) = (command.request.key, command.request.operation)
        let bounded = command.request.consistency.bounded(by: replicas.primaries)
        // Without ballots, a pop whose outcome is unknown has lost its element.
        let mayConsume = context.routing.usesBallots
        guard mayConsume || !operation.removesData, !command.request.isRecovery,
            command.lock.need == .none, max(bounded.r, bounded.pr) <= 2,
            replicas.isAnyPairMajority, locksMajority(command.request, replicas, context),
            !store.withEntry(handle, { $0.isShared(context.now) }),
            areAllResponding(replicas, &context),
            !context.isGlobal(key), mayProposeAtOnce(key, replicas, &store, &context),
            isSettled(key, handle, &store, &context),
            // One locking round serves all the commands that wait.
            queues.queue(of: key).map({ queues[$0].laneCount == 1 }) != false,
            queues.lane(for: command.request).map({ queues[$0].commands.count == 1 })
                ?? (queues.queue(of: key) == nil),
            // Otherwise it may be evaluated twice, which must not take long.
            context.precomputed.isEmpty,
            operation.payloadSize > 0 || operation.carriesElements
                || store.withEntry(handle, { $0.spill == nil })
        else { return nil }
        // A command that seems to change nothing takes the locks, and finds out.
        let evaluation = Evaluator.evaluate(
            command.request, handle: handle, in: EvaluationScope(hasSeenAll: true), &store, &context
        )
        // Other commands show only now that they take elements, as `XREADGROUP` does.
        guard case .write(_, .plain(let mutation)) = evaluation,
            mayConsume || !WriteNeeds(.plain(mutation), of: operation).consumes
        else { return nil }
        return evaluation
    }

    private mutating func areAllResponding(_ replicas: ReplicaSet, _ context: inout ShardContext)
        -> Bool
    {
        for place in 0..<replicas.holders where place != replicas.own {
            let node = replicas.nodes[place]
            guard context.routing.fitness(of: node) == .serving,
                !collisions.isSilent(node, context.now)
            else { return false }
        }
        return true
    }

    /// Proposes a write without locks, with the reads and blind writes that wait for the same key.
    ///
    /// - Parameter lane: the running lane that the command has left, if it had one.
    mutating func proposeAtOnce(
        _ evaluated: (PendingCommand, Evaluation), from lane: LaneID?, _ handle: CacheHandle,
        _ replicas: ReplicaSet, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (command, evaluation) = evaluated
        var locks = HeldLocks(round: 0, replicas: replicas, places: replicas.ownPlace)
        if context.routing.usesBallots {
            let ballot = store.acceptor.promises.draw(above: .zero, &context)
            locks.ballot = store.promise(atLeast: ballot, for: handle, &context)
        }
        guard var draft = draft(evaluation, for: command, handle, locks, &store, &context) else {
            return
        }
        if let lane {
            fill(&draft, from: lane, nil, &store, &context)
            fill(&draft, fromLanesOf: queues[lane].queue, nil, &store, &context)
        }
        propose(draft, &store, &context)
    }

    // MARK: Drafting

    /// Begins a proposal with a command's write. Returns nil after answering the command instead.
    mutating func draft(
        _ evaluation: Evaluation, for command: PendingCommand, _ handle: CacheHandle,
        _ locks: HeldLocks, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Draft? {
        let replicas = locks.replicas
        guard case .write(let reply, .plain(let mutation)) = evaluation else {
            perform(evaluation, for: command, handle, replicas, &store, &context)
            return nil
        }
        let needs = WriteNeeds(.plain(mutation), of: command.request.operation)
        let size = needs.isPartial ? store.withObject(handle) { $0.payloadSize } : 0
        guard mayPropose(command, needs, size: size, replicas, &context) else { return nil }
        store.settleStamps(handle: handle, &context)
        if context.feed.isOn { store.noticeExpiry(of: handle, &context) }
        var draft = beginDraft(for: command, handle, locks, &store, &context)
        guard mayRun(command.request, inProposalAt: draft.index, &context) else {
            return cancel(draft, &store)
        }
        stage(mutation, needs, of: command.request, inProposalAt: draft.index, &store, &context)
        draft.recipients.reply = proposals.table.values[draft.index].record(
            reply, of: command.request)
        return draft
    }

    /// Begins a proposal with a retry or a `Settlement`. Returns nil after rejecting it instead.
    mutating func draft(
        recovery command: PendingCommand, _ handle: CacheHandle, _ locks: HeldLocks,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Draft? {
        store.settleStamps(handle: handle, &context)
        var draft = beginDraft(for: command, handle, locks, &store, &context)
        guard let reply = recover(command, in: draft, &store, &context) else {
            return cancel(draft, &store)
        }
        draft.recipients.reply = reply
        let index = draft.index
        var isNeeded = true
        if injected(.retryRepliesAtOnce) { isNeeded = proposals.table.values[index].writeCount > 0 }
        guard isNeeded else {
            respond(to: command.request.origin, reply, &context)
            return cancel(draft, &store)
        }
        return draft
    }

    /// Begins a proposal that changes nothing yet.
    @inline(__always)
    mutating func beginDraft(
        for command: PendingCommand, _ handle: CacheHandle, _ locks: HeldLocks,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Draft {
        let proposal = Proposal(
            store.beginStaging(handle), handle, first: command, locks, needsLock: false, context)
        return Draft(
            index: proposals.table.insert(proposal, for: command.request.key),
            replicas: locks.replicas,
            recipients: .init(
                origin: command.request.origin, reply: .null, arrivedNs: command.arrivedNs),
            consistency: command.request.consistency.withMajorities(of: locks.replicas),
            deadlineNs: command.deadlineNs,
            payloadSize: command.request.operation.payloadSize)
    }

    private mutating func cancel(_ draft: Draft, _ store: inout ReplicaStore) -> Draft? {
        store.endStaging(proposals.table.remove(at: draft.index).staged, mayBeMerged: false)
        return nil
    }

    /// Returns false after refusing the first attempt of a ticket that may have run, or was given
    /// up.
    @inline(__always)
    private mutating func mayRun(
        _ request: Request, inProposalAt index: Int, _ context: inout ShardContext
    ) -> Bool {
        guard let ticket = request.ticket,
            proposals.table.values[index].update({
                $0.terms == nil || $0.find(ticket, context) != .absent
            })
        else { return true }
        refuse(request, CoordinationError.topologyChanging, .noReceipt, &context)
        return false
    }

    /// Adds a retry or a `Settlement` to the draft, and returns its reply: see `Doubt.verdict`. Nil
    /// after rejecting it.
    @inline(never)
    private mutating func recover(
        _ command: PendingCommand, in draft: Draft, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Reply? {
        let (request, index) = (command.request, draft.index)
        guard mayPropose(command, WriteNeeds(.deletion), size: 0, draft.replicas, &context) else {
            return nil
        }
        if let ticket = request.ticket {
            let (mayRun, watermarkMs) = (
                request.mayRunAsRetry(context),
                store.trees.whole.watermarkMs(of: draft.replicas.partition)
            )
            let verdict = proposals.table.values[index].update {
                $0.receipts.verdict(
                    on: ticket, $0.find(ticket, context), mayRun: mayRun, watermarkMs: watermarkMs)
            }
            if let verdict { return verdict }
        }
        switch Evaluator.evaluate(
            request, onLarge: &proposals.table.values[index].staged.entry, in: EvaluationScope(),
            &context)
        {
        case .reply(let reply, _):
            return .array([proposals.table.values[index].record(reply, of: request)])
        case .write(let reply, .plain(let mutation)):
            let needs = WriteNeeds(.plain(mutation), of: request.operation)
            stage(mutation, needs, of: request, inProposalAt: index, &store, &context)
            return .array([proposals.table.values[index].record(reply, of: request)])
        case .write: return .null
        }
    }

    /// Returns false after rejecting a command whose write would fail.
    @inline(__always)
    private mutating func mayPropose(
        _ command: PendingCommand, _ needs: WriteNeeds, size: Int, _ replicas: ReplicaSet,
        _ context: inout ShardContext
    ) -> Bool {
        if context.space.holdsBatches, replies.refuseOnFullDisk(command.request, &context) {
            return false
        }
        if context.routing.unreachedPlaces(of: replicas).isEmpty, replicas.remote == nil,
            replies.failedWrites.isEmpty
        {
            return !replies.rejectIfTooLate(command.request, &context)
        }
        return mayReachMajority(command, needs, size: size, replicas, &context)
    }

    @inline(never)
    private mutating func mayReachMajority(
        _ command: PendingCommand, _ needs: WriteNeeds, size: Int, _ replicas: ReplicaSet,
        _ context: inout ShardContext
    ) -> Bool {
        var command = command
        command.request.consistency = command.request.consistency.withMajorities(of: replicas)
        let unreached = context.routing.unreachedPlaces(of: replicas)
        return !replies.rejectWrite(
            command.request, needs, size: size, replicas, unreached, &context)
            && !(needs.consumes && replies.rejectAfterFailure(command, replicas, &context))
    }

    private mutating func stage(
        _ mutation: Mutation, _ needs: WriteNeeds, of request: Request, inProposalAt index: Int,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        proposals.table.values[index].stage(mutation, of: request, &store, &context)
        proposals.table.values[index].needs.add(needs)
        guard context.settings.reportsProposals else { return }
        let proposal = proposals.table.values[index]
        proposals.reports.append(
            .staged(request.key, proposal.staged.entry.object, isFirst: proposal.writeCount == 1))
    }

    /// Adds the commands that wait for the key. A majority accepts the proposal after they have
    /// arrived, so the locking round need not have served them.
    ///
    /// - Parameter round: nil without one. Only reads and blind writes are added then.
    mutating func fill(
        _ draft: inout Draft, fromLanesOf queue: QueueID, _ round: ReadRound.Result?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var next = queues[queue].waiting.first
        while let lane = next {
            next = queues.next(after: lane)
            // A read round in flight will serve it.
            if case .read = queues[lane].wait, round == nil { continue }
            fill(&draft, from: lane, round, &store, &context)
            if queues[lane].commands.count == 0 { queues.close(lane) }
        }
    }

    private mutating func fill(
        _ draft: inout Draft, from lane: LaneID, _ round: ReadRound.Result?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (index, replicas) = (draft.index, draft.replicas)
        while let id = queues[lane].commands.first, mayJoin(id, draft, round, &store, &context) {
            let request = queues[id].command.request
            if request.isRecovery {
                let command = dequeue(id)
                if let reply = recover(command, in: draft, &store, &context) {
                    attach(.init(command: command, reply: reply, writes: true), to: &draft)
                }
                continue
            }
            let scope = EvaluationScope(
                hasSeenAll: round?.isComplete == true && queues.isServed(id))
            let evaluation = Evaluator.evaluate(
                request, onLarge: &proposals.table.values[index].staged.entry, in: scope, &context)
            switch evaluation {
            case .reply(CoordinationError.diskFull, _): return
            case .reply(let reply, let isFound):
                context.counters.reads += 1
                if request.operation.kind == .read { context.counters.noteLookup(isFound: isFound) }
                attach(.init(command: dequeue(id), reply: reply), to: &draft)
            case .write(let reply, .plain(let mutation)):
                let (command, needs) = (
                    dequeue(id), WriteNeeds(.plain(mutation), of: request.operation)
                )
                let size = proposals.table.values[index].update { $0.staged.base.payloadSize }
                guard mayPropose(command, needs, size: size, replicas, &context),
                    mayRun(request, inProposalAt: index, &context)
                else { continue }
                stage(mutation, needs, of: request, inProposalAt: index, &store, &context)
                attach(
                    .init(
                        command: command,
                        reply: proposals.table.values[index].record(reply, of: request),
                        writes: true), to: &draft)
            case .write: fatalError("a command with a causal context has joined a proposal")
            }
        }
    }

    private mutating func attach(_ attached: WriteRound.Attached, to draft: inout Draft) {
        let request = attached.command.request
        draft.deadlineNs = max(draft.deadlineNs, attached.command.deadlineNs)
        draft.payloadSize += request.operation.payloadSize + attached.reply.memorySize
        draft.recipients.attached.append(attached)
    }

    /// Whether the draft's quorum serves the command, and it adds little work.
    private mutating func mayJoin(
        _ id: EntryID, _ draft: Draft, _ round: ReadRound.Result?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let (command, replicas) = (queues[id].command, draft.replicas)
        let (handle, isAlone, firstDeadlineNs, isPaged) = proposals.table.values[draft.index].update
        {
            ($0.handle, $0.first.lock.isAlone, $0.first.deadlineNs, $0.staged.base.isPaged)
        }
        let (request, operation) = (command.request, command.request.operation)
        guard request.kind == .plain || request.kind == .stateDependent && round != nil,
            operation.engineOperation == nil, queues.isCleared(id), !command.lock.isAlone,
            !isAlone, context.now.monotonicNs < command.deadlineNs,
            replies.repeated.isEmpty, doubts.isEmpty || !awaitsDoubt(request, &context),
            !request.isRecovery || round?.ballot.isZero == false && round?.hasMajority == true
        else { return false }
        // Only a round that has asked every primary for it can tell that its write is redundant.
        if operation.mayBeRedundant, round?.locksAll != true || !queues.isServed(id) {
            return false
        }
        guard draft.recipients.attached.count + 1 < Proposal.commandsMax,
            draft.payloadSize + operation.payloadSize <= Proposal.payloadSizeMax,
            !isTooHeavyForPass(id, handle, &store, &context),
            !isPaged || !store.arePagesCold(context.now),
            !operation.mayProcessMuch
                || !operation.processes(
                    over: context.settings.loopSizeMax,
                    of: proposals.table.values[draft.index].staged.entry.object,
                    nowMs: context.now.wallMs)
        else { return false }
        let wanted = request.consistency.withMajorities(of: replicas)
        let own = wanted.bounded(by: replicas.primaries)
        let shared = draft.consistency.bounded(by: replicas.primaries)
        guard max(own.r, own.pr) <= shared.w || queues.isServed(id) || !operation.readsReplicas,
            // One that has waited for a transaction may have a longer timeout.
            command.deadlineNs + UInt64(own.waitMs) * 500_000 >= draft.deadlineNs,
            firstDeadlineNs + UInt64(shared.waitMs) * 500_000
                >= command.deadlineNs
        else { return false }
        guard wanted.writesLike(draft.consistency, in: replicas) else { return false }
        // A read must not fail for lack of replicas that only the write needs.
        guard operation.kind == .read else { return true }
        let r = request.consistency.bounded(by: replicas.primaries).r
        return !draft.consistency.isEach && max(shared.w, shared.pw, shared.dw) <= r
    }

    // MARK: Sending

    /// Sends the draft to the replicas. It has taken over its locks.
    mutating func propose(
        _ draft: consuming Draft, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (index, replicas) = (draft.index, draft.replicas)
        store.pin(proposals.table.values[index].handle)
        proposals.table.values[index].stamp(context)
        guard
            let record = proposals.table.values[index].update({ ReplicaStore.record(of: $0.staged) }
            ),
            record.count <= context.settings.recordSizeMax
        else {
            return discard(proposals.table.remove(at: index), draft.recipients, &store, &context)
        }
        let (needs, size) = proposals.table.values[index].update {
            ($0.needs, $0.staged.base.payloadSize)
        }
        var command = proposals.table.values[index].first
        command.request.consistency = draft.consistency
        // A write that begins just before its timeout would have an unknown outcome.
        let leastNs = context.deadlineNs(
            timeoutMs: min(draft.consistency.timeoutMs, context.settings.requestTimeoutMs) / 2)
        let deadlineNs = context.atLeastATick(max(draft.deadlineNs, leastNs))
        var round = WriteRound(
            record, for: command, draft.recipients, replicas, untilNs: deadlineNs, context)
        round.describe(needs, size: size, command.request, &context)
        (round.replay, round.isProposed) = (WriteRound.Replay(command, beside: writes.bytes), true)
        if proposals.table.values[index].update({ $0.writeCount == 0 }) { round.usesReserve = true }
        let id = writes.insert(round)
        let nowNs = context.now.monotonicNs
        proposals.table.values[index].update { ($0.id, $0.startedNs) = (id, nowNs) }
        writes.schedule(id, context)
        context.counters.proposals += 1
        context.work.noteStored(bytes: record.count)
        // A stalled replica that is not needed could only leave the outcome in doubt.
        var peers = context.routing.peers(in: replicas, asFitAs: .noSpace)
        if !replicas.isMajority(peers.union(replicas.ownPlace)) {
            peers = context.routing.peers(in: replicas, asFitAs: .stalled)
        }
        if send(proposalAt: index, to: peers, isResent: false, &store, &context).isEmpty {
            review(proposalAt: index, &store, &context)
        }
    }

    /// Sends the proposal to those of the places that may have it now, and returns them.
    @discardableResult
    mutating func send(
        proposalAt index: Int, to places: PlaceSet, isResent: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> PlaceSet {
        let (id, votes) = (proposals.table.values[index].id, proposals.table.values[index].votes)
        var targets = votes.targets(among: places)
        if injected(.proposesWithoutLocks), votes.asked.isEmpty { targets = places }
        guard !targets.isEmpty else { return targets }
        proposals.lastSequence += 1
        let sequence = proposals.lastSequence
        let found = writes.rounds.update(id) { round in
            var write = ProposedWrite(
                record: round.record, timeoutMs: context.remainingMs(until: round.deadlineNs),
                sequence: sequence)
            (write.wantsDurability, write.usesReserve) = (
                round.quorum.wantsDurability, round.usesReserve
            )
            return write
        }
        guard var write = found else { fatalError("a proposal has outlived its round") }
        (write.lock, write.needsLock, write.isResent) = (
            proposals.table.values[index].lockRound, votes.needsLock, isResent
        )

        write.terms = proposals.table.values[index].terms
        let message = PeerMessage.propose(id: id, key: PeerKey(proposals.table.keys[index]), write)
        let hold = store.acceptor.promises.covering(context.batches.holdForStores, context)
        targets.each { place in
            collisions.noteProposal(to: votes.replicas.nodes[place], context.now)
            context.send(
                message, to: votes.replicas.nodes[place], about: votes.replicas, after: hold)
        }
        proposals.table.values[index].votes.noteSent(to: targets)
        return targets
    }

    /// The draft has no record: it is too large, or a page is corrupt.
    @inline(never)
    private mutating func discard(
        _ proposal: Proposal, _ recipients: WriteRound.Recipients, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var commands = [proposal.first] + recipients.attached.map(\.command)
        if commands.count == 1 {
            let error =
                proposal.staged.isCorrupt
                ? CoordinationError.unreadable : CoordinationError.recordTooLarge(context.settings)
            respond(to: commands.removeFirst().request.origin, error, &context)
        }
        for index in commands.indices { commands[index].lock.isAlone = true }
        requeue(commands, in: nil, &context)
        if proposal.staged.isAdopted { delayLanes(of: proposal.key, &context) }
        if context.settings.reportsProposals, proposal.writeCount > 0 {
            proposals.reports.append(.withdrawn(proposal.key))
        }
        end(proposal, mayBeMerged: false, &store, &context)
    }

    // MARK: Transactions

    /// Commits a branch that has no intent. Only a replica that still has its lock may accept that:
    /// any other may have served a read that must come after the transaction.
    mutating func propose(
        branchAt index: Int, for command: PendingCommand, _ handle: CacheHandle,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (branch, request) = (participant.branches[at: index], command.request)
        guard store.isUndisturbed(request.key),
            lockService.keyLocks.isHeld(
                by: .init(round: branch.locks.round, link: nil), on: request.key)
        else { return respond(to: request.origin, TransactionStep.lost, &context) }
        let replicas = branch.locks.replicas
        guard
            mayPropose(
                command, branch.needs, size: branch.staged.base.payloadSize, replicas, &context)
        else { return }
        guard request.ticket == nil || !branch.locks.ballot.isZero else {
            return refuse(request, CoordinationError.topologyChanging, .noReceipt, &context)
        }
        _ = participant.branches.remove(request.key)

        var proposal = Proposal(
            branch.staged, handle, first: command, branch.locks, needsLock: true, context)
        (proposal.writeCount, proposal.needs) = (1, branch.needs)
        if context.feed.isOn { proposal.changes = [(request.origin, branch.events)] }
        let reply = proposal.record(StepResult.Commit.branchStored.reply, of: request)
        let draft = Draft(
            index: proposals.table.insert(proposal, for: request.key), replicas: replicas,
            recipients: .init(
                origin: request.origin, reply: reply, arrivedNs: command.arrivedNs),
            consistency: request.consistency.withMajorities(of: replicas),
            deadlineNs: command.deadlineNs)
        propose(draft, &store, &context)
    }
}

extension Proposal {

    fileprivate mutating func stage(
        _ mutation: Mutation, of request: Request, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let nowMs = context.now.wallMs
        let existed = context.feed.isOn && staged.entry.object.isLive(nowMs: nowMs)
        let mayRetire = lockRound != 0 || request.kind == .stateDependent
        store.stage(mutation, in: &staged, nowMs: nowMs, mayRetire: mayRetire, &context)
        writeCount += 1
        guard context.feed.isOn else { return }
        let events =
            context.feed.events.isEmpty
            ? []
            : KeyEvent.all(
                of: request.operation, partOf: nil, mutation, existed: existed,
                exists: staged.entry.object.isLive(nowMs: nowMs))
        changes.append((request.origin, events))
    }

}

extension Request {
    /// Whether a retry that has found no receipt is evaluated. Otherwise it is ruled out.
    fileprivate func mayRunAsRetry(_ context: borrowing ShardContext) -> Bool {
        operation.engineOperation == nil && context.isOrdered(key)
            && !context.routing.access(to: key).isLogged
    }
}
