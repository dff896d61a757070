internal import Essentials
internal import Hashing
internal import Platform

// The format of a dump. On disk. Never reorder or reuse.
//
//     "martlet-dump", version (1) = 1; a reader refuses later ones
//     pages, each: size of its body, XXH3-64 of its body (8 each, big-endian), body
//     body: whether it is the last (1), id of the cluster, pattern, cursor, then keys up to its end
//     key: name, context, deadline (varint), count of siblings (varint), the siblings
//
// Texts and values stand behind their sizes (varint).

struct DumpedKey {
    var name: [UInt8]
    var context: [UInt8]
    /// In ms since 1970; 0 for none.
    var deadlineMs: UInt64
    /// One at least; the first is what `GET` shows.
    var siblings: [[UInt8]]
}

struct DumpPage {
    var isLast = false
    /// That it comes from.
    var cluster: [UInt8]
    /// Of the keys that the dump is about.
    var pattern: [UInt8]
    /// `SCAN` goes on here for all keys that neither this page nor an earlier one has.
    var cursor: [UInt8]
    var keys: [DumpedKey] = []
}

extension DumpPage {
    fileprivate var body: [UInt8] {
        var bytes: [UInt8] = [isLast ? 1 : 0]
        bytes.appendSized(cluster)
        bytes.appendSized(pattern)
        bytes.appendSized(cursor)
        for key in keys {
            bytes.appendSized(key.name)
            bytes.appendSized(key.context)
            bytes.appendVarint(key.deadlineMs)
            bytes.appendVarint(UInt64(key.siblings.count))
            for sibling in key.siblings { bytes.appendSized(sibling) }
        }
        return bytes
    }

    fileprivate init(body: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(body)
        isLast = try reader.readByte() == 1
        cluster = try reader.readSized(max: body.count)
        pattern = try reader.readSized(max: body.count)
        cursor = try reader.readSized(max: body.count)
        while !reader.isAtEnd {
            var key = DumpedKey(
                name: try reader.readSized(max: body.count),
                context: try reader.readSized(max: body.count),
                deadlineMs: try reader.readVarint(), siblings: [])
            for _ in 0..<(try reader.readCount(max: body.count)) {
                key.siblings.append(try reader.readSized(max: body.count))
            }
            keys.append(key)
        }
    }
}

/// Pages that are read or written one after the other.
struct DumpFile {
    private static let name = Array("martlet-dump".utf8)
    private static let head = name + [1]
    private static let pageHeadSize = 16
    /// A damaged size is not to take all memory.
    private static let bodySizeMax = 2 << 30

    private let file: SequentialFile
    /// Up to here it was found whole, or written.
    private var size = 0
    /// Of all pages that were read.
    private(set) var digest: UInt64 = 0

    init(_ path: String, for use: SequentialFile.Use) throws {
        file = try SequentialFile(path, for: use)
        let head = use == .creating ? [] : try file.read(Self.head.count)
        guard head == Self.head || head.isEmpty && use != .reading else {
            throw Failure.failed(
                head.starts(with: Self.name)
                    ? "\(path) was written by a later release" : "\(path) is no dump")
        }
        size = head.count
    }

    /// Nil at the end, and where the page is cut short or damaged.
    mutating func readIfWhole() throws -> DumpPage? {
        let head = try file.read(Self.pageHeadSize)
        guard head.count == Self.pageHeadSize else { return nil }
        var reader = ByteReader(head)
        let count = try reader.readBigEndian(UInt64.self)
        guard count <= Self.bodySizeMax else { return nil }
        let body = try file.read(Int(count))
        guard try reader.readBigEndian(UInt64.self) == xxh3(body),
            let page = try? DumpPage(body: body)
        else { return nil }
        size += head.count + body.count
        digest = digest &* 31 &+ xxh3(head)
        return page
    }

    mutating func read() throws -> DumpPage {
        if let page = try readIfWhole() { return page }
        throw Failure.failed(
            "the dump is cut short or damaged after byte \(size): 'export --resume' makes the rest")
    }

    /// Drops what follows the pages that were read.
    func dropRest() throws { try file.truncate(to: size) }

    mutating func append(_ page: DumpPage) throws {
        let body = page.body
        guard body.count <= Self.bodySizeMax else {
            throw Failure.failed("some keys have more than 2 GiB of siblings: merge them first")
        }
        var head = size == 0 ? Self.head : []
        head.appendBigEndian(UInt64(body.count))
        head.appendBigEndian(xxh3(body))
        try file.write(head)
        try file.write(body)
        size += head.count + body.count
        if page.isLast { try file.synchronize() }
    }
}
