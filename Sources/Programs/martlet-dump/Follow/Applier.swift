internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB
internal import MartletRESP

/// Applies one shard's spool to the cluster, from the cluster's checkpoint on.
///
/// Like its `BatchWriter`, it lasts for one attempt.
final class Applier {
    typealias Position = Checkpoint.Position

    /// Redis' default limit for a client's pending input.
    private static let commandSizeMax = 1 << 30
    /// A larger value is written in parts.
    static let wholeSizeMax = 4 << 20
    /// Of the full syncs that commands may cause in one run. Each makes the source fork.
    private static let snapshotsMax = 5

    let feed: Feed
    let target: Target
    let source: Source
    let selection: KeySelection
    let writer: BatchWriter
    var staleKeys: StaleKeys
    /// Connected once a key is stale, with the replication ID that the stream had then.
    var copier: (reader: SourceReader, replicationID: String)?

    /// Runs until it fails or is cancelled.
    static func run(_ feed: Feed, _ source: Source, _ target: Target) async throws -> Never {
        let committer = Committer(target: target, feed: feed)
        var snapshotCount = 0
        while true {
            while feed.status.received == nil || feed.status.needsSnapshot {
                try await feed.waitForChange()
            }
            let generation = feed.status.generation
            let checkpoint = try await committer.loadCheckpoint()
            guard !checkpoint.isSealed else {
                try await Task.sleep(for: .milliseconds(200))
                continue
            }
            let applier = Applier(
                BatchWriter(committer, checkpoint, generation: generation), source)
            do {
                try await applier.attempt()
            } catch is Superseded {
                continue
            } catch  where feed.status.generation != generation {
                // A new snapshot removes the files that the attempt was reading.
                continue
            } catch let cause as SnapshotNeeded {
                snapshotCount += 1
                guard snapshotCount <= snapshotsMax else {
                    throw stop(cause.reason + ", repeatedly", key: nil, in: 0)
                }
                Follower.say(
                    "\(feed.shard.primary): \(cause.reason), so its keys are copied again.")
                feed.update { $0.needsSnapshot = $0.generation == generation }
            } catch let outage as SourceOutage {
                feed.update { $0.sourceProblem = "\(outage)" }
                try await Task.sleep(for: .milliseconds(500))
            }
        }
    }

    private init(_ writer: BatchWriter, _ source: Source) {
        (self.writer, self.source) = (writer, source)
        (feed, target) = (writer.committer.feed, writer.committer.target)
        selection = feed.state.current.selection(of: feed.shard)
        staleKeys = StaleKeys(feed.shard.staleKeys)
    }

    var generation: Int { writer.generation }

    private func attempt() async throws {
        do {
            try await apply()
        } catch {
            await writer.abandon()
            guard let rejected = error as? RejectedCommand else { throw error }
            let command = AOFCommand(
                database: rejected.step.database, arguments: rejected.step.words)
            // The next attempt copies them.
            _ = try markStale(keysOf: command, because: rejected.reason)
        }
    }

    /// The error that ends the follower at something that it cannot apply.
    static func stop(_ reason: String, key: [UInt8]?, in database: UInt64) -> Failure {
        let advice = key == nil ? "" : "--exclude to leave the key out, or with "
        let subject = key.map { ", key \($0.quoted) in database \(database)" } ?? ""
        return .failed(
            "stopped: \(reason)\(subject). Nothing after it was applied. Run 'follow' again with "
                + "\(advice)--resync to copy the source again")
    }

    private func apply() async throws {
        let checkpoint = writer.checkpoint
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
            try await writer.add(.init(then: position))
        }
        try await copyStaleKeys(at: position, endOffset: 0)
        try await applyStream(from: position)
    }

    private func clear() async throws {
        try await delete(in: nil, at: Position(.clearing), where: selection.owns)
        // The libraries of a Redis Cluster may belong to other shards.
        guard feed.shard.slots == KeySelection.allSlots else { return }
        try await writer.committer.changeFunctions([Array("FLUSH".utf8)])
    }

    // MARK: The stream

    private func applyStream(from position: Position) async throws {
        var reader = SpoolReader(feed, generation: generation, from: position.offset)
        var parser = StreamParser(at: position, commandSizeMax: Self.commandSizeMax)
        while true {
            try writer.checkGeneration()
            // Before the read, which then finds all that the receiver has written.
            let isFull = feed.isFull && feed.status.isWaitingForSpace
            try settleStaleKeys()
            if let frame = try reader.next() {
                writer.noteArrival(ms: frame.arrivalMs)
                for command in try parse(frame, &parser) {
                    try await apply(command, arrivalMs: frame.arrivalMs)
                }
            } else if writer.hasBatchInFlight {
                try await writer.settle()
            } else if writer.queue.hasBoundary, ContinuousClock.now < writer.nextBatchTime {
                try await Task.sleep(until: writer.nextBatchTime)
            } else if writer.queue.hasBoundary {
                try await writer.submit()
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
        case .refused(let reason, _): try await copyEffect(of: item, because: reason)
        case .write where staleKeys.prevent(item.command, endingAt: endOffset):
            try await copyEffect(of: item, because: nil)
        case .write(let parts):
            if let restore = parts.first, item.command.name.hasPrefix("restore"),
                restore.count > 3, restore[3].count > min(Self.wholeSizeMax, limits.valueSizeMax)
            {
                try await restoreInParts(restore, in: database) { step($0, then: item.start) }
                break
            }
            guard parts.allSatisfy({ limits.accepts(.init(arguments: $0, keys: [])) }) else {
                let name = item.command.name.uppercased()
                try await copyEffect(of: item, because: "\(name) is \(Self.tooLarge)")
                break
            }
            for (index, words) in parts.enumerated().dropFirst(item.start.part) {
                var next = item.start
                next.part = index + 1
                var replayed = step(words, then: next.part < parts.count ? next : item.end)
                replayed.isReplayed = true
                try await writer.add(replayed)
            }
            return
        case .flush(let database):
            try await delete(
                in: database, at: item.start, endOffset: endOffset, where: selection.owns)
            try await copyStaleKeys(at: item.start, endOffset: endOffset)
        case .trim(let slots):
            let trimmed = KeySelection(slots: slots)
            try await delete(in: nil, at: item.start, endOffset: endOffset) {
                selection.owns($0) && trimmed.owns($0)
            }
            try await copyStaleKeys(at: item.start, endOffset: endOffset)
        case .function(let words):
            try await writer.drain()
            try await writer.committer.changeFunctions(words)
        }
        try await writer.add(step([], then: item.end))
    }

    var limits: ServerLimits { target.limits }

    static let tooLarge = "larger than 'value-max' or another size limit"

    /// Like the other steps that stay at their command's start, these begin again after a crash.
    private func restoreInParts(
        _ words: [[UInt8]], in database: UInt64, step: ([[UInt8]]) -> Batch.Step
    ) async throws {
        let expiryMs = Int64(decimal: words[2]).flatMap { $0 > 0 ? UInt64($0) : nil }
        guard let value = try? DumpPayload.decode(words[3], sizeMax: .max),
            let write = try await ValueWrite(
                SpooledValue(value), key: words[1], expiryMs: expiryMs, limits)
        else {
            try await writer.stop(
                "RESTORE of an unsupported type or size", key: words[1], in: database)
        }
        try await write.forEachCommand { try await writer.add(step($0)) }
    }

    /// Deletes keys in checkpointed batches. A real flush could arrive late, or twice.
    ///
    /// - Parameter database: nil for all.
    private func delete(
        in database: UInt64?, at position: Position, endOffset: Int = 0,
        where isDeleted: ([UInt8]) -> Bool
    ) async throws {
        // Also if nothing is queued, this invalidates the batches of earlier attempts.
        try await writer.add(.init(then: position))
        try await writer.drain()
        for number in 0..<KeySelection.databaseCount where database.map({ $0 == number }) ?? true {
            try await writer.committer.persist {
                try await target.scan(number) { keys, _ in
                    for key in keys where isDeleted(key) {
                        let words = [Array("DEL".utf8), key]
                        try await writer.add(
                            .init(words, in: UInt64(number), then: position, endOffset: endOffset))
                    }
                }
            }
        }
        try await writer.drain()
    }
}
