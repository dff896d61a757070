internal import MartletCommands
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletRESP

/// What a read round has found, and what its commands have done since.
struct Reading {
    /// The object that r replicas hold, if the cached one has changed since.
    var shown: ObjectSnapshot?
    /// Whether a primary has responded to a fallback coordinator.
    var hasPrimary = false
    /// See `EvaluationScope`.
    var hasSeenAll = false
    var isUnanimous = true
    /// Whether the cached object has something that too few replicas hold.
    var hasWritten = false
    /// The write round of that; 0 for none.
    var lastWrite: UInt64 = 0
}

extension Reading {
    @inline(__always)
    init(_ result: borrowing ReadRound.Result, hasWritten: Bool) {
        self.init(
            shown: result.shown, hasPrimary: result.hasPrimary,
            // Copies that differ need a write or a repair, even if the command changes nothing.
            hasSeenAll: result.round.plan.isProposing && result.isComplete && !hasWritten,
            isUnanimous: result.isUnanimous, hasWritten: hasWritten)
    }
}

/// Evaluating a command on its key's stored copy.
extension Coordination {
    enum Evaluated {
        case run(Evaluation)
        /// It was rejected, or has joined a write.
        case done
    }

    /// Runs a command that needs no other replica's copy.
    @inline(__always)
    mutating func runAlone(
        _ command: PendingCommand, on handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var reading = Reading()
        guard
            case .run(let evaluation) = evaluate(
                command, on: handle, replicas, after: &reading, &store, &context)
        else { return }
        perform(evaluation, for: command, handle, replicas, &store, &context)
    }

    /// A reply must show only what r replicas hold. One that would show more is attached to that
    /// write, or else needs another round, and nil is returned.
    mutating func evaluate(
        _ command: PendingCommand, on handle: CacheHandle, _ replicas: ReplicaSet,
        after reading: inout Reading,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Evaluated? {
        let (request, isRead) = (command.request, command.request.operation.kind == .read)
        if request.stableSinceNs != nil, !reading.isUnanimous {
            return .run(.reply(TransactionStep.busy))
        }
        var scope = EvaluationScope(
            shown: isRead && !reading.hasWritten ? reading.shown : nil,
            hasSeenAll: reading.hasSeenAll)
        // Twice if a write command turns out to change nothing, and the object has changed.
        for attempt in 1...2 {
            let evaluation = Evaluator.evaluate(
                request, handle: handle, in: scope, &store, &context)
            if store.isFallbackCopy(handle), !reading.hasPrimary,
                let error = evaluation.fallbackError(of: request, handle, as: scope.shown, &store)
            {
                replies.rejectForQuorum(request.origin, error, &context)
                return .done
            }
            guard case .reply = evaluation else {
                guard attempt == 1 else { return nil }
                reading.hasWritten = true
                return .run(evaluation)
            }
            if !reading.hasWritten, scope.shown != nil || reading.shown == nil {
                return .run(evaluation)
            }
            guard command.needsRead(replicas), request.operation.kind != .blindWrite else {
                reading.hasWritten = true
                return .run(evaluation)
            }
            guard !reading.hasWritten else {
                let id = reading.lastWrite
                return id != 0 && id == writes.lastWrite(of: handle, &store)
                    && writes.attach(command, evaluation, to: id, &context) ? .done : nil
            }
            scope.shown = reading.shown
        }
        fatalError("a command was evaluated three times")
    }

    /// Replies, or makes the write.
    @inline(__always)
    mutating func perform(
        _ evaluation: consuming Evaluation, for command: PendingCommand, _ handle: CacheHandle,
        _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if context.space.holdsBatches,
            evaluation.isWrite || store.batch(of: handle) > context.batches.written,
            replies.refuseOnFullDisk(command.request, &context)
        {
            return
        }
        if context.routing.hasUnreachable, command.request.isSloppy(among: replicas, context) {
            context.counters.sloppyCommands += 1
        }
        switch consume evaluation {
        case .write(let reply, let mutation):
            guard
                let write = replies.apply(
                    (mutation, reply), for: command, handle, replicas, &store, &context)
            else { return }
            writes.send(write, for: command, handle, replicas, &replies, &store, &context)
        case .reply(var reply, let isFound):
            let origin = command.request.origin
            if context.space.isLow, reply == CoordinationError.diskFull, case .peer = origin,
                context.space.holdsBatches || context.countPeersWithSpace(in: replicas) > 0
            {
                // Another replica may have space.
                return replies.refuse(command.request, reply, .diskFull, &context)
            }
            if let sinceNs = command.request.stableSinceNs,
                reply == TransactionStep.busy
                    || !locks.isStable(
                        command.request.key, sinceNs: sinceNs, handle, &store, &context)
            {
                return replies.respond(to: origin, TransactionStep.busy, &context)
            }
            context.counters.noteRead(command.request, isFound: isFound)
            // It writes nothing now, but what it wrote before the flush may have been read.
            if !replies.repeated.isEmpty, replies.repeated.contains(origin),
                command.request.operation.mayKeepValue
            {
                reply = CoordinationError.abandoned
            }
            writes.noteReply(to: command)
            var hold = store.holdToShow(handle, context)
            if injected(.repliesBeforeSync) { hold.isDurable = false }
            guard command.request.needsConfirmation(in: replicas), !reply.isError else {
                return replies.respond(to: origin, reply, after: hold, &context)
            }
            let copy = UnchangedCopy(
                object: store.copy(of: handle), hold: hold, reply: reply,
                deadlineNs: command.deadlineNs)
            writes.confirm(copy, to: command.request, replicas, &replies, &context)
        }
    }
}
