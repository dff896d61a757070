// Commands on the entries of streams.

extension Martlet {
    /// Appends an entry, whose fields are stored in the order of their names. Returns its ID, which
    /// the node chooses unless `id` is given.
    @discardableResult
    public func xadd(
        _ key: Key, _ fields: [Key: any StoredValue], id: StreamID? = nil,
        trimming: StreamTrimming? = nil
    ) async throws -> StreamID {
        try await run(.xadd(key, fields, id: id, trimming: trimming))
    }

    /// The number of entries.
    public func xlen(_ key: Key) async throws -> Int {
        try await run(.xlen(key))
    }

    /// The first `count` entries in a range of IDs.
    public func xrange(
        _ key: Key, from first: StreamID = .zero, through last: StreamID = .max, count: Int? = nil
    ) async throws -> [StreamEntry] {
        try await run(.xrange(key, from: first, through: last, count: count))
    }

    /// The last `count` entries in a range of IDs, the newest first.
    public func xrevrange(
        _ key: Key, from first: StreamID = .zero, through last: StreamID = .max, count: Int? = nil
    ) async throws -> [StreamEntry] {
        try await run(.xrevrange(key, from: first, through: last, count: count))
    }

    /// Up to `count` entries after the given ID of each stream. A stream without any is left out.
    public func xread(after positions: [Key: StreamID], count: Int? = nil) async throws -> [Key:
        [StreamEntry]]
    {
        try await run(.xread(after: positions, count: count))
    }

    /// Removes entries. Returns how many existed.
    @discardableResult
    public func xdel(_ key: Key, _ ids: [StreamID]) async throws -> Int {
        guard !ids.isEmpty else { return 0 }
        return try await run(.xdel(key, ids))
    }

    /// Removes the oldest entries. Returns how many.
    @discardableResult
    public func xtrim(_ key: Key, _ trimming: StreamTrimming) async throws -> Int {
        try await run(.xtrim(key, trimming))
    }

    /// Sets the ID that the next entry must exceed.
    public func xsetid(_ key: Key, to id: StreamID) async throws {
        try await run(.xsetid(key, to: id))
    }

    /// The figures of a stream. It throws if the key does not exist.
    public func xinfo(_ key: Key) async throws -> StreamInfo {
        try await run(.xinfo(key))
    }
}

extension Pipeline.Operation {
    public static func xadd(
        _ key: Key, _ fields: [Key: any StoredValue], id: StreamID? = nil,
        trimming: StreamTrimming? = nil
    ) -> Self where Value == StreamID {
        let pairs = Arguments.sorted(fields) { [$0, $1] }
        return write("XADD", key, trimming?.arguments ?? [], [id?.description ?? "*"], pairs) {
            try $0.streamID()
        }
    }

    public static func xlen(_ key: Key) -> Self where Value == Int {
        read("XLEN", key) { try $0.integer() }
    }

    public static func xrange(
        _ key: Key, from first: StreamID = .zero, through last: StreamID = .max, count: Int? = nil
    ) -> Self where Value == [StreamEntry] {
        read("XRANGE", key, [first, last], .count(count)) { try $0.streamEntries() }
    }

    public static func xrevrange(
        _ key: Key, from first: StreamID = .zero, through last: StreamID = .max, count: Int? = nil
    ) -> Self where Value == [StreamEntry] {
        read("XREVRANGE", key, [last, first], .count(count)) { try $0.streamEntries() }
    }

    public static func xread(after positions: [Key: StreamID], count: Int? = nil) -> Self
    where Value == [Key: [StreamEntry]] {
        let (key, streams) = Arguments.streams(positions)
        return read("XREAD", routedBy: key, .count(count), streams) { try $0.entriesByStream() }
    }

    public static func xdel(_ key: Key, _ ids: [StreamID]) -> Self where Value == Int {
        write("XDEL", key, ids as Arguments) { try $0.integer() }
    }

    public static func xtrim(_ key: Key, _ trimming: StreamTrimming) -> Self where Value == Int {
        write("XTRIM", key, trimming.arguments) { try $0.integer() }
    }

    public static func xsetid(_ key: Key, to id: StreamID) -> Self where Value == Void {
        write("XSETID", key, [id]) { try $0.status() }
    }

    public static func xinfo(_ key: Key) -> Self where Value == StreamInfo {
        read("XINFO", routedBy: key, ["STREAM", key]) {
            StreamInfo(
                length: try $0.field("length").integer(),
                lastID: try $0.field("last-generated-id").streamID(),
                entriesAdded: try $0.field("entries-added").integer(),
                groupCount: try $0.field("groups").integer())
        }
    }
}

extension StreamTrimming {
    fileprivate var arguments: Arguments {
        switch self {
        case .maxLength(let count): ["MAXLEN", count]
        case .minID(let id): ["MINID", id]
        }
    }
}

extension Arguments {
    static func count(_ count: Int?) -> Self { count.map { ["COUNT", $0] } ?? [] }

    /// `STREAMS` with its keys and IDs, and the first of the keys. A nil ID is sent as `>`.
    static func streams(_ positions: [Key: StreamID?]) -> (first: Key?, arguments: Self) {
        let sorted = positions.sorted { $0.key.bytes.lexicographicallyPrecedes($1.key.bytes) }
        var arguments: Self = ["STREAMS"]
        arguments += sorted.map(\.key) as Self
        arguments += sorted.map { $0.value?.description ?? ">" } as Self
        return (sorted.first?.key, arguments)
    }

    /// The same for the new entries of a group.
    static func streams(_ keys: [Key]) -> (first: Key?, arguments: Self) {
        streams(Dictionary(keys.map { ($0, nil) }) { first, _ in first })
    }
}
