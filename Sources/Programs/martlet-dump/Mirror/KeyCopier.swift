internal import MartletClient
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB

/// Makes keys of a mirror's target what they are in the cluster now.
final class KeyCopier {
    /// A database, or nil for all, and a prefix.
    typealias Scope = (database: Int?, prefix: [UInt8])

    private let source: Databases
    private let target: MirrorTarget
    private let options: Options
    let spared: SparedKeys
    private(set) var copiedCount = 0
    private(set) var deletedCount = 0
    /// Whether the target lacks something that it cannot store.
    var isPartial = false

    init(from source: Databases, to target: MirrorTarget, _ options: Options, sparing: SparedKeys) {
        (self.source, self.target, self.options, spared) = (source, target, options, sparing)
    }

    private func reader(of database: Int) throws -> DatabaseReader {
        try source.reader(
            of: database, pattern: options.pattern, wholeSizeMax: options.wholeSizeMax)
    }

    /// Copies or deletes these keys.
    func copy(_ keys: [ChangedKey]) async throws {
        let wanted = Set(keys).filter {
            options.database ?? $0.database == $0.database
        }
        for (database, keys) in Dictionary(grouping: wanted, by: \.database) {
            try await copy(keys.map(\.key), in: database)
        }
    }

    /// Those in which only the target has keys, as after an import of just some databases.
    func unusedDatabases() async throws -> [Int] {
        var unused: [Int] = []
        for database in try target.databases().sorted() where database < source.count {
            let all = try source.reader(
                of: database, pattern: "*", wholeSizeMax: options.wholeSizeMax)
            if try await !all.hasKeys() { unused.append(database) }
        }
        return unused
    }

    /// Makes the target equal to the cluster within the scopes.
    func copyAll(_ scopes: [Scope], progress: () -> Void) async throws {
        (isPartial, spared.omissions) = (false, Omissions())
        for database in options.database.map({ [$0] }) ?? Array(0..<source.count) {
            let prefixes = scopes.filter { $0.database ?? database == database }.map(\.prefix)
            guard !prefixes.isEmpty else { continue }
            let isIncluded = { (key: Key) in prefixes.contains { key.bytes.starts(with: $0) } }
            // First, so that the target never needs memory for both.
            try await target.scan(database, matching: options.pattern) { names in
                try await deleteAbsent(
                    names.filter(isIncluded).filter(spared.mayBeStale), in: database)
                progress()
            }
            var cursor = DatabaseReader.firstCursor
            repeat {
                let (next, names) = try await reader(of: database).scan(from: cursor)
                try await copy(names.filter(isIncluded), in: database)
                progress()
                cursor = next
            } while cursor != DatabaseReader.firstCursor
        }
    }

    private func deleteAbsent(_ names: [Key], in database: Int) async throws {
        var pipeline = Pipeline()
        for name in names { try pipeline.command(words: ["EXISTS", name], on: name, isRead: true) }
        let responses = try await source.client(of: database).insist(on: pipeline)
        let absent = zip(names, responses).filter { $1 == .integer(0) }.map(\.0)
        try await delete(spared.deletable(among: absent, in: database, of: target), in: database)
    }

    private func delete(_ names: [Key], in database: Int) async throws {
        try await target.write(names.map { ["DEL".storedBytes, $0.bytes] }, in: database)
        deletedCount += names.count
    }

    private func copy(_ names: [Key], in database: Int) async throws {
        let names = names.filter(spared.allowsCopy)
        target.hasSoleCopies = target.hasSoleCopies || spared.sparesAny
        var absent = Set(names)
        try await reader(of: database).read(names) { keys in
            var writes: [MirrorTarget.Write] = []
            for key in keys {
                let whole = key.collection ?? key.siblings.first.map(Value.string)
                guard let value = whole?.live(nowMs: SystemClock.wallMs()) else { continue }
                let deadlineMs = key.deadlineMs > 0 ? key.deadlineMs : nil
                writes.append(try await replacement(key.name, SpooledValue(value), deadlineMs))
                absent.remove(Key(key.name))
            }
            try await target.write(writes, in: database)
            copiedCount += writes.count
        } takeLarge: { key in
            absent.remove(Key(key.name))
            try await target.write([replacement(key.name, key.value, key.deadlineMs)], in: database)
            copiedCount += 1
        }
        try await delete(Array(absent), in: database)
    }

    private func replacement(_ key: [UInt8], _ value: SpooledValue, _ deadlineMs: UInt64?)
        async throws -> MirrorTarget.Write
    {
        if value.outline.hasFieldExpiry, !target.version.hasFieldExpiry,
            !exchange(&isPartial, with: true)
        {
            RedisMirror.report(
                "warning: the target has no hash field expiry, so fields of "
                    + "'\(key.prefix(200).percentEncoded)' and of any other hash lose their TTLs")
        }
        return try await target.replacement(of: key, by: value, deadlineMs: deadlineMs)
    }
}
