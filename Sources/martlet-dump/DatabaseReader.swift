internal import MartletClient
internal import MartletPlatform

/// Reads the keys of one database that match a pattern. It uses `SCAN`, whose cursor is a position
/// on the ring and stays valid through restarts and moves.
struct DatabaseReader: Sendable {
    static let firstCursor = "0".storedBytes
    private static let pageKeys = 500
    /// A page ends with the key that makes it larger.
    private static let pageBytes: Int64 = 8 << 20

    let client: Martlet
    let database: Int
    let pattern: String

    func hasKeys() async throws -> Bool {
        var cursor = Self.firstCursor
        repeat {
            let (next, names) = try await scan(from: cursor)
            guard names.isEmpty else { return true }
            cursor = next
        } while cursor != Self.firstCursor
        return false
    }

    func scan(from cursor: [UInt8]) async throws -> (next: [UInt8], [Key]) {
        // Not in a pipeline: only a single `SCAN` covers the whole cluster in cluster mode.
        let (next, names) = try await client.insist {
            try await client.command(
                "SCAN", cursor, "COUNT", Self.pageKeys, "MATCH", pattern, isRead: true)
        }.headAndList()
        return (next, names.map { Key($0) })
    }

    /// One group at least.
    func divide(_ names: [Key]) async throws -> [[Key]] {
        var pipeline = Pipeline()
        for name in names {
            try pipeline.command(words: ["MEMORY", "USAGE", name], on: name, isRead: true)
        }
        var groups: [[Key]] = [[]]
        var bytes: Int64 = 0
        for (name, response) in zip(names, try await client.insist(on: pipeline)) {
            if bytes >= Self.pageBytes {
                groups.append([])
                bytes = 0
            }
            groups[groups.count - 1].append(name)
            if case .integer(let size) = response { bytes += min(size, Self.pageBytes) }
        }
        return groups
    }

    /// Without those that have gone meanwhile.
    func read(_ names: [Key]) async throws -> [DumpedKey] {
        var pipeline = Pipeline()
        for name in names {
            try pipeline.command(words: ["DEXPORT", name], on: name, isRead: true)
        }
        return try zip(names, try await client.insist(on: pipeline)).compactMap { name, response in
            guard response != .null else { return nil }
            guard case .bytes(let record) = response,
                let key = try? DumpedKey(name: name.bytes, record: record, database: database)
            else {
                throw Failure.failed("'\(name)' cannot be read: does the node run a later release?")
            }
            return key
        }
    }
}

extension Response {
    /// What `SCAN` answers.
    fileprivate func headAndList() throws -> ([UInt8], [[UInt8]]) {
        let strange = Failure.failed("unexpected reply: is the server a Martlet node?")
        guard case .bytes(let head) = items?.first, let list = items?.last?.items else {
            throw strange
        }
        let values = try list.map { item in
            guard case .bytes(let value) = item else { throw strange }
            return value
        }
        return (head, values)
    }
}
