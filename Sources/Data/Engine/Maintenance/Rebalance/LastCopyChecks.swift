internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement

/// Partitions of which this node is about to hold the only copy, of all keys or of some.
///
/// Equal Merkle trees do not show that a record is readable. So the node scrubs the partition, and
/// is compared with the other replicas afterwards, before the move may go on and they drop theirs.
struct LastCopyChecks: Sendable {
    private struct Check: Sendable {
        let partition: PartitionID
        /// The epoch at which the move's stage began.
        let epoch: UInt64
        /// A flush or a split starts the check again.
        let fence: UInt64
        let sinceNs: UInt64
    }

    /// Ascending by partition.
    private var checks: [Check] = []
    private var epoch: UInt64 = 0
    private var retryNs: UInt64 = 0

    /// Whether the other replicas have restored what the disk had lost of the partition by then: it
    /// was scrubbed since, and found equal to each of them afterwards. Never if there are none.
    static func isWhole(
        _ partition: PartitionID, sinceNs: UInt64, _ pairs: ReplicaPairs, _ trees: Forest,
        _ routing: Routing
    ) -> Bool {
        guard routing.holds(partition) else { return true }
        guard let scrubNs = trees.scrubbedNs(partition), scrubNs.lowerBound >= sinceNs,
            !routing.others(of: partition).isEmpty
        else { return false }
        return pairs.isEqual(partition, sinceNs: scrubNs.upperBound)
    }

    /// Returns the partitions to compare, each with the end of its scrub.
    mutating func tick(_ trees: inout Forest, _ context: ShardContext) -> [(PartitionID, UInt64)] {
        if epoch != context.routing.epoch { follow(&trees, context) }
        let nowNs = context.now.monotonicNs
        guard !checks.isEmpty, nowNs >= retryNs else { return [] }
        // A scrub can be abandoned, and a comparison can have begun too early.
        retryNs = nowNs + AntiEntropy.retryNs
        var isScrubbing = false
        trees.each { isScrubbing = isScrubbing || $0.isScrubbing }
        return checks.compactMap { check in
            if let scrubNs = trees.scrubbedNs(check.partition), scrubNs.lowerBound >= check.sinceNs
            {
                return (check.partition, scrubNs.upperBound)
            }
            if !isScrubbing { trees.each { $0.scrub(check.partition) } }
            return nil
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
    func settledEpoch(_ pairs: ReplicaPairs, _ trees: Forest, _ routing: Routing) -> UInt64 {
        // Until the next tick, the checks of a newer topology are not known.
        guard epoch == routing.epoch else {
            return routing.transfers.contains(where: routing.leavesLastCopyHere) ? 0 : .max
        }
        return checks.reduce(.max) { settled, check in
            let isDone =
                routing.others(of: check.partition).isEmpty
                || Self.isWhole(check.partition, sinceNs: check.sinceNs, pairs, trees, routing)
            return isDone ? settled : min(settled, check.epoch - 1)
        }
    }
}
