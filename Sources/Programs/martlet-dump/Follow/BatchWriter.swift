internal import MartletEssentials
internal import MartletFollowing

/// Sends one shard's steps to the cluster, and builds the next batch while one is in flight.
///
/// It lasts for one attempt: whatever makes its state doubtful ends the attempt, and the next one
/// reads the checkpoint again.
final class BatchWriter {
    /// Between batches that are not full. Without it a trickle of writes keeps the cluster busy.
    private static let interval = Duration.milliseconds(20)

    let committer: Committer
    let generation: Int
    /// As of the last batch that has settled.
    private(set) var checkpoint: Checkpoint
    private(set) var queue: BatchQueue
    private(set) var nextBatchTime = ContinuousClock.now
    private var inFlight: Task<Checkpoint, any Error>?
    /// Of the first queued command and of the latest one, for the report of the lag.
    private var arrivalsMs: (queued: UInt64, latest: UInt64) = (0, 0)

    init(_ committer: Committer, _ checkpoint: Checkpoint, generation: Int) {
        (self.committer, self.checkpoint, self.generation) = (committer, checkpoint, generation)
        queue = BatchQueue(sizeMax: min(32 << 20, committer.target.limits.commandSizeMax / 2))
    }

    private var feed: Feed { committer.feed }

    var hasBatchInFlight: Bool { inFlight != nil }

    /// The steps that are added next come from what has arrived at this time.
    func noteArrival(ms: UInt64) {
        arrivalsMs.latest = ms
        if queue.isEmpty { arrivalsMs.queued = ms }
        if inFlight == nil { feed.update { $0.arrivalMs = arrivalsMs.queued } }
    }

    func add(_ step: Batch.Step) async throws {
        queue.add(step)
        while queue.isFull { try await submit() }
    }

    /// Gives a key the value that was read from the source.
    ///
    /// - Parameter step: makes the step of a command. After a crash, the first must run again.
    func copy(_ reading: SourceReader.Reading, in database: UInt64, step: ([[UInt8]]) -> Batch.Step)
        async throws
    {
        let (key, limits) = (reading.key, committer.target.limits)
        let isStorable = database < KeySelection.databaseCount
        let reason: String
        switch reading.contents {
        case .absent:
            let words = [Array("DEL".utf8), key]
            guard isStorable, limits.accepts(.init(arguments: words, keys: [key])) else { return }
            return try await add(step(words))
        case .unsupported(let type): reason = type
        case .noRoom: reason = SourceReader.noRoom
        case .value where !isStorable: reason = "the cluster has no such database"
        case .value(let value):
            if let write = try await ValueWrite(value, key: key, expiryMs: reading.expiryMs, limits)
            {
                return try await write.forEachCommand { try await add(step($0)) }
            }
            reason = Applier.tooLarge
        }
        try await stop(reason, key: key, in: database)
    }

    func submit() async throws {
        try await settle()
        queue.goal = feed.status.goal
        nextBatchTime = .now + Self.interval
        feed.update { $0.arrivalMs = arrivalsMs.queued }
        arrivalsMs.queued = arrivalsMs.latest
        inFlight = Task { [committer, checkpoint, generation, batch = queue.take()] in
            try await committer.commit(batch, after: checkpoint, generation: generation)
        }
    }

    /// Waits for the batch in flight.
    func settle() async throws {
        if let task = inFlight.take() {
            checkpoint = try await withTaskCancellationHandler {
                try await task.value
            } onCancel: {
                task.cancel()
            }
        }
        try checkGeneration()
    }

    /// Commits all steps, also those of a transaction that has not ended.
    func drain() async throws {
        while !queue.isEmpty { try await submit() }
        try await settle()
    }

    /// Ends the attempt.
    func abandon() async {
        inFlight?.cancel()
        _ = await inFlight?.result
    }

    func checkGeneration() throws {
        try Task.checkCancellation()
        guard feed.status.generation == generation else { throw Superseded() }
    }

    /// Commits the transactions before the cause, and throws.
    func stop(_ reason: String, key: [UInt8]?, in database: UInt64) async throws -> Never {
        while queue.hasBoundary { try await submit() }
        try await settle()
        throw Applier.stop(reason, key: key, in: database)
    }
}
