public import MartletEssentials
public import MartletPlacement

/// What a shard keeps for one node.
public struct HintStatistics: Sendable, Equatable {
    public let target: NodeNumber
    public var records: Int
    /// Of keys and values.
    public var bytes: Int
    /// When the oldest was stored, in ms of the monotonic clock; nil without any. It may be
    /// negative after a restart.
    public var oldestMs: Int64?
    public var isDelivering: Bool
    /// Delivered in the last second.
    public var rate: Int
    /// Delivered since the start.
    public var delivered: UInt64
    /// Partitions in which hints for the node were dropped.
    public var dirty: [PartitionID]

    /// The age of the oldest hint.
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
