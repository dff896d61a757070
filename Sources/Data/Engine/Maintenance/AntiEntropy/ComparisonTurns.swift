internal import MartletEssentials
internal import MartletPlacement

/// Which replica is searching a partition for differences with this one. Only one does at a time:
/// the others usually hold the same, and find nothing left to send when their turn comes.
struct ComparisonTurns: Sendable {
    private struct Turn: Sendable {
        let node: NodeNumber
        /// Whether the node has yet to come back for it.
        let isReserved: Bool
        let untilNs: UInt64
        /// The replicas that were refused, in the order of their first requests.
        var waiting: [NodeNumber]

        /// The turn that follows if this one ends at `endNs`.
        func next(at endNs: UInt64) -> Turn? {
            waiting.first.map {
                Turn(
                    node: $0, isReserved: true, untilNs: endNs + reservationNs,
                    waiting: Array(waiting.dropFirst()))
            }
        }
    }

    /// A node that was refused retries within this time.
    private static let reservationNs: UInt64 = 3_000_000_000

    /// Looked up, never iterated.
    private var turns: [PartitionID: Turn] = [:]

    private func turn(of partition: PartitionID, _ nowNs: UInt64) -> Turn? {
        var turn = turns[partition]
        while let over = turn, over.untilNs <= nowNs { turn = over.next(at: over.untilNs) }
        return turn
    }

    /// Whether `node` may continue comparing the partition with this replica.
    mutating func admit(_ node: NodeNumber, to partition: PartitionID, _ nowNs: UInt64) -> Bool {
        let current = turn(of: partition, nowNs)
        if var current, current.node != node {
            if !current.waiting.contains(node) { current.waiting.append(node) }
            turns[partition] = current
            return false
        }
        turns[partition] = Turn(
            node: node, isReserved: false, untilNs: nowNs + AntiEntropy.timeoutNs,
            waiting: current?.waiting ?? [])
        return true
    }

    /// Ends the node's turn, if it has begun one.
    mutating func release(_ node: NodeNumber, from partition: PartitionID, _ nowNs: UInt64) {
        if let turn = turn(of: partition, nowNs), turn.node == node, !turn.isReserved {
            turns[partition] = turn.next(at: nowNs)
        }
    }

    /// A node that was found equal needs no turn.
    mutating func noteEqual(_ node: NodeNumber, _ partition: PartitionID, _ nowNs: UInt64) {
        guard var turn = turn(of: partition, nowNs) else { return }
        turn.waiting.removeAll { $0 == node }
        turns[partition] = turn.node == node && turn.isReserved ? turn.next(at: nowNs) : turn
    }

    /// If so, starting an exchange from here as well would send everything twice. A reserved turn
    /// does not count, or replicas that only lack something could keep this one from sending it.
    func isTaken(_ partition: PartitionID, _ nowNs: UInt64) -> Bool {
        turn(of: partition, nowNs)?.isReserved == false
    }
}
