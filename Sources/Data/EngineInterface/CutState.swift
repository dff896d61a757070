public import MartletEssentials

/// What a backup has to know of a shard before its files are pinned.
public struct CutState: Sendable {
    /// Why the store does not show whole transactions and all committed writes; nil if it does.
    public var obstacle: String?
    /// How many prepared writes it has taken since its start, by their transactions' drivers.
    public var preparedWrites: [NodeNumber: Int] = [:]
    /// How often entries have left a log before this replica applied them, by the logs' leaders.
    public var logSkips: [NodeNumber: Int] = [:]
    public var lastBatch: UInt64 = 0
    public var writtenBatch: UInt64 = 0

    public init() {}
}
