internal import MartletClient
internal import MartletEssentials
internal import MartletObjects

/// Writes a collection that is too large for one `RESTORE`.
///
/// The first command replaces the key, and the last sets its TTL. A later command cannot always be
/// repeated by itself, so after a failure all of them are sent again from the first.
struct CollectionParts {
    typealias Words = [[UInt8]]

    /// Of the elements in one command, so that it does not hold a node's loop for long.
    private static let partSizeMax = 512 << 10
    /// What an element adds to a command beside its bytes, at most.
    private static let elementOverhead = 64
    /// Commands on one key run one after the other, and a pipeline must finish within the timeout.
    private static let pipelineCountMax = 200
    private static let pipelineSizeMax = 4 << 20

    private let key: [UInt8]
    private let partSizeMax: Int
    private var commands: [Words] = []
    /// The command that counts the elements, and what it must reply in the end.
    private var check = (name: "", count: 0)
    private let deadlineMs: UInt64?
    /// Whether a stream has entries with a repeated ID, which `XADD` cannot write.
    private var dropsEntries = false

    /// Nil if the value is a string, or if it or one of its elements is too large for the cluster.
    init?(_ value: Value, key: [UInt8], deadlineMs: UInt64?, limits: ServerLimits) {
        guard value.storedSize <= limits.collectionSizeMax else { return nil }
        self.key = key
        self.deadlineMs = deadlineMs
        partSizeMax = min(Self.partSizeMax, limits.commandSizeMax / 2)
        commands = [["DEL".storedBytes, key]]
        switch value {
        case .string: return nil
        case .list(let elements): add("RPUSH", elements.lazy.map { [$0] }, countedBy: "LLEN")
        case .set(let members): add("SADD", members.lazy.map { [$0] }, countedBy: "SCARD")
        case .sortedSet(let members):
            add("ZADD", members.lazy.map { [$0.score.storedBytes, $0.member] }, countedBy: "ZCARD")
        case .hash(let fields): add(fields)
        case .stream(let stream): add(stream)
        }
        guard commands.allSatisfy({ limits.accepts(.init(arguments: $0, keys: [key])) }) else {
            return nil
        }
    }

    /// Whether the parts of two attempts would add up, instead of overwriting each other.
    private var appends: Bool { check.name == "LLEN" || check.name == "XLEN" }

    func write(with client: Martlet, _ omissions: inout Omissions) async throws {
        try await client.insist(replacing: appends ? [key] : []) {
            var (pipeline, size) = (Pipeline(), 0)
            for (index, words) in commands.enumerated() {
                try pipeline.command(words: words, on: Key(key))
                size += words.reduce(0) { $0 + $1.count }
                let isFull = pipeline.count >= Self.pipelineCountMax || size >= Self.pipelineSizeMax
                guard isFull || index == 0 || index == commands.count - 1 else { continue }
                try Self.check(try await client.execute(pipeline))
                (pipeline, size) = (Pipeline(), 0)
            }
            try await verify(with: client)
            guard let deadlineMs else { return }
            _ = try await client.command("PEXPIREAT", Key(key), Self.text(deadlineMs))
        }
        if dropsEntries { omissions.note("entries that repeat an ID in a large stream", name: key) }
    }

    /// The first error decides: those after it may be its consequences.
    private static func check(_ responses: [Response]) throws {
        for case .error(let error) in responses { throw error }
    }

    /// A command of an earlier attempt may have arrived late.
    private func verify(with client: Martlet) async throws {
        guard !check.name.isEmpty else { return }
        let count = try await client.command(check.name, Key(key), isRead: true)
        guard count != .integer(Int64(check.count)) else { return }
        throw ClientError(
            .init(rawValue: "TRYAGAIN"), "'\(Key(key))' was changed during its import", .unknown)
    }

    private static func text(_ number: UInt64) -> [UInt8] {
        [UInt8](decimal: Int64(clamping: number))
    }

    private mutating func add(_ name: String, _ elements: some Collection<Words>, countedBy: String)
    {
        check = (countedBy, elements.count)
        var size = partSizeMax
        for element in elements {
            let added = element.reduce(Self.elementOverhead) { $0 + $1.count }
            if size + added > partSizeMax {
                commands.append([name.storedBytes, key])
                size = 0
            }
            commands[commands.count - 1] += element
            size += added
        }
    }

    private mutating func add(_ fields: [HashField]) {
        // It is not counted, because fields may expire meanwhile; `HSET` can be repeated anyway.
        add("HSET", fields.lazy.map { [$0.name, $0.value] }, countedBy: "")
        for field in fields {
            guard let deadlineMs = field.deadlineMs else { continue }
            add(["HPEXPIREAT", key, Self.text(deadlineMs), "FIELDS", 1, field.name])
        }
    }

    private mutating func add(_ words: [any StoredValue]) {
        commands.append(words.map(\.storedBytes))
    }

    /// `XCLAIM` cannot make a deleted entry pending, so those are restored with the groups.
    private mutating func add(_ stream: StreamValue) {
        let ids = Set(stream.entries.map(\.id))
        var groups = stream.groups
        for index in groups.indices { groups[index].pending.removeAll { ids.contains($0.id) } }
        commands = [
            Value.stream(StreamValue(groups: groups)).command(writing: key, deadlineMs: nil)
        ]
        for (index, entry) in stream.entries.enumerated()
        where index == 0 || stream.entries[index - 1].id != entry.id {
            commands.append(["XADD".storedBytes, key, "\(entry.id)".storedBytes] + entry.fields)
        }
        (check, dropsEntries) = (("XLEN", ids.count), ids.count < stream.entries.count)
        let metadata = stream.metadata
        add([
            "XSETID", key, "\(metadata.lastID)", "ENTRIESADDED", "\(metadata.entriesAdded)",
            "MAXDELETEDID", "\(min(metadata.maxDeletedID, metadata.lastID))",
        ])
        for group in stream.groups {
            for entry in group.pending where ids.contains(entry.id) {
                add([
                    "XCLAIM", key, group.state.name, entry.consumer, 0, "\(entry.id)", "TIME",
                    Self.text(entry.deliveredMs), "RETRYCOUNT", Self.text(entry.deliveryCount),
                    "FORCE", "JUSTID",
                ])
            }
        }
    }
}
