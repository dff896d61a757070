extension DataPlane {
    public var cutState: CutState {
        var state = CutState()
        if context.routing.unverified.unservedCount > 0 {
            state.obstacle = "it has unverified partitions"
        } else if !coordination.locks.intents.isEmpty {
            state.obstacle = "a prepared transaction is not resolved"
        } else if store.acceptor.hasOverdue {
            state.obstacle = "an accepted proposal is not decided"
        } else if coordination.logs.all.contains(where: { !$0.replica.isSettled }) {
            state.obstacle = "a partition log has unapplied entries"
        }
        (state.preparedWrites, state.logSkips) = (context.preparedWrites, context.logSkips)
        (state.lastBatch, state.writtenBatch) = (context.batches.last, context.batches.written)
        return state
    }
}
