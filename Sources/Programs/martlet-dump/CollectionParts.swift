internal import MartletClient
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB

/// Writes a collection or a string that is too large for one command.
///
/// The first command replaces the key, and the last sets its TTL. If a command fails that cannot be
/// repeated by itself, all of them are sent again from the first.
struct CollectionParts {
    typealias Words = [[UInt8]]

    /// Of the elements in one command, so that it does not hold a node's loop for long.
    private static let partSizeMax = 512 << 10
    /// Counted for each element beside its bytes, which allows about a thousand in a command.
    private static let elementOverhead = 512
    /// Commands on one key run one after the other, and a pipeline must finish within the timeout.
    private static let pipelineCountMax = 200

    private let value: SpooledValue
    private let last: Value
    private let key: [UInt8]
    private let deadlineMs: UInt64?
    private let shiftsFieldExpiry: Bool
    private let partSizeMax: Int
    /// A stream's groups, and the IDs that are pending in them although the entries were deleted.
    private var groups: [StreamValue.Group] = []
    private var deletedIDs: Set<StreamID> = []
    /// Whether a stream has entries with a repeated ID, which `XADD` cannot write.
    private var dropsEntries = false

    /// Nil for a document, or if the value or one of its elements is too large for the cluster.
    ///
    /// - Parameter shiftsFieldExpiry: see `DeferredExpiry`.
    init?(
        _ value: SpooledValue, key: [UInt8], deadlineMs: UInt64?, shiftsFieldExpiry: Bool = false,
        limits: ServerLimits
    ) async throws {
        guard let last = value.last,
            last.isString ? (1...limits.stringSizeMax).contains(last.length) : last.hasParts
        else { return nil }
        (self.value, self.last, self.key) = (value, last, key)
        (self.deadlineMs, self.shiftsFieldExpiry) = (deadlineMs, shiftsFieldExpiry)
        partSizeMax = min(Self.partSizeMax, limits.commandSizeMax / 2)
        if case .stream(let stream) = last { groups = stream.groups }
        deletedIDs = Set(groups.lazy.flatMap(\.pending).map(\.id))
        let accepts = { limits.accepts(.init(arguments: $0, keys: [key])) }
        var (storedSize, fits) = (0, true)
        try await value.forEachPart { part, _ in
            storedSize += part.storedSize
            fits = fits && commands(adding: part).allSatisfy(accepts)
            guard case .stream(let stream) = part else { return }
            deletedIDs.subtract(stream.entries.lazy.map(\.id))
            dropsEntries = dropsEntries || part.length < stream.entries.count
        }
        guard fits, storedSize <= limits.collectionSizeMax, accepts(replacement) else { return nil }
    }

    /// Whether the parts of two attempts would add up, instead of overwriting each other.
    private var appends: Bool { if case .list = last { true } else { last.isStream } }

    func write(with client: Martlet, _ progress: inout Progress) async throws {
        do {
            try await client.insist(replacing: appends ? [key] : []) {
                try await send([replacement], with: client)
                try await value.forEachPart { part, index in
                    try await send(commands(adding: part), with: client)
                    progress.printIfDue(
                        ", and part \(index + 1) of \(value.outline.partCount) of a collection")
                }
                try await send(closingCommands, with: client)
                try await verify(with: client)
                guard let deadlineMs else { return }
                try await send([words("PEXPIREAT", Self.text(deadlineMs))], with: client)
            }
        } catch let error as ClientError {
            throw Failure.failed("'\(Key(key))' may be incomplete: \(error)")
        }
        guard dropsEntries else { return }
        progress.omissions.note("entries that repeat an ID in a large stream", name: key)
    }

    /// The same commands, for a caller that runs each of them exactly once.
    func forEachCommand(_ body: (Words) async throws -> Void) async throws {
        try await body(replacement)
        try await value.forEachPart { part, _ in
            for words in commands(adding: part) { try await body(words) }
        }
        for words in closingCommands { try await body(words) }
        if let deadlineMs { try await body(words("PEXPIREAT", Self.text(deadlineMs))) }
    }

    /// Only small commands are pipelined.
    private func send(_ commands: some Sequence<Words>, with client: Martlet) async throws {
        var (batch, size) = ([Words](), 0)
        for words in commands {
            batch.append(words)
            size += words.reduce(0) { $0 + $1.count + Self.elementOverhead }
            guard batch.count >= Self.pipelineCountMax || size >= partSizeMax / 2 else { continue }
            try await send(pipeline: batch[...], with: client)
            (batch, size) = ([], 0)
        }
        if !batch.isEmpty { try await send(pipeline: batch[...], with: client) }
    }

    /// Retries from the first command that failed, unless that could repeat or reorder elements.
    private func send(pipeline commands: ArraySlice<Words>, with client: Martlet) async throws {
        var rest = commands
        let failure: ClientError? = try await client.insist {
            var pipeline = Pipeline()
            for words in rest { try pipeline.command(words: words, on: Key(key)) }
            let results: ArraySlice<ClientError?>
            do {
                results = try await client.execute(pipeline).map(\.error).drop { $0 == nil }
            } catch let error as ClientError {
                results = rest.map { _ in error }[...]
            }
            let errors = results.compactMap { $0 }
            guard let error = errors.first(where: { $0.outcome == .unknown }) ?? errors.first
            else { return nil }
            guard !appends || results.allSatisfy({ $0?.outcome == .notDone }) else { return error }
            rest = rest.suffix(results.count)
            throw error
        }
        if let failure { throw failure }
    }

    /// A command of an earlier attempt may have arrived late. Fields that expire are not counted.
    private func verify(with client: Martlet) async throws {
        guard !value.outline.hasFieldExpiry else { return }
        let length = try await client.insist {
            try await client.command(last.lengthCommand, Key(key), isRead: true).number
        }
        guard length != value.length else { return }
        throw ClientError(
            .init(rawValue: "TRYAGAIN"),
            "it has \(length) elements instead of \(value.length): was it changed meanwhile?",
            .unknown)
    }

    // MARK: Commands

    private static func text(_ number: UInt64) -> [UInt8] {
        [UInt8](decimal: Int64(clamping: number))
    }

    private func words(_ name: String, _ arguments: any StoredValue...) -> Words {
        [name.storedBytes, key] + arguments.map(\.storedBytes)
    }

    /// `XCLAIM` cannot make a deleted entry pending, so those are restored with the groups.
    private var replacement: Words {
        guard last.isStream else { return words("DEL") }
        let groups = groups.map {
            StreamValue.Group(
                $0.state, consumers: $0.consumers,
                pending: $0.pending.filter { deletedIDs.contains($0.id) })
        }
        return Value.stream(StreamValue(groups: groups)).command(writing: key, deadlineMs: nil)
    }

    private func commands(adding part: Value) -> [Words] {
        switch part {
        case .document: return []
        case .string, .sparseString: return commands(writing: part.sparse?.pages ?? [])
        case .list(let elements): return commands("RPUSH", elements.lazy.map { [$0] })
        case .set(let members): return commands("SADD", members.lazy.map { [$0] })
        case .sortedSet(let members):
            return commands("ZADD", members.lazy.map { [$0.score.storedBytes, $0.member] })
        case .hash(let fields):
            let expiries = fields.compactMap { field in
                field.deadlineMs.map {
                    let time = Self.text(shiftsFieldExpiry ? DeferredExpiry.shifted($0) : $0)
                    return words("HPEXPIREAT", time, "FIELDS", 1, field.name)
                }
            }
            return commands("HSET", fields.lazy.map { [$0.name, $0.value] }) + expiries
        case .stream(let stream):
            return stream.distinctEntries.map { words("XADD", "\($0.id)") + $0.fields }
        }
    }

    private func commands(_ name: String, _ elements: some Sequence<Words>) -> [Words] {
        var (commands, size) = ([Words](), partSizeMax)
        for element in elements {
            let added = element.reduce(Self.elementOverhead) { $0 + $1.count }
            if size + added > partSizeMax {
                commands.append(words(name))
                size = 0
            }
            commands[commands.count - 1] += element
            size += added
        }
        return commands
    }

    /// One command for each run of consecutive pages.
    private func commands(writing pages: [SparseString.Page]) -> [Words] {
        var (commands, end) = ([Words](), 0)
        for page in pages {
            if page.offset != end || commands.last?[3].count ?? .max >= partSizeMax {
                commands.append(words("SETRANGE", page.offset, ""))
            }
            commands[commands.count - 1][3] += page.bytes
            end = page.end
        }
        return commands
    }

    /// A stream's metadata and pending entries.
    private var closingCommands: [Words] {
        guard case .stream(let stream) = last else { return [] }
        let metadata = stream.metadata
        let setID = words(
            "XSETID", "\(metadata.lastID)", "ENTRIESADDED", "\(metadata.entriesAdded)",
            "MAXDELETEDID", "\(min(metadata.maxDeletedID, metadata.lastID))")
        let claims = groups.flatMap { group in
            group.pending.filter { !deletedIDs.contains($0.id) }.map {
                words(
                    "XCLAIM", group.state.name, $0.consumer, 0, "\($0.id)", "TIME",
                    Self.text($0.deliveredMs), "RETRYCOUNT", Self.text($0.deliveryCount), "FORCE",
                    "JUSTID")
            }
        }
        return [setID] + claims
    }
}
