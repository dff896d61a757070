internal import MartletClient
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRESP

/// Acts as a replica of one primary, and writes what it sends to the spool. It has a thread of its
/// own, so that a slow cluster does not make the source's output buffer overflow.
final class Receiver {
    /// Redis' default `repl-timeout`. A primary sends a `PING` every 10 s.
    private static let silenceNsMax: UInt64 = 60_000_000_000
    private static let tickMs: Int32 = 100
    private static let retryMs: UInt32 = 500

    private let feed: Feed
    private let source: Source
    private let psyncCommand: String
    private let writer: SpoolWriter

    static func start(_ feed: Feed, _ source: Source, psyncCommand: String) {
        _ = SystemThread(name: "receiver") {
            do {
                try Receiver(feed, source, psyncCommand: psyncCommand).run()
            } catch {
                feed.update { $0.failure = error }
            }
            feed.update { $0.isReceiving = false }
        }
    }

    private init(_ feed: Feed, _ source: Source, psyncCommand: String) throws {
        (self.feed, self.source, self.psyncCommand) = (feed, source, psyncCommand)
        writer = try SpoolWriter(feed)
        feed.wakeApplier()
    }

    private func run() throws {
        while !feed.status.isStopped {
            do {
                try replicate(from: source.connect(to: feed.shard.primary))
            } catch let outage as SourceOutage {
                if feed.shard.hasSnapshot { try writer.commit() }
                feed.update { $0.sourceProblem = "\(outage)" }
                SystemClock.sleep(ms: Self.retryMs)
            } catch let error as ReplicationError {
                throw Failure.failed(
                    "\(feed.shard.primary) sent an invalid replication stream: \(error)")
            }
        }
    }

    private func requestStream(_ connection: SourceConnection) throws {
        guard try connection.info("replication").isPrimary else {
            throw connection.outage("it is not a primary")
        }
        // Without a version, Valkey assumes a replica that has no hash field expiries. Redis
        // rejects that option.
        try connection.send([
            ["REPLCONF", "capa", "eof", "capa", "psync2"], ["REPLCONF", "version", "9.0.0"],
        ])
        _ = try connection.receive("REPLCONF")
        _ = try connection.receiveAny()
        let shard = feed.shard
        let continues = shard.hasSnapshot && !feed.status.needsSnapshot
        let (id, offset) = continues ? (shard.replicationID, writer.offset + 1) : ("?", -1)
        try connection.send([[psyncCommand, id, offset]])
    }

    /// Returns when the follower stops, the shard has another primary, or needs a snapshot.
    private func replicate(from connection: SourceConnection) throws {
        try requestStream(connection)
        var (parser, isStreaming) = (SyncParser(), false)
        var heardNs = SystemClock.monotonicNs()
        while !feed.status.isStopped, feed.shard.primary == connection.address {
            if isStreaming, feed.status.needsSnapshot { return }
            let isFull = isStreaming && feed.isFull
            feed.update { $0.isWaitingForSpace = isFull }
            if isFull {
                feed.wakeApplier()
                SystemClock.sleep(ms: UInt32(Self.tickMs))
                heardNs = SystemClock.monotonicNs()
            } else if connection.socket.isReadable(withinMs: Self.tickMs) {
                for event in try parser.parse(drain(connection)) {
                    try take(event, from: connection, isStreaming: &isStreaming)
                }
                heardNs = SystemClock.monotonicNs()
            } else if SystemClock.monotonicNs() > heardNs + Self.silenceNsMax {
                throw connection.outage("it has sent nothing for a minute")
            }
            guard isStreaming else { continue }
            try writer.commit()
            try connection.send([["REPLCONF", "ACK", writer.offset]])
        }
    }

    /// What has arrived, so that one sync covers as much as possible.
    private func drain(_ connection: SourceConnection) throws -> [UInt8] {
        var bytes = try connection.receiveBytes()
        // The next call meets the same error, after these bytes are safe.
        while bytes.count < Feed.chunkSizeMax / 2, connection.socket.isReadable(withinMs: 0),
            let more = try? connection.receiveBytes()
        {
            bytes += more
        }
        return bytes
    }

    private func take(
        _ event: SyncParser.Event, from connection: SourceConnection, isStreaming: inout Bool
    ) throws {
        switch event {
        case .refused(let text):
            // The name that a provider gives the command may be a secret.
            throw connection.problem(text.replacing(psyncCommand, with: "PSYNC"), of: "PSYNC")
        case .continued(let id):
            guard feed.shard.hasSnapshot else {
                throw Failure.failed(
                    "\(connection.address) replied +CONTINUE before any full resynchronization")
            }
            if let id { try feed.state.update(shard: feed.number) { $0.replicationID = id } }
            isStreaming = true
        case .restarted(let id, let offset):
            if feed.shard.hasSnapshot, !feed.status.needsSnapshot {
                Follower.say(
                    "\(connection.address) cannot continue at offset \(writer.offset), so its keys "
                        + "are copied again. A larger repl-backlog-size can avoid that.")
            }
            try writer.beginSnapshot(id: id, offset: offset)
        case .snapshot(let bytes): try writer.appendSnapshot(bytes)
        case .snapshotEnded:
            try writer.endSnapshot()
            isStreaming = true
        case .stream(let bytes): try writer.appendStream(bytes)
        }
        feed.update { $0.sourceProblem = nil }
    }
}
