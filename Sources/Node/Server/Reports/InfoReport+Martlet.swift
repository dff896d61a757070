internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletSettings

/// The section about what Redis does not have: the cluster as this node sees it, quorums,
/// siblings, and what waits for the disk.
extension InfoReport {
    var martlet: [Line] {
        let topology = shard.topology
        let held = topology.partitioning.all.count {
            topology.placement.place(of: shard.number, in: $0) != nil
        }
        let sync: String
        switch configuration.walSync {
        case .always: sync = "always"
        case .every(let ms): sync = "\(ms)"
        }
        let counters = total.engine
        let quorums = configuration.consistency(n: topology.n)
        return [
            ("node_id", services.nodeID.description),
            ("node_number", "\(shard.number)"),
            ("cluster_id", topology.clusterID.description),
            ("epoch", "\(topology.epoch)"),
            ("feature_level", "\(topology.featureLevel)"),
            ("feature_level_supported", "\(FeatureLevel.highest)"),
            ("region", topology.member(shard.number)?.region ?? ""),
            ("witness", topology.member(shard.number)?.isWitness == true ? "1" : "0"),
            ("regions", "\(topology.regions.all.count)"),
            ("follower", String(decoding: topology.follower ?? [], as: UTF8.self)),
            ("members", "\(topology.members.count)"),
            ("members_connected", "\(total.peersConnected)"),
            ("partitions", "\(topology.partitioning.count)"),
            ("partitions_held", "\(held)"),
            ("partitions_counted", "\(total.keys.partitionsCounted)"),
            ("n", "\(topology.n)"),
            ("r", "\(quorums.r)"),
            ("w", "\(quorums.w)"),
            ("keyspaces", "\(topology.keyspaces.count)"),
            ("size_bounds", "\(topology.bounds.count)"),
            ("shards", "\(services.shardCount)"),
            ("wal_sync", sync),
            ("syncs", "\(services.committer.count)"),
            ("in_flight", "\(total.inFlight)"),
            ("waiting_for_disk", "\(total.parked)"),
            ("logs_led", "\(total.logs.led)"),
            ("log_entries", "\(total.logs.entries)"),
            ("log_lag", "\(total.logs.lag)"),
            ("logs_stuck", "\(total.logs.stuck.count)"),
            ("reads", "\(counters.reads)"),
            ("writes", "\(counters.writes)"),
            ("forwards", "\(counters.forwards)"),
            ("replica_reads", "\(counters.replicaReads)"),
            ("replica_writes", "\(counters.replicaWrites)"),
            ("cache_hits", "\(counters.cacheHits)"),
            ("cache_misses", "\(counters.cacheMisses)"),
            ("quorum_failures", "\(counters.quorumFailures)"),
            ("mismatches", "\(counters.mismatches)"),
            ("siblings_made", "\(counters.siblingsMade)"),
            ("coverings", "\(counters.coverings)"),
            ("lock_rounds", "\(counters.lockRounds)"),
            ("lock_timeouts", "\(counters.lockTimeouts)"),
            ("refusals", "\(counters.refusals)"),
            ("stamps_refused", "\(counters.stampsRefused)"),
            ("overloads", "\(counters.overloads)"),
            ("actors_pruned", "\(counters.actorsPruned)"),
            ("amnesias", "\(counters.amnesias)"),
            ("corrupt_records", "\(counters.corruptRecords)"),
        ]
    }
}
