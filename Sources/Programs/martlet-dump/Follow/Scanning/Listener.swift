internal import MartletClient
internal import MartletFollowing
internal import MartletPlatform
internal import MartletRESP
internal import Synchronization

/// Collects one primary's keyspace notifications. It has a thread of its own, so that they never
/// wait in the source's memory.
final class Listener: Sendable {
    struct State {
        var changed = ChangedKeys()
        /// Whether the first subscription has been made, or has failed.
        var hasTried = false
        var isSubscribed = false
        var eventCount = 0
        /// When the oldest of the changed keys was named.
        var oldestMs: UInt64?
    }

    private static let tickMs: Int32 = 100
    private static let retryMs: UInt32 = 1000
    private static let pingNs: UInt64 = 5_000_000_000
    private static let silenceNsMax: UInt64 = 30_000_000_000

    private let feed: Feed
    private let source: Source
    private let selection: KeySelection
    private let shared = Mutex(State())

    init(_ feed: Feed, _ source: Source) {
        (self.feed, self.source) = (feed, source)
        selection = feed.state.current.selection(of: feed.shard)
    }

    func withState<Result: Sendable>(_ body: (inout State) -> Result) -> Result {
        shared.withLock { body(&$0) }
    }

    func start() {
        _ = SystemThread(name: "listener") { [self] in
            while !feed.status.isStopped {
                // The scanner reports an outage, and does without notifications meanwhile.
                try? listen(to: source.connect(to: feed.shard.primary))
                withState { ($0.hasTried, $0.isSubscribed) = (true, false) }
                SystemClock.sleep(ms: Self.retryMs)
            }
            feed.update { $0.isReceiving = false }
        }
    }

    /// Returns whether the server allows it. Messages that arrive meanwhile are dropped.
    static func subscribe(_ connection: SourceConnection) throws -> Bool {
        var isSubscribed = false
        // One by one, since the user may have access to only one kind.
        for pattern in ChangedKeys.patterns {
            var reply = try connection.callIfAllowed("PSUBSCRIBE", pattern)
            while reply.flatMap(key(in:)) != nil { reply = try connection.receiveIfAllowed() }
            if reply != nil { isSubscribed = true }
        }
        return isSubscribed
    }

    static func key(in message: Reply) -> SourceKey? {
        let parts = message.elements.compactMap(\.bulkBytes)
        return parts.count == 4 ? ChangedKeys.key(channel: parts[2], message: parts[3]) : nil
    }

    private func listen(to connection: SourceConnection) throws {
        if try Self.subscribe(connection) {
            withState {
                $0.changed.noteGap()
                $0.isSubscribed = true
            }
        }
        withState { $0.hasTried = true }
        var heardNs = SystemClock.monotonicNs()
        var pingedNs = heardNs
        while !feed.status.isStopped, feed.shard.primary == connection.address {
            var message = try connection.receiveAny(withinMs: Self.tickMs)
            let nowNs = SystemClock.monotonicNs()
            if message != nil { heardNs = nowNs }
            while let current = message {
                if let key = Self.key(in: current) { note(key) }
                let isDue = SystemClock.monotonicNs() > nowNs + UInt64(Self.tickMs) * 1_000_000
                message = isDue ? nil : try connection.receiveAny(withinMs: 0)
            }
            guard nowNs < heardNs + Self.silenceNsMax else { return }
            guard nowNs > max(heardNs, pingedNs) + Self.pingNs else { continue }
            try connection.send([["PING"]])
            pingedNs = nowNs
        }
    }

    private func note(_ key: SourceKey) {
        let isIncluded = selection.includes(key.name)
        withState {
            $0.eventCount += 1
            guard isIncluded else { return }
            $0.changed.insert(key)
            if $0.oldestMs == nil { $0.oldestMs = SystemClock.wallMs() }
        }
    }
}
