public import MartletEssentials
public import MartletPlacement

/// What is left of a plan: who is to get keys of a partition that it does not have, and who is to
/// give some up.
public struct KeyChanges: Sendable {
    /// How many replicas some keys have, are about to have, and are to have in the end.
    private struct Way: Hashable {
        let now: Int
        let next: Int
        let wanted: Int
    }

    private let topology: Topology
    private var ways: [Way] = []

    public init(_ topology: Topology) {
        self.topology = topology
        let (now, wanted) = (topology.tiers.counts, topology.wantedCounts)
        let next = topology.tiers.next ?? now
        for prefix in now.prefixes + next.prefixes + wanted.prefixes + [[]] {
            let way = Way(
                now: now.count(of: prefix), next: next.count(of: prefix),
                wanted: wanted.count(of: prefix))
            if !ways.contains(way) { ways.append(way) }
        }
    }

    public subscript(partition: PartitionID) -> (getting: [NodeNumber], giving: [NodeNumber]) {
        guard let row = topology.goal?.replicas(of: partition) else { return ([], []) }
        let holding = topology.holding(of: partition)
        let sets = ways.map {
            (now: holding.replicas($0.now, next: $0.next).primaries, then: row.prefix($0.wanted))
        }
        return (
            row.filter { node in
                sets.contains { $0.then.contains(node) && !$0.now.contains(node) }
            },
            holding.row.filter { node in
                sets.contains { $0.now.contains(node) && !$0.then.contains(node) }
            }
        )
    }
}
