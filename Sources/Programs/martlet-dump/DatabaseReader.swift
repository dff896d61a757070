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

    /// The keys of one `SCAN` reply.
    private struct Page {
        var keys: [DumpedKey] = []
        var unreadGroups: [[Key]] = []
        /// Too large for `DEXPORT`.
        var large: [Key] = []
    }

    let client: Martlet
    let configuration: Martlet.Configuration
    let pattern: String
    let wholeSizeMax: Int

    var database: Int { configuration.database }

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
    func readAll(
        from start: [UInt8], _ take: ([DumpedKey], [UInt8]?) throws -> Void,
        takeLarge: (LargeKey) async throws -> Void
    ) async throws {
        let snapshots = SnapshotReader(client, configuration)
        var ahead: [(read: Task<Page, any Error>, next: [UInt8])] = []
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
            let (read, next) = ahead.removeFirst()
            var page = try await read.value
            while !page.unreadGroups.isEmpty {
                try take(page.keys, nil)
                try await readNextGroup(of: &page)
            }
            for name in page.large {
                do {
                    try await readLarge(
                        name, snapshots, take: { try take($0, nil) }, takeLarge: takeLarge)
                } catch let error as ClientError {
                    throw Failure.failed("'\(name)' cannot be read: \(error)")
                }
            }
            try take(page.keys, next)
        }
        if let failure { throw failure }
    }

    /// Reads those of the keys that exist, a few megabytes at a time.
    func read(
        _ names: [Key], take: ([DumpedKey]) async throws -> Void,
        takeLarge: (LargeKey) async throws -> Void
    ) async throws {
        var page = try await divide(names)
        while !page.unreadGroups.isEmpty {
            try await readNextGroup(of: &page)
            try await take(page.keys)
        }
        let snapshots = SnapshotReader(client, configuration)
        for name in page.large {
            try await readLarge(name, snapshots, take: take, takeLarge: takeLarge)
        }
    }

    /// A plain string goes to `takeLarge` only if its siblings together do not fit a reply.
    private func readLarge(
        _ name: Key, _ snapshots: SnapshotReader, take: ([DumpedKey]) async throws -> Void,
        takeLarge: (LargeKey) async throws -> Void
    ) async throws {
        guard let key = try await snapshots.read(name) else { return }
        guard key.isPlain else { return try await takeLarge(key) }
        let whole: DumpedKey?
        do {
            whole = try await readWhole(name)
        } catch let error as ClientError
            where error.code == .invalid && key.value.last?.isString == true
        {
            return try await takeLarge(key)
        }
        if let whole { try await take([whole]) }
    }

    /// Further groups are read in turn, which bounds the memory.
    private func readFirstGroup(of names: [Key]) async throws -> Page {
        var page = try await divide(names)
        try await readNextGroup(of: &page)
        return page
    }

    func scan(from cursor: [UInt8]) async throws -> (next: [UInt8], [Key]) {
        // Not in a pipeline: only a single `SCAN` covers the whole cluster in cluster mode.
        let response = try await client.insist {
            try await client.command(
                "SCAN", cursor, "COUNT", Self.pageKeys, "MATCH", pattern, isRead: true)
        }
        return try (response.item(0).bytes, response.item(1).list.map { Key(try $0.bytes) })
    }

    /// One group at least. The first, which is read ahead, has no key above `pageBytes`.
    private func divide(_ names: [Key]) async throws -> Page {
        var pipeline = Pipeline()
        for name in names {
            try pipeline.command(words: ["MEMORY", "USAGE", name], on: name, isRead: true)
        }
        var page = Page(unreadGroups: [[]])
        var bytes: Int64 = 0
        for (name, response) in zip(names, try await client.insist(on: pipeline)) {
            let size = response == .null ? 0 : try response.number
            guard size <= wholeSizeMax else {
                page.large.append(name)
                continue
            }
            if max(bytes, size) >= Self.pageBytes {
                page.unreadGroups.append([])
                bytes = 0
            }
            page.unreadGroups[page.unreadGroups.count - 1].append(name)
            bytes += min(size, Self.pageBytes)
        }
        return page
    }

    /// Replaces the page's keys. Those that the node's reply limit rejects are added to `large`.
    private func readNextGroup(of page: inout Page) async throws {
        let names = page.unreadGroups.removeFirst()
        var pipeline = Pipeline()
        for name in names {
            try pipeline.command(words: ["DEXPORT", name], on: name, isRead: true)
        }
        page.keys = []
        let responses = try await client.insist(on: pipeline, tolerating: .invalid)
        for (name, response) in zip(names, responses) {
            if response.error != nil {
                page.large.append(name)
            } else if let key = try decode(response, of: name) {
                page.keys.append(key)
            }
        }
    }

    private func readWhole(_ name: Key) async throws -> DumpedKey? {
        try await client.insist {
            try decode(await client.command("DEXPORT", name, on: name, isRead: true), of: name)
        }
    }

    /// Nil if the key was removed meanwhile.
    private func decode(_ response: Response, of name: Key) throws -> DumpedKey? {
        guard response != .null else { return nil }
        guard let key = try? DumpedKey(name: name.bytes, record: response.bytes, database: database)
        else {
            throw Failure.failed("'\(name)' cannot be read: does the node run a later release?")
        }
        return key
    }
}
