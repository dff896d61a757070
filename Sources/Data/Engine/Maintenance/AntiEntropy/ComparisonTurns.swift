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
        /// The first node that was refused meanwhile.
        var next: NodeNumber?
    }

    /// A node that was refused retries within this time.
    private static let reservationNs: UInt64 = 3_000_000_000

    /// Looked up, never iterated.
    private var turns: [PartitionID: Turn] = [:]

    /// Whether `node` may continue comparing the partition with this replica.
    mutating func admit(_ node: NodeNumber, to partition: PartitionID, _ nowNs: UInt64) -> Bool {
        var next: NodeNumber?
        if let turn = turns[partition], turn.untilNs > nowNs {
            guard turn.node == node else {
                if turn.next == nil { turns[partition]?.next = node }
                return false
            }
            next = turn.next
        }
        turns[partition] = Turn(
            node: node, isReserved: false, untilNs: nowNs + AntiEntropy.timeoutNs, next: next)
        return true
    }

    /// Ends the node's turn, if it has begun one. The node that was refused is next.
    mutating func release(_ node: NodeNumber, from partition: PartitionID, _ nowNs: UInt64) {
        if let turn = turns[partition], turn.node == node, !turn.isReserved {
            turns[partition] = turn.next.map {
                Turn(node: $0, isReserved: true, untilNs: nowNs + Self.reservationNs, next: nil)
            }
        }
    }

    /// A node that was found equal needs no turn.
    mutating func noteEqual(_ node: NodeNumber, _ partition: PartitionID) {
        if turns[partition]?.next == node { turns[partition]?.next = nil }
        if let turn = turns[partition], turn.node == node, turn.isReserved {
            turns[partition] = nil
        }
    }

    /// If so, starting an exchange from here as well would send everything twice.
    func isTaken(_ partition: PartitionID, _ nowNs: UInt64) -> Bool {
        turns[partition].map { $0.untilNs > nowNs } ?? false
    }
}
