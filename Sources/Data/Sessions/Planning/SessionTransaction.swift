internal import MartletCommands
internal import MartletPlacement
internal import MartletRESP

/// What a client has said since `MULTI`, what it watches, and what is being carried out of it.
struct SessionTransaction {
    /// What was said since `MULTI`.
    var queued: QueuedTransaction?
    var watches: [(watch: SlotTransaction.Watch, database: Database)] = []
    /// An `EXEC` or `WATCH` that goes on: it gets the replies.
    var execution: TransactionExecution?

    /// Bytes of the commands that wait for `EXEC`, and of the replies that are gathered for it.
    var bytes: Int {
        (queued?.memorySize ?? 0) + (execution?.bytes ?? 0)
            + watches.reduce(0) { $0 + $1.watch.key.count + 64 }
    }

    /// Forgets what was queued and watched. What goes on does so.
    mutating func forget(_ node: any ClientServices) {
        if let queued, queued.isLarge { node.discard(queued) }
        queued = nil
        watches = []
    }
}
