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
        _ request: Request, _ replicas: ReplicaSet, _ keeper: inout HintKeeper,
        _ scope: inout Scope
    ) {
        let wasHandedOver = !request.mayBeForwarded
        if replicas.own != nil, wasHandedOver || mustStandIn(request, replicas, &scope) {
            return standIn(request, replicas, &keeper, &scope)
        }
        guard !wasHandedOver else {
            // It came from a node with another topology; that node must learn ours first.
            let text = "the cluster's topology is changing"
            return scope.refuse(request, .error("TRYAGAIN", .notDone, text), .epoch)
        }
        guard !scope.isFull else { return scope.turnAway(request) }
        forward(request, &scope)
    }

    /// This node holds the key, and has lost something there: another replica coordinates.
    @inline(never)
    mutating func leaveToOthers(
        _ request: Request, _ replicas: ReplicaSet, _ scope: inout Scope
    ) {
        guard request.mayBeForwarded, scope.routing.canReachPrimary(of: replicas) else {
            let text = "this replica is unverified until it is compared with the others"
            return scope.refuse(request, .error("NOQUORUM", .notDone, text), .unreadable)
        }
        guard !scope.isFull else { return scope.turnAway(request) }
        forwardUntilVerified(request, &scope)
    }

    /// Whether there is no primary to hand the command to, nor one of its connection on its key
    /// that was and has not ended; or one of these waits here, whom it would overtake.
    private mutating func mustStandIn(
        _ request: Request, _ replicas: ReplicaSet, _ scope: inout Scope
    ) -> Bool {
        guard !scope.routing.canReachPrimary(of: replicas) else {
            return scope.now.monotonicNs < standInsUntilNs && isStandingIn(before: request)
        }
        return !forwards.isForwarding(before: request)
    }

    private mutating func isStandingIn(before request: Request) -> Bool {
        let key = request.key.ofStandIn
        if coordinator.objects.hasCommand(on: key, from: request.origin) { return true }
        guard let slot = coordinator.objects.look(for: key) else { return false }
        let reader = coordinator.objects.cache[slot].reader
        return coordinator.isAhead(reader, of: request.origin)
    }

    /// Carries a command out in want of a primary, once it is known which hints the key has.
    ///
    /// This node's copy of the key is what the hints tell that it keeps, merged; what it writes
    /// reaches its disk as a hint. So it may know less of a key than there is, or nothing. What it
    /// does not know it does not answer.
    private mutating func standIn(
        _ request: Request, _ replicas: ReplicaSet, _ keeper: inout HintKeeper,
        _ scope: inout Scope
    ) {
        guard clockJudgement == .sound else { return refuseForClock(request, &scope) }
        let arrival = Arrival(request: request, atNs: scope.now.monotonicNs)
        standInsUntilNs = max(standInsUntilNs, arrival.deadlineNs)
        guard keeper.isKnown(request.key) else {
            guard !refusesLoads else { return refuseLoad(request, &scope) }
            let isParked = coordinator.objects.park(
                .request(request), forHintsOf: request.key, deadlineNs: arrival.deadlineNs,
                &scope)
            if !isParked { scope.refuse(request, ClientError.tooManyLoads, .overloaded) }
            return
        }
        scope.counters.standIns += 1
        let slot = openStandIn(of: request.key, &keeper, &scope)
        coordinator.begin(arrival, slot: slot, replicas, &scope)
        coordinator.objects.unpin(slot)
    }

    /// Returns the slot of what hints tell of the key, pinned.
    mutating func openStandIn(
        of key: ObjectKey, _ keeper: inout HintKeeper, _ scope: inout Scope
    ) -> Int {
        let (object, batch) = keeper.object(of: key, &scope)
        return coordinator.objects.openStandIn(of: key, object, batch: batch, &scope)
    }
}
