internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// A `prepare` step whose intent is on its way to the replicas that hold the branch's locks.
struct IntentRound: InFlight {
    let origin: Request.Origin
    let reply: Reply
    let replicas: ReplicaSet
    /// Of this node's own copy.
    let hold: Hold
    let deadlineNs: UInt64
    var awaited = PlaceSet()
    /// One of these must store it too, to survive the region of the others. Empty once one has.
    var minority: [NodeNumber] = []

    var stored: PlaceSet

    var isStored: Bool { replicas.isMajority(stored) && minority.isEmpty }
}

/// Storing a branch's record as an intent, at its coordinator and at the other replicas.
extension Participant {
    /// Stores the intent here. Returns the step's reply for when the replicas have it too, or nil
    /// if the branch has lost its lock.
    ///
    /// - Parameter reply: what `Branch.prepare` has returned.
    mutating func storeIntent(
        of index: Int, _ reply: Reply, _ lockService: inout LockService,
        _ context: inout ShardContext
    ) -> Reply? {
        let (id, key) = (branches[at: index].id, branches[at: index].key)
        guard lockService.keyLocks.isHeld(by: id, through: nil, on: key) else { return nil }
        if let record = branches[at: index].record {
            lockService.intents.add(record, of: id, on: key, &context)
        }
        return StepResult.Prepare(StepResult.Prepare(success: reply).writes, isReplicated: true)
            .reply
    }

    /// Checks that a majority still has the locks of a key that the transaction has only read.
    mutating func confirmLocks(
        of branch: Branch, for request: Request, _ lockService: inout LockService,
        _ replies: inout Replies, _ context: inout ShardContext
    ) {
        guard lockService.keyLocks.isHeld(by: branch.id, through: nil, on: request.key) else {
            return replies.respond(to: request.origin, TransactionStep.lost, &context)
        }
        sendIntent(
            of: branch, then: StepResult.Release.released.reply, to: request, &replies, &context)
    }

    /// For a branch without writes, the replicas only confirm that they have its lock.
    mutating func sendIntent(
        of branch: Branch, then reply: Reply, to request: Request, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        let (id, locks, record) = (branch.id, branch.locks, branch.record ?? [])

        let replicas = locks.replicas
        let places = locks.places.subtracting(context.routing.unreachedPlaces(of: replicas))
        let bounded = request.consistency.bounded(by: replicas.primaries)
        let isDurable = context.settings.acknowledgesDurable || bounded.dw > 0
        if isDurable { context.syncSoon() }
        var round = IntentRound(
            origin: request.origin, reply: reply, replicas: replicas,
            hold: record.isEmpty
                ? .none : Hold(batch: context.batches.last, isDurable: isDurable),
            deadlineNs: context.deadlineNs(timeoutMs: bounded.waitMs), awaited: places,
            stored: replicas.ownPlace)
        if request.regionQuorum(in: replicas) != nil, let minority = replicas.remote?.minority,
            !minority.contains(context.routing.node)
        {
            round.minority = minority
        }

        if let own = replicas.own { _ = round.awaited.remove(own) }
        let awaited = round.awaited
        guard !awaited.isEmpty else { return finish(round, &replies, &context) }
        let message = PeerMessage.intent(
            id: intentRounds.insert(round), key: PeerKey(request.key), id, record: record,
            wantsDurability: bounded.dw > 0)
        for place in 0..<replicas.holders where awaited.contains(place) {
            context.send(message, to: replicas.nodes[place], about: replicas)
        }
    }

    @inline(never)
    mutating func noteIntent(
        _ id: UInt64, isStored: Bool, by node: NodeNumber, _ replies: inout Replies,
        _ context: inout ShardContext
    ) {
        let isOver = intentRounds.update(id) { round in
            guard let place = round.replicas.holderPlace(of: node), round.awaited.remove(place)
            else { return false }

            if isStored, round.minority.contains(node) { round.minority = [] }
            if isStored { round.stored.insert(place) }
            return round.awaited.isEmpty || round.isStored
        }
        if isOver == true, let round = intentRounds.remove(id) { finish(round, &replies, &context) }
    }

    mutating func expireIntentRounds(_ replies: inout Replies, _ context: inout ShardContext) {
        guard intentRounds.count > 0 else { return }
        for id in intentRounds.ids {
            let dueNs = intentRounds.update(id) { $0.deadlineNs }
            guard dueNs ?? .max <= context.now.monotonicNs, let round = intentRounds.remove(id)
            else { continue }
            context.counters.lockTimeouts += 1
            finish(round, &replies, &context)
        }
    }

    private mutating func finish(
        _ round: IntentRound, _ replies: inout Replies, _ context: inout ShardContext
    ) {
        guard !round.isStored else {
            return replies.respond(
                to: round.origin, round.reply, after: context.batches.left(of: round.hold), &context
            )
        }
        let timeout = Reply.error(
            "NOQUORUM", .notDone, "too few replicas have stored a prepared write")
        replies.rejectForQuorum(
            round.origin, round.awaited.isEmpty ? TransactionStep.lost : timeout, &context)
    }

    /// Drops the intents of a branch that will never commit.
    mutating func withdrawIntent(
        of branch: Branch, _ lockService: inout LockService, _ context: inout ShardContext
    ) {
        lockService.intents.remove(of: branch.id, on: branch.key, &context)
        let replicas = branch.locks.replicas
        let message = PeerMessage.intent(
            id: 0, key: PeerKey(branch.key), branch.id, record: [], wantsDurability: false)
        for place in 0..<replicas.holders
        where branch.locks.places.contains(place) && place != replicas.own {
            context.send(message, to: replicas.nodes[place], about: replicas)
        }
    }
}
