internal import MartletCommands
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

extension Request {
    /// Sets the request's kind, and the quorums that its key demands.
    @inline(__always)
    mutating func classify(_ context: inout ShardContext) {
        if context.routing.regions.areSeveral { Coordination.adaptToRegions(&self, &context) }
        if stableSinceNs != nil { return requireMajorityIfStrict(&context) }
        if let step = operation.transactionStep {
            kind = if case .begin = step.kind { .begin } else { .step }
            return requireMajorityIfStrict(&context)
        }
        if operation.kind == .readModifyWrite, operation.readsReplicas,
            context.isOrdered(key) || operation.alwaysLocks
        {
            kind = .stateDependent
            requireMajorityIfStrict(&context)
        }
        if operation.isTransaction { kind = .block }
    }

    /// Commands that depend on a strict key must meet each other's locks, intents and writes.
    @inline(never)
    private mutating func requireMajorityIfStrict(_ context: inout ShardContext) {
        guard context.routing.isStrict(key), key.database != .system || context.routing.isFollowing
        else { return }
        let primaries = context.routing.replicas(of: key).primaries
        consistency.raise([.r, .pr, .w, .pw], toMajorityOf: primaries)
    }
}

extension Consistency {
    mutating func raise(_ names: [Quorums.Name], toMajorityOf primaries: Int) {
        var quorums = quorums
        for name in names where 2 * (quorums[name]?.count(of: primaries) ?? 0) <= primaries {
            quorums[name] = .quorum
        }
        self = replaced(by: quorums)
    }
}
