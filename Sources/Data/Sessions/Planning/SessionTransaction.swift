internal import MartletCommands
internal import MartletRESP

/// A key of `WATCH`, and the version that it had then.
struct WatchedKey {
    let key: TransactionKey
    let version: Int64
}

/// What a client has said since `MULTI`, what it watches, and what is being carried out of it.
struct SessionTransaction {
    /// What was said since `MULTI`.
    var queued: QueuedTransaction?
    var watches: [WatchedKey] = [] {
        didSet { watchedBytes = watches.reduce(0) { $0 + $1.key.bytes.count + 64 } }
    }
    private var watchedBytes = 0
    /// An `EXEC` or `WATCH` that goes on: it gets the replies.
    var execution: TransactionExecution?
    let lane = TransactionLane()
    /// The unanswered transactions of `lane`. While there are any, no other command is running.
    var inFlightCount = 0
    /// Commands that start when all before them are answered.
    var held: [(sequence: UInt32, start: () -> Void)] = []
    /// What its running scripts count towards `client-memory`.
    var scriptBytes = 0

    /// Bytes of the commands that wait for `EXEC`, and of the replies that are gathered for it.
    var bytes: Int {
        (queued?.memorySize ?? 0) + (execution?.bytes ?? 0)
            + watchedBytes + scriptBytes
    }

    /// Forgets what was queued and watched. What goes on does so.
    mutating func forget(_ node: any ClientServices) {
        if let queued, queued.isLarge { node.discard(queued) }
        queued = nil
        watches = []
    }
}
