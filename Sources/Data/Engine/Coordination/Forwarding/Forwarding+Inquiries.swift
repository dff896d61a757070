internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletReplication

/// What the other replicas have said about a forwarded write whose coordinator is silent.
struct Inquest: Sendable {
    enum Verdict: Equatable {
        case open
        case done(reply: [UInt8])
        case notDone
        case unknown
    }

    /// The key's primaries, as the coordinator knows them too.
    let replicas: ReplicaSet
    let coordinator: NodeNumber
    let sentNs: UInt64
    /// When the replicas were last asked; nil while the coordinator is expected to reply.
    var askedNs: UInt64?
    /// Whether the connection to the coordinator has broken.
    var isLost = false
    private(set) var receipt: (dot: ProposalDot, reply: [UInt8])?
    private var (fenced, accepted) = (PlaceSet(), PlaceSet())
    private var (settled, unknown) = (PlaceSet(), PlaceSet())

    init(_ replicas: ReplicaSet, coordinator: NodeNumber, sentNs: UInt64) {
        (self.replicas, self.coordinator, self.sentNs) = (replicas, coordinator, sentNs)
    }

    private var coordinators: PlaceSet {
        replicas.primaryPlace(of: coordinator).map { PlaceSet($0) } ?? PlaceSet()
    }
    private var others: PlaceSet { PlaceSet(first: replicas.primaries).subtracting(coordinators) }

    /// The places to ask next.
    var unsettled: PlaceSet {
        // One that has it passes it on each time it is asked.
        receipt == nil
            ? others.subtracting(fenced.union(unknown))
            : others.subtracting(settled).union(accepted)
    }

    mutating func note(_ finding: Finding, from node: NodeNumber) {
        guard let place = replicas.primaryPlace(of: node), others.contains(place) else { return }
        switch finding {
        case .fenced: fenced.insert(place)
        case .settled: settled.insert(place)
        case .unknown: unknown.insert(place)
        case .accepted(let dot, let reply):
            accepted.insert(place)
            receipt = (dot, reply)
        }
    }

    var verdict: Verdict {
        if injected(.trustsOneFence), !fenced.isEmpty, receipt == nil { return .notDone }
        if fenced == others { return .notDone }
        // The coordinator's own acceptance counts unless it has taken part in another write since.
        if let receipt,
            replicas.isMajority(accepted)
                || settled == others && replicas.isMajority(accepted.union(coordinators))
        {
            return receipt.reply.isEmpty ? .unknown : .done(reply: receipt.reply)
        }
        guard fenced.union(accepted).union(unknown).union(settled) == others else { return .open }
        return unknown.isEmpty && replicas.isMajority(accepted.union(coordinators))
            ? .open : .unknown
    }
}

/// Learning the outcome of a forwarded write from the replicas, when its coordinator is silent.
///
/// Such a write runs only as a proposal, and each replica that accepts it keeps its receipt. If
/// every other replica promises never to accept it, it may go to another coordinator. If enough
/// have accepted it, the receipt has its reply.
extension Forwarding {
    /// Whether the replicas can tell the outcome of the request, if `node` coordinates it.
    static func wantsReceipt(
        _ request: Request, at node: NodeNumber, _ replicas: ReplicaSet,
        _ context: inout ShardContext
    ) -> Bool {
        guard context.hasMajority(replicas), replicas.primaries >= 3,
            replicas.absentFromOther == nil,
            replicas.primaryPlace(of: node) != nil,
            replicas.holderPlace(of: context.routing.node) == nil,
            !context.routing.access(to: request.key).isLogged,
            !context.routing.regions.isRemote(node) || context.isGlobal(request.key)
        else { return false }
        let isProposed =
            request.kind == .step
            ? request.operation.transactionStep?.kind == .commit(record: nil)
                && context.isOrdered(request.key)
            : request.kind == .stateDependent
                || request.isOrderedAssignment(among: replicas, context)
        let bounded = request.consistency.bounded(by: replicas.primaries)
        // A receipt proves a majority, and no more.
        return isProposed && max(bounded.w, bounded.pw) <= replicas.primaries / 2 + 1
            && bounded.dw == 0
            && request.regionQuorum(in: replicas) == nil
            && replicas.remote?.quorum(isEach: false, isMajority: true) == nil
    }

    /// Asks the replicas that have not settled the matter.
    mutating func inquire(
        _ number: UInt64, _ queues: inout KeyQueues, _ context: inout ShardContext
    ) {
        guard let forward = requests[number], let inquest = forward.inquest else {
            fatalError("the command has no receipt")
        }
        let (key, nowNs) = (
            PeerKey(queues[forward.entry].command.request.key), context.now.monotonicNs
        )
        if inquest.askedNs == nil { context.counters.inquiries += 1 }
        _ = requests.update(number) { $0.inquest?.askedNs = nowNs }
        inquest.unsettled.each { place in
            let node = inquest.replicas.nodes[place]
            guard context.routing.canReach(node) else { return }
            let ticket = Ticket(
                origin: context.routing.node, id: number,
                sinceNs: clocks.leastNs(node, atNs: max(1, inquest.sentNs), nowNs: nowNs))
            let inquiry = Inquiry(
                ticket: ticket, coordinator: inquest.coordinator, dot: inquest.receipt?.dot)
            context.send(.inquiry(id: number, key: key, inquiry), to: node, about: inquest.replicas)
        }
    }
}

extension Coordination {
    /// Probes coordinators that are slow to reply, and inquires about the writes of silent ones.
    mutating func reviewForwards(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        for number in forwarding.requests.ids {
            guard let forward = forwarding.requests[number], let attempt = forward.last else {
                continue
            }
            let isSlow = nowNs >= attempt.atNs + StalledPeers.silenceNs
            if isSlow {
                stalledPeers.probe(
                    attempt.node, about: queues[forward.entry].command.request.key, &context)
            }
            if abandonRead(number, forward, &store, &context) { continue }
            if isSlow, forward.inquest == nil, stalledPeers.contains(attempt.node) {
                abandonStep(number, of: forward.entry, attempt, &store, &context)
            }
            let isSilent =
                stalledPeers.contains(attempt.node) || !context.routing.canReach(attempt.node)
            guard let inquest = forward.inquest,
                inquest.askedNs.map({ nowNs >= $0 + StalledPeers.silenceNs })
                    ?? (isSlow && isSilent)
            else { continue }
            let silenceMs = queues[forward.entry].command.request.consistency.silenceMs
            if inquest.replicas.view.epoch == context.routing.epoch,
                context.hasMajority(inquest.replicas)
                    || context.expectsMajority(of: inquest.replicas, forMs: silenceMs)
            {
                forwarding.inquire(number, &queues, &context)
            } else {
                conclude(number, .unknown, &store, &context)
            }
        }
    }

    /// Ends a read's attempt at a stalled node, and returns whether it had one. While that is in
    /// flight the read is not sent again, also if its other coordinator asks for more time.
    private mutating func abandonRead(
        _ number: UInt64, _ forward: ForwardRequest, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard forward.earlier != nil || !stalledPeers.isEmpty,
            case let request = queues[forward.entry].command.request,
            request.operation.kind == .read, !request.isTransactionStep,
            !context.routing.access(to: request.key).isLogged
        else { return false }
        for case let attempt? in [forward.earlier, forward.last]
        where context.now.monotonicNs >= attempt.atNs + StalledPeers.silenceNs {
            stalledPeers.probe(attempt.node, about: request.key, &context)
            let replicas = context.routing.replicas(of: request.key)
            guard stalledPeers.contains(attempt.node),
                replicas.isMajority(context.routing.peers(in: replicas, asFitAs: .noSpace))
            else { continue }
            noteFailure(of: number, at: attempt.node, nil, &store, &context)
            return true
        }
        return false
    }

    /// Lets a transaction continue without a stalled node, as if its connection had broken.
    private mutating func abandonStep(
        _ number: UInt64, of entry: EntryID, _ attempt: ForwardRequest.Attempt,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (request, node) = (queues[entry].command.request, attempt.node)
        guard context.now.monotonicNs >= attempt.atNs + UInt64(request.allowanceMs) * 1_000_000,
            request.operation.isDecision
                || request.operation.transactionStep?.mayBeRepeated == true,
            !context.routing.access(to: request.key).isLogged,
            case let replicas = context.routing.replicas(of: request.key),
            replicas.isMajority(context.routing.peers(in: replicas, asFitAs: .noSpace))
        else { return }
        guard request.kind == .begin else {
            return noteFailure(of: number, at: node, nil, &store, &context)
        }
        // That node may yet open a branch, so the transaction needs a new ID.
        var reply: [UInt8] = []
        ReplyEncoder.betweenNodes.encode(TransactionStep.lost, into: &reply)
        noteResponse(.forwarded(id: number, reply: reply), from: node, &store, &context)
    }

    mutating func noteFinding(
        _ finding: Finding, of number: UInt64, from node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let progress = forwarding.requests.update(number) { forward in
            let hadReceipt = forward.inquest?.receipt != nil
            forward.inquest?.note(finding, from: node)
            return forward.inquest.map { ($0.verdict, isNews: !hadReceipt && $0.receipt != nil) }
        }
        // A late response.
        guard let (verdict, isNews) = progress ?? nil else { return }
        if verdict == .open, isNews { forwarding.inquire(number, &queues, &context) }
        conclude(number, verdict, &store, &context)
    }

    private mutating func conclude(
        _ number: UInt64, _ verdict: Inquest.Verdict, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard verdict != .open,
            let inquest = forwarding.requests.update(number, { $0.inquest.take() }) ?? nil
        else { return }
        switch verdict {
        case .done(let reply):
            noteResponse(
                .forwarded(id: number, reply: reply), from: inquest.coordinator, &store, &context)
        case .notDone: noteFailure(of: number, at: inquest.coordinator, .fenced, &store, &context)
        // Only the coordinator can still tell.
        case .open, .unknown:
            if inquest.isLost {
                noteFailure(of: number, at: inquest.coordinator, nil, &store, &context)
            }
        }
    }
}
