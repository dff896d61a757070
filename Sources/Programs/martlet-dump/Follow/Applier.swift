internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB
internal import MartletRESP

/// Applies one shard's spool to the cluster, from the cluster's checkpoint on.
///
/// It builds the next batch while one is in flight. Its state lasts for one attempt: whatever makes
/// it doubtful ends the attempt, and the next one reads the checkpoint again.
final class Applier {
    typealias Position = Checkpoint.Position

    /// Redis' default limit for a client's pending input.
    private static let commandSizeMax = 1 << 30
    /// A larger value is written in parts.
    static let wholeSizeMax = 4 << 20
    /// Between batches that are not full. Without it a trickle of writes keeps the cluster busy.
    private static let batchInterval = Duration.milliseconds(20)

    let feed: Feed
    let target: Target
    let selection: KeySelection
    let generation: Int
    let committer: Committer
    private var checkpoint: Checkpoint
    private var queue: BatchQueue
    private var inFlight: Task<Checkpoint, any Error>?
    private var nextBatchTime = ContinuousClock.now
    /// Of the first queued command and of the last frame, for the report of the lag.
    private var arrivalsMs: (queued: UInt64, latest: UInt64) = (0, 0)

    /// Runs until it fails or is cancelled.
    static func run(_ feed: Feed, _ target: Target) async throws -> Never {
        let committer = Committer(target: target, feed: feed)
        while true {
            while feed.status.received == nil { try await feed.waitForChange() }
            let generation = feed.status.generation
            let checkpoint = try await committer.persist {
                try await target.checkpoint(of: feed.number)
            }
            try committer.publish(checkpoint)
            guard !checkpoint.isSealed else {
                try await Task.sleep(for: .milliseconds(200))
                continue
            }
            let applier = Applier(committer, checkpoint, generation: generation)
            do {
                try await applier.apply()
            } catch {
                applier.inFlight?.cancel()
                _ = await applier.inFlight?.result
                // A new snapshot removes the files that the attempt was reading.
                guard error is Superseded || feed.status.generation != generation else {
                    throw error
                }
            }
        }
    }

    private init(_ committer: Committer, _ checkpoint: Checkpoint, generation: Int) {
        (self.committer, self.checkpoint, self.generation) = (committer, checkpoint, generation)
        (feed, target) = (committer.feed, committer.target)
        selection = feed.state.current.selection(of: feed.shard)
        queue = BatchQueue(sizeMax: min(32 << 20, target.limits.commandSizeMax / 2))
    }

    /// The error that ends the follower at something that it cannot apply.
    static func stop(_ reason: String, key: [UInt8]?, in database: UInt64) -> Failure {
        let advice = key == nil ? "" : "--exclude to leave the key out, or with "
        let subject = key.map { ", key \($0.quoted) in database \(database)" } ?? ""
        return .failed(
            "stopped: \(reason)\(subject). Nothing after it was applied. Run 'follow' again with "
                + "\(advice)--resync to copy the source anew")
    }

    private func apply() async throws {
        guard checkpoint.generation <= generation else {
            throw feed.spool.damage("it is older than the cluster's checkpoint")
        }
        var position = checkpoint.generation == generation ? checkpoint.position : .init(.clearing)
        let exclusionCount = feed.state.current.exclusions.count
        if position.phase == .clearing {
            try await surveySnapshot()
            let state = feed.state.current
            // Otherwise this is the first copy, and the cluster was found empty.
            if generation > 1 || state.lastNumber > state.shards.count { try await clear() }
            position = Position(.snapshot)
        } else if feed.shard.sweptCount < exclusionCount {
            try await delete(in: nil, at: position) { selection.owns($0) && selection.excludes($0) }
        }
        try feed.state.update(shard: feed.number) { $0.sweptCount = exclusionCount }
        if position.phase == .snapshot {
            let offset = feed.shard.snapshotOffset
            try await loadSnapshot(skipping: position.part)
            position = Position(.stream, offset: offset)
            try await add(.init(then: position))
        }
        try await applyStream(from: position)
    }

    private func clear() async throws {
        try await delete(in: nil, at: Position(.clearing), where: selection.owns)
        // The libraries of a Redis Cluster may belong to other shards.
        guard feed.shard.slots == KeySelection.allSlots else { return }
        try await changeFunctions([Array("FLUSH".utf8)])
    }

    // MARK: Batches

    func add(_ step: Batch.Step) async throws {
        queue.add(step)
        while queue.isFull { try await submit() }
    }

    private func submit() async throws {
        try await settle()
        queue.goal = feed.status.goal
        nextBatchTime = .now + Self.batchInterval
        feed.update { $0.arrivalMs = arrivalsMs.queued }
        arrivalsMs.queued = arrivalsMs.latest
        inFlight = Task { [committer, checkpoint, generation, batch = queue.take()] in
            try await committer.commit(batch, after: checkpoint, generation: generation)
        }
    }

    /// Waits for the batch in flight.
    private func settle() async throws {
        if let task = inFlight.take() {
            checkpoint = try await withTaskCancellationHandler {
                try await task.value
            } onCancel: {
                task.cancel()
            }
        }
        try checkGeneration()
    }

    func checkGeneration() throws {
        try Task.checkCancellation()
        guard feed.status.generation == generation else { throw Superseded() }
    }

    /// Commits all steps, also those of a transaction that has not ended.
    private func drain() async throws {
        while !queue.isEmpty { try await submit() }
        try await settle()
    }

    // MARK: The stream

    private func applyStream(from position: Position) async throws {
        var reader = SpoolReader(feed, generation: generation, from: position.offset)
        var parser = StreamParser(at: position, commandSizeMax: Self.commandSizeMax)
        while true {
            try checkGeneration()
            // Before the read, which then finds all that the receiver has written.
            let isFull = feed.isFull && feed.status.isWaitingForSpace
            if let frame = try reader.next() {
                arrivalsMs.latest = frame.arrivalMs
                if queue.isEmpty { arrivalsMs.queued = frame.arrivalMs }
                if inFlight == nil { feed.update { $0.arrivalMs = arrivalsMs.queued } }
                for command in try parse(frame, &parser) {
                    try await apply(command, arrivalMs: frame.arrivalMs)
                }
            } else if inFlight != nil {
                try await settle()
            } else if queue.hasBoundary, ContinuousClock.now < nextBatchTime {
                try await Task.sleep(until: nextBatchTime)
            } else if queue.hasBoundary {
                try await submit()
            } else if isFull, feed.isFull {
                throw Failure.failed(
                    "a command or transaction of \(feed.shard.primary) is larger than its share of "
                        + "the spool, \(feed.sizeMax) bytes: raise --spool-max")
            } else {
                try await feed.waitForChange()
            }
        }
    }

    private func parse(_ frame: SpoolFrame, _ parser: inout StreamParser) throws -> [StreamCommand]
    {
        do {
            return try parser.parse(frame.bytes)
        } catch {
            throw Self.stop("the stream of \(feed.shard.primary): \(error)", key: nil, in: 0)
        }
    }

    private func apply(_ item: StreamCommand, arrivalMs: UInt64) async throws {
        let (database, endOffset) = (item.command.database, item.end.offset)
        func step(_ words: [[UInt8]], then position: Position) -> Batch.Step {
            Batch.Step(
                words, in: database, then: position, endOffset: endOffset,
                isBoundary: position == item.end && !item.isInTransaction)
        }
        switch Translation(item.command, arrivalMs: arrivalMs, selection) {
        case .nothing: break
        case .message: feed.update { $0.messages += 1 }
        case .excluded: feed.update { $0.excluded += 1 }
        case .refused(let reason, let key): try await stop(reason, key: key, in: database)
        case .write(let parts):
            if let restore = parts.first, item.command.name.hasPrefix("restore"),
                restore.count > 3, restore[3].count > min(Self.wholeSizeMax, limits.valueSizeMax)
            {
                try await restoreInParts(restore, in: database) { step($0, then: item.start) }
                break
            }
            for (index, words) in parts.enumerated().dropFirst(item.start.part) {
                guard limits.accepts(.init(arguments: words, keys: [])) else {
                    let key = step(words, then: item.end).keys.first
                    try await stop(Self.tooLarge, key: key, in: database)
                }
                var next = item.start
                next.part = index + 1
                try await add(step(words, then: next.part < parts.count ? next : item.end))
            }
            return
        case .flush(let database):
            try await delete(
                in: database, at: item.start, endOffset: endOffset, where: selection.owns)
        case .function(let words):
            try await drain()
            try await changeFunctions(words)
        }
        try await add(step([], then: item.end))
    }

    var limits: ServerLimits { target.limits }

    static let tooLarge = "larger than 'value-max' or another size limit"

    /// Commits the transactions before the cause, and throws.
    func stop(_ reason: String, key: [UInt8]?, in database: UInt64) async throws -> Never {
        while queue.hasBoundary { try await submit() }
        try await settle()
        throw Self.stop(reason, key: key, in: database)
    }

    /// Like the other steps that stay at their command's start, these begin again after a crash.
    private func restoreInParts(
        _ words: [[UInt8]], in database: UInt64, step: ([[UInt8]]) -> Batch.Step
    ) async throws {
        let expiryMs = Int64(decimal: words[2]).flatMap { $0 > 0 ? UInt64($0) : nil }
        guard let value = try? DumpPayload.decode(words[3], sizeMax: .max),
            let write = try await ValueWrite(
                SpooledValue(value), key: words[1], expiryMs: expiryMs, limits)
        else {
            try await stop("RESTORE of an unsupported type or size", key: words[1], in: database)
        }
        try await write.forEachCommand { try await add(step($0)) }
    }

    /// Deletes keys in checkpointed batches. A real flush could arrive late, or twice.
    ///
    /// - Parameter database: nil for all.
    private func delete(
        in database: UInt64?, at position: Position, endOffset: Int = 0,
        where isDeleted: ([UInt8]) -> Bool
    ) async throws {
        // Also if nothing is queued, this invalidates the batches of earlier attempts.
        try await add(.init(then: position))
        try await drain()
        for number in 0..<KeySelection.databaseCount where database.map({ $0 == number }) ?? true {
            try await committer.persist {
                try await target.scan(number) { keys, _ in
                    for key in keys where isDeleted(key) {
                        let words = [Array("DEL".utf8), key]
                        try await add(
                            .init(words, in: UInt64(number), then: position, endOffset: endOffset))
                    }
                }
            }
        }
        try await drain()
    }

    /// Functions are not transactional, but these commands can be repeated.
    func changeFunctions(_ words: [[UInt8]]) async throws {
        do {
            try await committer.persist { try await target.send("FUNCTION", words) }
        } catch let error as ClientError {
            let isDeletion = words.first.map { Keyword($0) } == "delete"
            guard !isDeletion || !error.message.contains("not found") else { return }
            throw Failure.failed(
                "stopped: the cluster rejected a function library (\(error)). Change or delete it "
                    + "on the source, and run 'follow' again with --resync")
        }
    }
}
