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

/// What a shard keeps for one node.
public struct HintFigures: Sendable, Equatable {
    public let target: NodeNumber
    public var records: Int
    /// Of keys and values.
    public var bytes: Int
    /// When the oldest was kept, by this node's monotonic clock in ms, which may be before its
    /// beginning; nil without any.
    public var oldestMs: Int64?
    public var isDelivering: Bool
    /// Handed over in the last second.
    public var rate: Int
    /// Handed over since the start.
    public var delivered: UInt64
    /// Partitions in which the node misses what was dropped.
    public var dirty: [PartitionID]

    /// How long the oldest waits, in ms.
    public func ageMs(nowNs: UInt64) -> Int64? {
        oldestMs.map { max(0, Int64(nowNs / 1_000_000) - $0) }
    }
}

extension HintKeeper {
    /// What is kept for `target`, and how it is delivered, if it is.
    func figures(of target: NodeNumber, _ delivery: HintDelivery?) -> HintFigures {
        let sum = accounts.summary(of: target)
        return HintFigures(
            target: target, records: sum.records, bytes: sum.bytes, oldestMs: sum.oldestMs,
            isDelivering: delivery?.isRunning ?? false, rate: delivery?.rate ?? 0,
            delivered: delivery?.delivered ?? 0,
            dirty: accounts.dirty(of: target).map(\.partition))
    }
}
