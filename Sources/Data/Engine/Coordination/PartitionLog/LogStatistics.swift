public import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement

/// The state of a shard's partition logs, or of several shards'.
public struct LogStatistics: Equatable, Sendable {
    /// The partitions that this node leads.
    public var led = 0
    /// Entries that a majority has not applied yet.
    public var entries = 0
    /// The most committed entries that a follower of this node has yet to apply.
    public var lag = 0
    /// Keys that transactions have locked here.
    public var locks = 0
    /// The partitions whose logs hold entries and have dropped none for `stuckNs`, ascending.
    public var stuck: [Int] = []
    /// Committed writes that were skipped, because no replica had the collection that they change.
    public var skipped = 0

    /// Longer than a failover and the recovery of a transaction.
    private static let stuckNs: UInt64 = 10_000_000_000

    public init() {}

    init(_ logs: PartitionLogs, nowNs: UInt64) {
        (locks, skipped) = (logs.lockCount, logs.skippedCount)
        for (index, log) in logs.all.enumerated() {
            if let waiting = log.waiting, nowNs >= waiting.sinceNs + Self.stuckNs {
                stuck.append(index)
            }
            entries += log.replica.count
            guard let leader = log.leader else { continue }
            led += 1
            lag = max(lag, Int(clamping: leader.lag(log.replica)))
        }
    }

    public mutating func add(_ other: LogStatistics) {
        (led, entries, locks) = (led + other.led, entries + other.entries, locks + other.locks)
        lag = max(lag, other.lag)
        (stuck, skipped) = ((stuck + other.stuck).sorted(), skipped + other.skipped)
    }
}

/// One node's view of one partition's log.
public struct LogView: Equatable, Sendable {
    /// The node whose log this replica has accepted last; nil if it has no copy of the log.
    public private(set) var leader: NodeNumber?
    /// Entries that a majority has not applied yet.
    public private(set) var entries = 0
    /// The most committed entries that a follower has yet to apply; only the leader knows it.
    public private(set) var lag: Int?

    init(_ logs: PartitionLogs, _ partition: PartitionID) {
        guard partition.index < logs.all.count else { return }
        let log = logs.all[partition.index]
        if log.replica.accepted != .none { leader = log.replica.accepted.node }
        entries = log.replica.count
        lag = log.leader.map { Int(clamping: $0.lag(log.replica)) }
    }
}
