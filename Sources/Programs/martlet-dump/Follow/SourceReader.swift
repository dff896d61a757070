internal import MartletClient
internal import MartletFollowing
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB
internal import MartletRESP

/// Reads values from one server of the source, within its `ReadBudget`.
///
/// Small values are read with `DUMP` in pipelines, larger ones alone, and the largest in parts.
struct SourceReader {
    enum Contents {
        case absent
        case value(SpooledValue)
        /// With the name of its type.
        case unsupported(String)
        /// A document, which has no parts, and is larger than the server's free memory.
        case noRoom
    }

    struct Reading {
        let key: [UInt8]
        let contents: Contents
        let expiryMs: UInt64?
        /// By the server's clock.
        let nowMs: UInt64
        /// The server's state at the moment of the read; nil unless that was asked for.
        var info: SourceInfo?
        /// False if the key was written while its parts were read. `info` is then from before.
        var isExact = true
    }

    static let noRoom = "a document or bitmap larger than the room below the source's maxmemory"

    /// These cannot be read in parts.
    private static let wholeTypes = [DocumentValue.typeName, "bitmap"]
    private static let lengthCommands = [
        "string": "STRLEN", "hash": "HLEN", "set": "SCARD", "list": "LLEN", "zset": "ZCARD",
        "stream": "XLEN",
    ]
    /// Of an element, where the server denies `MEMORY USAGE`.
    private static let assumedElementSize = 4 << 10

    let connection: SourceConnection
    /// Redis 6.2 reports and replicates TTLs, and not expiry times.
    let hasRelativeTTLs: Bool
    private let hasFieldTTLs: Bool
    private let hasMemberTTLs: Bool

    init(_ connection: SourceConnection) throws {
        let info = try connection.info("server")
        (self.connection, hasRelativeTTLs) = (connection, info.isOlder(than: 7))
        let valkey = info["valkey_version"].flatMap { Int($0.prefix { $0 != "." }) }
        hasFieldTTLs = valkey.map { $0 >= 9 } ?? !info.isOlder(than: 7, 4)
        hasMemberTTLs = !info.isOlder(than: 8, 12)
        // Where it exists, this keeps the reads from changing which keys are evicted next.
        _ = try connection.callIfAllowed("CLIENT", "NO-TOUCH", "ON")
    }

    static func supports(type: String) -> Bool {
        type == "none" || wholeTypes.contains(type) || lengthCommands[type] != nil
    }

    /// Passes the readings to `take` in the order of the keys, a pipeline at a time.
    func read(
        _ keys: [[UInt8]], in database: UInt64, withOffsets: Bool = false,
        take: ([Reading]) async throws -> Void
    ) async throws {
        guard !keys.isEmpty else { return }
        try connection.select(database)
        let budget = try connection.budget()
        let sized = Array(zip(keys, try sizes(of: keys)))
        for group in budget.groups(of: sized, size: { $0.0.count + $0.1 }) {
            try connection.select(database)
            if let (key, size) = group.first, size > budget.wholeSizeMax,
                try !isWholeWithRoom(key, size: size)
            {
                try await take([readInParts(key, size: size, withOffset: withOffsets)])
            } else {
                try await take(dump(group.map(\.0), withOffsets: withOffsets))
            }
        }
    }

    /// The payload of such a type is usually much smaller than `size`.
    private func isWholeWithRoom(_ key: [UInt8], size: Int) throws -> Bool {
        try Self.wholeTypes.contains(types(of: [key])[0])
            && size <= connection.info("memory").freeBytes ?? .max
    }

    // MARK: Sizes

    /// In bytes, in the selected database.
    func sizes(of keys: [[UInt8]]) throws -> [Int] {
        // A sample of the elements could miss the large ones.
        let usages = try connection.ask(
            about: keys, { ["MEMORY", "USAGE", $0, "SAMPLES", 0] },
            receive: connection.receiveIfAllowed)
        guard usages.contains(nil) else { return usages.map { $0?.integerValue ?? 0 } }
        let types = Dictionary(zip(keys, try types(of: keys))) { first, _ in first }
        let lengths = try connection.ask(
            about: keys, { [Self.lengthCommands[types[$0] ?? ""] ?? "EXISTS", $0] },
            receive: connection.receiveIfAllowed)
        return zip(keys, lengths).map { key, length in
            (length?.integerValue ?? 0) * (types[key] == "string" ? 1 : Self.assumedElementSize)
        }
    }

    func types(of keys: [[UInt8]]) throws -> [String] {
        try connection.ask(
            about: keys, { ["TYPE", $0] }, receive: { try connection.receive("TYPE") }
        )
        .map { if case .simple(let type)? = $0 { type } else { "none" } }
    }

    // MARK: Whole values

    private var expiryCommand: String { hasRelativeTTLs ? "PTTL" : "PEXPIRETIME" }

    private func dump(_ keys: [[UInt8]], withOffsets: Bool) throws -> [Reading] {
        let reads = keys.map { [["DUMP", $0], [expiryCommand, $0]] as [[any StoredValue]] }
        guard withOffsets else {
            try connection.send(reads.flatMap(\.self) + [["TIME"]])
            let replies = try keys.map { _ in try ["DUMP", expiryCommand].map(connection.receive) }
            let time = try connection.receive("TIME")
            return try zip(keys, replies).map { key, replies in
                guard replies[0].bulkBytes == nil, replies[1] != .integer(-2) else {
                    return try reading(key, Self.decode(replies[0]), replies[1], time)
                }
                // It may have been created between the two commands.
                try connection.send([["DUMP", key], [expiryCommand, key]])
                let again = try ["DUMP", expiryCommand].map(connection.receive)
                return try reading(key, Self.decode(again[0]), again[1], time)
            }
        }
        // The replies to `INFO` would not fit the budget if there were one for each key.
        guard let replies = try atomically(reads.flatMap(\.self) + [["TIME"]]) else {
            throw connection.outage("a transaction was discarded")
        }
        let (time, info) = (replies[replies.count - 2], SourceInfo(replies[replies.count - 1]))
        return try keys.enumerated().map { index, key in
            var found = try reading(
                key, Self.decode(replies[2 * index]), replies[2 * index + 1], time)
            found.info = info
            return found
        }
    }

    /// The replies, and then that to `INFO replication`. Nil if a watched key has changed.
    private func atomically(_ commands: [[any StoredValue]]) throws -> [Reply]? {
        let all: [[any StoredValue]] = [["MULTI"]] + commands + [["INFO", "replication"]]
        try connection.send(all + [["EXEC"]])
        for words in all { _ = try connection.receive("\(words[0])") }
        guard case .array(let replies) = try connection.receive("EXEC") else { return nil }
        guard replies.count == all.count - 1, !replies.contains(where: \.isError) else {
            throw connection.outage("its keys cannot be read")
        }
        return replies
    }

    private static func decode(_ payload: Reply) -> Contents {
        // `reading` knows from the TTL whether the key exists.
        guard let bytes = payload.bulkBytes else { return .unsupported("key that DUMP omits") }
        do {
            return .value(SpooledValue(try DumpPayload.decode(bytes, sizeMax: .max)))
        } catch {
            if case .unsupported(let type) = error { return .unsupported(type) }
            return .unsupported("value in an unknown format (\(DumpPayload.format(of: bytes)))")
        }
    }

    private func reading(_ key: [UInt8], _ contents: Contents, _ expiry: Reply, _ time: Reply)
        throws -> Reading
    {
        let parts = time.elements.compactMap { $0.bulkText.flatMap { UInt64($0) } }
        guard parts.count == 2, let ttl = expiry.integerValue else {
            throw connection.outage("\(key.quoted) cannot be read")
        }
        let nowMs = parts[0] &* 1000 &+ parts[1] / 1000
        let expiryMs = UInt64(exactly: ttl).map { hasRelativeTTLs ? nowMs + $0 : $0 }
        // It may have expired since its value was read.
        return Reading(
            key: key, contents: ttl == -2 ? .absent : contents, expiryMs: expiryMs, nowMs: nowMs)
    }

    // MARK: Parts

    private func readInParts(_ key: [UInt8], size: Int, withOffset: Bool) async throws -> Reading {
        let before = withOffset ? try connection.info("replication") : nil
        if withOffset { try connection.call("WATCH", key) }
        let contents = try await readParts(key, size: size)
        if withOffset, let replies = try atomically([[expiryCommand, key], ["TIME"]]) {
            var found = try reading(key, contents, replies[0], replies[1])
            found.info = SourceInfo(replies[2])
            return found
        }
        var found = try reading(
            key, contents, connection.call(expiryCommand, key), connection.call("TIME"))
        (found.info, found.isExact) = (before, !withOffset)
        return found
    }

    private func readParts(_ key: [UInt8], size: Int) async throws -> Contents {
        let (type, partSize) = (try types(of: [key])[0], try connection.budget().pipelineSizeMax)
        guard !Self.wholeTypes.contains(type) else { return .noRoom }
        guard let command = Self.lengthCommands[type] else {
            return type == "none" ? .absent : .unsupported("module type \(type)")
        }
        let length = Int(try call([command, key]).number)
        let meanSize = max(1, size / max(length, 1))
        let value = try await CollectionReader(
            key: Key(key), partSize: partSize, partCountMax: min(1000, partSize / meanSize),
            repeatsElements: true, call: { try call($0) }
        ).readValue(ofType: type)
        if hasMemberTTLs, try await hasExpiringMembers(value, key: key) {
            return .unsupported(RDBContents.expiringSetName)
        }
        return value.last == nil ? .absent : .value(value)
    }

    private func hasExpiringMembers(_ value: SpooledValue, key: [UInt8]) async throws -> Bool {
        guard case .set = value.last else { return false }
        var expires = false
        try await value.forEachPart { part, _ in
            guard !expires, case .set(let members) = part else { return }
            let head: [any StoredValue] = ["SPEXPIRETIME", key, "MEMBERS", members.count]
            expires = try call(head + members).list.contains { try $0.number >= 0 }
        }
        return expires
    }

    private func call(_ words: [any StoredValue]) throws -> Response {
        let name = "\(words[0])"
        if name == "HPEXPIRETIME", !hasFieldTTLs {
            return .array(words.dropFirst(4).map { _ in .integer(-1) })
        }
        try connection.send([words])
        let reply = try connection.receiveAny()
        guard case .error(let text) = reply else { return Self.response(reply) }
        guard !["WRONGTYPE", "NOGROUP", "ERR no such key"].contains(where: text.hasPrefix) else {
            throw connection.outage("a large key was replaced while it was read")
        }
        throw connection.problem(text, of: name)
    }

    private static func response(_ reply: Reply) -> Response {
        if case .array(let items) = reply { return .array(items.map(response)) }
        if case .integer(let number) = reply { return .integer(number) }
        return reply.bulkBytes.map(Response.bytes) ?? .null
    }
}
