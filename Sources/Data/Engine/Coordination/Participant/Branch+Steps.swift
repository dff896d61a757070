internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletReplication

/// The steps that need only the branch, for ordered and linearizable keys alike.
extension Branch {
    /// - Parameter stage: makes a write on the branch.
    mutating func run(
        _ request: Request, partOf command: String, usesReserve: Bool,
        _ context: inout ShardContext,
        stage: (ObjectMutation, inout Branch, inout ShardContext) -> Void
    ) -> Reply {
        invariant(!isPrepared, "a prepared branch cannot change")
        if let refusal = refusalBySize(context) { return refusal }
        if hasDroppedReply, request.operation.kind == .read,
            request.operation.workload(onValueOf: 1) > 0,
            let limit = Self.replyLimit(of: command, context)
        {
            return runResult(limit.error).reply
        }
        let now = context.now
        context.now = Now(monotonicNs: now.monotonicNs, wallMs: nowMs)
        var scope = EvaluationScope(
            hasSeenAll: isComplete || round.isDirect && staged.lastDot == nil, isInBranch: true,
            hasOwnClock: staged.lastDot != nil)
        var (evaluation, needsReserve) = (evaluate(request, in: scope, &context), false)
        if usesReserve, case .reply(CoordinationError.diskFull, _) = evaluation {
            (evaluation, needsReserve) = (
                evaluate(
                    request, in: EvaluationScope(isInBranch: true, usesReserve: true), &context),
                true
            )
        }
        if round.isDirect, request.operation.mayBeRedundant, case .reply = evaluation {
            scope.hasSeenAll = false
            if case .write = evaluate(request, in: scope, &context) { hasSkippedWrite = true }
        }
        context.now = now
        var result: Reply
        switch evaluation {
        case .reply(let reply, let isFound):
            // The transaction fails as a whole, and not this command.
            guard reply != CoordinationError.diskFull, reply != TransactionStep.boundExceeded else {
                return reply
            }
            context.counters.noteRead(request, isFound: isFound)
            result = reply

        case .write(let reply, let mutation):
            let existed = staged.entry.object.isLive(nowMs: context.ttlClockMs(at: nowMs))
            stage(mutation, &self, &context)
            charge(sent: request.operation.payloadSize, &context)
            if let refusal = refusalBySize(context) { return refusal }
            needs.add(WriteNeeds(mutation, of: request.operation))
            if !context.feed.events.isEmpty, events.count < Self.eventsMax {
                let plain: Mutation? = if case .plain(let plain) = mutation { plain } else { nil }
                events += KeyEvent.all(
                    of: request.operation, partOf: command, plain, existed: existed,
                    exists: staged.entry.object.isLive(nowMs: context.ttlClockMs(at: nowMs)))
            }
            result = reply
            if case .dynamo(_, let seen) = mutation, let dot = staged.lastDot {
                let exceptionsMax = context.settings.tokenExceptionsMax
                result = .bulk(
                    Evaluator.token(
                        of: &staged.entry, seen: seen, dot, exceptionsMax: exceptionsMax))
            }
        }
        guard !staged.isCorrupt else { return CoordinationError.unreadable }
        if case let size = result.memorySize, size >= Self.countedReplySizeMin,
            let limit = Self.replyLimit(of: command, context),
            !context.branchBudget.admitReply(
                size, to: id, limit: limit.bytes, nowNs: now.monotonicNs)
        {
            (result, hasDroppedReply) = (limit.error, true)
        }
        let space =
            usesReserve
            ? StepResult.Run.Space(growth: growth, needsReserve: needsReserve) : nil
        return runResult(result, space: space).reply
    }

    /// Of the commands that give their client all that they read. Their steps arrive in batches, so
    /// the driver's own check would come after gigabytes have been sent to it.
    private static func replyLimit(of command: String, _ context: borrowing ShardContext)
        -> (bytes: Int, error: Reply)?
    {
        if command == "exec" {
            return (TransactionStep.repliesBytesMax, TransactionStep.repliesTooLarge)
        }
        guard command == "mget", context.routing.usesBallots else { return nil }
        let sizeMax = context.settings.replySizeMax
        return (sizeMax, ReplyBudget.error(sizeMax: sizeMax, .notDone))
    }

    /// Makes a `ForwardedTransaction`'s result a part of the key's next version, unless a retry has
    /// ruled its ticket out. The base is current if that version is chosen.
    @inline(never)
    mutating func keepReceipt(
        _ result: Reply, for ticket: Ticket?, _ context: borrowing ShardContext
    ) -> Reply {
        let (scope, versions, nowMs) = (
            context.scope(of: key), staged.base.versions, context.now.wallMs
        )
        var all = receipts ?? Receipts(decoding: versions.receipts(in: scope), nowMs: nowMs)
        var finding = ticket.map { all.find($0, orIn: versions, besides: scope, nowMs: nowMs) }
        if injected(.hostIgnoresReceipts) { finding = .absent }
        guard let ticket, finding == .absent, !round.ballot.isZero,
            round.isDirect || round.hasMajority
        else {
            return runResult(ForwardedTransaction.declined).reply
        }
        all.record(result, for: ticket)
        receipts = all
        return runResult(.ok).reply
    }

    @inline(__always)
    private mutating func evaluate(
        _ request: Request, in scope: EvaluationScope, _ context: inout ShardContext
    ) -> Evaluation {
        Evaluator.evaluate(request, onLarge: &staged.entry, in: scope, &context)
    }
    /// The record of a string holds all of it, whereas that of a large collection is a patch.
    private mutating func charge(sent: Int, _ context: inout ShardContext) {
        chargedBytes += sent
        let extra = staged.entry.object.payloadSize - chargedBytes
        guard extra >= BranchBudget.countedSizeMin, staged.entry.object.cellCount == 0 else {
            return
        }
        chargedBytes += extra
        context.branchBudget.noteRewrite(extra, by: id, nowNs: context.now.monotonicNs)
    }

    @inline(__always)
    private func refusalBySize(_ context: borrowing ShardContext) -> Reply? {
        context.branchBudget.refusal(of: id, valueSizeMax: context.settings.valueSizeMax)
    }

    /// Nil if a peer frame can carry its record.
    func refusalByRecordSize(_ context: borrowing ShardContext) -> Reply? {
        let sizeMax = context.settings.recordSizeMax
        guard hasWrites, staged.base.payloadSize + staged.entry.object.payloadSize > sizeMax,
            ReplicaStore.record(of: staged)?.count ?? 0 > sizeMax
        else { return nil }
        return CoordinationError.recordTooLarge(context.settings)
    }

    /// After the decision it is too late to find that a key's write cannot reach its quorum.
    func refusal(
        toPrepare request: Request, _ context: inout ShardContext
    ) -> Reply? {
        if let refusal = refusalByRecordSize(context) { return refusal }
        let (replicas, size) = (round.replicas, staged.base.payloadSize)
        guard hasWrites,
            !context.routing.unreachedPlaces(of: replicas).isEmpty
                || request.lacksRegion(of: replicas, context)
        else { return nil }
        return WriteOutlook(request, needs, size: size, replicas, &context).unreachableError
    }

    mutating func prepare() -> Reply {
        invariant(!isPrepared, "a branch was prepared twice")
        guard hasWrites else { return StepResult.Prepare(.none).reply }
        guard let record = ReplicaStore.record(of: staged) else {
            return CoordinationError.unreadable
        }
        self.record = record
        let fits = record.count <= TransactionStep.recordsSizeMax
        return StepResult.Prepare(fits ? .record(record) : .tooLarge).reply
    }
}
