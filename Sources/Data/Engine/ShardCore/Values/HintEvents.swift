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

/// Hint events to log for operators.
public enum HintNotice: Sendable, Equatable {
    public enum Bound: Sendable { case bytes, age }

    /// A delivery has ended. `left` counts the hints that arrived meanwhile or were refused.
    case delivered(NodeNumber, records: Int, left: Int)
    /// Hints were dropped; anti-entropy must repair the node.
    case dropped(NodeNumber, PartitionID, records: Int, past: Bound)
}
