internal import MartletEngine
internal import MartletMembership
internal import MartletPlacement
internal import MartletSessions

/// Until when a run has met the conditions of each consistency mode.
struct Health {
    /// Until then no node had failed or stalled, and messages arrived in order.
    private(set) var healthyUntilNs = UInt64.max
    /// Until then nothing worse had happened than the crash of one node at a time.
    private(set) var isolatedUntilNs = UInt64.max
    /// Until then a majority of every partition's replicas had kept its data.
    private(set) var majoritiesUntilNs = UInt64.max
    /// The fewest replicas that a key has had.
    private(set) var replicasMin = Int.max
    private var sampledNs: UInt64 = 0

    /// Call at each step. What it finds may have happened at any time since the last call.
    mutating func sample(
        _ cluster: Cluster, _ damage: Damage, hasFaults: Bool, hasCrashes: Bool = false
    ) {
        defer { sampledNs = cluster.timeNs }
        let shards = cluster.shards
        // Without one of two replicas there is no quorum, and commands run key by key.
        let lacksQuorum = replicasMin < 3 && cluster.nodes.contains { damage.isLost($0.index) }
        if hasFaults || lacksQuorum || !cluster.weather.keepsOrder || cluster.hasLockTimeouts {
            isolatedUntilNs = min(isolatedUntilNs, sampledNs)
        }
        // A member that has left is killed without a drain.
        if isolatedUntilNs < .max || hasCrashes || cluster.nodes.contains(where: \.isRetired) {
            healthyUntilNs = min(healthyUntilNs, sampledNs)
        }
        for shard in shards {
            replicasMin = min(replicasMin, shard.topology.n, shard.topology.placement.replicaCount)
        }
        for region in cluster.options.regions?.stable ?? 0..<0 {
            replicasMin = min(
                replicasMin, cluster.members(in: region).count { $0.index <= cluster.options.nodes }
            )
        }
        let failed = cluster.nodes.count {
            $0.wasRestored || damage.hasCorruption(on: $0.index) || damage.isLost($0.index)
        }
        // A lost region with half of the replicas or fewer leaves one of every majority.
        let hasLostMajority = damage.lostRegion.map { $0.hadMajority || failed > 0 } ?? false
        if 2 * failed >= replicasMin || hasLostMajority {
            majoritiesUntilNs = min(majoritiesUntilNs, sampledNs)
        }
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
