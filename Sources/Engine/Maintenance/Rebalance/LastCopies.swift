internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement

/// Partitions of which this node is about to hold the only copy, of all keys or of some.
///
/// Equal Merkle trees do not show that a record is readable. So the node reads the partition, and
/// is compared with the other replicas afterwards, before the move may go on and they drop theirs.
///
/// Confined to its shard.
struct LastCopies: Sendable {
    struct Check: Sendable {
        let partition: PartitionID
        /// The epoch at which the move's stage began.
        let epoch: UInt64
        /// A flush or a split begins the check anew.
        let fence: UInt64
        let sinceNs: UInt64
    }

    /// Ascending by partition.
    private var checks: [Check] = []
    private var epoch: UInt64 = 0
    private var retryNs: UInt64 = 0

    /// Called every tick.
    mutating func tick(_ trees: inout Forest, _ exchanges: inout Exchanges, _ context: ShardContext)
    {
        if epoch != context.routing.epoch { follow(&trees, context) }
        let nowNs = context.now.monotonicNs
        guard !checks.isEmpty, nowNs >= retryNs else { return }
        retryNs = nowNs + Exchanges.againNs
        // A reading can be abandoned, and a comparison can have begun too early.
        var isReading = false
        trees.each { isReading = isReading || $0.isScrubbing }
        for check in checks {
            if let readNs = trees.scrubbedNs(check.partition), readNs.lowerBound >= check.sinceNs {
                exchanges.compareSoon(check.partition, sinceNs: readNs.upperBound, nowNs)
            } else if !isReading {
                trees.each { $0.scrub(check.partition) }
            }
        }
    }

    private mutating func follow(_ trees: inout Forest, _ context: ShardContext) {
        let routing = context.routing
        epoch = routing.epoch
        var known = checks[...]
        checks = routing.transfers.filter { context.isOfThisShard($0.partition) }
            .filter(routing.leavesLastCopyHere).map { transfer in
                known = known.drop { $0.partition < transfer.partition }
                let fence = routing.repairView(of: transfer.partition).fence
                if let check = known.first, check.partition == transfer.partition,
                    check.fence == fence
                {
                    return check
                }
                trees.each { $0.scrub(transfer.partition) }
                return Check(
                    partition: transfer.partition, epoch: transfer.since, fence: fence,
                    sinceNs: context.now.monotonicNs)
            }
    }

    /// The latest epoch that this shard may report as settled.
    func settledEpoch(_ routing: Routing, isWhole: (Check) -> Bool) -> UInt64 {
        // Until the next tick, the checks of a newer topology are not known.
        guard epoch == routing.epoch else {
            return routing.transfers.contains(where: routing.leavesLastCopyHere) ? 0 : .max
        }
        return checks.reduce(.max) { settled, check in
            let isDone = routing.others(of: check.partition).isEmpty || isWhole(check)
            return isDone ? settled : min(settled, check.epoch - 1)
        }
    }
}
