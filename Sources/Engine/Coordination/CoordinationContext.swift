internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// Work that a component of Coordination leaves until its own step is over.
enum CoordinationNotice: Sendable {
    /// A command that this node coordinates after all; for `admit`, one that was not yet admitted.
    case begin(Request)
    case admit(Request)
    /// Commands that had their turn and wait for another, ahead of all that came later.
    case putBack([Arrival])
    case partAnswered(slot: UInt16, number: UInt32, Reply, after: Hold)
    /// - Parameter write: the write that counts the hint towards its quorum, if any.
    case keepHint(
        ObjectKey, record: [UInt8], target: NodeNumber, write: (id: UInt64, wantsDurability: Bool)?)
    case ownHintStored(write: UInt64, isDurable: Bool)
    case ownHintRefused(write: UInt64)
    /// Commands wait under this load number for the key's hints.
    case loadHints(ObjectKey, load: UInt64)
    case hintsLoaded(load: UInt64, ObjectKey)
    case hintsRefused(load: UInt64)
}

/// What the components of Coordination share: per-key state, waiting work, and the way to clients.
struct CoordinationContext: Sendable {
    var keys = KeyStates()
    var parked = ParkedWork()
    var notices = Outbox<CoordinationNotice>()
    /// Requests in flight when the last one began, and whether that is the limit.
    var inFlightCount = 0
    var isFull = false
    /// Commands that run again because a flush dropped their writes. Looked up and never iterated.
    var remade: Set<Request.Origin> = []

    mutating func respond(
        to origin: Request.Origin, _ reply: consuming Reply, after hold: Hold = .none,
        _ context: inout ShardContext
    ) {
        if !remade.isEmpty { reply = onceMore(reply, to: origin) }
        switch origin {
        case .client(let number): context.effects.append(.reply(number, reply, after: hold))
        case .peer(let link, let id):
            var bytes: [UInt8] = []
            ReplyEncoder.betweenNodes.encode(reply, into: &bytes)
            context.effects.append(.answer(link, .forwarded(id: id, reply: bytes), after: hold))
        case .transaction(let slot, let number):
            notices.post(.partAnswered(slot: slot, number: number, reply, after: hold), &context)
        }
    }

    /// Tells the client how many replicas had answered.
    ///
    /// - Parameter outcome: never `notDone` for a write that a peer has forwarded. A peer of
    ///   release fe9185f passes this error on for a whole `MSET`, also after writing other keys.
    mutating func reject(
        _ origin: Request.Origin, since startedNs: UInt64, answered: Int, required: Int,
        _ noun: String = "replicas", outcome: ErrorOutcome = .unknown, _ context: inout ShardContext
    ) {
        context.counters.quorumFailures += 1
        let ms = (context.now.monotonicNs - startedNs) / 1_000_000
        let text = "\(answered) of \(required) \(noun) answered in \(ms) ms"
        respond(to: origin, .error("NOQUORUM", outcome, text), &context)
    }

    /// The same for a command that nobody was asked about.
    mutating func reject(
        _ request: Request, since startedNs: UInt64, mayHaveRun: Bool = true,
        _ context: inout ShardContext
    ) {
        let isRead = request.operation.kind == .read
        reject(
            request.origin, since: startedNs, answered: 0,
            required: isRead ? request.consistency.r : request.consistency.w,
            outcome: isRead || !mayHaveRun ? .notDone : .unknown, &context)
    }

    /// So much is under way that nothing is begun.
    mutating func turnAway(_ request: Request, _ context: inout ShardContext) {
        context.counters.overloads += 1
        let text = "\(inFlightCount) requests are under way on this shard"
        respond(to: request.origin, .error("OVERLOADED", .notDone, text), &context)
    }

    /// Refuses a command that was not begun: a node that handed it over has other replicas to ask.
    mutating func refuse(
        _ request: Request, _ reply: Reply, _ refusal: PeerMessage.Refusal,
        _ context: inout ShardContext
    ) {
        guard case .peer(let link, let id) = request.origin else {
            return respond(to: request.origin, reply, &context)
        }
        refuse(id, refusal, link, &context)
    }

    /// What the client of a command that was begun anew is told. Its first write has been there,
    /// and may have been read, before it was dropped: so no refusal says that it was not made.
    @inline(never)
    private mutating func onceMore(_ reply: Reply, to origin: Request.Origin) -> Reply {
        guard remade.remove(origin) != nil, case .error = reply else { return reply }
        return ClientError.abandoned
    }

    /// Refuses a forwarded command. Its sender may then have it run elsewhere, so one that wrote
    /// before a flush gets an error instead.
    mutating func refuse(
        _ id: UInt64, _ refusal: PeerMessage.Refusal, _ link: LinkID, _ context: inout ShardContext
    ) {
        guard remade.contains(.peer(link, id: id)) else { return context.refuse(id, refusal, link) }
        context.counters.refusals += 1
        respond(to: .peer(link, id: id), ClientError.abandoned, &context)
    }

    /// The same for one whose sender has stopped waiting.
    mutating func dropLate(_ id: UInt64, _ link: LinkID, _ context: inout ShardContext) {
        guard remade.contains(.peer(link, id: id)) else { return context.dropLate(id, link) }
        context.counters.lateDrops += 1
        respond(to: .peer(link, id: id), ClientError.abandoned, &context)
    }

    /// Whether commands on the key are in flight that have not been evaluated.
    func isBusy(_ key: ObjectKey, _ store: inout ReplicaStore) -> Bool {
        guard let handle = store.peek(key) else { return !store.loads.waiters(for: key).isEmpty }
        return keys[handle].reader != 0 || store.hasMergedRemoteValue(handle)
    }
}
