public import MartletEssentials
public import MartletPlacement

/// An account as it is stored: see `HintRecord`.
public struct HintAccountRecord: Sendable, Equatable {
    public let target: NodeNumber
    public let partition: PartitionName
    public let value: [UInt8]

    public init(target: NodeNumber, partition: PartitionName, value: [UInt8]) {
        self.target = target
        self.partition = partition
        self.value = value
    }
}

/// What an operator should know of hints.
public enum HintNotice: Sendable, Equatable {
    public enum Bound: Sendable { case bytes, age }

    /// A pass has handed this many over; so many have come since or were refused.
    case delivered(NodeNumber, records: Int, left: Int)
    /// Hints were given up; anti-entropy is to bring the node what it misses.
    case dropped(NodeNumber, PartitionID, records: Int, past: Bound)
}
