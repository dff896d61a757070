internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRESP
internal import MartletReplication

/// The quorum that a write needs, and whether it can be reached.
extension WriteCoordinator {
    /// How many replicas a write needs.
    func requirement(
        _ bounded: Consistency, _ bug: DeliberateBug
    ) -> WriteQuorum.Requirement {
        let requirement = WriteQuorum.Requirement(w: bounded.w, pw: bounded.pw, dw: bounded.dw)
        return bug == .none ? requirement : bug.needs(requirement)
    }

    /// Refuses a write that cannot succeed, before it is made, and says so.
    ///
    /// - Parameter unreached: as `Routing.unreachedPlaces` says.
    func refuseUnattainable(
        _ request: Request, _ replicas: ReplicaSet, _ unreached: PlaceSet, _ scope: inout Scope
    ) -> Bool {
        guard !unreached.isEmpty else { return false }
        let fallbacks = replicas.fallbacks.count {
            $0 == scope.routing.node || scope.routing.canReach($0)
        }
        let bug = scope.bug
        func lack(of places: PlaceSet) -> WriteQuorum.Shortfall? {
            let reached = places.subtracting(unreached).count
            return requirement(request.consistency.bounded(by: places.count), bug).shortfall(
                primaries: reached, fallbacks: min(fallbacks, places.count - reached))
        }
        let shortfall = lack(of: PlaceSet(first: replicas.primaries))
        guard let shortfall = shortfall ?? replicas.nextPrimaries.flatMap(lack) else {
            return false
        }
        scope.counters.quorumFailures += 1
        let text =
            "\(shortfall.stored) of \(shortfall.required) \(shortfall.noun) can be reached"
        scope.respond(to: request.origin, .error("NOQUORUM", .notDone, text))
        return true
    }
}
