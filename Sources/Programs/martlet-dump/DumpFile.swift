internal import MartletEssentials
internal import MartletHashing
internal import MartletObjects
internal import MartletPlatform
internal import MartletRDB

// The format of a dump. On disk. Never reorder or reuse.
//
//     "martlet-dump", version (1) = 2 or 3; a reader refuses any other
//     pages, each: size of its body, XXH3-64 of its body (8 each, big-endian), body
//     body: whether it is the last (1), in version 3 the database (1) and whether the dump is
//         limited to it (1), id of the cluster, pattern, cursor, then keys up to its end
//     key: name, its record as `DEXPORT` answers it (Object+Coding, with versions of its own)
//     or a part of a collection, alone in its page: name, an empty record, index and number of
//         parts, expiry time or 0 (varints), what it lacks (1: `Gap`), a `DUMP` payload
//
// A list that a release before 0.6.0 left out has one part with an empty payload. A resumed export
// may abandon a key's parts, and repeat them from the first. Releases that know no parts reject the
// empty record.
//
// Version 2 is written for dumps of database 0 alone, so that earlier releases can read them.
//
// A file to be read may hold several dumps, one after the other, and may be compressed with gzip.
//
// Texts and values stand behind their sizes (varint).

struct DumpedKey {
    /// What a key in parts lacks.
    enum Gap: UInt8 {
        case nothing = 0
        /// Releases before 0.6.0 read the parts from different versions of the key.
        case concurrentWrites = 1
        case siblings = 2
    }

    struct Part {
        let index: Int
        let count: Int
        let gap: Gap

        var isLast: Bool { index == count - 1 }
    }

    /// Nil for a whole key. A part has neither record nor context.
    private(set) var part: Part?
    let name: [UInt8]
    let record: [UInt8]
    // The rest is derived from the record.
    let context: [UInt8]
    /// In ms since 1970; 0 for none.
    let deadlineMs: UInt64
    /// Of a string or a HyperLogLog; the first is what `GET` shows.
    let siblings: [[UInt8]]
    /// Any other value, also a sparse string.
    let collection: Value?

    init(name: [UInt8], record: [UInt8], database: Int) throws(DecodingError) {
        let object = try Object(decoding: record)
        self.name = name
        // A string stays readable by releases without collections, even if it replaced one.
        self.record = object.withoutReplacedCollections?.encoded() ?? record
        context = ContextToken.encode(object.sighting, of: name, database: UInt8(database))
        deadlineMs = object.deadlineMs ?? 0
        // As it was when it was read, which was before its deadline.
        let value = object.collectionType == nil ? nil : object.view(nowMs: 0)?.value
        if case .string? = value { collection = nil } else { collection = value }
        siblings = collection == nil ? object.siblings(nowMs: 0) : []
    }

    init(name: [UInt8], part: Part, deadlineMs: UInt64, elements: Value?) {
        (self.name, self.deadlineMs, collection) = (name, deadlineMs, elements)
        (record, context, siblings) = ([], [], [])
        self.part = part
    }

    var valueSize: Int { collection?.size ?? siblings.reduce(0) { $0 + $1.count } }
}

struct DumpPage {
    var isLast = false
    /// Of its keys and its cursor. Databases are dumped in ascending order.
    var database = 0
    /// Whether the export was told to take only this database; false in version 2.
    var isOnlyDatabase = false
    /// That it comes from.
    var cluster: [UInt8]
    /// Of the keys that the dump is about.
    var pattern: [UInt8]
    /// `SCAN` goes on here for all keys that neither this page nor an earlier one has. Empty if
    /// the database is complete and another follows.
    var cursor: [UInt8]
    var keys: [DumpedKey] = []
}

extension DumpPage {
    fileprivate func body(hasDatabases: Bool) -> [UInt8] {
        invariant(hasDatabases || database == 0, "the dump's version has no other databases")
        var bytes: [UInt8] = [isLast ? 1 : 0]
        if hasDatabases { bytes += [UInt8(database), isOnlyDatabase ? 1 : 0] }
        bytes.appendSized(cluster)
        bytes.appendSized(pattern)
        bytes.appendSized(cursor)
        for key in keys {
            bytes.appendSized(key.name)
            bytes.appendSized(key.record)
            guard let part = key.part else { continue }
            bytes.appendVarint(UInt64(part.index))
            bytes.appendVarint(UInt64(part.count))
            bytes.appendVarint(key.deadlineMs)
            bytes.append(part.gap.rawValue)
            bytes.appendSized(key.collection.map(DumpPayload.encode) ?? [])
        }
        return bytes
    }

    fileprivate init(body: [UInt8], hasDatabases: Bool) throws {
        var reader = ByteReader(body)
        isLast = try reader.readByte() == 1
        if hasDatabases {
            database = Int(try reader.readByte())
            isOnlyDatabase = try reader.readByte() == 1
        }
        guard database < Databases.countMax else { throw DecodingError.invalid("database") }
        cluster = try reader.readSized(max: body.count)
        pattern = try reader.readSized(max: body.count)
        cursor = try reader.readSized(max: body.count)
        while !reader.isAtEnd {
            let name = try reader.readSized(max: body.count)
            let record = try reader.readSized(max: body.count)
            guard record.isEmpty else {
                keys.append(try DumpedKey(name: name, record: record, database: database))
                continue
            }
            let (index, count) = (try reader.readVarint(), try reader.readVarint())
            let deadlineMs = try reader.readVarint()
            guard let gap = DumpedKey.Gap(rawValue: try reader.readByte()) else {
                throw DecodingError.invalid("part")
            }
            let part = DumpedKey.Part(
                index: Int(clamping: index), count: Int(clamping: count), gap: gap)
            let payload = try reader.readSized(max: body.count)
            let elements = payload.isEmpty ? nil : try DumpPayload.decode(payload, sizeMax: .max)
            guard keys.isEmpty, reader.isAtEnd else { throw DecodingError.invalid("part") }
            keys = [DumpedKey(name: name, part: part, deadlineMs: deadlineMs, elements: elements)]
        }
    }
}

/// Pages that are read or written one after the other.
struct DumpFile {
    private static let name = Array("martlet-dump".utf8)
    private static let headSize = name.count + 1
    private static let pageHeadSize = 16
    /// A damaged size is not to take all memory.
    private static let bodySizeMax = 2 << 30

    private let path: String
    private let file: SequentialFile
    private var input: DumpInput
    /// Whether the latest page was the last of its dump.
    private var isAtDumpEnd = false
    /// Up to here it was found whole, or written; counted after decompression.
    private var size = 0
    /// Of all pages that were read.
    private(set) var digest: UInt64 = 0
    /// Whether the current dump has version 3.
    private(set) var hasDatabases = false

    private static func head(hasDatabases: Bool) -> [UInt8] { name + [hasDatabases ? 3 : 2] }

    /// Chooses version 3, unless the file has its head already.
    mutating func allowDatabases() { if size == 0 { hasDatabases = true } }

    init(_ path: String, for use: SequentialFile.Use) throws {
        let input =
            use == .reading
            ? try DumpInput(reading: path) : DumpInput(try SequentialFile(path, for: use))
        try self.init(path, input: input, for: use)
    }

    init(_ path: String, input opened: DumpInput, for use: SequentialFile.Use) throws {
        self.path = path == SequentialFile.standardPath ? "the input" : path
        file = opened.file
        input = opened
        guard use != .creating else { return }
        let head = try input.read(Self.headSize)
        if use == .continuing {
            guard !head.isEmpty else { return }
            guard !head.starts(with: DumpInput.gzipMagic) else {
                throw Failure.failed("\(path) is compressed: decompress it to resume the export")
            }
        }
        try begin(with: head)
    }

    private mutating func begin(with head: [UInt8]) throws {
        hasDatabases = head == Self.head(hasDatabases: true)
        guard head == Self.head(hasDatabases: hasDatabases) else {
            if !head.isEmpty, Self.name.starts(with: head) { throw cutShort }
            if head.starts(with: Self.name) {
                throw Failure.failed("\(path) was written by a later release")
            }
            throw Failure.failed(
                size == 0
                    ? "\(path) is not a dump"
                    : "\(path) has trailing data that is not a dump after byte \(size)")
        }
        size += head.count
    }

    private var cutShort: Failure {
        .failed(
            "the dump is truncated or corrupt after byte \(size): run 'export --resume'")
    }

    /// Nil at the end, and where the page is cut short or damaged.
    mutating func readIfWhole() throws -> DumpPage? {
        let head = try input.read(Self.pageHeadSize)
        guard head.count == Self.pageHeadSize else { return nil }
        var reader = ByteReader(head)
        let count = try reader.readBigEndian(UInt64.self)
        guard count <= Self.bodySizeMax else { return nil }
        let body = try input.read(Int(count))
        guard try reader.readBigEndian(UInt64.self) == xxh3(body) else { return nil }
        // It is as it was written, so it must not be dropped as damaged.
        guard let page = try? DumpPage(body: body, hasDatabases: hasDatabases) else {
            throw Failure.failed("the dump contains keys written by a later release")
        }
        size += head.count + body.count
        digest = digest &* 31 &+ xxh3(head)
        isAtDumpEnd = page.isLast
        return page
    }

    /// The next page of this dump or of the one behind it. Nil only where the input ends exactly
    /// at the end of a dump.
    mutating func read() throws -> DumpPage? {
        if isAtDumpEnd {
            input.expectDump()
            let head = try input.read(Self.headSize)
            guard !head.isEmpty else { return nil }
            try begin(with: head)
        }
        guard let page = try readIfWhole() else { throw cutShort }
        return page
    }

    /// Throws if anything follows the pages that were read.
    mutating func expectEnd() throws {
        guard try !input.read(1).isEmpty else { return }
        throw Failure.failed("\(path) has more data after a complete dump: nothing to resume")
    }

    /// Drops what follows the pages that were read.
    func dropRest() throws { try file.truncate(to: size) }

    mutating func append(_ page: DumpPage) throws {
        let body = page.body(hasDatabases: hasDatabases)
        guard body.count <= Self.bodySizeMax else {
            throw Failure.failed("some keys have more than 2 GiB of siblings: merge them first")
        }
        var head = size == 0 ? Self.head(hasDatabases: hasDatabases) : []
        head.appendBigEndian(UInt64(body.count))
        head.appendBigEndian(xxh3(body))
        try file.write(head)
        try file.write(body)
        size += head.count + body.count
        if page.isLast { try file.synchronize() }
    }
}
