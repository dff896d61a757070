internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// Partitions that drop one of several lost replicas without a replacement, as after the loss of a
/// region.
///
/// A write on five of nine replicas may be on only two of the six that remain, which a read of four
/// can miss. A replica that leaves is compared with all others first, but a lost one cannot be. So
/// each survivor is compared with all others instead, before the move may go on. After the loss of
/// a single replica, majorities still overlap.
struct SurvivorChecks: Sendable {
    private struct Check: Sendable {
        let partition: PartitionID
        /// The epoch at which the move's stage began, and when this shard learned of it.
        let epoch: UInt64
        let sinceNs: UInt64
    }

    /// Ascending by partition.
    private var checks: [Check] = []
    private var retryNs: UInt64 = 0

    /// Call with each topology.
    mutating func follow(_ context: ShardContext) {
        let routing = context.routing
        var known = checks[...]
        checks = routing.transfers.filter { Self.isNeeded(for: $0, context) }.map { transfer in
            known = known.drop { $0.partition < transfer.partition }
            if let check = known.first, check.partition == transfer.partition,
                check.epoch == transfer.since
            {
                return check
            }
            return Check(
                partition: transfer.partition, epoch: transfer.since,
                sinceNs: context.now.monotonicNs)
        }
        retryNs = 0
    }

    static func isNeeded(for transfer: Transfer, _ context: ShardContext) -> Bool {
        let (routing, partition) = (context.routing, transfer.partition)
        return transfer.stage == .filling && transfer.newcomer == nil
            && transfer.leaver.map(routing.isLost) == true && context.isOfThisShard(partition)
            && routing.holds(partition)
            && routing.primaries(of: partition).count(where: routing.isLost) > 1
    }

    /// Returns the partitions to compare, and since when.
    mutating func tick(nowNs: UInt64) -> [(PartitionID, UInt64)] {
        guard !checks.isEmpty, nowNs >= retryNs else { return [] }
        retryNs = nowNs + AntiEntropy.retryNs
        return checks.map { ($0.partition, $0.sinceNs) }
    }

    /// The latest epoch that this shard may report as settled.
    func settledEpoch(_ pairs: ReplicaPairs, _ routing: Routing) -> UInt64 {
        checks.reduce(.max) { settled, check in
            let isDone = routing.others(of: check.partition).allSatisfy {
                pairs.isEqual(check.partition, with: $0, sinceNs: check.sinceNs)
            }
            return isDone ? settled : min(settled, check.epoch - 1)
        }
    }
}
