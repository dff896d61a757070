internal import MartletEngine
internal import MartletMembership
internal import MartletPlacement
internal import MartletSessions

/// How many replicas keys have had, and which disks have failed.
struct Health {
    /// The fewest replicas that a key has had.
    private(set) var replicasMin = Int.max
    /// The nodes that were restored, corrupted or lost, ascending by time.
    private var failures: [(node: Int, ns: UInt64)] = []
    private var sampledNs: UInt64 = 0

    /// Call at each step. What it finds may have happened at any time since the last call.
    mutating func sample(_ cluster: Cluster, _ damage: Damage) {
        defer { sampledNs = cluster.timeNs }
        for shard in cluster.shards {
            replicasMin = min(replicasMin, shard.topology.n, shard.topology.placement.replicaCount)
        }
        for region in cluster.options.regions?.stable ?? 0..<0 {
            replicasMin = min(
                replicasMin, cluster.members(in: region).count { $0.index <= cluster.options.nodes }
            )
        }
        for node in cluster.nodes
        where node.wasRestored || damage.hasCorruption(on: node.index) || damage.isLost(node.index)
        {
            if !failures.contains(where: { $0.node == node.index }) {
                failures.append((node.index, sampledNs))
            }
        }
    }

    /// From when on these replicas may lack a majority that has kept its data; nil if never.
    func majorityLostNs(of holders: [Int], _ damage: Damage) -> UInt64? {
        let times = failures.filter { holders.contains($0.node) }.map(\.ns)
        // A lost region with half of the replicas or fewer leaves one of every majority.
        let regionNs = damage.lostRegion.flatMap { region in
            region.hadMajority ? region.timeNs : times.first.map { max($0, region.timeNs) }
        }
        return [times.dropFirst((replicasMin - 1) / 2).first, regionNs].compactMap(\.self).min()
    }
}

extension Cluster {
    var hasLockTimeouts: Bool {
        nodes.contains {
            $0.process?.shards.contains { $0.plane.counters.lockTimeouts > 0 } == true
        }
    }

    /// Whether some loop has yet to finish, recover or forget a transaction.
    var hasTransactions: Bool {
        members.contains {
            $0.process?.sessions.hosts.contains(where: \.desk.hasTransactions) == true
                || $0.process?.shards.contains { $0.plane.inDoubtCount > 0 } == true
        }
    }
}
