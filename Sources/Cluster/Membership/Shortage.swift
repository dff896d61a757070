public import MartletEssentials
public import MartletPlacement

/// What the members that are down cost the keys with one replication factor and one set of quorums.
public struct Shortage: Hashable, Sendable {
    /// Those keys, in words.
    public let keys: String
    /// Whether they are replicated like the keys of no keyspace.
    public let hasDefaults: Bool
    /// Partitions in which too few nodes are reachable. Fallback nodes count for w and dw.
    public let withoutQuorum: Int
    /// Partitions in which one of several replicas is left.
    public let withOneCopy: Int
}

extension Topology {
    /// - Parameter quorums: those of keys whose keyspace sets none.
    public func shortages(down: Set<NodeNumber>, quorums: Quorums) -> [Shortage] {
        guard !down.isEmpty else { return [] }
        let layout = presentLayout
        let holders = placement.members.count { !down.contains($0) }
        let groups = KeyGroup.all(among: keyspaces.prefixes) { layout.policy(of: $0, quorums) }
        return groups.map { keys in
            let policy = layout.policy(of: keys.prefix, quorums)
            let counts = layout.replicas(of: keys.prefix).map { replicas in
                (all: replicas.count, up: replicas.count { !down.contains($0) })
            }
            return Shortage(
                keys: keys.name, hasDefaults: keys.prefix.isEmpty,
                withoutQuorum: counts.count { count in
                    Quorums.Name.allCases.contains { name in
                        (name == .w || name == .dw ? holders : count.up)
                            < policy.needed(name, of: count.all)
                    }
                },
                withOneCopy: counts.count { $0.all > 1 && $0.up == 1 })
        }
    }
}
