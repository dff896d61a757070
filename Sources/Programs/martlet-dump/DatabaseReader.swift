internal import MartletClient
internal import MartletPlatform

/// Reads the keys of one database that match a pattern. It uses `SCAN`, whose cursor is a position
/// on the ring and stays valid through restarts and moves.
struct DatabaseReader: Sendable {
    static let firstCursor = "0".storedBytes
    private static let pageKeys = 500
    /// A page ends with the key that makes it larger.
    private static let pageBytes: Int64 = 8 << 20
    private static let pagesAheadMax = 6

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

    /// Reads all keys from a cursor on, and passes them to `take` in order. Several pages are read
    /// at once, so all nodes work while the file is written.
    ///
    /// - Parameter take: also gets the cursor after the keys, unless more keys precede that.
    func readAll(from start: [UInt8], _ take: ([DumpedKey], [UInt8]?) throws -> Void) async throws {
        var ahead: [(read: Task<([DumpedKey], rest: [[Key]]), any Error>, next: [UInt8])] = []
        defer { for page in ahead { page.read.cancel() } }
        var (cursor, failure): ([UInt8]?, (any Error)?) = (start, nil)
        while cursor != nil || !ahead.isEmpty {
            if let from = cursor.take() {
                do {
                    let (next, names) = try await scan(from: from)
                    ahead.append((Task { try await readFirstGroup(of: names) }, next))
                    if next != Self.firstCursor { cursor = next }
                } catch {
                    // The pages before it are written first, so that a resumed run starts here.
                    failure = error
                }
                if cursor != nil, ahead.count < Self.pagesAheadMax { continue }
            }
            guard !ahead.isEmpty else { break }
            let page = ahead.removeFirst()
            var (keys, rest) = try await page.read.value
            while !rest.isEmpty {
                try take(keys, nil)
                keys = try await read(rest.removeFirst())
            }
            try take(keys, page.next)
        }
        if let failure { throw failure }
    }

    /// Further groups are read in turn, which bounds the memory.
    private func readFirstGroup(of names: [Key]) async throws -> ([DumpedKey], rest: [[Key]]) {
        let groups = try await divide(names)
        return (try await read(groups[0]), Array(groups.dropFirst()))
    }

    private func scan(from cursor: [UInt8]) async throws -> (next: [UInt8], [Key]) {
        // Not in a pipeline: only a single `SCAN` covers the whole cluster in cluster mode.
        let (next, names) = try await client.insist {
            try await client.command(
                "SCAN", cursor, "COUNT", Self.pageKeys, "MATCH", pattern, isRead: true)
        }.headAndList()
        return (next, names.map { Key($0) })
    }

    /// One group at least.
    private func divide(_ names: [Key]) async throws -> [[Key]] {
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
    private func read(_ names: [Key]) async throws -> [DumpedKey] {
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
