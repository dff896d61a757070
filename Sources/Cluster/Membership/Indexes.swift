internal import MartletEssentials

/// A secondary index as the topology stores it. Its schema is opaque here; `Query` reads it.
public struct IndexDefinition: Hashable, Sendable {
    /// Names its records. No other definition ever gets it.
    public fileprivate(set) var id: UInt32 = 0
    /// Whether it was dropped, and only its records are still maintained.
    public fileprivate(set) var isRetired = false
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
/// Some programs drop and create their index at each start. So a dropped index is first *retired*:
/// clients no longer see it, but every write still updates it, and creating it again takes over its
/// records. The leader removes it after `retentionNs`.
///
/// Invariant: IDs ascend, none exceeds `lastID`, and names are distinct.
public struct Indexes: Hashable, Sendable {
    /// Each store of a key compares it with the prefixes of all.
    public static let countMax = 64
    /// Every node stores the whole topology at each change of it.
    private static let sizeMax = 256 << 10

    static let retentionNs: UInt64 = 10_000_000_000

    /// With the retired ones.
    public private(set) var maintained: [IndexDefinition] = []
    public private(set) var lastID: UInt32 = 0

    public var all: [IndexDefinition] { maintained.filter { !$0.isRetired } }
    var retired: [IndexDefinition] { maintained.filter(\.isRetired) }

    public subscript(name: [UInt8]) -> IndexDefinition? {
        maintained.first { $0.name == name && !$0.isRetired }
    }

    /// Why the index cannot be added; nil if it can.
    public func refusal(of definition: IndexDefinition) -> String? {
        lastID == .max - 1
            ? "the cluster has run out of index numbers" : Self.excess(of: all + [definition])
    }

    private static func excess(of definitions: [IndexDefinition]) -> String? {
        if definitions.count > countMax { return "the limit is \(countMax) indexes" }
        return definitions.reduce(0) { $0 + $1.size } > sizeMax
            ? "all index definitions together must not exceed \(sizeMax) bytes" : nil
    }

    mutating func create(_ definition: IndexDefinition) throws(TopologyRefusal) {
        var new = definition
        new.isRetired = false
        if let place = maintained.firstIndex(where: { $0.name == new.name }) {
            guard maintained[place].isRetired else { return }
            if maintained[place].arguments == new.arguments {
                new.id = maintained[place].id
                maintained[place] = new
                return
            }
            maintained.remove(at: place)
        }
        if let reason = refusal(of: new) { throw .indexesInvalid(reason) }
        lastID += 1
        new.id = lastID
        maintained.append(new)
        if Self.excess(of: maintained) != nil { maintained = all }
    }

    /// The token keeps a repeated proposal from retiring the index's successor.
    mutating func retire(_ id: UInt32, token: UInt64) {
        guard let place = maintained.firstIndex(where: { $0.id == id && $0.token == token })
        else { return }
        maintained[place].isRetired = true
    }

    mutating func drop(_ ids: [UInt32]) { maintained.removeAll { ids.contains($0.id) } }
}

// On disk and on the wire, from feature level 5 on. Never reorder or reuse.
//
//     indexes     last ID (4), count (varint), the definitions
//     definition  ID (4), token (8), name, flags (1), count and prefixes, count and arguments
//     flags       1 for JSON; 2 if it is retired, from feature level 6 on
//
// Fixed-width numbers are big-endian. Counts are varints, and so is the size before each text.

extension Indexes {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendBigEndian(lastID)
        bytes.appendVarint(UInt64(maintained.count))
        for definition in maintained { definition.encode(into: &bytes) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        lastID = try reader.readBigEndian()
        guard 1..<UInt32.max ~= lastID else { throw .invalid("last ID of indexes") }
        for _ in 0..<(try reader.readCount(max: Self.countMax)) {
            let definition = try IndexDefinition(from: &reader)
            guard maintained.last?.id ?? 0 < definition.id, definition.id <= lastID,
                !maintained.contains(where: { $0.name == definition.name })
            else { throw .invalid("index") }
            maintained.append(definition)
        }
    }
}

extension IndexDefinition {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendBigEndian(id)
        bytes.appendBigEndian(token)
        bytes.appendSized(name)
        bytes.append((isJSON ? 1 : 0) | (isRetired ? 2 : 0))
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
        let flags = try reader.readByte()
        (isJSON, isRetired) = (flags & 1 != 0, flags & 2 != 0)
        (prefixes, arguments) = (try readList(), try readList())
        guard flags <= 3, !prefixes.isEmpty else { throw .invalid("index") }
    }
}
