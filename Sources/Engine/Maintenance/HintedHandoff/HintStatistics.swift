public import MartletEssentials
public import MartletPlacement

/// What a shard keeps for one node.
public struct HintStatistics: Sendable, Equatable {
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

extension HintStatistics {
    init(of target: NodeNumber, _ accounts: HintAccounts, _ delivery: HintDelivery?) {
        let sum = accounts.summary(of: target)
        self.init(
            target: target, records: sum.records, bytes: sum.bytes, oldestMs: sum.oldestMs,
            isDelivering: delivery?.isRunning ?? false, rate: delivery?.rate ?? 0,
            delivered: delivery?.delivered ?? 0, dirty: accounts.dirty(of: target))
    }
}
