internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletRESP

/// Refusals of commands that a coordinator must not carry out.
extension CoordinationContext {
    /// The overwrite is there, and nobody knows what a client sees.
    mutating func fail(_ covering: Covering, _ context: inout ShardContext) {
        context.counters.quorumFailures += 1
        respond(to: covering.flight.origin, ClientError.notRemoved, &context)
        for follower in covering.flight.followers {
            respond(to: follower.arrival.request.origin, ClientError.notRemoved, &context)
        }
    }

    /// Refuses what a stand-in knows too little for; false when it may go on, as a primary always
    /// may.
    ///
    /// Whoever asks what a key holds is told what hints say, and never that it is absent because
    /// none says anything. And deletions, and changes of deadlines, have to cover what is there:
    /// made without it, they would let the value return with the primaries. A value that is written
    /// blindly returns no less, beside what the primaries have, and shows as the later one.
    ///
    /// - Parameter isUnknown: nothing is known of the key.
    /// - Parameter hasPrimary: a primary has told what it holds.
    mutating func refuseUninformed(
        _ request: Request, _ evaluation: Evaluation, isUnknown: Bool, hasPrimary: Bool,
        _ context: inout ShardContext
    ) -> Bool {
        guard !hasPrimary else { return false }
        let refusal: Reply
        if isUnknown, request.operation.readsReplicas, !injected(.standInGuesses) {
            refusal = ClientError.unknownKey
        } else if case .write(_, .plain(let mutation)) = evaluation, mutation.isCovering {
            refusal = ClientError.uncovered
        } else {
            return false
        }
        context.counters.quorumFailures += 1
        respond(to: request.origin, refusal, &context)
        return true
    }

    /// Refuses a write that waited here until its sender has given it up; false if it may be made.
    mutating func refuseTooOld(_ request: Request, _ context: inout ShardContext) -> Bool {
        guard context.now.monotonicNs >= request.beginByNs, !injected(.beginsLate) else {
            return false
        }
        switch request.origin {
        case .client: return false
        case .peer(let link, let id): dropLate(id, link, &context)
        case .transaction:
            let text = "the node that handed the transaction over has given it up"
            respond(to: request.origin, .error("TRYAGAIN", .notDone, text), &context)
        }
        return true
    }

    /// Answers a client whose key's record cannot be read here by what other replicas hold, if that
    /// is enough for the command.
    ///
    /// - Parameter object: what those hold that have answered, merged.
    mutating func answerUnread(
        _ request: Request, _ object: Object, answered: Int, _ context: inout ShardContext
    ) {
        let isRead = request.operation.kind == .read
        let replicas = context.routing.replicas(of: request.key)
        let bounded = request.consistency.bounded(by: replicas.primaries)
        if isRead, answered >= max(bounded.r, bounded.pr) {
            var shown = CacheEntry(key: request.key, object: object)
            guard
                case .reply(let reply, let isFound) = Evaluator.evaluate(
                    request, on: &shown, &context)
            else {
                return
            }
            context.counters.reads += 1
            context.counters.noteLookup(isFound: isFound)
            return respond(to: request.origin, reply, &context)
        }
        context.counters.quorumFailures += 1
        let required = isRead ? bounded.r : bounded.w
        let (code, reason) =
            answered < required
            ? ("NOQUORUM", "\(answered) of \(required) replicas answered")
            : ("TRYAGAIN", "too few replicas answered")
        let text = reason + ": this node's copy cannot be read"
        respond(to: request.origin, .error(code, .notDone, text), &context)
    }
}

extension Mutation {
    /// Whether it is about what is there already, and void without it.
    fileprivate var isCovering: Bool {
        switch self {
        case .assign, .increment, .incrementDecimal: false
        case .setDeadline, .delete, .replace: true
        case .edit(let edits): edits.isRemoval
        }
    }
}
