internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletRecords
internal import MartletReplication

/// The replicas that a round locks, and what runs under the locks of a majority.
///
/// | The key                             | Its round locks                                    |
/// |-------------------------------------|----------------------------------------------------|
/// | is `ordered`                        | a majority                                         |
/// | the same, and that majority is gone | the coordinator alone, if its atomicity allows it  |
/// | is `available`                      | a majority that responds, or the coordinator alone |
extension Coordination {
    /// How long a round on a global key keeps its place, behind rounds that each cross the WAN. No
    /// round waits longer for a lock.
    static let globalRoundMs: UInt32 = 10_000

    /// Whether the request's round must lock a majority, and its write must be a proposal.
    @inline(__always)
    func locksMajority(
        _ request: Request, _ replicas: ReplicaSet, _ context: borrowing ShardContext
    ) -> Bool {
        context.usesMajorities(replicas)
            && (context.isOrdered(request.key) || request.operation.alwaysLocks
                || request.isRecovery
                || context.routing.isFollowing && request.kind == .begin)
    }

    /// Whether the round still has this replica's lock, and no transaction has the key here.
    @inline(__always)
    func hasOwnLock(ofRound id: UInt64, on key: ObjectKey) -> Bool {
        lockService.keyLocks.isHeld(by: .init(round: id, link: nil), on: key)
            && !participant.branches.contains(key)
    }

    /// Chooses where a round locks; nil if it needs a majority, and none is left.
    mutating func planLocks(
        for command: PendingCommand, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> RoundLocks? {
        if locksMajority(command.request, replicas, context) {
            var locks = planMajority(for: command, replicas, asFitAs: .stalled, &context)
            locks?.isProposing = true
            locks?.needsBallot = context.routing.usesBallots
            return locks
        }
        var wantsMajority = context.usesMajorities(replicas)
        if injected(.locksAvailableKeysAlone) { wantsMajority = false }
        var majority =
            wantsMajority ? planMajority(for: command, replicas, asFitAs: .noSpace, &context) : nil
        // The key's other writes do not wait for intents, so it has none.
        majority?.isProposing = !context.routing.usesBallots
        return majority ?? RoundLocks(aloneAmong: replicas, for: command, context.now)
    }

    /// It takes the fittest replicas, and among those the first in the order of locking. So in a
    /// healthy cluster all rounds begin at the same replica, and wait there without holding a lock.
    private mutating func planMajority(
        for command: PendingCommand, _ replicas: ReplicaSet, asFitAs limit: Fitness,
        _ context: inout ShardContext
    ) -> RoundLocks? {
        let request = command.request
        var (places, candidates) = (
            replicas.ownPlace,
            context.routing.peers(in: replicas, asFitAs: limit).subtracting(command.lock.avoided)
        )
        let isWanAvoidable =
            replicas.remote != nil && request.kind == .plain
            && request.operation.kind == .blindWrite
        while !replicas.isMajority(places) {
            var best: (place: Int, cost: (Fitness, Int, UInt32))?
            candidates.each { place in
                let node = replicas.nodes[place]
                let cost = (
                    context.routing.fitness(of: node),
                    context.routing.regions.isRemote(node) ? 1 : 0,
                    context.routing.lockRank(of: node)
                )
                if replicas.lacks(place, in: places), best.map({ cost < $0.cost }) ?? true {
                    best = (place, cost)
                }
            }
            guard let (place, cost) = best else { return nil }
            // One acceptance from another region completes a blind write's majority.
            if isWanAvoidable, cost.1 == 1, places.count > 1,
                !collisions.contended.contains(request.key, context.now),
                replicas.isMajority(places.union(PlaceSet(place)))
            {
                break
            }
            places.insert(place)
            _ = candidates.remove(place)
        }
        // A transaction then survives the loss of one lock, and every coordinator knows of it. And
        // a replica that has refused a read may go on refusing until it is asked for its lock.
        let locksAll =
            request.kind == .begin || request.operation.mayBeRedundant
            || command.lock.wasRefused && request.readQuorum(beyondMajorityOf: replicas) != nil
        if locksAll {
            places = places.union(
                candidates.intersection(context.routing.peers(in: replicas, asFitAs: .noSpace)))
        }
        return RoundLocks(ofMajorityAt: places, locksAll: locksAll, for: command, context.now)
    }

    /// Restarts a round that awaits the lock of a replica which has failed. Returns whether it has.
    ///
    /// - Parameter isUnfit: whether the next round must do without that replica.
    @inline(never)
    mutating func restartLocking(
        _ id: UInt64, failedAt node: NodeNumber, isUnfit: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard let round = reads.rounds[id], round.isAwaitingLocks,
            let place = round.replicas.holderPlace(of: node), round.locks.awaited.contains(place)
        else { return false }
        if isUnfit { avoid(PlaceSet(place), on: round.queue) }
        failRead(id, nil, &store, &context)
        return true
    }

    /// Restarts a round that has locked a replica which would keep the lock while it fetches a
    /// large collection, if the others are a majority. Returns whether it has.
    @inline(never)
    mutating func avoidFarBehind(
        _ behind: PlaceSet, of id: UInt64, for entry: EntryID, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard let round = reads.rounds[id] else { fatalError("the read has ended") }
        var far = PlaceSet()
        behind.intersection(round.locks.places).subtracting(round.replicas.ownPlace).each {
            if store.isFarBehind(round.fingerprint(at: $0), round.handle, context) {
                far.insert($0)
            }
        }
        let avoided = far.union(queues[lockOf: entry].avoided)
        let others = context.routing.peers(in: round.replicas, asFitAs: .noSpace).subtracting(
            avoided)
        guard !far.isEmpty, round.replicas.isMajority(others.union(round.replicas.ownPlace)) else {
            return false
        }
        avoid(far, on: round.queue)
        failRead(id, nil, &store, &context)
        return true
    }

    @inline(never)
    mutating func noteLostCopy(of node: NodeNumber, in id: UInt64) {
        guard let round = reads.rounds[id], round.isAwaitingLocks,
            let place = round.replicas.holderPlace(of: node)
        else { return }
        for lane in queues.waitingLanes(of: round.queue) {
            queues[lockOf: queues.head(of: lane)].lostCopies.insert(place)
        }
    }

    /// Ends a command for which no majority is left to lock.
    ///
    /// A replica that has lost its copy may never accept a proposal again while another is gone. If
    /// such replicas are all that is in the way, a blind write is stored as if they were gone too.
    @inline(never)
    mutating func endWithoutMajority(
        _ command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var (command, intact) = (command, PlaceSet())
        for place in 0..<replicas.holders
        where !command.lock.lostCopies.contains(place)
            && !context.routing.isGone(replicas.nodes[place])
        {
            intact.insert(place)
        }
        if command.request.kind == .plain, command.request.operation.kind == .blindWrite,
            !replicas.isMajority(intact), !lockService.meetsTransaction(command)
        {
            command.lock.need = .waived
            return evaluate(command, on: handle, replicas, &store, &context)
        }
        let required =
            max(
                replicas.primaries / 2 + 1, 2,
                command.request.consistency.bounded(by: replicas.primaries).r)
        let peers = context.routing.peers(in: replicas, asFitAs: .stalled).subtracting(
            command.lock.avoided)
        let error = CoordinationError.unreachable(
            min(1 + peers.count(below: replicas.primaries), required - 1), of: required,
            arePrimaries: false)
        rejectForQuorum(command.request.origin, error, &context)
    }

    private mutating func avoid(_ places: PlaceSet, on queue: QueueID) {
        for lane in queues.waitingLanes(of: queue) {
            places.each { queues[lockOf: queues.head(of: lane)].avoided.insert($0) }
        }
    }

    /// Runs the commands that a majority round serves. Returns whether a proposal has taken over
    /// its locks.
    @inline(never)
    mutating func runUnderMajority(
        _ result: ReadRound.Result, isReplicated: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        var next = queues[result.queue].waiting.first
        while let lane = next {
            next = queues.next(after: lane)
            let draft = run(lane, under: result, isReplicated: isReplicated, &store, &context)
            if queues[lane].commands.count == 0 { queues.close(lane) }
            guard var draft = consume draft else { continue }
            fill(&draft, fromLanesOf: result.queue, result, &store, &context)
            unassignLanes(of: result.queue)
            propose(draft, &store, &context)
            return true
        }
        return false
    }

    /// Answers the lane's commands up to the first that writes, and begins a proposal with that.
    private mutating func run(
        _ lane: LaneID, under result: ReadRound.Result, isReplicated: Bool,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Draft? {
        let (handle, replicas) = (result.handle, result.replicas)
        while let id = queues.servedHead(of: lane), !postponeIfHeavy(id, handle, &store, &context) {
            let request = queues[id].command.request
            if request.kind == .begin {
                participant.beginBranch(
                    for: dequeue(id), handle, result, &replies, &store, &context)
                return nil
            }
            guard
                request.kind == .plain || request.kind == .stateDependent
                    || request.kind == .streamedRead,
                result.locksAll || !request.operation.mayBeRedundant,
                result.hasMajority || request.operation.kind == .blindWrite
            else { return nil }
            if !doubts.isEmpty, awaitsDoubt(request, &context) { return nil }
            if request.isRecovery {
                guard !result.ballot.isZero, result.hasMajority else { return nil }
                if let draft = draft(
                    recovery: dequeue(id), handle, result.heldLocks, &store, &context)
                {
                    return draft
                }
                continue
            }
            // Copies that differ need a write or a repair, even if the command changes nothing.
            var scope = EvaluationScope(hasSeenAll: result.isComplete && isReplicated)
            var evaluation = Evaluator.evaluate(
                request, handle: handle, in: scope, &store, &context)
            switch evaluation {
            case .write(_, .plain):
                if let draft = draft(
                    evaluation, for: dequeue(id), handle, result.heldLocks, &store, &context)
                {
                    return draft
                }
                continue
            case .write:
                // Commands that follow it must not show it before it is replicated.
                perform(evaluation, for: dequeue(id), handle, replicas, &store, &context)
                // The caller closes this lane if it is empty.
                for other in queues.waitingLanes(of: result.queue) {
                    if case .read = queues[other].wait { queues.unassignRead(from: other) }
                }
                return nil
            case .reply
            where !queues[id].command.needsRead(replicas) || request.operation.kind == .blindWrite:
                break
            case .reply:
                guard isReplicated else { return nil }
                if let shown = result.shown {
                    scope.shown = shown
                    evaluation = Evaluator.evaluate(
                        request, handle: handle, in: scope, &store, &context)
                    guard case .reply = evaluation else { return nil }
                }
            }
            perform(evaluation, for: dequeue(id), handle, replicas, &store, &context)
        }
        return nil
    }

    mutating func unassignLanes(of queue: QueueID) {
        forEachServedLane(of: queue) { $0.queues.unassignRead(from: $1) }
    }
}
