internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// The comparison by which keys become linearizable or change their scope: every pair of replicas
/// is found equal, so that no write from before the change arrives later.
struct ModeChangeCheck: Sendable {
    /// The epoch at which the stage began, and when this shard learned of it.
    private var stage: (epoch: UInt64, sinceNs: UInt64)?
    private var retryNs: UInt64 = 0

    private static func partitions(_ context: ShardContext) -> [PartitionID] {
        context.routing.partitioning.all.filter {
            context.isOfThisShard($0) && context.routing.holds($0)
        }
    }

    /// Returns the partitions to compare, and since when.
    mutating func tick(_ context: ShardContext) -> [(PartitionID, UInt64)] {
        guard let epoch = context.routing.comparingSince else { return [] }
        let nowNs = context.now.monotonicNs
        if stage?.epoch != epoch { (stage, retryNs) = ((epoch, nowNs), 0) }
        guard nowNs >= retryNs, let sinceNs = stage?.sinceNs else { return [] }
        retryNs = nowNs + AntiEntropy.retryNs
        return Self.partitions(context).map { ($0, sinceNs) }
    }

    /// The latest epoch that this shard may report as settled. Moves go first.
    func settledEpoch(_ pairs: ReplicaPairs, _ context: ShardContext) -> UInt64 {
        guard let epoch = context.routing.comparingSince, context.routing.transfers.isEmpty
        else { return .max }
        guard let stage, stage.epoch == epoch else { return epoch - 1 }
        let isDone = Self.partitions(context).allSatisfy { partition in
            context.routing.others(of: partition).allSatisfy {
                pairs.isEqual(partition, with: $0, sinceNs: stage.sinceNs)
            }
        }
        return isDone ? .max : epoch - 1
    }
}
