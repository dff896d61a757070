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
    /// An exclusive lock of a majority round, from feature level 5 on. The time is no later than
    /// the round's start, by the receiver's monotonic clock.
    case majority(sinceNs: UInt64)
    indirect case majorityOfTransaction(sinceNs: UInt64, TransactionClaim)

    public init(majoritySinceNs sinceNs: UInt64, claim: TransactionClaim?) {
        self =
            claim.map { .majorityOfTransaction(sinceNs: sinceNs, $0) }
            ?? .majority(sinceNs: sinceNs)
    }

    /// Nil for the lock of a round that has an arbiter.
    public var majoritySinceNs: UInt64? {
        switch self {
        case .plain, .transaction: nil
        case .majority(let sinceNs), .majorityOfTransaction(let sinceNs, _): sinceNs
        }
    }

    public init(isExclusive: Bool, _ arbiters: Arbiters, claim: TransactionClaim?) {
        self =
            claim.map { .transaction(isExclusive: isExclusive, arbiters, $0) }
            ?? .plain(isExclusive: isExclusive, arbiters)
    }

    public var isExclusive: Bool {
        switch self {
        case .plain(let isExclusive, _), .transaction(let isExclusive, _, _): isExclusive
        case .majority, .majorityOfTransaction: true
        }
    }

    public var arbiters: Arbiters {
        switch self {
        case .plain(_, let arbiters), .transaction(_, let arbiters, _): arbiters
        case .majority, .majorityOfTransaction: Arbiters()
        }
    }

    public var claim: TransactionClaim? {
        switch self {
        case .plain, .majority: nil
        case .transaction(_, _, let claim), .majorityOfTransaction(_, let claim): claim
        }
    }

    /// On the wire: a byte with 1 if it is exclusive, 4 if a claim follows, and 8 and 16 for the
    /// arbiters (u16) before that. A majority round's has 32 and its time (u64) instead of those.
    func encode(into bytes: inout [UInt8]) {
        if let sinceNs = majoritySinceNs {
            bytes.append(claim == nil ? 33 : 37)
            bytes.appendLittleEndian(sinceNs)
            claim?.encode(into: &bytes)
            return
        }
        let (first, second) = (arbiters.first, arbiters.second)
        let flags: UInt8 = (isExclusive ? 1 : 0) | (claim == nil ? 0 : 4)
        bytes.append(flags | (first == nil ? 0 : 8) | (second == nil ? 0 : 16))
        if let first { bytes.appendLittleEndian(first.rawValue) }
        if let second { bytes.appendLittleEndian(second.rawValue) }
        claim?.encode(into: &bytes)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let flags = try reader.readByte()
        if flags & ~4 == 33 {
            self.init(
                majoritySinceNs: try reader.readLittleEndian(),
                claim: flags & 4 == 0 ? nil : try TransactionClaim(from: &reader))
            return
        }
        guard flags & ~29 == 0 else { throw .invalid("mode of a lock") }
        let first = flags & 8 == 0 ? nil : NodeNumber(rawValue: try reader.readLittleEndian())
        let second = flags & 16 == 0 ? nil : NodeNumber(rawValue: try reader.readLittleEndian())
        self.init(
            isExclusive: flags & 1 != 0, Arbiters(first, second),
            claim: flags & 4 == 0 ? nil : try TransactionClaim(from: &reader))
    }
}
