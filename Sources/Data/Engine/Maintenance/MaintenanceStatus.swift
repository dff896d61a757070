package import MartletAntiEntropy
package import MartletCausality
public import MartletEssentials
public import MartletMembership
internal import MartletPeerProtocol
public import MartletPlacement

/// A snapshot of a shard's maintenance, for admins, housekeeping and the simulator. Do not keep it:
/// the shard would copy whatever it changes.
public struct MaintenanceStatus {
    let maintenance: Maintenance
    let inFlight: any InFlightRequests
    let store: ReplicaStore
    let context: ShardContext

    private var pairs: ReplicaPairs { maintenance.antiEntropy.pairs }

    /// The hints that are kept, by target.
    public var hintStatistics: [HintStatistics] {
        store.hints.accounts.targets.map {
            HintStatistics(of: $0, store.hints.accounts, maintenance.hintedHandoff.delivery(to: $0))
        }
    }

    /// What this shard reports to the leader about moving partitions.
    public var moveProgress: MoveProgress {
        maintenance.rebalance.progress(pairs, inFlight, store, context)
    }

    /// Each partition with each of its other replicas.
    public var repairPairs: [RepairPair] {
        maintenance.antiEntropy.shown(store, context)
    }

    /// The same by nodes.
    public var repairStatistics: [RepairStatistics] { RepairStatistics.sum(repairPairs) }

    /// The tombstones, and who blocks their purge.
    public var purgeStatistics: PurgeStatistics {
        var statistics = PurgeStatistics()
        statistics.tombstones = store.trees.whole.tombstoneCount
        statistics.ageNs = maintenance.tombstoneGC.ageNs(nowNs: context.now.monotonicNs)
        for (_, obstacle) in maintenance.tombstoneGC.blocked {
            statistics.add(obstacle.node, obstacle.reason)
        }
        return statistics
    }

    /// Whether the node has said that it compares trees as this one does.
    public func comparesTrees(with node: NodeNumber) -> Bool {
        pairs.supportsTrees(node)
    }

    /// Whether the other replicas have restored what `ShardEvent.corruptionFound` has reported
    /// since then, by this node's monotonic clock. Never where there are none.
    public func isWhole(_ partition: PartitionID, sinceNs: UInt64) -> Bool {
        LastCopyChecks.isWhole(partition, sinceNs: sinceNs, pairs, store.trees, context.routing)
    }

    /// Whether the partition is not served because it is unverified.
    public func withholds(_ partition: PartitionID) -> Bool {
        context.routing.unverified.withholds(partition)
    }

    /// Whether the directory is unverified, and serves as the only member that it knows of.
    public var isAssumedAlone: Bool { context.routing.unverified.topologyState == .assumedAlone }

    /// See `UnverifiedPartitions.undecided`.
    public var undecidedPartitions: [PartitionID] { context.routing.unverified.undecided }

    // MARK: What only the simulator asks

    package func isUnverified(at position: Position) -> Bool {
        context.routing.unverified.contains(context.routing.partitioning.partition(of: position))
    }

    /// The purge watermark; nil while this replica may be behind a purge.
    package func watermarkMs(at position: Position) -> UInt64? {
        let partition = context.routing.partitioning.partition(of: position)
        guard !Verification.isUnverified(partition, context) else { return nil }
        return store.trees.whole.watermarkMs(of: partition)
    }

    /// How far the hybrid clock is ahead of the common one.
    package var stampsAheadMs: UInt64 {
        max(store.latestStampMs(context), context.now.wallMs) - context.now.wallMs
    }

    package var stampLimit: Timestamp { context.clock.stampLimit(context.now) }

    /// Of the keys that both keep; nil as long as the tree is not known.
    package func root(of partition: PartitionID, with peer: NodeNumber) -> KeySum? {
        store.trees[partition, context.routing.share(of: partition, with: peer)]?.total
    }

    /// Whether each other replica of this shard's partitions was found to hold the same since then.
    package func hasCompared(sinceNs: UInt64) -> Bool {
        pairs.all.allSatisfy { $0.isVerified(sinceNs: sinceNs) }
    }

    /// Those of which that is not so.
    package func uncompared(sinceNs: UInt64) -> [(partition: PartitionID, peer: NodeNumber)] {
        pairs.all.filter { !$0.isVerified(sinceNs: sinceNs) }.map { ($0.partition, $0.peer) }
    }

    /// Which partitions keep their tombstones, and why.
    package var heldBack: [String] {
        maintenance.tombstoneGC.blocked.map {
            "partition \($0.partition): node \($0.by.node) \($0.by.reason)"
        }
    }

    /// The partitions of the requests in flight, each with the epoch of its replica set.
    package var flights: [(partition: PartitionID, epoch: UInt64)] {
        inFlight.replicaSets.flatMap { replicas in
            context.routing.partitioning.partitions(of: replicas.positions).map {
                ($0, replicas.view.epoch)
            }
        }
    }

    /// Whether a write with this number repairs a replica that a read has found behind.
    package static func isRepair(write id: UInt64) -> Bool { FlightKind(of: id) == .read }

    /// Whether a chunk with this number is what a comparison has found, and no hints.
    package static func isRepair(handoff id: UInt64) -> Bool {
        BackgroundRequestKind(of: id) != nil
    }
}
