package import AntiEntropy
public import Essentials
public import Placement

/// How far a shard's partitions are known to be what the other replicas hold, at one moment: for
/// admins, the node's upkeep and the simulator. Not to be kept: the shard would copy what it
/// changes.
public struct HealingStatus {
    let healer: Healer
    let keeper: HintKeeper
    let coordinator: Coordinator
    let scope: Scope

    /// Each partition with each of its other replicas.
    public var repairPairs: [RepairPair] {
        healer.exchanges.shown(keeper, coordinator.objects, scope)
    }

    /// The same by nodes.
    public var repairFigures: [RepairFigures] { RepairFigures.sum(repairPairs) }

    /// What is left of deleted keys, and who holds it back.
    public var purgeFigures: PurgeFigures {
        var figures = PurgeFigures()
        figures.tombstones = coordinator.objects.trees.whole.tombstoneCount
        figures.ageNs = healer.purges.ageNs(nowNs: scope.now.monotonicNs)
        for (_, obstacle) in healer.purges.heldBack { figures.add(obstacle.node, obstacle.reason) }
        return figures
    }

    /// Whether the node has said that it compares trees as this one does.
    public func comparesTrees(with node: NodeNumber) -> Bool {
        healer.exchanges.partners[node] != nil
    }

    /// Whether the other replicas have given back what `ShardEvent.damageFound` has told of since
    /// then, by this node's monotonic clock. Never where there are none.
    public func isWhole(_ partition: PartitionID, sinceNs: UInt64) -> Bool {
        healer.isWhole(partition, sinceNs: sinceNs, coordinator.objects.trees, scope)
    }

    // MARK: What only the simulator asks

    package func hasGap(at position: Position) -> Bool {
        scope.routing.gaps.contains(scope.routing.partitioning.partition(of: position))
    }

    /// Of the keys that both keep; nil as long as the tree is not known.
    package func root(of partition: PartitionID, with peer: NodeNumber) -> KeySum? {
        coordinator.objects.trees[partition, scope.routing.share(of: partition, with: peer)]?.total
    }

    /// Whether each other replica of this shard's partitions was found to hold the same since then.
    package func hasCompared(sinceNs: UInt64) -> Bool {
        healer.exchanges.hasCompared(sinceNs: sinceNs)
    }

    /// Those of which that is not so.
    package func uncompared(sinceNs: UInt64) -> [String] {
        healer.exchanges.uncompared(sinceNs: sinceNs)
    }

    /// Which partitions keep their tombstones, and why.
    package var heldBack: [String] {
        healer.purges.heldBack.map {
            "partition \($0.partition): node \($0.by.node) \($0.by.reason)"
        }
    }

    /// Whether a chunk with this number is what a comparison has found, and no hints.
    package static func isRepair(handoff id: UInt64) -> Bool { QuestionKind(of: id) != nil }
}
