internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// The intents of branches on their way to the replicas, and the confirmations of branches that
/// have only read.
///
/// | The branch has       | With a record                    | Without                   |
/// |----------------------|----------------------------------|---------------------------|
/// | a majority's locks   | they store it beside the lock    | they confirm the lock     |
/// | only its own lock    | they also check its base and lock | they check its base      |
struct Preparations: Sendable {
    private struct Preparation: InFlight {
        var round: KeyRound
        /// Nil once the step has its reply.
        var origin: Request.Origin?
        let key: ObjectKey
        let reply: Reply
        let startedNs: UInt64
        let deadlineNs: UInt64
        /// One of these must store it too, to survive the region of the others. Empty once one has.
        var minority: [NodeNumber] = []
        /// These must respond too, beyond a majority.
        var required = PlaceSet()
        /// Whether its branch will ask which replicas have stored it.
        var isKept: Bool
    }

    private var rounds = FlightTable<Preparation>(.intent)
    private var localWrites = LocalWrites()

    var count: Int { rounds.count }

    /// Replies to the step once a majority has responded, which need not include this replica.
    mutating func send(
        _ branch: inout Branch, then reply: Reply, to request: Request, _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (replicas, own, isDirect) = (
            branch.round.replicas, branch.round.replicas.ownPlace, branch.round.isDirect
        )
        let peers =
            isDirect
            ? context.routing.peers(in: replicas, asFitAs: .noSpace)
            : branch.round.places.subtracting(context.routing.unreachedPlaces(of: replicas))
                .subtracting(own)
        let bounded = request.consistency.bounded(by: replicas.primaries)
        var preparation = Preparation(
            round: branch.round, origin: request.origin, key: request.key, reply: reply,
            startedNs: context.now.monotonicNs,
            deadlineNs: context.deadlineNs(
                timeoutMs: isDirect ? bounded.timeoutMs : bounded.waitMs), isKept: branch.isPrepared
        )
        if request.regionQuorum(in: replicas) != nil, let minority = replicas.remote?.minority,
            !minority.contains(context.routing.node)
        {
            preparation.minority = minority
        }
        if branch.hasSkippedWrite {
            preparation.required = PlaceSet(first: replicas.primaries).subtracting(own)
        }
        let id = rounds.insert(preparation)
        let message = branch.message(
            id: id, wantsDurability: bounded.dw > 0, timeoutMs: bounded.timeoutMs, &context)
        // A direct prepare is numbered among the proposals, and must not overtake them.
        let hold =
            isDirect
            ? store.acceptor.promises.covering(context.batches.holdForStores, context) : .none
        peers.each {
            context.slowPeers.noteRequest(id, to: replicas.nodes[$0], context.now)
            context.send(message, to: replicas.nodes[$0], about: replicas, after: hold)
        }
        apply(.prepares(at: peers.union(own)), to: id, &replies, &context)
        guard branch.isPrepared else {
            return note(id, by: context.routing.node, &replies, &context)
        }
        branch.preparation = id
        if isDirect { branch.round.noteLocks(at: peers) }
        let isDurable = context.settings.acknowledgesDurable || bounded.dw > 0
        if isDurable { context.syncSoon() }
        localWrites.append(id, batch: context.batches.last, isDurable: isDurable)
    }

    /// More batches are written or durable, so this node's own intents count.
    @inline(__always)
    mutating func noteStored(_ replies: inout Replies, _ context: inout ShardContext) {
        while let (id, _) = localWrites.popSafe(
            written: context.batches.written, durable: context.batches.durable)
        {
            note(id, by: context.routing.node, &replies, &context)
        }
    }

    /// A replica has stored the intent, or has confirmed the branch.
    mutating func note(
        _ id: UInt64, by node: NodeNumber, _ replies: inout Replies, _ context: inout ShardContext
    ) {
        let place = rounds.update(id) { preparation in
            if preparation.minority.contains(node) { preparation.minority = [] }
            return preparation.round.replicas.holderPlace(of: node)
        }
        if let place = place ?? nil {
            apply(.accepted(by: place, isDurable: true), to: id, &replies, &context)
        }
    }

    mutating func noteFailure(
        _ id: UInt64, at node: NodeNumber, _ replies: inout Replies, _ context: inout ShardContext
    ) {
        guard let place = rounds.update(id, { $0.round.replicas.holderPlace(of: node) }) ?? nil
        else { return }
        apply(.failed(at: place, nil), to: id, &replies, &context)
    }

    mutating func noteLost(
        _ node: NodeNumber, _ replies: inout Replies, _ context: inout ShardContext
    ) {
        for id in rounds.ids { noteFailure(id, at: node, &replies, &context) }
    }

    private mutating func apply(
        _ event: KeyRound.Event, to id: UInt64, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        let isOver = rounds.update(id) { preparation in
            _ = preparation.round.apply(event)
            let isStored =
                preparation.round.state == .prepared && preparation.minority.isEmpty
                && preparation.required.subtracting(preparation.round.votes.accepted).isEmpty
            if isStored || preparation.round.state == .idle
                || preparation.round.votes.awaited.isEmpty,
                let origin = preparation.origin.take()
            {
                if !isStored, preparation.round.isDirect { context.counters.unbatchedKeys += 1 }
                replies.respond(
                    to: origin, isStored ? preparation.reply : TransactionStep.lost, &context)
            }
            return preparation.origin == nil && !preparation.isKept
        }
        if isOver == true { _ = rounds.remove(id) }
    }

    /// The places that have stored the intent with this `Branch.preparation`.
    func places(storing id: UInt64) -> PlaceSet {
        rounds.look(id) { $0?.round.votes.accepted ?? PlaceSet() }
    }

    mutating func noteEnd(of branch: borrowing Branch) {
        let isOver = rounds.update(branch.preparation) { preparation in
            preparation.isKept = false
            return preparation.origin == nil
        }
        if isOver == true { _ = rounds.remove(branch.preparation) }
    }

    /// Probes the peers that are slow to respond, and fails the steps that have timed out or that
    /// wait only for stalled peers.
    mutating func review(
        _ stalledPeers: inout StalledPeers, _ replies: inout Replies, _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        for id in rounds.ids {
            guard
                rounds.update(
                    id, { $0.origin != nil && nowNs >= $0.startedNs + StalledPeers.silenceNs })
                    == true,
                let preparation = rounds[id], let origin = preparation.origin
            else { continue }
            let (round, replicas) = (preparation.round, preparation.round.replicas)
            guard nowNs < preparation.deadlineNs else {
                context.counters.lockTimeouts += 1
                let error = Reply.error(
                    "NOQUORUM", .notDone, "too few replicas have stored a prepared write")
                replies.rejectForQuorum(origin, error, &context)
                rounds[existing: id].origin = nil
                if !preparation.isKept { _ = rounds.remove(id) }
                continue
            }
            // A locking round waits for its turn, whereas a direct prepare is refused.
            guard round.isDirect else { continue }
            let quick = context.quickMajority(of: replicas)
            round.votes.awaited.each { place in
                let node = replicas.nodes[place]
                if place != replicas.own {
                    stalledPeers.probe(node, about: preparation.key, &context)
                }
                let isFutile = quick?.intersection(round.votes.awaited).isEmpty == true
                if round.state == .prepared || stalledPeers.contains(node) || isFutile {
                    apply(.failed(at: place, nil), to: id, &replies, &context)
                }
            }
        }
    }
}
extension Branch {
    fileprivate func message(
        id number: UInt64, wantsDurability: Bool, timeoutMs: UInt32, _ context: inout ShardContext
    ) -> PeerMessage {
        guard round.isDirect else {
            return .intent(
                id: number, key: PeerKey(key), id, record: record ?? [],
                wantsDurability: wantsDurability)
        }
        guard let record else {
            return .check(
                id: number, key: PeerKey(key), fingerprint: baseFingerprint, patienceMs: timeoutMs)
        }
        let scope = context.scope(of: key)
        var write = ProposedWrite(
            record: record, timeoutMs: timeoutMs, sequence: context.nextProposalSequence())
        (write.lock, write.wantsDurability) = (round.id, wantsDurability)
        write.terms = ProposalTerms(
            ballot: round.ballot, scope: scope, base: staged.base.versions[scope], isDirect: true)
        let claim = TransactionClaim(
            id: id, leaseMs: leaseMs(context.now), mayWrite: true, mayWait: false)
        write.prepare = DirectPrepare(claim: claim, fingerprint: baseFingerprint)
        return .propose(id: number, key: PeerKey(key), write)
    }
}
