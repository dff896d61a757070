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

/// The kind of lock that a coordinator asks a replica for.
///
/// A time is no later than the round's start, by the receiver's monotonic clock. The grant is also
/// a promise of the ballot or a higher one, unless that is zero.
public enum LockMode: Sendable, Equatable {
    case plain(sinceNs: UInt64, Ballot = .zero)
    indirect case transaction(sinceNs: UInt64, TransactionClaim, Ballot = .zero)
    /// Granted beside any other lock. Only release 0.4.0 asks for it.
    indirect case shared(TransactionClaim?)

    public init(sinceNs: UInt64, claim: TransactionClaim?, ballot: Ballot = .zero) {
        self =
            claim.map { .transaction(sinceNs: sinceNs, $0, ballot) }
            ?? .plain(sinceNs: sinceNs, ballot)
    }

    public var ballot: Ballot {
        switch self {
        case .plain(_, let ballot), .transaction(_, _, let ballot): ballot
        case .shared: .zero
        }
    }

    public var sinceNs: UInt64 {
        switch self {
        case .plain(let sinceNs, _), .transaction(let sinceNs, _, _): sinceNs
        case .shared: .max
        }
    }

    public var isExclusive: Bool { if case .shared = self { false } else { true } }

    public var claim: TransactionClaim? {
        switch self {
        case .plain: nil
        case .transaction(_, let claim, _): claim
        case .shared(let claim): claim
        }
    }

    /// On the wire: a byte with 1 if it is exclusive, 32 if its time (u64) follows, 4 if a claim
    /// follows that, and 64 if a ballot comes last. Release 0.4.0 may send 8 and 16 instead of 32,
    /// each for a node number.
    func encode(into bytes: inout [UInt8]) {
        bytes.append((isExclusive ? 33 : 0) | (claim == nil ? 0 : 4) | (ballot.isZero ? 0 : 64))
        if isExclusive { bytes.appendLittleEndian(sinceNs) }
        claim?.encode(into: &bytes)
        if !ballot.isZero { ballot.encode(into: &bytes) }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let flags = try reader.readByte()
        guard flags & ~68 == 33 || flags & ~29 == 0 else { throw .invalid("mode of a lock") }
        let sinceNs: UInt64 = flags & 32 == 0 ? .max : try reader.readLittleEndian()
        for _ in 0..<(flags & 24).nonzeroBitCount { _ = try reader.readLittleEndian(UInt16.self) }
        let claim = flags & 4 == 0 ? nil : try TransactionClaim(from: &reader)
        let ballot = flags & 64 == 0 ? .zero : try Ballot(from: &reader)
        self =
            flags & 1 == 0
            ? .shared(claim) : LockMode(sinceNs: sinceNs, claim: claim, ballot: ballot)
    }
}
