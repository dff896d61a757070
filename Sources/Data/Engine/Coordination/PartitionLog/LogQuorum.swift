internal import MartletEssentials
internal import MartletPlacement
internal import MartletReplication

/// The replicas of a partition's log: a majority decides, of both sets while the partition moves.
///
/// If one region holds a majority, a quorum also needs a replica outside it, so that an entry
/// survives that region.
///
/// Members that an admin has declared lost count in the size of a majority, but are never waited
/// for.
struct LogQuorum: Equatable, Sendable {
    private struct Group: Equatable {
        let nodes: [NodeNumber]
        let needed: Int
    }

    /// The topology epoch since which they are the replicas.
    let epoch: UInt64
    /// In order of preference.
    let members: [NodeNumber]
    /// A majority of each set, and then the minorities of `RegionMap.minority(of:)`.
    private var groups: [Group]
    private var setCount: Int

    init(of partition: PartitionID, _ routing: inout Routing) {
        let replicas = routing.logReplicas(of: partition)
        epoch = routing.logEpoch(of: partition)
        members = replicas.nodes[..<replicas.holders].filter { !routing.isLost($0) }
        let sets = [PlaceSet(first: replicas.primaries), replicas.nextPrimaries].compactMap(\.self)
            .map { (0..<replicas.holders).filter($0.contains).map { replicas.nodes[$0] } }
        groups = sets.map { [members] set in
            let nodes = set.filter(members.contains)
            return Group(nodes: nodes, needed: min(set.count / 2 + 1, nodes.count))
        }
        setCount = sets.count
        for minority in sets.map(routing.regions.minority(of:)) where !minority.isEmpty {
            groups.append(Group(nodes: minority, needed: 1))
        }
    }

    /// The same members, of which all are needed.
    var unanimous: LogQuorum {
        var result = self
        (result.groups, result.setCount) = ([Group(nodes: members, needed: members.count)], 1)
        return result
    }

    /// How many of the primaries a read must ask to find every entry that has left the log.
    var readCount: Int { groups[0].needed }

    func isMet(by isCounted: (NodeNumber) -> Bool) -> Bool {
        groups.allSatisfy { $0.nodes.count(where: isCounted) >= $0.needed }
    }

    /// Whether these may have committed an entry by themselves: earlier releases, and an earlier
    /// layout of the regions, need no more than a majority.
    func hasMajority(of isCounted: (NodeNumber) -> Bool) -> Bool {
        groups.prefix(setCount).allSatisfy { $0.nodes.count(where: isCounted) >= $0.needed }
    }

    /// The highest value that a quorum has reached.
    func reached(_ value: (NodeNumber) -> UInt64) -> UInt64 {
        var best: UInt64 = 0
        for member in members {
            let candidate = value(member)
            if candidate > best, isMet(by: { value($0) >= candidate }) { best = candidate }
        }
        return best
    }

    func isReachable(_ routing: borrowing Routing) -> Bool {
        groups.allSatisfy { group in
            var count = 0
            for node in group.nodes where node == routing.node || routing.canReach(node) {
                count += 1
            }
            return count >= group.needed
        }
    }
}
