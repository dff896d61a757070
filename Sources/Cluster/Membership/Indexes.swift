internal import MartletEssentials

/// A secondary index as the topology stores it. Its schema is opaque here; `Query` reads it.
public struct IndexDefinition: Hashable, Sendable {
    /// Names its records. It is given when the index is created, and never again.
    public fileprivate(set) var id: UInt32 = 0
    /// Chosen by the proposer, which learns from it whether the index is its own.
    public let token: UInt64
    public let name: [UInt8]
    /// Whether it indexes documents, and not hashes.
    public let isJSON: Bool
    /// Of its keys, which are in database 0. At least one; an empty one stands for all keys.
    public let prefixes: [[UInt8]]
    /// Those of `FT.CREATE`, after the name.
    public let arguments: [[UInt8]]

    public init(
        token: UInt64, name: [UInt8], isJSON: Bool, prefixes: [[UInt8]], arguments: [[UInt8]]
    ) {
        (self.token, self.name, self.isJSON) = (token, name, isJSON)
        (self.prefixes, self.arguments) = (prefixes, arguments)
    }

    fileprivate var size: Int { (prefixes + arguments).reduce(name.count) { $0 + $1.count + 1 } }
}

/// The secondary indexes of a cluster.
///
/// Invariant: IDs ascend, none exceeds `lastID`, and names are distinct.
public struct Indexes: Hashable, Sendable {
    /// Each store of a key compares it with the prefixes of all.
    public static let countMax = 64
    /// Every node stores the whole topology at each change of it.
    private static let sizeMax = 256 << 10

    public private(set) var all: [IndexDefinition] = []
    public private(set) var lastID: UInt32 = 0

    public subscript(name: [UInt8]) -> IndexDefinition? { all.first { $0.name == name } }

    /// Why the index cannot be added; nil if it can.
    public func refusal(of definition: IndexDefinition) -> String? {
        if all.count >= Self.countMax { return "the limit is \(Self.countMax) indexes" }
        if lastID == .max - 1 { return "the cluster has run out of index numbers" }
        return all.reduce(definition.size) { $0 + $1.size } > Self.sizeMax
            ? "all index definitions together must not exceed \(Self.sizeMax) bytes" : nil
    }

    mutating func create(_ definition: IndexDefinition) throws(TopologyRefusal) {
        guard self[definition.name] == nil else { return }
        if let reason = refusal(of: definition) { throw .indexesInvalid(reason) }
        lastID += 1
        all.append(definition)
        all[all.count - 1].id = lastID
    }

    mutating func drop(_ ids: [UInt32]) { all.removeAll { ids.contains($0.id) } }
}

// On disk and on the wire, from feature level 5 on. Never reorder or reuse.
//
//     indexes     last ID (4), count (varint), the definitions
//     definition  ID (4), token (8), name, 1 for JSON or else 0 (1), count and prefixes, count and
//                 arguments
//
// Fixed-width numbers are big-endian. Counts are varints, and so is the size before each text.

extension Indexes {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendBigEndian(lastID)
        bytes.appendVarint(UInt64(all.count))
        for definition in all { definition.encode(into: &bytes) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        lastID = try reader.readBigEndian()
        guard 1..<UInt32.max ~= lastID else { throw .invalid("last ID of indexes") }
        for _ in 0..<(try reader.readCount(max: Self.countMax)) {
            let definition = try IndexDefinition(from: &reader)
            guard all.last?.id ?? 0 < definition.id, definition.id <= lastID,
                self[definition.name] == nil
            else { throw .invalid("index") }
            all.append(definition)
        }
    }
}

extension IndexDefinition {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendBigEndian(id)
        bytes.appendBigEndian(token)
        bytes.appendSized(name)
        bytes.append(isJSON ? 1 : 0)
        for list in [prefixes, arguments] {
            bytes.appendVarint(UInt64(list.count))
            for text in list { bytes.appendSized(text) }
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        func readList() throws(DecodingError) -> [[UInt8]] {
            var list: [[UInt8]] = []
            for _ in 0..<(try reader.readCount()) { list.append(try reader.readSized()) }
            return list
        }
        (id, token) = (try reader.readBigEndian(), try reader.readBigEndian())
        name = try reader.readSized()
        let kind = try reader.readByte()
        (isJSON, prefixes, arguments) = (kind == 1, try readList(), try readList())
        guard kind <= 1, !prefixes.isEmpty else { throw .invalid("index") }
    }
}
