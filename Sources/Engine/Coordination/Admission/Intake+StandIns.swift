internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// Commands on keys that this node does not hold.
extension Intake {
    /// A node that was handed a command coordinates, also if it sees primaries: handing it on might
    /// send it round in circles.
    mutating func beginElsewhere(
        _ request: Request, _ replicas: ReplicaSet, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let wasHandedOver = !request.mayBeForwarded
        if replicas.own != nil,
            wasHandedOver || mustStandIn(request, replicas, &shared, &store, &context)
        {
            return standIn(request, replicas, &shared, &store, &context)
        }
        guard !wasHandedOver else {
            // It came from a node with another topology; that node must learn ours first.
            let text = "the cluster's topology is changing"
            return shared.refuse(request, .error("TRYAGAIN", .notDone, text), .epoch, &context)
        }
        guard !shared.isFull else { return shared.turnAway(request, &context) }
        forward(request, &shared, &context)
    }

    /// This node holds the key, and has lost something there: another replica coordinates.
    @inline(never)
    mutating func leaveToOthers(
        _ request: Request, _ replicas: ReplicaSet, _ shared: inout CoordinationContext,
        _ context: inout ShardContext
    ) {
        guard request.mayBeForwarded, context.routing.canReachPrimary(of: replicas) else {
            let text = "this replica is unverified until it is compared with the others"
            return shared.refuse(request, .error("NOQUORUM", .notDone, text), .unreadable, &context)
        }
        guard !shared.isFull else { return shared.turnAway(request, &context) }
        forwardUntilVerified(request, &shared, &context)
    }

    /// Whether there is no primary to hand the command to, nor one of its connection on its key
    /// that was and has not ended; or one of these waits here, whom it would overtake.
    private mutating func mustStandIn(
        _ request: Request, _ replicas: ReplicaSet, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard !context.routing.canReachPrimary(of: replicas) else {
            return context.now.monotonicNs < standInsUntilNs
                && isStandingIn(before: request, &shared, &store, &context)
        }
        return !forwards.isForwarding(before: request)
    }

    private mutating func isStandingIn(
        before request: Request, _ shared: inout CoordinationContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let key = request.key.ofFallback
        if shared.parked.hasCommand(among: store.loads.waiters(for: key), from: request.origin) {
            return true
        }
        guard let handle = store.peek(key) else { return false }
        let reader = shared.keys[handle].reader
        return coordinator.isAhead(reader, of: request.origin)
    }

    /// Carries a command out in want of a primary, once it is known which hints the key has.
    ///
    /// This node's copy of the key is what the hints tell that it keeps, merged; what it writes
    /// reaches its disk as a hint. So it may know less of a key than there is, or nothing. What it
    /// does not know it does not answer.
    private mutating func standIn(
        _ request: Request, _ replicas: ReplicaSet, _ shared: inout CoordinationContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard clockJudgement == .sound else { return refuseForClock(request, &shared, &context) }
        let arrival = Arrival(request: request, atNs: context.now.monotonicNs)
        standInsUntilNs = max(standInsUntilNs, arrival.deadlineNs)
        guard store.hints.isKnown(request.key) else {
            guard !refusesLoads(&store) else { return refuseLoad(request, &shared, &context) }
            let wait = shared.parked.park(
                .request(request), forHintsOf: request.key, deadlineNs: arrival.deadlineNs,
                &store, &context)
            guard let wait else {
                return shared.refuse(request, ClientError.tooManyLoads, .overloaded, &context)
            }
            if wait.isNew {
                shared.notices.post(.loadHints(request.key, load: wait.load), &context)
            }
            return
        }
        context.counters.fallbackCommands += 1
        let handle = store.openFallbackCopy(of: request.key, &context)
        coordinator.begin(arrival, handle: handle, replicas, &shared, &store, &context)
        store.unpin(handle)
    }

}
