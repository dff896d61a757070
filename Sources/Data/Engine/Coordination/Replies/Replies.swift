internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRESP

/// Delivers each command's reply to its `Request.Origin`.
///
/// A reply to a client or a forwarding peer becomes an effect. The other recipients are within the
/// shard, and are kept here so that they see a reply at once.
struct Replies: Sendable {

    var failedWrites = FailedWrites()
    var notices = Outbox<CoordinationNotice>()
    /// Taken at each tick.
    var evictionReplies: [(number: UInt64, reply: Reply)] = []
    /// Commands that run again because a flush dropped their writes. Looked up and never iterated.
    var repeated: Set<Request.Origin> = []
    /// The changes of writes without a reply. Looked up and never iterated.
    var unansweredChanges: [Request.Origin: KeyChange] = [:]

    mutating func respond(
        to origin: Request.Origin, _ reply: consuming Reply, after hold: Hold = .none,
        _ context: inout ShardContext
    ) {
        // The first run may have been read before the flush, so no error may say "not done".
        if !repeated.isEmpty, repeated.remove(origin) != nil, reply.isError {
            reply = CoordinationError.abandoned
        }
        if !unansweredChanges.isEmpty {
            emitChange(of: origin, hasFailed: reply.isError, after: hold, &context)
        }
        switch origin {
        case .client(let number): context.effects.append(.reply(number, reply, after: hold))
        case .peer(let link, let id):
            var bytes: [UInt8] = []
            ReplyEncoder.betweenNodes.encode(reply, into: &bytes)
            context.effects.append(.answer(link, .forwarded(id: id, reply: bytes), after: hold))
        case .eviction(let number): if number > 0 { evictionReplies.append((number, reply)) }
        case .recovery(let doubt): if doubt > 0 { notices.post(.verdict(doubt, reply), &context) }
        case .probe(let subject):
            // After a success, `acknowledge` wakes `Line.retry`.
            failedWrites.endProbe(
                of: subject, hasFailed: reply.isError, nowNs: context.now.monotonicNs)
        }
    }

    /// Rejects a command that has not run. A forwarding peer gets the refusal instead of the reply,
    /// and may try another replica, unless the command has written before a flush.
    mutating func refuse(
        _ request: Request, _ reply: Reply, _ refusal: PeerMessage.Refusal,
        _ context: inout ShardContext
    ) {
        guard case .peer(let link, let id) = request.origin else {
            return respond(to: request.origin, reply, &context)
        }
        guard repeated.contains(request.origin) else { return context.refuse(id, refusal, link) }
        context.counters.refusals += 1
        respond(to: request.origin, CoordinationError.abandoned, &context)
    }

    /// The same for a forwarded command whose sender has stopped waiting.
    mutating func dropLate(_ origin: Request.Origin, _ context: inout ShardContext) {
        guard case .peer(let link, let id) = origin else { fatalError("it was not forwarded") }
        guard repeated.contains(origin) else { return context.dropLate(id, link) }
        context.counters.lateDrops += 1
        respond(to: origin, CoordinationError.abandoned, &context)
    }

    mutating func rejectAsFull(_ request: Request, commandCount: Int, _ context: inout ShardContext)
    {
        context.counters.overloads += 1
        let text = "\(commandCount) requests are in flight on this shard"
        respond(to: request.origin, .error("OVERLOADED", .notDone, text), &context)
    }

    mutating func rejectForQuorum(
        _ origin: Request.Origin, _ reply: Reply, _ context: inout ShardContext
    ) {
        context.counters.quorumFailures += 1
        respond(to: origin, reply, &context)
    }

    /// Rejects a command to which no replica has responded.
    mutating func rejectUnasked(
        _ command: PendingCommand, mayHaveRun: Bool, _ context: inout ShardContext
    ) {
        let (consistency, isRead) =
            (command.request.consistency, command.request.operation.kind == .read)
        let reply = CoordinationError.noQuorum(
            0, of: isRead ? consistency.r : consistency.w, arePrimaries: false,
            ns: context.now.monotonicNs - command.arrivedNs, mayHaveRun: mayHaveRun && !isRead)
        rejectForQuorum(command.request.origin, reply, &context)
    }
}

extension Reply {
    /// Decodes a peer's reply.
    init(betweenNodes bytes: [UInt8]) {
        var parser = ReplyParser.betweenNodes
        parser.append(bytes)
        self =
            if case .reply(let reply) = parser.next() { reply.withOutcomes } else {
                .error("ERR", .unknown, "a peer's response was malformed")
            }
    }
}
