public import MartletEssentials
public import MartletPlacement
public import MartletRESP

/// DBSIZE, and the keys of INFO: each member tells how many keys the partitions have that it speaks
/// for, and these are added up.
///
/// Exact where all members reach each other and nobody writes. Partitions that nobody has told of
/// are taken for like the others: see `KeyCount.estimate`.
public struct CountRound: Sendable {
    /// What each of `asked` is sent.
    public static let question = [Array("DBSIZE".utf8)]
    /// Who has not answered by then never will, in ms.
    public static let timeoutMs: UInt64 = 500

    /// Members whose answers, or time-outs, are still to come.
    public private(set) var asked: [NodeNumber]
    private var sum: KeyCount

    /// - Parameters:
    ///   - own: of the partitions that this node speaks for.
    ///   - others: the other members that can be reached.
    public init(own: KeyCount, others: [NodeNumber]) {
        sum = own
        asked = others
    }

    /// What all have told; nil while some are waited for.
    public var total: KeyCount? { asked.isEmpty ? sum : nil }

    /// - Parameter reply: nil where none has come in time.
    public mutating func noteAnswer(_ reply: Reply?, from node: NodeNumber) {
        guard let index = asked.firstIndex(of: node) else { return }
        asked.remove(at: index)
        if let count = KeyCount(reply) { sum.add(count) }
    }
}

extension PlacementTable {
    /// Whether `node` speaks for the partition's keys where each is to be told of once: as the
    /// first replica that it can reach, whom cluster clients know as the master.
    public func isLed(
        _ partition: PartitionID, by node: NodeNumber, canReach: (NodeNumber) -> Bool
    ) -> Bool {
        replicas(of: partition).first { $0 == node || canReach($0) } == node
    }
}
