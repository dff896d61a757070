internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletRESP
internal import MartletReplication

/// Commands that were evaluated, and must not be carried out.
extension Coordination {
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

    /// Rejects a write whose forwarder has stopped waiting, or which cannot reach its quorum.
    @inline(__always)
    mutating func rejectWrite(
        _ request: Request, _ needs: WriteNeeds, size: Int, _ replicas: ReplicaSet,
        _ unreached: PlaceSet,
        _ context: inout ShardContext
    ) -> Bool {
        var isTooOld = context.now.monotonicNs >= request.beginByNs
        if injected(.beginsLate) { isTooOld = false }
        if isTooOld, case .peer = request.origin {
            dropLate(request.origin, &context)
            return true
        }
        if isTooOld, case .transaction = request.origin {
            let text = "the node that handed the transaction over has given it up"
            respond(to: request.origin, .error("TRYAGAIN", .notDone, text), &context)
            return true
        }
        guard !unreached.isEmpty,
            let reply = WriteOutlook(request, needs, size: size, replicas, &context)
                .unreachableError
        else { return false }
        rejectForQuorum(request.origin, reply, &context)
        return true
    }

    /// Answers a client whose key is unreadable here from other replicas' copies, if they suffice.
    ///
    /// - Parameter object: the merge of the `copies`.
    mutating func answerUnreadable(
        _ request: Request, from object: Object, copies: Int, _ context: inout ShardContext
    ) {
        let isRead = request.operation.kind == .read
        let replicas = context.routing.replicas(of: request.key)
        let bounded = request.consistency.bounded(by: replicas.primaries)
        var shown = CacheEntry(key: request.key, object: object)
        if isRead, copies >= max(bounded.r, bounded.pr),
            case .reply(let reply, let isFound) = Evaluator.evaluate(request, on: &shown, &context)
        {
            context.counters.reads += 1
            context.counters.noteLookup(isFound: isFound)
            return respond(to: request.origin, reply, &context)
        }
        let required = isRead ? bounded.r : bounded.w
        let (code, reason) =
            copies < required
            ? ("NOQUORUM", "\(copies) of \(required) replicas answered")
            : ("TRYAGAIN", "too few replicas answered")
        let text = reason + ": this node's copy cannot be read"
        rejectForQuorum(request.origin, .error(code, .notDone, text), &context)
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
