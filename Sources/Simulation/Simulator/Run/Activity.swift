internal import MartletMembership

/// What clients, operators and background work do in a run, besides faults and topology changes.
enum Activity: String, CaseIterable {
    case keyspacePolicy = "keyspace policy changed"
    case keyspaceReplicas = "keyspace replication factor changed"
    case purge = "tombstone purge"
    case expiry
    case scan
    case export
    case pipelines
    case rollingUpgrade = "rolling upgrade"
}

extension Topology {
    /// The names of the operator actions that lead from `earlier` to this topology.
    func actions(since earlier: Topology) -> [String] {
        var wishes: [Reshaping.Wish] = []
        for member in members {
            guard let before = earlier.member(member.number) else {
                wishes.append(.join)
                continue
            }
            if member.weight != before.weight { wishes.append(.weigh) }
            if member.zone != before.zone { wishes.append(.rezone) }
        }
        let staying = members.filter { !$0.isLeaving }.map(\.number)
        if earlier.members.contains(where: { $0.isStaying && !staying.contains($0.number) }),
            plan?.isAborted != true
        {
            wishes.append(.leave)
        }
        if n != earlier.n { wishes.append(.replicate) }
        if partitioning != earlier.partitioning { wishes.append(.split) }
        if plan?.state == .paused { wishes.append(.pause) }
        if plan?.isAborted == true { wishes.append(.abort) }
        var activities: [Activity] = []
        for prefix in keyspaces.prefixes + earlier.keyspaces.prefixes {
            let (now, before) = (keyspaces[prefix], earlier.keyspaces[prefix])
            if now?.quorums != before?.quorums { activities.append(.keyspacePolicy) }
            if now?.n != before?.n { activities.append(.keyspaceReplicas) }
        }
        let flushes = flushStamp > earlier.flushStamp ? [Fault.flush.name] : []
        return wishes.map(\.rawValue) + activities.map(\.rawValue) + flushes
    }
}
