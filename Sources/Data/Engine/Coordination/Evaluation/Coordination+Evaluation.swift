internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP

/// Evaluating a command that has nothing left to wait for.
extension Coordination {
    /// What a read round has found.
    struct Reading {
        /// The object that a read shows instead of the cached one.
        var shown: ObjectSnapshot?
        /// Whether a primary has responded to a fallback coordinator.
        var hasPrimary = false
    }

    mutating func evaluate(
        _ command: PendingCommand, on handle: CacheHandle, after reading: Reading = Reading(),
        _ replicas: ReplicaSet, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (shown, hasPrimary) = (reading.shown, reading.hasPrimary)
        let evaluation = Evaluator.evaluate(
            command.request, handle: handle, in: EvaluationScope(shown: shown), &store, &context)
        let error = Self.fallbackError(
            command.request, evaluation, handle, as: shown, hasPrimary: hasPrimary, &store)
        if let error { return rejectForQuorum(command.request.origin, error, &context) }
        perform(evaluation, for: command, handle, replicas, &store, &context)
    }

    /// Replies, or makes the write.
    @inline(__always)
    mutating func perform(
        _ evaluation: consuming Evaluation, for command: PendingCommand, _ handle: CacheHandle,
        _ replicas: ReplicaSet, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if context.space.holdsBatches, Self.needsDisk(evaluation, handle, store, context),
            replies.refuseOnFullDisk(command.request, &context)
        {
            return
        }
        if context.routing.hasUnreachable, command.request.operation.kind == .readModifyWrite {
            Self.countIfSloppy(command.request, replicas, &context)
        }
        switch consume evaluation {
        case .write(let reply, let mutation):
            let evaluated = EvaluatedWrite(mutation: mutation, reply: reply)
            write(evaluated, for: command, handle, replicas, &store, &context)
        case .reply(var reply, let isFound):
            let origin = command.request.origin
            if context.space.isLow, reply == CoordinationError.diskFull, case .peer = origin,
                context.space.holdsBatches || context.countPeersWithSpace(in: replicas) > 0
            {
                // Another replica may have space.
                return refuse(command.request, reply, .diskFull, &context)
            }
            if command.request.stableSinceNs != nil,
                !isStable(command.request, handle, &store, &context)
            {
                return respond(to: origin, TransactionStep.busy, &context)
            }
            context.counters.reads += 1
            if command.request.operation.kind == .read {
                context.counters.noteLookup(isFound: isFound)
            }
            // It writes nothing now, but what it wrote before the flush may have been read.
            if !replies.repeated.isEmpty, replies.repeated.contains(origin),
                command.request.operation.mayKeepValue
            {
                reply = CoordinationError.abandoned
            }
            if writes.commandCount > 0 { recentReplies.note(to: command) }
            var hold = Hold(
                batch: store.batch(of: handle), isDurable: context.settings.acknowledgesDurable)
            if injected(.repliesBeforeSync) { hold.isDurable = false }
            hold = context.batches.left(of: hold)
            guard command.request.needsConfirmation(in: replicas), !reply.isError else {
                return respond(to: origin, reply, after: hold, &context)
            }
            confirmInRegions(
                UnchangedCopy(object: store.copy(of: handle), hold: hold), then: reply,
                to: command.request, deadlineNs: command.deadlineNs, replicas, &context)
        }
    }

    /// Without a majority, an ordered key's command may conflict with one that it cannot see.
    @inline(never)
    private static func countIfSloppy(
        _ request: Request, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) {
        guard request.operation.readsReplicas, context.isOrdered(request.key),
            context.routing.isMajorityGone(replicas)
        else { return }
        context.counters.sloppyCommands += 1
    }

    /// Whether the reply has to wait for a batch.
    @inline(never)
    private static func needsDisk(
        _ evaluation: Evaluation, _ handle: CacheHandle, _ store: ReplicaStore,
        _ context: ShardContext
    ) -> Bool {
        if case .write = evaluation { return true }
        return store.batch(of: handle) > context.batches.written
    }

    /// The error for a command that a fallback coordinator knows too little for.
    ///
    /// A key without hints is unknown, not absent. Deletions and expiry times must supersede the
    /// current value, or it would return with the primaries. A blind write needs neither.
    @inline(__always)
    static func fallbackError(
        _ request: Request, _ evaluation: Evaluation, _ handle: CacheHandle,
        as shown: ObjectSnapshot? = nil, hasPrimary: Bool, _ store: inout ReplicaStore
    ) -> Reply? {
        guard store.isFallbackCopy(handle), !hasPrimary else { return nil }
        var isUnknown = shown?.object.isUnknown ?? store.isUnknown(of: handle)
        if injected(.standInGuesses) { isUnknown = false }
        if isUnknown, request.operation.readsReplicas { return CoordinationError.unknownKey }
        guard case .write(_, .plain(let mutation)) = evaluation else { return nil }
        return mutation.needsCurrentValue ? CoordinationError.needsPrimary : nil
    }
}

extension Mutation {
    fileprivate var needsCurrentValue: Bool {
        switch self {
        case .assign, .increment, .incrementDecimal: false
        case .setDeadline, .delete, .vacate, .replace: true
        case .edit(let edits): edits.isRemoval
        }
    }
}
