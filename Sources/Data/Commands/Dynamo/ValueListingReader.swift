internal import MartletEssentials
public import MartletObjects
internal import MartletRDB
public import MartletRESP

/// Turns the items of a reply to `DDUMP`, in RESP2, into the parts of a value (see `ValueOutline`).
public struct ValueListingReader: Sendable {
    /// An item does not have the form that `ValueListing` describes.
    public struct InvalidItem: Error {}

    public let expiryMs: UInt64?
    private let type: [UInt8]
    private let start: Value?
    private let partSize: Int
    /// The items of the next part.
    private var held: [Reply] = []
    private var heldSize = 0
    private var string = SparseString()
    /// By the index of the group.
    private var pending: [Int: [PendingEntry]] = [:]
    private var entryCount: Int64 = 0

    public init(first: Reply, partSize: Int) throws {
        let fields = try Self.fields(of: first, count: 3)
        (type, expiryMs) = try (Self.bytes(fields[0]), Self.number(fields[1]))
        start =
            fields[2] == .null ? nil : try DumpPayload.decode(Self.bytes(fields[2]), sizeMax: .max)
        self.partSize = partSize
    }

    /// Whether it is a document or a string that is not paged, which the first item has whole.
    public var isPlain: Bool { start != nil && !hasType("stream") }

    /// Returns a part if this item has filled it.
    public mutating func add(_ item: Reply) throws -> Value? {
        if hasType("string") {
            try addRuns(Self.fields(of: item))
        } else if hasType("stream"), case .integer(let group) = try Self.fields(of: item).first {
            try pending[Int(group), default: []].append(Self.pendingEntry(item))
        } else {
            held.append(item)
            heldSize += item.extent.bytes + Value.elementOverhead
        }
        return heldSize >= partSize ? try takeHeld() : nil
    }

    /// The remaining parts.
    public mutating func finish() throws -> [Value] {
        let parts = held.isEmpty ? [] : [try takeHeld()]
        guard case .stream(var stream) = start else {
            return hasType("string") || isPlain ? [start ?? Value(string)] : parts
        }
        stream.groups = stream.groups.enumerated().map { $1.with(pending: pending[$0] ?? []) }
        stream.metadata.entriesAdded = max(stream.metadata.entriesAdded, entryCount)
        return parts + [.stream(stream)]
    }

    private func hasType(_ name: String) -> Bool { type.elementsEqual(name.utf8) }

    private mutating func addRuns(_ runs: [Reply]) throws {
        for index in stride(from: 1, to: runs.count, by: 2) {
            guard let offset = try Self.number(runs[index - 1]),
                string.count <= offset, offset < SparseString.sizeMax
            else { throw InvalidItem() }
            try string.append(Self.bytes(runs[index])[...], at: Int(offset))
        }
    }

    private mutating func takeHeld() throws -> Value {
        defer { (held, heldSize) = ([], 0) }
        if hasType("list") { return .list(try held.map(Self.bytes)) }
        if hasType("set") { return .set(try held.map(Self.bytes)) }
        if hasType("hash") { return .hash(try held.map(Self.field)) }
        if hasType("zset") { return .sortedSet(try held.map(Self.member)) }
        guard hasType("stream") else { throw InvalidItem() }
        let entries = try held.flatMap(Self.entries)
        entryCount += Int64(entries.count)
        return .stream(StreamValue(entries: entries))
    }

    // MARK: Items

    private static func field(_ item: Reply) throws -> HashField {
        let fields = try fields(of: item, count: 3)
        return try HashField(
            name: bytes(fields[0]), value: bytes(fields[1]), deadlineMs: number(fields[2]))
    }

    private static func member(_ item: Reply) throws -> ScoredMember {
        let fields = try fields(of: item, count: 2)
        guard let score = Double(String(decoding: try bytes(fields[1]), as: UTF8.self)),
            !score.isNaN
        else { throw InvalidItem() }
        return try ScoredMember(member: bytes(fields[0]), score: score)
    }

    private static func entries(_ item: Reply) throws -> [StreamEntry] {
        let all = try fields(of: item)
        return try all.dropFirst().map {
            try StreamEntry(id: streamID(all[0]), fields: fields(of: $0).map(bytes))
        }
    }

    private static func pendingEntry(_ item: Reply) throws -> PendingEntry {
        let fields = try fields(of: item, count: 5)
        return try PendingEntry(
            id: streamID(fields[1]), consumer: bytes(fields[2]),
            deliveredMs: number(fields[3]) ?? 0,
            deliveryCount: number(fields[4]) ?? 0)
    }

    private static func fields(of item: Reply, count: Int? = nil) throws -> [Reply] {
        guard case .array(let fields) = item, count ?? fields.count == fields.count else {
            throw InvalidItem()
        }
        return fields
    }

    private static func bytes(_ item: Reply) throws -> [UInt8] {
        guard case .bulk(let bytes) = item else { throw InvalidItem() }
        return bytes
    }

    /// Nil if it is negative.
    private static func number(_ item: Reply) throws -> UInt64? {
        guard case .integer(let number) = item else { throw InvalidItem() }
        return UInt64(exactly: number)
    }

    private static func streamID(_ item: Reply) throws -> StreamID {
        let bytes = try bytes(item)
        guard bytes.count == StreamID.size else { throw InvalidItem() }
        return StreamID(bytes: bytes[...])
    }
}
