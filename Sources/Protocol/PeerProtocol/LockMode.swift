public import MartletEssentials

/// A transaction's claim on a key. Its locks outlive the read that takes them.
public struct TransactionClaim: Sendable, Equatable {
    public let id: TransactionID
    /// How long the transaction may keep the key once it has it.
    public let leaseMs: UInt32
    public let mayWrite: Bool
    /// Whether it may wait for another transaction.
    public let mayWait: Bool

    public init(id: TransactionID, leaseMs: UInt32, mayWrite: Bool, mayWait: Bool) {
        self.id = id
        self.leaseMs = leaseMs
        self.mayWrite = mayWrite
        self.mayWait = mayWait
    }

    public func encode(into bytes: inout [UInt8]) {
        id.encode(into: &bytes)
        bytes.appendLittleEndian(leaseMs)
        bytes.append((mayWrite ? 1 : 0) | (mayWait ? 0 : 2))
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        id = try TransactionID(from: &reader)
        leaseMs = try reader.readLittleEndian()
        let flag = try reader.readByte()
        guard flag <= 3 else { throw .invalid("flag of a claim") }
        (mayWrite, mayWait) = (flag & 1 != 0, flag & 2 == 0)
    }
}

/// The arbiters of a round: one, or two while its partition moves. Rounds that share one get the
/// key in turn.
public struct Arbiters: Sendable, Equatable {
    public private(set) var first: NodeNumber?
    public private(set) var second: NodeNumber?

    public init(_ first: NodeNumber? = nil, _ second: NodeNumber? = nil) {
        (self.first, self.second) = (first, second)
    }

    public func intersects(_ other: Arbiters) -> Bool {
        first != nil && (first == other.first || first == other.second)
            || second != nil && (second == other.first || second == other.second)
    }

    public mutating func removeAll(where isRemoved: (NodeNumber) -> Bool) {
        if first.map(isRemoved) == true { first = nil }
        if second.map(isRemoved) == true { second = nil }
    }
}

/// The kind of lock that a coordinator asks a replica for.
public enum LockMode: Sendable, Equatable {
    case plain(isExclusive: Bool, Arbiters)
    indirect case transaction(isExclusive: Bool, Arbiters, TransactionClaim)

    public init(isExclusive: Bool, _ arbiters: Arbiters, claim: TransactionClaim?) {
        self =
            claim.map { .transaction(isExclusive: isExclusive, arbiters, $0) }
            ?? .plain(isExclusive: isExclusive, arbiters)
    }

    public var isExclusive: Bool {
        switch self {
        case .plain(let isExclusive, _), .transaction(let isExclusive, _, _): isExclusive
        }
    }

    public var arbiters: Arbiters {
        switch self {
        case .plain(_, let arbiters), .transaction(_, let arbiters, _): arbiters
        }
    }

    public var claim: TransactionClaim? {
        if case .transaction(_, _, let claim) = self { claim } else { nil }
    }

    /// On the wire: a byte with 1 if it is exclusive, 4 if a claim follows, and 8 and 16 for the
    /// arbiters (u16) before that.
    func encode(into bytes: inout [UInt8]) {
        let (first, second) = (arbiters.first, arbiters.second)
        let flags: UInt8 = (isExclusive ? 1 : 0) | (claim == nil ? 0 : 4)
        bytes.append(flags | (first == nil ? 0 : 8) | (second == nil ? 0 : 16))
        if let first { bytes.appendLittleEndian(first.rawValue) }
        if let second { bytes.appendLittleEndian(second.rawValue) }
        claim?.encode(into: &bytes)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let flags = try reader.readByte()
        guard flags & ~29 == 0 else { throw .invalid("mode of a lock") }
        let first = flags & 8 == 0 ? nil : NodeNumber(rawValue: try reader.readLittleEndian())
        let second = flags & 16 == 0 ? nil : NodeNumber(rawValue: try reader.readLittleEndian())
        self.init(
            isExclusive: flags & 1 != 0, Arbiters(first, second),
            claim: flags & 4 == 0 ? nil : try TransactionClaim(from: &reader))
    }
}
