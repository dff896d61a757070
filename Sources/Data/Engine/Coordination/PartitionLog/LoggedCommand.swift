internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP

/// A command on a linearizable key, as its leader evaluates and logs it.
struct LoggedCommand {
    private var command: PendingCommand
    private var staged: StagedObject
    private let partition: PartitionID
    /// The index of the key's last write that is not applied yet, or 0.
    private var last: UInt64
    /// See `Branch.loggedExpiryMs`.
    private var expiryMs: UInt64 = 0

    private var request: Request { command.request }

    init(
        _ command: PendingCommand, on staged: StagedObject, in partition: PartitionID,
        after last: UInt64
    ) {
        (self.command, self.staged, self.partition, self.last) = (command, staged, partition, last)
    }

    /// Logs the removal of what has expired, since another leader's clock may be slower. Returns
    /// false if the log does not take that.
    mutating func removeExpired(
        _ handle: CacheHandle, _ logs: inout PartitionLogs, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        var removal = staged.base.removalOfExpired(nowMs: context.ttlClockMs)
        if injected(.expiresWithoutLogging) { removal = nil }
        guard let removal, !staged.base.isVacated else { return true }
        expiryMs = min(staged.base.deadlineMs ?? .max, context.ttlClockMs)
        logs.stage(.plain(removal), in: &staged, nowMs: context.ttlClockMs, &context)
        guard let entry = logs.log(staged, partition, &store, &context) else { return false }
        (last, staged) = (entry, store.privateCopy(of: handle, as: staged.entry.object))
        return true
    }

    /// Locks the key for a transaction.
    func begin(
        _ logs: inout PartitionLogs, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        guard let claim = request.claim else { fatalError("the command claims nothing") }
        guard context.isPresent(claim.id.driver, since: command.arrivedNs) else {
            return replies.respond(to: request.origin, TransactionStep.lost, &context)
        }
        guard
            replies.admitValue(
                of: staged.base.payloadSize, isSpilled: staged.isBaseSpilled, request, &context)
        else { return }
        logs.lock(request.key, for: claim, staged, expiryMs: expiryMs, partition, &context)
        logs.holdRead(.ok, to: command, until: last, &queues, &replies, &context)
    }

    /// A pop is logged with its receipt, and a retry even if it changes nothing. Whichever leader
    /// gets the next retry then knows the outcome.
    mutating func run(
        _ handle: CacheHandle, _ tickets: inout Tickets, _ logs: inout PartitionLogs,
        _ queues: inout KeyQueues,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (versions, nowMs) = (staged.base.versions, context.now.wallMs)
        var (receipts, verdict) = (Receipts?.none, Reply?.none)
        if request.ticket != nil || request.operation.carriesElements && context.routing.usesBallots
        {
            receipts = Receipts(decoding: versions.receipts(in: Receipts.logScope), nowMs: nowMs)
        }
        if let ticket = request.ticket,
            let finding = receipts?.find(
                ticket, orIn: versions, besides: Receipts.logScope, nowMs: nowMs)
        {
            guard ticket.isRetry || finding == .absent else {
                return replies.refuseTicket(of: request, &context)
            }
            if ticket.isRetry {
                verdict = receipts?.verdict(
                    on: ticket, finding, mayRun: request.operation.engineOperation == nil,
                    watermarkMs: store.trees.whole.watermarkMs(of: partition))
            }
        }
        var (reply, mutation) = (verdict ?? .null, ObjectMutation.probe)
        switch verdict == nil ? Evaluator.evaluate(request, onLarge: &staged.entry, &context) : nil
        {
        case nil: break
        case .write(let result, let write): (reply, mutation) = (result, write)
        case .reply(let result, _) where request.isRecovery: reply = result
        case .reply(let result, let isFound):
            context.counters.noteRead(request, isFound: isFound)
            store.withEntry(handle) { $0.usedSeconds = staged.entry.usedSeconds }
            return logs.holdRead(result, to: command, until: last, &queues, &replies, &context)
        }
        store.withEntry(handle) { $0.usedSeconds = staged.entry.usedSeconds }
        if receipts == nil, WriteNeeds(mutation, of: request.operation).consumes,
            replies.rejectAfterFailure(command, nil, &context)
        {
            return
        }
        reply = stage(mutation, &logs, &replies, &context) ?? reply
        if receipts != nil, case .client = request.origin {
            command.request.ticket = tickets.issue(for: request, context)
        }
        if var receipts, let ticket = request.ticket {
            if verdict == nil {
                receipts.record(reply, for: ticket)
                if ticket.isRetry { reply = .array([reply]) }
            }
            let ballot = Ballot(
                counter: versions[Receipts.logScope].counter + 1, node: context.routing.node)
            staged.stamp(receipts.version(at: ballot, in: Receipts.logScope, context))
        }
        guard let index = logs.log(staged, partition, &store, &context) else {
            if command.isLoggedPop { logs.notices.post(.loggedPopEnded(command, .null), &context) }
            return replies.rejectUnstored(request.origin, isCorrupt: staged.isCorrupt, &context)
        }
        logs.hold(reply, to: command, until: index, partition, &context)
    }

    /// Returns the reply of a write with a causal context, which is its token.
    private mutating func stage(
        _ given: ObjectMutation, _ logs: inout PartitionLogs, _ replies: inout Replies,
        _ context: inout ShardContext
    ) -> Reply? {
        var (mutation, nowMs) = (given, context.now.wallMs)
        // A forged context must not supersede later writes.
        if case .dynamo(let value, let seen) = mutation,
            seen.context.highestCounter(of: .log) > staged.base.context.counter(of: .log)
        {
            mutation = .dynamo(value: value, seen: Sighting())
        }
        let dot = logs.stage(mutation, in: &staged, nowMs: nowMs, &context)
        let plain: Mutation? = if case .plain(let plain) = mutation { plain } else { nil }
        if context.feed.isOn, plain != nil || !request.isRecovery {
            let events = KeyEvent.all(
                of: request.operation, partOf: nil, plain,
                existed: staged.base.isLive(nowMs: nowMs),
                exists: staged.entry.object.isLive(nowMs: nowMs))
            replies.noteChange(by: request, events: events, context.feed)
        }
        guard case .dynamo(_, let seen) = mutation else { return nil }
        return .bulk(
            Evaluator.token(
                of: &staged.entry, seen: seen, dot,
                exceptionsMax: context.settings.tokenExceptionsMax))
    }
}

extension PendingCommand {
    /// Whether the leader has given it a ticket, since its client is here.
    var isLoggedPop: Bool {
        if case .client = request.origin { request.ticket != nil } else { false }
    }
}
