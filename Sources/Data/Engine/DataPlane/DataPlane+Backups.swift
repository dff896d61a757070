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

extension DataPlane {
    public var cutState: CutState {
        var state = CutState()
        if context.routing.unverified.unservedCount > 0 {
            state.obstacle = "it has unverified partitions"
        } else if !coordination.lockService.intents.isEmpty {
            state.obstacle = "a prepared transaction is not resolved"
        } else if coordination.logs.all.contains(where: { !$0.replica.isSettled }) {
            state.obstacle = "a partition log is not applied"
        }
        (state.preparedWrites, state.logSkips) = (context.preparedWrites, context.logSkips)
        (state.lastBatch, state.writtenBatch) = (context.batches.last, context.batches.written)
        return state
    }
}
