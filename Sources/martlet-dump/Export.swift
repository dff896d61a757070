internal import MartletClient
internal import MartletPlatform

/// Goes through all keys by `SCAN`, whose cursor is a position on the ring: it stays right through
/// restarts and moves.
struct Export {
    let client: Martlet
    let options: Options

    static let firstCursor = "0".storedBytes
    private static let pageKeys = 500
    /// A page ends with the key that makes it larger.
    private static let pageBytes: Int64 = 8 << 20

    func run(_ progress: inout Progress) async throws {
        // No file is left behind for a wrong address.
        let cluster = try await client.clusterID().storedBytes
        var file = try DumpFile(options.path, for: options.resumes ? .continuing : .creating)
        var page = DumpPage(
            cluster: cluster, pattern: options.pattern.storedBytes, cursor: Self.firstCursor)
        if options.resumes {
            while !page.isLast, let found = try file.readIfWhole() {
                guard found.pattern == page.pattern else {
                    throw Failure.failed(
                        "the dump was started with --match '\(Key(found.pattern))'")
                }
                guard found.cluster == cluster else {
                    throw Failure.failed("the dump was started on another cluster")
                }
                page = found
                progress.note(page)
            }
            if page.isLast { try file.expectEnd() } else { try file.dropRest() }
        }
        while !page.isLast {
            let (next, names) = try await scan(from: page.cursor)
            let groups = try await divide(names)
            for (index, group) in groups.enumerated() {
                page.keys = try await read(group)
                if index == groups.count - 1 {
                    (page.cursor, page.isLast) = (next, next == Self.firstCursor)
                }
                try file.append(page)
                progress.note(page)
            }
        }
    }

    func scan(from cursor: [UInt8]) async throws -> (next: [UInt8], [Key]) {
        // Not in a pipeline: only a single `SCAN` covers the whole cluster in cluster mode.
        let (next, names) = try await client.insist {
            try await client.command(
                "SCAN", cursor, "COUNT", Self.pageKeys, "MATCH", options.pattern, isRead: true)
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
                let key = try? DumpedKey(name: name.bytes, record: record)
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
