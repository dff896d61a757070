internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPlacement
internal import MartletRESP
internal import MartletReplication

/// The quorum that a write needs, and whether it can be reached.
extension WriteCoordinator {
    /// How many replicas a write needs.
    func requirement(
        _ bounded: Consistency
    ) -> WriteQuorum.Requirement {
        var requirement = WriteQuorum.Requirement(w: bounded.w, pw: bounded.pw, dw: bounded.dw)
        if injected(.answersBeforeQuorum) {
            (requirement.w, requirement.pw) = (
                max(1, requirement.w - 1), max(0, requirement.pw - 1)
            )
        }
        if injected(.countsFallbacksForPw) {
            (requirement.w, requirement.pw) = (max(requirement.w, requirement.pw), 0)
        }
        if injected(.ignoresPw) { requirement.pw = 0 }
        return requirement
    }

    /// Refuses a write that cannot succeed, before it is made, and says so.
    ///
    /// - Parameter unreached: as `Routing.unreachedPlaces` says.
    func refuseUnattainable(
        _ request: Request, _ replicas: ReplicaSet, _ unreached: PlaceSet,
        _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) -> Bool {
        guard !unreached.isEmpty else { return false }
        let fallbacks = replicas.fallbacks.count {
            $0 == context.routing.node || context.routing.canReach($0)
        }

        func lack(of places: PlaceSet) -> WriteQuorum.Shortfall? {
            let reached = places.subtracting(unreached).count
            return requirement(request.consistency.bounded(by: places.count)).shortfall(
                primaries: reached, fallbacks: min(fallbacks, places.count - reached))
        }
        let shortfall = lack(of: PlaceSet(first: replicas.primaries))
        guard let shortfall = shortfall ?? replicas.nextPrimaries.flatMap(lack) else {
            return false
        }
        context.counters.quorumFailures += 1
        let text =
            "\(shortfall.stored) of \(shortfall.required) \(shortfall.noun) can be reached"
        shared.respond(to: request.origin, .error("NOQUORUM", .notDone, text), &context)
        return true
    }
}
