internal import MartletCommands
internal import MartletFollowing
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB

/// The commands that give a key a value, whatever it had.
enum ValueWrite {
    case whole([[UInt8]])
    case parts(CollectionParts)

    /// Nil if the cluster cannot hold the value.
    init?(_ value: SpooledValue, key: [UInt8], expiryMs: UInt64?, _ limits: ServerLimits)
        async throws
    {
        if value.outline.partCount == 1, let whole = value.last, limits.fits(whole) {
            if !whole.hasParts || whole.storedSize <= Applier.wholeSizeMax && limits.unpacks(whole),
                case let words = whole.command(writing: key, deadlineMs: expiryMs),
                limits.accepts(.init(arguments: words, keys: [key]))
            {
                self = .whole(words)
                return
            }
        }
        let parts = try await CollectionParts(value, key: key, deadlineMs: expiryMs, limits: limits)
        guard let parts else { return nil }
        self = .parts(parts)
    }

    func forEachCommand(_ body: ([[UInt8]]) async throws -> Void) async throws {
        switch self {
        case .whole(let words): try await body(words)
        case .parts(let parts): try await parts.forEachCommand(body)
        }
    }
}

/// Loading a shard's snapshot.
extension Applier {
    private enum Item {
        case nothing, excluded
        case key(ValueWrite, database: UInt64)
        case library([UInt8])
        case refused(reason: String, name: [UInt8])
    }

    private static let chunkSize = 256 << 10
    private static let partSize = 4 << 20

    /// Checks the whole snapshot, so that the cluster changes only if all of it can be loaded.
    func surveySnapshot() async throws {
        var omissions = Omissions()
        try await forEachItem(skipping: 0) { item, _ in
            if case .refused(let reason, let name) = item { omissions.note(reason, name: name) }
        }
        try Self.requireNone(omissions, of: feed.shard.primary)
    }

    static func requireNone(_ refused: Omissions, of primary: SocketAddress) throws {
        guard refused.isPartial else { return }
        let lines = refused.lines.map { "  " + $0.dropFirst("Skipped ".count) }
        throw Failure.failed(
            "stopped before copying \(primary), whose data cannot all be migrated:\n"
                + lines.joined(separator: "\n")
                + "\nRun 'follow' again with --exclude to leave those keys out, or change them on "
                + "the source and use --resync")
    }

    func loadSnapshot(skipping doneCount: Int) async throws {
        try await forEachItem(skipping: doneCount) { item, index in
            switch item {
            case .nothing: return
            case .excluded: return feed.update { $0.excluded += 1 }
            case .refused(let reason, let name): try await writer.stop(reason, key: name, in: 0)
            case .library(let code):
                try await writer.committer.changeFunctions(
                    ["LOAD", "REPLACE"].map { Array($0.utf8) } + [code])
            case .key(.whole(let words), let database):
                feed.update { $0.keys += 1 }
                return try await writer.add(
                    .init(words, in: database, then: .init(.snapshot, part: index + 1)))
            case .key(let write, let database):
                // An interrupted key is written again from its first command, which replaces it.
                try await write.forEachCommand {
                    try await writer.add(
                        .init($0, in: database, then: .init(.snapshot, part: index)))
                }
                feed.update { $0.keys += 1 }
            }
            try await writer.add(.init(then: .init(.snapshot, part: index + 1)))
        }
    }

    private func forEachItem(skipping doneCount: Int, _ body: (Item, Int) async throws -> Void)
        async throws
    {
        let path = feed.snapshotPath(generation)
        guard let size = FileSystem.size(of: path) else {
            throw feed.spool.damage("the snapshot is missing")
        }
        let file = try SequentialFile(path, for: .reading)
        var input = RDBInput { try file.read(Self.chunkSize) }
        do {
            let sizeMax = max(limits.valueSizeMax, limits.collectionSizeMax)
            var reader = try RDBReader(&input, valueSizeMax: sizeMax)
            reader.acceptsSlotImports = true
            for index in 0... {
                let parts = SpooledValue()
                let sink = PartSink(partSize: Self.partSize, take: parts.append)
                guard let item = try reader.next(from: &input, sink: sink) else { return }
                if index.isMultiple(of: 256) {
                    feed.update { $0.snapshotPercent = input.offset * 100 / max(size, 1) }
                    // The other shards and the progress report share few threads with this loop.
                    await Task.yield()
                    try writer.checkGeneration()
                }
                guard index >= doneCount else { continue }
                try await body(interpret(item, after: parts, reader), index)
            }
        } catch let error as RDBError {
            throw Self.stop("the snapshot of \(feed.shard.primary): \(error)", key: nil, in: 0)
        }
    }

    private func interpret(_ item: RDBReader.Item, after parts: SpooledValue, _ reader: RDBReader)
        async throws -> Item
    {
        switch item {
        case .key(let key): return try await interpret(key, after: parts)
        case .unsupported(let kind, let name):
            if let code = reader.libraryCode { return .library(code) }
            // Neither is part of a value. The first report has named the module, or `BLESS`.
            let isIgnored = kind == "module data" || kind == RDBReader.noEviction
            return isIgnored ? .nothing : .refused(reason: kind, name: name)
        }
    }

    private func interpret(_ key: RDBKey, after parts: SpooledValue) async throws -> Item {
        guard selection.owns(key.name) else { return .nothing }
        guard !selection.excludes(key.name) else { return .excluded }
        guard key.database < KeySelection.databaseCount else {
            return .refused(reason: "key in database \(key.database)", name: key.name)
        }
        switch key.contents {
        case .empty: return .nothing
        case .unsupported(let type): return .refused(reason: type, name: key.name)
        case .tooLarge: return .refused(reason: Self.tooLarge, name: key.name)
        case .value(let last):
            try parts.append(last)
            let write = try await ValueWrite(parts, key: key.name, expiryMs: key.deadlineMs, limits)
            return write.map { .key($0, database: key.database) }
                ?? .refused(reason: Self.tooLarge, name: key.name)
        }
    }
}
