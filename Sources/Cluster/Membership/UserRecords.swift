internal import MartletEssentials

/// One ACL user as the topology stores it. The definition is opaque here; `AccessControl` reads it.
public struct UserRecord: Hashable, Sendable {
    public static let nameSizeMax = 256
    /// Room for several hundred key patterns.
    public static let definitionSizeMax = 16 << 10

    public let name: [UInt8]
    public let definition: [UInt8]
    /// The revision that created the user. It tells a user from a deleted one of the same name.
    public let created: UInt64
    /// The revision that last changed the user.
    public let revision: UInt64
}

/// A compare-and-set of one user's definition.
public struct UserUpdate: Hashable, Sendable {
    public let name: [UInt8]
    public let definition: [UInt8]
    /// The revision of the record that the definition was derived from; 0 if there was none.
    public let base: UInt64

    public init(name: [UInt8], definition: [UInt8], base: UInt64) {
        self.name = name
        self.definition = definition
        self.base = base
    }
}

/// The ACL users of a cluster.
///
/// Invariant: records are in ascending order of name, and no revision exceeds `lastRevision`.
public struct UserRecords: Hashable, Sendable {
    /// Every node stores the whole topology at each change of it, so its size has to stay small.
    public static let countMax = 1000
    public static let sizeMax = 512 << 10

    public private(set) var all: [UserRecord] = []
    /// Not the epoch, which starts again when a backup is restored into a new cluster.
    private var lastRevision: UInt64 = 0

    public init() {}

    public subscript(name: [UInt8]) -> UserRecord? { index(of: name).map { all[$0] } }

    /// The index of a user in `all`.
    public func index(of name: [UInt8]) -> Int? {
        let index = insertionIndex(of: name)
        return index < all.count && all[index].name == name ? index : nil
    }

    /// Does nothing if the user has changed since the update's base. The proposer learns the
    /// current topology from the response, sees that its definition is not there, and retries.
    public mutating func apply(_ update: UserUpdate) {
        let old = self[update.name]
        guard old?.revision ?? 0 == update.base, old?.definition != update.definition else {
            return
        }
        lastRevision += 1
        let record = UserRecord(
            name: update.name, definition: update.definition,
            created: old?.created ?? lastRevision, revision: lastRevision)
        let index = insertionIndex(of: update.name)
        if old == nil { all.insert(record, at: index) } else { all[index] = record }
    }

    public mutating func remove(_ names: [[UInt8]]) {
        for name in names {
            if let index = index(of: name) { all.remove(at: index) }
        }
    }

    /// The first limit that is exceeded, in words.
    public var defect: String? {
        if all.count > Self.countMax { return "a cluster can have at most \(Self.countMax) users" }
        if all.contains(where: { $0.name.count > UserRecord.nameSizeMax }) {
            return "a user name must not exceed \(UserRecord.nameSizeMax) bytes"
        }
        if all.contains(where: { $0.definition.count > UserRecord.definitionSizeMax }) {
            return "a user's rules must not exceed \(UserRecord.definitionSizeMax) bytes"
        }
        let size = all.reduce(0) { $0 + $1.name.count + $1.definition.count }
        return size > Self.sizeMax
            ? "the rules of all users together must not exceed \(Self.sizeMax) bytes" : nil
    }

    private func insertionIndex(of name: [UInt8]) -> Int {
        var (low, high) = (0, all.count)
        while low < high {
            let middle = (low + high) / 2
            if all[middle].name.lexicographicallyPrecedes(name) {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low
    }
}

// The formats of users and of an update. On disk and on the wire. Never reorder or reuse.
//
//     users    last revision (varint), count (varint), then for each, ascending by name:
//              name and definition (varint size and bytes each), created and revision (2 varints)
//     update   name and definition (varint size and bytes each), base revision (varint)

extension UserRecords {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendVarint(lastRevision)
        bytes.appendVarint(UInt64(all.count))
        for record in all {
            bytes.appendSized(record.name)
            bytes.appendSized(record.definition)
            bytes.appendVarint(record.created)
            bytes.appendVarint(record.revision)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        lastRevision = try reader.readVarint()
        guard lastRevision < 1 << 62 else { throw .invalid("revision of users") }
        for _ in 0..<(try reader.readCount(max: Self.countMax)) {
            let record = UserRecord(
                name: try reader.readSized(max: UserRecord.nameSizeMax),
                definition: try reader.readSized(max: UserRecord.definitionSizeMax),
                created: try reader.readVarint(), revision: try reader.readVarint())
            guard all.last?.name.lexicographicallyPrecedes(record.name) ?? true,
                0 < record.created, record.created <= record.revision,
                record.revision <= lastRevision
            else { throw .invalid("user") }
            all.append(record)
        }
        if let defect { throw .invalid(defect) }
    }
}

extension UserUpdate {
    func encode(into bytes: inout [UInt8]) {
        bytes.appendSized(name)
        bytes.appendSized(definition)
        bytes.appendVarint(base)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        name = try reader.readSized(max: UserRecord.nameSizeMax)
        definition = try reader.readSized(max: UserRecord.definitionSizeMax)
        base = try reader.readVarint()
    }
}
