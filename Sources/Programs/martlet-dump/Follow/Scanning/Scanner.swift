internal import MartletClient
internal import MartletEssentials
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRDB
internal import MartletRESP

/// Follows one primary that refuses replicas, by copying whole keys.
///
/// A *pass* compares every key of both sides, and copies or deletes those that differ. Between and
/// during passes it copies the keys that notifications name. They only shorten the lag: they may be
/// off, partly on or lost, and a flush has none. So the cut-over relies on a final pass alone.
///
/// Like its `BatchWriter`, it lasts for one attempt, which begins with a pass.
final class Scanner {
    /// What the reports show.
    struct Status {
        var passCount = 0
        var notifications = "none yet"
        var pendingCount = 0
        var oldestPendingMs: UInt64?
        /// When the last pass began, if the source has since been written without notifications.
        var currentAtMs: UInt64?
    }

    /// Ends a pass that began before the final one was asked for.
    private struct FinalPassDue: Error {}

    /// A scanner makes no full syncs.
    private static let generation = 1
    private static let tick = Duration.milliseconds(20)
    private static let inspectionInterval = Duration.seconds(1)
    /// While notifications arrive, the rest between passes is this many times as long as a pass.
    private static let restFactor = 10
    private static let finalPassesMax = 3
    /// The commands that change keys without naming them in notifications.
    private static let silentCommands = ["flushall", "flushdb", "swapdb"]

    private let writer: BatchWriter
    private let listener: Listener
    private let reader: SourceReader
    private let repair: KeyRepair
    private var response = ScanResponse()
    private var nextCopyTime = ContinuousClock.now
    /// The source's function libraries, as last copied.
    private var libraries: [[UInt8]] = []

    private var feed: Feed { writer.committer.feed }

    /// Runs until it fails or is cancelled.
    static func run(_ feed: Feed, _ source: Source, _ target: Target) async throws -> Never {
        try feed.state.update(shard: feed.number) { $0.generation = generation }
        feed.update { ($0.generation, $0.scan) = (generation, Status()) }
        let (committer, listener) = (Committer(target: target, feed: feed), Listener(feed, source))
        listener.start()
        while true {
            // Otherwise the subscription would call for another pass at once.
            while try !listener.withState({ $0.hasTried }) || isFrozen(feed) {
                try await Task.sleep(for: tick)
            }
            let checkpoint = try await committer.loadCheckpoint()
            guard !checkpoint.isSealed else {
                try await Task.sleep(for: .milliseconds(200))
                continue
            }
            let writer = BatchWriter(committer, checkpoint, generation: generation)
            do {
                let reader = try SourceReader(source.connect(to: feed.shard.primary))
                try await Scanner(writer, reader, listener).follow()
            } catch {
                await writer.abandon()
                guard !(error is Superseded) else { continue }
                guard let outage = error as? SourceOutage else { throw error }
                feed.update { $0.sourceProblem = "\(outage)" }
                try await Task.sleep(for: .milliseconds(500))
            }
        }
    }

    /// Whether a cut-over relies on the final pass. A seal could interrupt a later copy half done.
    private static func isFrozen(_ feed: Feed) throws -> Bool {
        guard let request = try ScanRequest.load(from: feed.spool, of: feed.number),
            let response = try ScanResponse.load(from: feed.spool, of: feed.number)
        else { return false }
        return request.keys == nil && request.token == response.token && response.isDone
    }

    private init(_ writer: BatchWriter, _ reader: SourceReader, _ listener: Listener) {
        (self.writer, self.reader, self.listener) = (writer, reader, listener)
        repair = KeyRepair(writer, reader)
    }

    /// Returns after the final pass.
    private func follow() async throws {
        do {
            while true { try await passAndRest() }
        } catch is FinalPassDue {
            try await finish()
        }
    }

    // MARK: Passes

    private func inspect() throws -> SourceInfo {
        let info = try reader.connection.info("everything")
        guard feed.shard.primary == reader.connection.address, info.primary == nil else {
            throw reader.connection.outage("it is not the primary")
        }
        feed.update { $0.sourceProblem = nil }
        return info
    }

    private static func silentCallCount(_ info: SourceInfo) -> Int {
        info.calls.filter { silentCommands.contains($0.name) }.reduce(0) { $0 + $1.count }
    }

    /// Returns when the next pass is due.
    private func passAndRest() async throws {
        let (start, startMs) = (ContinuousClock.now, SystemClock.wallMs())
        let eventCount = listener.withState {
            _ = $0.changed.takeGap()
            return $0.eventCount
        }
        let before = try inspect()
        try await copyLibraries(before)
        // The final pass checks for keys that a scan misses.
        _ = try await repair.pass(audit: nil) { _ in try await serve() }
        let end = ContinuousClock.now
        let rest = max(end - start, Self.inspectionInterval)
        feed.update { $0.scan?.passCount += 1 }
        while true {
            let nextTime = ContinuousClock.now + Self.inspectionInterval
            while ContinuousClock.now < nextTime {
                try await serve()
                try await Task.sleep(for: Self.tick)
            }
            let info = try inspect()
            try await copyLibraries(info)
            let isWritten = info.writeMark.hasWrites(since: before.writeMark) != false
            let (hasGap, isSubscribed, hasEvents) = listener.withState {
                ($0.changed.takeGap(), $0.isSubscribed, $0.eventCount > eventCount)
            }
            let isNotified = isSubscribed && hasEvents
            feed.update {
                $0.scan?.currentAtMs = isWritten && !isNotified ? startMs : nil
                guard isWritten || !isSubscribed || isNotified else { return }
                $0.scan?.notifications =
                    isNotified ? "arriving" : isSubscribed ? "not arriving" : "not subscribed"
            }
            // Expiry and eviction count as no writes, but change the number of keys.
            let hasChanged = isWritten || info.keyCount == nil || info.keyCount != before.keyCount
            let isRested = ContinuousClock.now >= end + rest * (isNotified ? Self.restFactor : 1)
            if hasGap || hasChanged && isRested { return }
            if Self.silentCallCount(info) != Self.silentCallCount(before) { return }
        }
    }

    /// The pass that a cut-over asks for once the source's writers have stopped.
    private func finish() async throws {
        // What is queued was read before that.
        try await writer.drain()
        do {
            try await passUntilEqual()
        } catch let error as IncompleteScan {
            try await writer.drain()
            response.difference = "\(error)"
        }
        response.isDone = true
        try response.publish(in: feed.spool, for: feed.number)
    }

    private func passUntilEqual() async throws {
        for _ in 0..<Self.finalPassesMax {
            try await copyLibraries(inspect())
            response.comparedCount = 0
            let repaired = try await repair.pass(audit: ScanAudit(isQuiet: true)) { count in
                response.comparedCount += count
                try response.publish(in: feed.spool, for: feed.number)
                let request = try ScanRequest.load(from: feed.spool, of: feed.number)
                guard request?.token == response.token else { throw Superseded() }
            }
            response.repairedCount += repaired.count
            guard repaired.count == repaired.keys.count else {
                response.difference = "\(repaired.count) keys differed in the last pass"
                continue
            }
            response.difference = try await repair.firstDifference(among: repaired.keys)
            if response.difference == nil { break }
        }
    }

    // MARK: Between passes and their pages

    /// Copies the keys that notifications or a request name.
    private func serve() async throws {
        var request = try ScanRequest.load(from: feed.spool, of: feed.number)
        if request?.token == response.token { request = nil }
        if let request {
            response = ScanResponse(token: request.token)
            guard request.keys != nil else { throw FinalPassDue() }
        }
        let start = ContinuousClock.now
        let (pendingCount, oldestMs) = listener.withState { ($0.changed.count, $0.oldestMs) }
        feed.update {
            $0.scan?.pendingCount = pendingCount
            $0.scan?.oldestPendingMs = oldestMs
        }
        guard request != nil || pendingCount > 0 && start >= nextCopyTime else { return }
        let keys = listener.withState {
            $0.oldestMs = nil
            return $0.changed.takeKeys()
        }
        try await repair.copy(keys + (request?.keys ?? []))
        // Keys that change all the time take at most half of the time.
        nextCopyTime = ContinuousClock.now + (ContinuousClock.now - start)
        guard request != nil else { return }
        try await copyLibraries(inspect())
        response.isDone = true
        try response.publish(in: feed.spool, for: feed.number)
    }

    /// The first report has said if the source denies `FUNCTION DUMP`.
    private func copyLibraries(_ info: SourceInfo) async throws {
        // A source without libraries is not asked.
        guard info["number_of_libraries"] != "0" || !libraries.isEmpty, !info.isOlder(than: 7),
            let payload = try reader.connection.callIfAllowed("FUNCTION", "DUMP")?.bulkBytes
        else { return }
        let current = try FunctionPayload.decode(payload, sizeMax: .max, countMax: .max)
        guard current != libraries else { return }
        let heads = Set(current.map { $0.prefix { $0 != UInt8(ascii: "\n") } })
        let lacksOne = libraries.contains {
            !heads.contains($0.prefix { $0 != UInt8(ascii: "\n") })
        }
        // The libraries of a Redis Cluster may belong to other shards.
        let policy = lacksOne && feed.shard.slots == KeySelection.allSlots ? "FLUSH" : "REPLACE"
        try await writer.committer.changeFunctions(
            [Array("RESTORE".utf8), payload, Array(policy.utf8)])
        libraries = current
    }
}
