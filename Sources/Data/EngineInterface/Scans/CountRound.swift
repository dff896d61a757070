public import MartletEssentials
public import MartletMembership
public import MartletPlacement
public import MartletRESP

/// The key count for `DBSIZE` and `INFO`: the sum of what each member counts in the partitions that
/// it leads.
///
/// It is exact if all members reach each other and nothing is written. Partitions without a count
/// are extrapolated: see `KeyCount.estimate`.
public struct CountRound: Sendable {
    /// The request that each of `asked` is sent.
    public static let question = [Array("DBSIZE".utf8)]
    public static let timeoutMs: UInt64 = 500

    /// Members that have neither responded nor timed out.
    public private(set) var asked: [NodeNumber]
    private var sum: KeyCount

    /// - Parameter others: the other reachable members.
    public init(own: KeyCount, others: [NodeNumber]) {
        sum = own
        asked = others
    }

    /// Nil while responses are outstanding.
    public var total: KeyCount? { asked.isEmpty ? sum : nil }

    /// - Parameter reply: nil after a timeout.
    public mutating func noteAnswer(_ reply: Reply?, from node: NodeNumber) {
        // A late or repeated response.
        guard let index = asked.firstIndex(of: node) else { return }
        asked.remove(at: index)
        if let count = KeyCount(reply) { sum.add(count) }
    }
}

extension Topology {
    /// Whether `node` counts the partition's keys: it is the first replica of its region that it
    /// can reach, which cluster clients know as the master.
    public func isLed(
        _ partition: PartitionID, by node: NodeNumber, canReach: (NodeNumber) -> Bool
    ) -> Bool {
        localReplicas(of: partition, for: node).first { $0 == node || canReach($0) } == node
    }
}
