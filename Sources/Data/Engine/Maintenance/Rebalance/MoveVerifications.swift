internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPlacement

/// The moves for which this node has to show that nothing is missing: `Transfer.Stage.filling`.
///
/// It must be found equal to every other replica after the stage began. Earlier comparisons say
/// nothing about writes by coordinators that are fenced off only now.
struct MoveVerifications: Sendable {
    private struct Move: Sendable {
        /// When the stage began.
        let epoch: UInt64
        let sinceNs: UInt64
        /// The replicas that have reported their purge watermark. This one needs it to recognise
        /// purged values that an old directory brings back.
        var reported: [NodeNumber] = []
        var retryNs: UInt64 = 0
        /// Once nothing is missing: the batch that has the last of it.
        var batch: UInt64?
    }

    private static let retryNs: UInt64 = 300_000_000

    /// Looked up, never iterated.
    private var moves: [PartitionID: Move] = [:]

    var sinceNs: [PartitionID: UInt64] { moves.mapValues(\.sinceNs) }

    /// Returns the partitions whose verification begins now.
    mutating func follow(_ context: ShardContext) -> [PartitionID] {
        let known = exchange(&moves, with: [:])
        var begun: [PartitionID] = []
        for transfer in context.routing.transfers
        where transfer.stage == .filling && transfer.verifier == context.routing.node
            && context.isOfThisShard(transfer.partition)
        {
            if let move = known[transfer.partition], move.epoch == transfer.since {
                moves[transfer.partition] = move
            } else {
                moves[transfer.partition] = Move(
                    epoch: transfer.since, sinceNs: context.now.monotonicNs)
                begun.append(transfer.partition)
            }
        }
        return begun
    }

    mutating func tick(_ pairs: ReplicaPairs, _ store: ReplicaStore, _ context: inout ShardContext)
    {
        guard !moves.isEmpty else { return }
        let nowNs = context.now.monotonicNs
        for partition in context.routing.transfers.lazy.map(\.partition) {
            guard var move = moves[partition] else { continue }
            let others = context.routing.others(of: partition)
            let unreported = others.filter { !move.reported.contains($0) }
            if !unreported.isEmpty {
                guard move.retryNs <= nowNs else { continue }
                move.retryNs = nowNs + Self.retryNs
                for node in unreported where pairs.supportsTrees(node) {
                    Verification.requestWatermark(of: partition, from: node, store.trees, &context)
                }
            } else if !others.allSatisfy({
                pairs.isEqual(partition, with: $0, sinceNs: move.sinceNs)
            })
                || !store.hints.hasNoHints(of: partition)
            {
                move.batch = nil
            } else if move.batch == nil {
                move.batch = context.batches.last
                context.syncSoon()
            }
            moves[partition] = move
        }
    }

    /// Returns whether the partition is being verified here.
    mutating func noteWatermark(of partition: PartitionID, by node: NodeNumber) -> Bool {
        guard let reported = moves[partition]?.reported else { return false }
        if !reported.contains(node) { moves[partition]?.reported.append(node) }
        return true
    }

    /// Whether nothing is missing, even after a power failure.
    func isVerified(_ transfer: Transfer, _ pairs: ReplicaPairs, _ context: ShardContext) -> Bool {
        guard let move = moves[transfer.partition], move.epoch == transfer.since else {
            return false
        }
        let equal = context.routing.others(of: transfer.partition).map {
            pairs.isEqual(transfer.partition, with: $0, sinceNs: move.sinceNs)
        }
        if injected(.believesNewcomers) { return true }
        if injected(.verifiesWithOne), !equal.isEmpty { return equal.contains(true) }
        guard let batch = move.batch, !equal.contains(false) else { return false }
        return context.batches.isReached(Hold(batch: batch, isDurable: true))
    }
}
