/// The whole contents of a key without causality: what `DUMP`, `RENAME` and RDB files carry.
///
/// A HyperLogLog is a string here, as in Redis.
public enum Value: Sendable, Equatable {
    case string([UInt8])
    /// A string that may be too long to hold with its zeros.
    case sparseString(SparseString)
    /// In insertion order.
    case hash([HashField])
    case set([[UInt8]])
    case sortedSet([ScoredMember])
    case list([[UInt8]])
    case stream(StreamValue)
    case document(DocumentValue)

    /// What an element counts towards `storedSize` besides its bytes.
    public static let elementOverhead = CellTable.entryOverhead
}

/// One field of a hash.
public struct HashField: Sendable, Equatable {
    public var name: [UInt8]
    public var value: [UInt8]
    /// Milliseconds since 1970; nil for a field that does not expire.
    public var deadlineMs: UInt64?

    public init(name: [UInt8], value: [UInt8], deadlineMs: UInt64? = nil) {
        self.name = name
        self.value = value
        self.deadlineMs = deadlineMs
    }
}

/// One member of a sorted set, ordered by score and then by its bytes. A score is never NaN.
public struct ScoredMember: Sendable, Comparable {
    public var member: [UInt8]
    public var score: Double

    public init(member: [UInt8], score: Double) {
        self.member = member
        self.score = score
    }

    public static func < (left: ScoredMember, right: ScoredMember) -> Bool {
        guard left.score == right.score else { return left.score < right.score }
        return left.member.lexicographicallyPrecedes(right.member)
    }
}

/// The CRDT that a group of cells forms. The raw values are on disk and on the wire.
public enum CollectionType: UInt8, Sendable, CaseIterable {
    case hash = 1
    case set = 2
    case sortedSet = 3
    case list = 4
    /// Clients see it as a string.
    case hyperLogLog = 5
    case stream = 6
    /// From feature level 5 on: see `DocumentValue`.
    case document = 7
    /// From feature level 6 on: a long string that is edited in place. See `StringEdits`.
    case string = 8

    /// Whether each cell has a place in insertion order.
    var hasInsertionOrder: Bool { self == .hash || self == .set || self == .document }

    /// Whether cells sort by their names, and not by the hashes of these.
    var isOrderedByName: Bool { self == .list || self == .stream || self == .string }

    /// Whether clients see it as a string.
    var isString: Bool { self == .hyperLogLog || self == .string }
}
