internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Running the head of a queue through `PartitionLogs`.
extension Coordination {
    /// Nil if the key is not linearizable.
    @inline(never)
    mutating func attemptLogged(
        _ command: PendingCommand, _ turn: Turn, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step? {
        let access = context.routing.access(to: command.request.key)
        if access.isDraining, command.request.kind != .step {
            // The change may be waiting for another key of its transaction.
            guard command.request.kind == .begin,
                context.now.monotonicNs >= command.arrivedNs + Branch.shortLeaseNs
            else { return .wait(.retry) }
            respond(to: command.request.origin, TransactionStep.lost, &context)
            return .done
        }
        guard access.isLogged else { return nil }
        guard
            command.request.ticket == nil || command.request.isRecovery
                || command.request.operation.carriesElements
        else {
            refuse(command.request, CoordinationError.topologyChanging, .noReceipt, &context)
            return .done
        }
        if let step = logs.route(command, conditions, &queues, &replies, &store, &context) {
            return step
        }
        let partition = context.routing.partition(of: command.request.key)
        return runLogged(command, partition, turn, &store, &context)
    }

    private mutating func runLogged(
        _ command: PendingCommand, _ partition: PartitionID, _ turn: Turn,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step {
        let (request, index) = (command.request, partition.index)
        let mayWrite = request.operation.kind != .read
        // Logs may be full of intents, which only decisions remove.
        let needsRoom = mayWrite && !request.operation.isDecision
        let pending = logs.all[index].state?.pending[request.key]
        guard pending.map({ $0.object != nil }) ?? true, !needsRoom || !logs.all[index].isFull
        else {
            return .wait(logs.all[index].line)
        }
        guard !needsRoom || logs.bytes < limits.bytes else {
            rejectAsFull(request, &context)
            return .done
        }
        let awaited = turn.handle.flatMap { store.isFallbackCopy($0) ? nil : $0 }
        let found = awaited ?? store.find(request.key, &context)
        if context.work.isPressed,
            let line = HeavyWork.line(
                for: request.operation,
                size: found.map { store.size(of: $0, isPassSpent: context.work.isSpent) },
                hasTurn: turn.isGranted, context.work)
        {
            return .wait(line)
        }
        guard let handle = found else { return .load(ofHints: false) }
        if awaitsPages(command, handle, &store, &context) { return .wait(.retry) }
        guard pending != nil || logs.isCurrent(request.key, partition, &context) else {
            return .read(handle, context.routing.logReplicas(of: partition))
        }
        if case .peer = request.origin, mayWrite, context.now.monotonicNs >= request.beginByNs {
            replies.dropLate(request.origin, &context)
            return .done
        }
        var staged = store.privateCopy(of: handle, as: pending?.object)
        guard staged.base.context.highestCounter(of: .log) <= logs.counterMax(context.now) else {
            respond(to: request.origin, CoordinationError.counterForged, &context)
            return .done
        }
        if !replies.failedWrites.isEmpty,
            let step = probeQuorum(before: command, handle, nil, &store, &context)
        {
            return step
        }
        return runStaged(command, &staged, after: pending?.index ?? 0, handle, &store, &context)
    }

    /// - Parameter pending: the index of the key's last write that is not applied yet, or 0.
    private mutating func runStaged(
        _ command: PendingCommand, _ staged: inout StagedObject, after pending: UInt64,
        _ handle: CacheHandle, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step {
        let partition = context.routing.partition(of: command.request.key)
        var (last, expiryMs) = (pending, UInt64(0))
        // Another leader's clock may be slower.
        var removal = staged.base.removalOfExpired(nowMs: context.ttlClockMs)
        if injected(.expiresWithoutLogging) { removal = nil }
        if let removal, !staged.base.isVacated {
            expiryMs = min(staged.base.deadlineMs ?? .max, context.ttlClockMs)
            logs.stage(.plain(removal), in: &staged, nowMs: context.ttlClockMs, &context)
            guard let entry = logs.log(staged, partition, &store, &context) else {
                return .wait(.retry)
            }
            last = entry
            staged = store.privateCopy(of: handle, as: staged.entry.object)
        }
        if command.request.kind == .begin {
            beginLogged(command, staged, after: last, expiryMs: expiryMs, partition, &context)
        } else if command.request.ticket != nil
            || command.request.operation.carriesElements && context.routing.usesBallots
        {
            evaluateWithReceipt(command, &staged, after: last, partition, &store, &context)
        } else {
            evaluateLogged(command, &staged, after: last, partition, &store, &context)
            store.withEntry(handle) { $0.usedSeconds = staged.entry.usedSeconds }
        }
        return .done
    }

    private mutating func beginLogged(
        _ command: PendingCommand, _ staged: StagedObject, after last: UInt64, expiryMs: UInt64,
        _ partition: PartitionID, _ context: inout ShardContext
    ) {
        guard let claim = command.request.claim else { fatalError("the command claims nothing") }
        guard
            participant.branches.isDriverPresent(claim.id.driver, since: command.arrivedNs, context)
        else { return respond(to: command.request.origin, TransactionStep.lost, &context) }
        guard
            replies.admitValue(
                of: staged.base.payloadSize, isSpilled: staged.isBaseSpilled, command.request,
                &context)
        else { return }
        logs.lock(command.request.key, for: claim, staged, expiryMs: expiryMs, partition, &context)
        logs.holdRead(.ok, to: command, until: last, &queues, &replies, &context)
    }

    /// - Parameter given: stands for its evaluation.
    /// - Parameter finish: gets a write and its reply before they are logged, and returns the
    ///   command.
    private mutating func evaluateLogged(
        _ command: PendingCommand, _ staged: inout StagedObject, as given: Evaluation? = nil,
        after last: UInt64,
        _ partition: PartitionID, _ store: inout ReplicaStore, _ context: inout ShardContext,
        finish: (
            (inout Self, inout StagedObject, inout Reply, inout ShardContext) -> PendingCommand
        )? = nil
    ) {
        let (request, nowMs, arrived) = (command.request, context.now.wallMs, command)
        var evaluation = given ?? Evaluator.evaluate(request, onLarge: &staged.entry, &context)
        if request.isRecovery, case .reply(let reply, _) = evaluation {
            evaluation = .write(reply, .probe)
        }
        switch evaluation {
        case .reply(let reply, let isFound):
            context.counters.reads += 1
            if request.operation.kind == .read { context.counters.noteLookup(isFound: isFound) }
            logs.holdRead(reply, to: command, until: last, &queues, &replies, &context)
        case .write(var reply, var mutation):
            if finish == nil, WriteNeeds(mutation, of: request.operation).consumes,
                replies.rejectAfterFailure(arrived, nil, &context)
            {
                return
            }
            // A forged context must not supersede later writes.
            if case .dynamo(let value, var seen) = mutation,
                seen.context.highestCounter(of: .log) > staged.base.context.counter(of: .log)
            {
                seen = Sighting()
                mutation = .dynamo(value: value, seen: seen)
            }
            let dot = logs.stage(mutation, in: &staged, nowMs: nowMs, &context)
            var plain: Mutation?
            if case .plain(let inner) = mutation { plain = inner }
            if case .dynamo(_, let seen) = mutation {
                let exceptionsMax = context.settings.tokenExceptionsMax
                reply = .bulk(
                    Evaluator.token(
                        of: &staged.entry, seen: seen, dot, exceptionsMax: exceptionsMax))
            }
            if context.feed.isOn, plain != nil || !request.isRecovery {
                let events = KeyEvent.all(
                    of: request.operation, partOf: nil, plain,
                    existed: staged.base.isLive(nowMs: nowMs),
                    exists: staged.entry.object.isLive(nowMs: nowMs))
                replies.noteChange(by: request, events: events, context.feed)
            }
            let command = finish?(&self, &staged, &reply, &context) ?? arrived
            guard let index = logs.log(staged, partition, &store, &context) else {
                if command.isLoggedPop { notices.post(.loggedPopEnded(command, .null), &context) }
                let error =
                    staged.isCorrupt
                    ? CoordinationError.unreadable
                    : CoordinationError.recordTooLarge(context.settings)
                return replies.respond(to: request.origin, error, &context)
            }
            logs.hold(reply, to: command, until: index, partition, &context)
        }
    }

    /// Logs a pop with its receipt, or a retry even if it changes nothing. Whichever leader gets
    /// the next retry then knows the outcome.
    @inline(never)
    private mutating func evaluateWithReceipt(
        _ command: PendingCommand, _ staged: inout StagedObject, after last: UInt64,
        _ partition: PartitionID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (request, versions, nowMs) = (command.request, staged.base.versions, context.now.wallMs)
        var receipts = Receipts(decoding: versions.receipts(in: Receipts.logScope), nowMs: nowMs)
        var verdict: Reply?
        if let ticket = request.ticket {
            let finding = receipts.find(
                ticket, orIn: versions, besides: Receipts.logScope, nowMs: nowMs)
            guard ticket.isRetry || finding == .absent else {
                return refuse(request, CoordinationError.topologyChanging, .noReceipt, &context)
            }
            if ticket.isRetry {
                verdict = receipts.verdict(
                    on: ticket, finding, mayRun: request.operation.engineOperation == nil,
                    watermarkMs: store.trees.whole.watermarkMs(of: partition))
            }
        }
        evaluateLogged(
            command, &staged, as: verdict.map { .write($0, .probe) }, after: last, partition,
            &store, &context
        ) { this, staged, reply, context in
            var command = command
            if case .client = request.origin {
                command.request.ticket = this.forwarding.tickets.issue(for: request, context)
            }
            guard let ticket = command.request.ticket else { return command }
            if verdict == nil {
                receipts.record(reply, for: ticket)
                if ticket.isRetry { reply = .array([reply]) }
            }
            let ballot = Ballot(
                counter: versions[Receipts.logScope].counter + 1, node: context.routing.node)
            staged.stamp(receipts.version(at: ballot, in: Receipts.logScope, context))
            return command
        }
    }

    /// Call after the routing has adopted a topology.
    mutating func followLogs(_ context: inout ShardContext) {
        guard context.routing.linearizable.isUsed else { return }
        forwarding.forgetRefusals()
        wakeRetries(&context)
        logs.followTopology(&queues, &replies, &context)
    }
}

extension PendingCommand {
    /// Whether the leader has given it a ticket, since its client is here.
    var isLoggedPop: Bool {
        if case .client = request.origin { request.ticket != nil } else { false }
    }
}
