public import MartletEssentials

/// One node's part in the logs of linearizable keys.
public struct LogsReport: Sendable {
    /// The partitions that it leads.
    public var led: Int
    /// Its entries that a majority has not applied yet.
    public var entries: Int
    /// The most committed entries of one log that a follower of this node has yet to apply.
    public var lag: Int
    /// The partitions whose logs hold entries and make no progress.
    public var stuck: [Int]

    public init(led: Int, entries: Int, lag: Int, stuck: [Int]) {
        (self.led, self.entries, self.lag, self.stuck) = (led, entries, lag, stuck)
    }

    ///     {"led", "entries", "lag", "stuck": [partition]}
    public var json: JSON {
        [
            "led": .integer(led), "entries": .integer(entries), "lag": .integer(lag),
            "stuck": .array(stuck.map { .integer($0) }),
        ]
    }
}
