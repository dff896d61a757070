// Reads that wait for a stream entry. Each has a connection to itself: see <doc:Waiting>.

extension Martlet {
    /// Like `xread(after:count:)`, but waits for an entry if there is none.
    ///
    /// - Parameter timeout: how long to wait; nil for no limit. Cancelling the task also ends it.
    /// - Returns: nothing after the timeout.
    public func xread(after positions: [Key: StreamID], count: Int? = nil, timeout: Duration?)
        async throws -> [Key: [StreamEntry]]
    {
        try await block(["XREAD"], count, Arguments.streams(positions), timeout)
    }

    /// Like `xreadgroup(_:group:consumer:count:awaitsAck:)`, but waits as `xread` does.
    public func xreadgroup(
        _ keys: [Key], group: Key, consumer: Key, count: Int? = nil, awaitsAck: Bool = true,
        timeout: Duration?
    ) async throws -> [Key: [StreamEntry]] {
        let head: Arguments = ["XREADGROUP", "GROUP", group, consumer]
        return try await block(
            head + .flag("NOACK", !awaitsAck), count, Arguments.streams(keys), timeout)
    }

    /// The entries of a stream after `id`, or with nil those added after the iteration has begun.
    public func entries(of key: Key, after id: StreamID? = nil, pageCount: Int = 100)
        -> StreamEntries
    {
        StreamEntries(client: self, key: key, member: nil, start: id, pageCount: max(1, pageCount))
    }

    /// The entries for one consumer of a group: first its pending ones, then new ones. The caller
    /// acknowledges each with `xack`.
    public func entries(of key: Key, group: Key, consumer: Key, pageCount: Int = 10)
        -> StreamEntries
    {
        StreamEntries(
            client: self, key: key, member: (group, consumer), start: .zero,
            pageCount: max(1, pageCount))
    }

    private func block(
        _ head: Arguments, _ count: Int?, _ streams: (first: Key?, arguments: Arguments),
        _ wait: Duration?
    ) async throws -> [Key: [StreamEntry]] {
        let limit: Arguments = ["BLOCK", wait.map { Int($0.clampedNs / 1_000_000) } ?? 0]
        let words = [head, .count(count), limit, streams.arguments].flatMap { $0 }
        return try await block(words, on: streams.first, wait).entriesByStream()
    }
}
