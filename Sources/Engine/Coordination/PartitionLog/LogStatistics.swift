internal import MartletEssentials
internal import MartletPeerProtocol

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

    public init() {}

    init(_ logs: PartitionLogs) {
        locks = logs.lockCount
        for log in logs.all {
            entries += log.replica.count
            guard let leader = log.leader else { continue }
            led += 1
            lag = max(lag, Int(clamping: leader.lag(log.replica)))
        }
    }

    public mutating func add(_ other: LogStatistics) {
        (led, entries, locks) = (led + other.led, entries + other.entries, locks + other.locks)
        lag = max(lag, other.lag)
    }
}
