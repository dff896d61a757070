internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletRESP

/// A proposal that has not been sent yet, and the commands that share it.
///
/// A majority accepts it after they have arrived, so no locking round needs to have served them.
struct ProposalDraft {
    /// Bounds the work of one round, and what is repeated if it is refused.
    private static let (commandsMax, payloadSizeMax) = (1024, 256 << 10)

    private(set) var proposal: Proposal
    private(set) var recipients: WriteRound.Recipients
    /// The first command's, with a majority for w.
    let consistency: Consistency
    private(set) var deadlineNs: UInt64
    /// See `ShardSettings.reportsProposals`.
    private(set) var reports: [ProposalReport] = []
    private var payloadSize: Int

    @inline(__always)
    private init(_ proposal: consuming Proposal) {
        let request = proposal.first.request
        recipients = .init(
            origin: request.origin, reply: .null, arrivedNs: proposal.first.arrivedNs)
        consistency = request.consistency.withMajorities(of: proposal.round.replicas)
        (deadlineNs, payloadSize) = (proposal.first.deadlineNs, request.operation.payloadSize)
        self.proposal = proposal
    }

    /// One that changes nothing yet.
    @inline(__always)
    private init(
        for command: PendingCommand, _ handle: CacheHandle, _ round: KeyRound,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        self.init(
            Proposal(
                store.beginStaging(handle, isProposal: true), handle, first: command, round, context
            ))
    }

    // MARK: Beginning

    /// Begins with a command's write. Returns nil after rejecting the command.
    @inline(__always)
    init?(
        _ write: (mutation: Mutation, reply: Reply), for command: PendingCommand,
        _ handle: CacheHandle,
        _ round: KeyRound, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        store.settleStamps(handle: handle, &context)
        if context.feed.isOn { store.noticeExpiry(of: handle, &context) }
        self.init(for: command, handle, round, &store, &context)
        guard stage(write.mutation, of: command, &replies, &store, &context) else {
            store.endStaging(proposal.staged, mayBeMerged: false)
            return nil
        }
        recipients.reply = proposal.record(write.reply, of: command.request)
    }

    /// Begins with a retry or a `Settlement`, which proposes even if it changes nothing. Returns
    /// nil after rejecting it.
    init?(
        recovering command: PendingCommand, _ handle: CacheHandle, _ round: KeyRound,
        _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        store.settleStamps(handle: handle, &context)
        self.init(for: command, handle, round, &store, &context)
        var reply = recover(command, &replies, &store, &context)
        if injected(.retryRepliesAtOnce) { replyAtOnce(&reply, &replies, &context) }
        guard let reply else {
            store.endStaging(proposal.staged, mayBeMerged: false)
            return nil
        }
        recipients.reply = reply
    }

    /// Rule 4: proposes an open intent again, under the round's ballot.
    init(
        adopting intent: AcceptedProposal, for command: PendingCommand, _ handle: CacheHandle,
        _ round: KeyRound,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        self.init(for: command, handle, round, &store, &context)
        let isIntact = proposal.staged.adopt(
            intent.record, at: round.ballot, in: context.scope(of: proposal.key))
        invariant(isIntact, "an intent was not checked before it was adopted")
        context.counters.proposalsAdopted += 1
    }

    /// Commits a branch that has no intent. Only a replica that still has its lock may accept that:
    /// any other may have served a read that must come after the transaction.
    init(
        committing branch: Branch, for command: PendingCommand, _ handle: CacheHandle,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        store.markProposed(branch.key)
        self.init(
            Proposal(
                branch.staged, handle, first: command, branch.round,
                needsLock: !branch.round.isDirect, context))
        (proposal.writeCount, proposal.needs) = (1, branch.needs)
        if let receipts = branch.receipts { proposal.receipts = receipts }
        if context.feed.isOn { proposal.changes = [(command.request.origin, branch.events)] }
        recipients.reply = proposal.record(
            StepResult.Commit.branchStored.reply, of: command.request)
    }

    // MARK: Sharing

    /// Whether its quorum serves the command, and that adds little work.
    ///
    /// - Parameter isServed: whether its locking round has served the command.
    func admits(_ command: PendingCommand, isServed: Bool, _ context: borrowing ShardContext)
        -> Bool
    {
        let (request, operation, round) = (
            command.request, command.request.operation, proposal.round
        )
        guard request.sharesProposal(hasLocks: !round.isDirect), !command.lock.isAlone,
            !proposal.first.lock.isAlone,
            context.now.monotonicNs < command.deadlineNs,
            !request.isRecovery || !round.ballot.isZero && round.hasMajority,
            // Only a round that has asked every primary for it can tell that its write is
            // redundant.
            !operation.mayBeRedundant || round.plan.locksAll && isServed,
            recipients.attached.count + 1 < Self.commandsMax,
            payloadSize + operation.payloadSize <= Self.payloadSizeMax,
            !operation.mayProcessMuch
                || !operation.processes(
                    over: context.settings.loopSizeMax, of: proposal.staged.entry.object,
                    nowMs: context.now.wallMs)
        else { return false }
        let (replicas, wanted) = (
            round.replicas, request.consistency.withMajorities(of: round.replicas)
        )
        let (own, shared) = (
            wanted.bounded(by: replicas.primaries), consistency.bounded(by: replicas.primaries)
        )
        guard max(own.r, own.pr) <= shared.w || isServed || !operation.readsReplicas,
            // One that has waited for a transaction may have a longer timeout.
            command.deadlineNs + UInt64(own.waitMs) * 500_000 >= deadlineNs,
            proposal.first.deadlineNs + UInt64(shared.waitMs) * 500_000 >= command.deadlineNs,
            wanted.writesLike(consistency, in: replicas)
        else { return false }
        // A read must not fail for lack of replicas that only the write needs.
        let r = request.consistency.bounded(by: replicas.primaries).r
        return operation.kind != .read
            || !consistency.isEach && max(shared.w, shared.pw, shared.dw) <= r
    }

    /// Adds or rejects a command that it admits. Returns false if that has to stay in its queue.
    mutating func add(
        _ command: PendingCommand, hasSeenAll: Bool, _ replies: inout Replies,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let request = command.request
        guard !request.isRecovery else {
            if let reply = recover(command, &replies, &store, &context) {
                attach(command, reply, writes: true)
            }
            return true
        }
        switch evaluate(request, hasSeenAll: hasSeenAll, &context) {
        case .reply(CoordinationError.diskFull, _): return false
        case .reply(let reply, let isFound):
            context.counters.noteRead(request, isFound: isFound)
            attach(command, reply, writes: false)
        case .write(let reply, .plain(let mutation)):
            guard stage(mutation, of: command, &replies, &store, &context) else { break }
            attach(command, proposal.record(reply, of: request), writes: true)
        case .write: fatalError("a command with a causal context has joined a proposal")
        }
        return true
    }

    private mutating func attach(_ command: PendingCommand, _ reply: Reply, writes: Bool) {
        deadlineNs = max(deadlineNs, command.deadlineNs)
        payloadSize += command.request.operation.payloadSize + reply.memorySize
        recipients.attached.append(.init(command: command, reply: reply, writes: writes))
    }

    // MARK: Evaluating

    private mutating func evaluate(
        _ request: Request, hasSeenAll: Bool, _ context: inout ShardContext
    ) -> Evaluation {
        Evaluator.evaluate(
            request, onLarge: &proposal.staged.entry, in: EvaluationScope(hasSeenAll: hasSeenAll),
            &context)
    }

    /// Returns the reply of a retry or a `Settlement`: see `Doubt.verdict`. Nil after rejecting it.
    @inline(never)
    private mutating func recover(
        _ command: PendingCommand, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Reply? {
        let (request, replicas) = (command.request, proposal.round.replicas)
        guard replies.mayPropose(command, WriteNeeds(.deletion), size: 0, replicas, &context) else {
            return nil
        }
        if let ticket = request.ticket {
            // A retry that finds no receipt is evaluated only if its write would have one.
            let mayRun =
                request.operation.engineOperation == nil && context.isOrdered(request.key)
                && !context.routing.access(to: request.key).isLogged
            let verdict = proposal.receipts.verdict(
                on: ticket, proposal.find(ticket, context), mayRun: mayRun,
                watermarkMs: store.trees.whole.watermarkMs(of: replicas.partition))
            if let verdict { return verdict }
        }
        switch evaluate(request, hasSeenAll: false, &context) {
        case .reply(let reply, _): return .array([proposal.record(reply, of: request)])
        case .write(let reply, .plain(let mutation)):
            apply(
                mutation, WriteNeeds(.plain(mutation), of: request.operation), of: request, &store,
                &context)
            return .array([proposal.record(reply, of: request)])
        case .write: return .null
        }
    }

    /// Returns false after rejecting a write that would fail, or the first attempt of a ticket that
    /// may have run or was given up.
    @inline(__always)
    private mutating func stage(
        _ mutation: Mutation, of command: PendingCommand, _ replies: inout Replies,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let needs = WriteNeeds(.plain(mutation), of: command.request.operation)
        let size = needs.isPartial ? proposal.staged.base.payloadSize : 0
        guard replies.mayPropose(command, needs, size: size, proposal.round.replicas, &context)
        else { return false }
        if let ticket = command.request.ticket {
            var mayRun = proposal.terms != nil && proposal.find(ticket, context) == .absent
            if injected(.firstAttemptIgnoresReceipt) { mayRun = proposal.terms != nil }
            guard mayRun else {
                replies.refuseTicket(of: command.request, &context)
                return false
            }
        }
        apply(mutation, needs, of: command.request, &store, &context)
        return true
    }

    private mutating func apply(
        _ mutation: Mutation, _ needs: WriteNeeds, of request: Request, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let nowMs = context.now.wallMs
        let existed = context.feed.isOn && proposal.staged.entry.object.isLive(nowMs: nowMs)
        let mayRetire = proposal.round.id != 0 || request.locksKey
        store.stage(mutation, in: &proposal.staged, nowMs: nowMs, mayRetire: mayRetire, &context)
        proposal.writeCount += 1
        proposal.needs.add(needs)
        if context.settings.reportsProposals {
            reports.append(
                .staged(
                    request.key, proposal.staged.entry.object, isFirst: proposal.writeCount == 1))
        }
        guard context.feed.isOn else { return }
        let events =
            context.feed.events.isEmpty
            ? []
            : KeyEvent.all(
                of: request.operation, partOf: nil, mutation, existed: existed,
                exists: proposal.staged.entry.object.isLive(nowMs: nowMs))
        proposal.changes.append((request.origin, events))
    }

    /// Gives the staged object its version, once all commands are evaluated. Returns its record, or
    /// nil if that is too large or a page is corrupt.
    @inline(__always)
    mutating func finish(_ context: borrowing ShardContext) -> [UInt8]? {
        if let terms = proposal.terms, !proposal.staged.isAdopted {
            proposal.staged.stamp(
                proposal.receipts.version(at: terms.ballot, in: terms.scope, context))
        }
        return ReplicaStore.record(of: proposal.staged).flatMap {
            $0.count <= context.settings.recordSizeMax ? $0 : nil
        }
    }

    // MARK: Injected bugs

    private func replyAtOnce(
        _ reply: inout Reply?, _ replies: inout Replies, _ context: inout ShardContext
    ) {
        guard proposal.writeCount == 0, let taken = reply.take() else { return }
        replies.respond(to: recipients.origin, taken, &context)
    }
}
