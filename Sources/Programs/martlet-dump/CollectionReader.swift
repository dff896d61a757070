internal import MartletClient
internal import MartletObjects
internal import MartletPlatform

/// Reads one collection in parts, with scans and ranges. These do not show one version of it.
struct CollectionReader {
    let key: Key
    var partSize = 1 << 20
    var partCountMax = 1000
    /// Redis' scans can. Martlet's cursor is a position among the hashes of the names.
    var repeatsElements = false
    let call: ([any StoredValue]) async throws -> Response

    /// It has no parts unless the type is that of a string or a collection.
    func readValue(ofType type: String?) async throws -> SpooledValue {
        let value = SpooledValue()
        switch type {
        case "string": try await value.append(readString())
        case "hash": try await scanFields { try value.append(.hash($0)) }
        case "set":
            try await scan("SSCAN", stride: 1) { try value.append(.set($0.map { try $0.bytes })) }
        case "zset":
            try await scan("ZSCAN", stride: 2) { items in
                let members = try items.pairs.map {
                    try ScoredMember(member: $0.bytes, score: $1.score)
                }
                try value.append(.sortedSet(members))
            }
        case "list": try await readList(into: value)
        case "stream": try await readStream(into: value)
        default: break
        }
        return value
    }

    /// Sends `request` until `take` returns false, with counts that make replies of `partSize`.
    private func paginate(
        _ request: (_ count: Int) -> [any StoredValue], take: (Response) async throws -> Bool
    ) async throws {
        var count = 1
        while true {
            let response: Response
            do {
                response = try await call(request(count))
            } catch let error as ClientError where error.code == .invalid && count > 1 {
                // These elements may be much larger than the previous ones.
                count = 1
                continue
            }
            guard try await take(response) else { return }
            let fitting = count * partSize / max(response.size, 1)
            count = max(1, min(fitting, 4 * count, partCountMax))
        }
    }

    /// Passes each element once.
    ///
    /// - Parameter stride: the items of one element, of which the first is its name.
    private func scan(_ command: String, stride: Int, take: ([Response]) async throws -> Void)
        async throws
    {
        var (cursor, seen) = (DatabaseReader.firstCursor, Set<Response>())
        try await paginate {
            [command, key, cursor, "COUNT", $0]
        } take: { response in
            var items = try response.item(1).list
            if repeatsElements {
                items = Swift.stride(from: 0, to: items.count, by: stride).flatMap {
                    seen.insert(items[$0]).inserted ? items[$0...].prefix(stride) : []
                }
            }
            if !items.isEmpty { try await take(items) }
            cursor = try response.item(0).bytes
            return cursor != DatabaseReader.firstCursor
        }
    }

    func scanFields(take: ([HashField]) async throws -> Void) async throws {
        try await scan("HSCAN", stride: 2) { items in
            let pairs = try items.pairs.map { try (name: $0.bytes, value: $1.bytes) }
            let head: [any StoredValue] = ["HPEXPIRETIME", key, "FIELDS", pairs.count]
            let times = try await call(head + pairs.map { $0.name }).list.map { try $0.number }
            // -2 is for a field that was removed meanwhile.
            let fields = zip(pairs, times).filter { $1 != -2 }.map {
                HashField(name: $0.name, value: $0.value, deadlineMs: UInt64(exactly: $1))
            }
            if !fields.isEmpty { try await take(fields) }
        }
    }

    /// It is one part, since memory holds the longest.
    private func readString() async throws -> Value {
        var string = SparseString()
        for start in try await stride(from: 0, to: Int(call(["STRLEN", key]).number), by: partSize)
        {
            string.append(
                try await call(["GETRANGE", key, start, start + partSize - 1]).bytes[...], at: start
            )
        }
        return Value(string)
    }

    private func readList(into value: SpooledValue) async throws {
        let length = try await call(["LLEN", key]).number
        try await paginate {
            ["LRANGE", key, value.length, value.length + $0 - 1]
        } take: { response in
            let elements = try response.list.map { try $0.bytes }
            if !elements.isEmpty { try value.append(.list(elements)) }
            return !elements.isEmpty && value.length < length
        }
    }

    // MARK: Streams

    /// The groups' positions are read first, so a concurrent delivery is repeated and not lost.
    private func readStream(into value: SpooledValue) async throws {
        let info = try await call(["XINFO", "STREAM", key, "FULL", "COUNT", 1])
        var metadata = try StreamMetadata(
            lastID: info.field("last-generated-id").streamID,
            maxDeletedID: info.optionalField("max-deleted-entry-id")?.streamID ?? .zero)
        var groups: [StreamValue.Group] = []
        for group in try info.field("groups").list {
            groups.append(try await readGroup(group, upTo: metadata.lastID))
        }
        try await readRange {
            ["XRANGE", key, "\($0)", "\(metadata.lastID)", "COUNT", $1]
        } take: { items in
            let entries = try items.map {
                try StreamEntry(
                    id: $0.item(0).streamID, fields: $0.item(1).list.map { try $0.bytes })
            }
            try value.append(.stream(StreamValue(entries: entries)))
        }
        // Redis 6.2 lacks the counters.
        let added = try info.optionalField("entries-added")?.number ?? 0
        metadata.entriesAdded = max(added, Int64(value.length))
        try value.append(.stream(StreamValue(metadata: metadata, groups: groups)))
    }

    private func readGroup(_ info: Response, upTo lastID: StreamID) async throws
        -> StreamValue.Group
    {
        let read = info.optionalField("entries-read") ?? .null
        let state = try StreamGroup(
            name: info.field("name").bytes,
            lastDeliveredID: info.field("last-delivered-id").streamID,
            entriesRead: read == .null ? nil : read.number)
        var seenMs: [[UInt8]: UInt64] = [:]
        for consumer in try info.field("consumers").list {
            try seenMs[consumer.field("name").bytes] = consumer.field("seen-time").unsigned
        }
        var pending: [PendingEntry] = []
        try await readRange {
            ["XPENDING", key, state.name, "\($0)", "\(lastID)", $1]
        } take: { items in
            let nowMs = SystemClock.wallMs()
            for item in items {
                let entry = try PendingEntry(
                    id: item.item(0).streamID, consumer: item.item(1).bytes,
                    deliveredMs: nowMs - min(nowMs, item.item(2).unsigned),
                    deliveryCount: item.item(3).unsigned)
                pending.append(entry)
                if seenMs[entry.consumer] == nil { seenMs[entry.consumer] = nowMs }
            }
        }
        let consumers = seenMs.sorted { $0.key.lexicographicallyPrecedes($1.key) }
        return StreamValue.Group(
            state, consumers: consumers.map { StreamConsumer(name: $0, seenMs: $1) },
            pending: pending)
    }

    /// Reads items that begin with their stream IDs, in ascending order.
    private func readRange(
        _ request: (_ start: StreamID, _ count: Int) -> [any StoredValue],
        take: ([Response]) throws -> Void
    ) async throws {
        var start = StreamID.zero
        try await paginate {
            request(start, $0)
        } take: { response in
            guard let last = try response.list.last else { return false }
            try take(response.list)
            guard let next = try last.item(0).streamID.successor else { return false }
            start = next
            return true
        }
    }
}

extension CollectionReader {
    init(client: Martlet, key: Key) {
        self.init(key: key) { words in
            try await client.insist {
                try await client.command(words: words, on: key, isRead: true)
            }
        }
    }
}
