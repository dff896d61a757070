// Commands on the consumer groups of streams.

extension Martlet {
    /// Creates a group that reads after `id`, or with nil only future entries. It creates a missing
    /// stream too, and throws `BUSYGROUP` if the group exists.
    public func xgroupCreate(_ key: Key, group: Key, after id: StreamID? = nil) async throws {
        try await run(.xgroupCreate(key, group: group, after: id))
    }

    /// Makes the group read after `id`, or with nil only future entries.
    public func xgroupSetID(_ key: Key, group: Key, after id: StreamID?) async throws {
        try await run(.xgroupSetID(key, group: group, after: id))
    }

    /// Removes a group. Returns whether it existed.
    @discardableResult
    public func xgroupDestroy(_ key: Key, group: Key) async throws -> Bool {
        try await run(.xgroupDestroy(key, group: group))
    }

    /// Adds a consumer. Returns whether it is new.
    @discardableResult
    public func xgroupCreateConsumer(_ key: Key, group: Key, consumer: Key) async throws -> Bool {
        try await run(.xgroupCreateConsumer(key, group: group, consumer: consumer))
    }

    /// Removes a consumer and its pending entries. Returns the number of those.
    @discardableResult
    public func xgroupDeleteConsumer(_ key: Key, group: Key, consumer: Key) async throws -> Int {
        try await run(.xgroupDeleteConsumer(key, group: group, consumer: consumer))
    }

    /// Takes up to `count` new entries of each stream. They are pending until `xack`, unless
    /// `awaitsAck` is false.
    public func xreadgroup(
        _ keys: [Key], group: Key, consumer: Key, count: Int? = nil, awaitsAck: Bool = true
    ) async throws -> [Key: [StreamEntry]] {
        try await run(
            .xreadgroup(keys, group: group, consumer: consumer, count: count, awaitsAck: awaitsAck))
    }

    /// Delivers the consumer's pending entries again.
    public func xreadgroup(
        _ key: Key, group: Key, consumer: Key, pendingAfter id: StreamID, count: Int? = nil
    ) async throws -> [StreamEntry] {
        try await run(
            .xreadgroup(key, group: group, consumer: consumer, pendingAfter: id, count: count))
    }

    /// Acknowledges entries. Returns how many were pending.
    @discardableResult
    public func xack(_ key: Key, group: Key, _ ids: [StreamID]) async throws -> Int {
        guard !ids.isEmpty else { return 0 }
        return try await run(.xack(key, group: group, ids))
    }

    /// The first `count` pending entries in a range of IDs, of one consumer or of all.
    public func xpending(
        _ key: Key, group: Key, consumer: Key? = nil, from first: StreamID = .zero,
        through last: StreamID = .max, count: Int, minIdle: Duration = .zero
    ) async throws -> [PendingStreamEntry] {
        try await run(
            .xpending(
                key, group: group, consumer: consumer, from: first, through: last, count: count,
                minIdle: minIdle))
    }

    /// Takes over those of the pending entries that have been idle for `minIdle`, and returns them.
    public func xclaim(_ key: Key, group: Key, consumer: Key, _ ids: [StreamID], minIdle: Duration)
        async throws -> [StreamEntry]
    {
        guard !ids.isEmpty else { return [] }
        return try await run(.xclaim(key, group: group, consumer: consumer, ids, minIdle: minIdle))
    }

    /// Like `xclaim`, for up to `count` pending entries from `first` on. `next` is where to
    /// continue, or nil at the end. `deleted` were pending but are no longer in the stream.
    public func xautoclaim(
        _ key: Key, group: Key, consumer: Key, minIdle: Duration, from first: StreamID = .zero,
        count: Int? = nil
    ) async throws -> (next: StreamID?, entries: [StreamEntry], deleted: [StreamID]) {
        try await run(
            .xautoclaim(
                key, group: group, consumer: consumer, minIdle: minIdle, from: first, count: count))
    }

    /// The groups of a stream, by name.
    public func xinfoGroups(_ key: Key) async throws -> [StreamGroupInfo] {
        try await run(.xinfoGroups(key))
    }

    /// The consumers of a group, by name.
    public func xinfoConsumers(_ key: Key, group: Key) async throws -> [StreamConsumerInfo] {
        try await run(.xinfoConsumers(key, group: group))
    }
}

extension Pipeline.Operation {
    public static func xgroupCreate(_ key: Key, group: Key, after id: StreamID? = nil) -> Self
    where Value == Void {
        write("XGROUP", routedBy: key, ["CREATE", key, group, id?.description ?? "$", "MKSTREAM"]) {
            try $0.status()
        }
    }

    public static func xgroupSetID(_ key: Key, group: Key, after id: StreamID?) -> Self
    where Value == Void {
        write("XGROUP", routedBy: key, ["SETID", key, group, id?.description ?? "$"]) {
            try $0.status()
        }
    }

    public static func xgroupDestroy(_ key: Key, group: Key) -> Self where Value == Bool {
        write("XGROUP", routedBy: key, ["DESTROY", key, group]) { try $0.flag() }
    }

    public static func xgroupCreateConsumer(_ key: Key, group: Key, consumer: Key) -> Self
    where Value == Bool {
        write("XGROUP", routedBy: key, ["CREATECONSUMER", key, group, consumer]) { try $0.flag() }
    }

    public static func xgroupDeleteConsumer(_ key: Key, group: Key, consumer: Key) -> Self
    where Value == Int {
        write("XGROUP", routedBy: key, ["DELCONSUMER", key, group, consumer]) { try $0.integer() }
    }

    public static func xreadgroup(
        _ keys: [Key], group: Key, consumer: Key, count: Int? = nil, awaitsAck: Bool = true
    ) -> Self where Value == [Key: [StreamEntry]] {
        let (key, streams) = Arguments.streams(keys)
        return write(
            "XREADGROUP", routedBy: key, ["GROUP", group, consumer], .count(count),
            .flag("NOACK", !awaitsAck), streams
        ) { try $0.entriesByStream() }
    }

    public static func xreadgroup(
        _ key: Key, group: Key, consumer: Key, pendingAfter id: StreamID, count: Int? = nil
    ) -> Self where Value == [StreamEntry] {
        write(
            "XREADGROUP", routedBy: key, ["GROUP", group, consumer], .count(count),
            ["STREAMS", key, id]
        ) { try $0.entriesByStream()[key] ?? [] }
    }

    public static func xack(_ key: Key, group: Key, _ ids: [StreamID]) -> Self where Value == Int {
        write("XACK", key, [group], ids as Arguments) { try $0.integer() }
    }

    public static func xpending(
        _ key: Key, group: Key, consumer: Key? = nil, from first: StreamID = .zero,
        through last: StreamID = .max, count: Int, minIdle: Duration = .zero
    ) -> Self where Value == [PendingStreamEntry] {
        let owner: Arguments = consumer.map { [$0] } ?? []
        return read("XPENDING", key, [group, "IDLE", minIdle.idleMs, first, last, count], owner) {
            try $0.list { entry in
                let parts = try entry.parts(4)
                return PendingStreamEntry(
                    id: try parts[0].streamID(), consumer: try parts[1].existingValue(Key.self),
                    idle: .milliseconds(try parts[2].integer()),
                    deliveryCount: try parts[3].integer())
            }
        }
    }

    public static func xclaim(
        _ key: Key, group: Key, consumer: Key, _ ids: [StreamID], minIdle: Duration
    ) -> Self where Value == [StreamEntry] {
        write("XCLAIM", key, [group, consumer, minIdle.idleMs], ids as Arguments) {
            try $0.streamEntries()
        }
    }

    public static func xautoclaim(
        _ key: Key, group: Key, consumer: Key, minIdle: Duration, from first: StreamID = .zero,
        count: Int? = nil
    ) -> Self where Value == (next: StreamID?, entries: [StreamEntry], deleted: [StreamID]) {
        write("XAUTOCLAIM", key, [group, consumer, minIdle.idleMs, first], .count(count)) {
            let parts = try $0.parts(3)
            let next = try parts[0].streamID()
            return (
                next == .zero ? nil : next, try parts[1].streamEntries(),
                try parts[2].elements(StreamID.self)
            )
        }
    }

    public static func xinfoGroups(_ key: Key) -> Self where Value == [StreamGroupInfo] {
        read("XINFO", routedBy: key, ["GROUPS", key]) {
            try $0.list { group in
                StreamGroupInfo(
                    name: try group.field("name").existingValue(Key.self),
                    consumerCount: try group.field("consumers").integer(),
                    pendingCount: try group.field("pending").integer(),
                    lastDeliveredID: try group.field("last-delivered-id").streamID(),
                    lag: try group.field("lag").optional { try $0.integer() })
            }
        }
    }

    public static func xinfoConsumers(_ key: Key, group: Key) -> Self
    where Value == [StreamConsumerInfo] {
        read("XINFO", routedBy: key, ["CONSUMERS", key, group]) {
            try $0.list { consumer in
                StreamConsumerInfo(
                    name: try consumer.field("name").existingValue(Key.self),
                    pendingCount: try consumer.field("pending").integer(),
                    idle: .milliseconds(try consumer.field("idle").integer()))
            }
        }
    }
}

extension Duration {
    fileprivate var idleMs: Int { self <= .zero ? 0 : Int(clampedNs / 1_000_000) }
}
