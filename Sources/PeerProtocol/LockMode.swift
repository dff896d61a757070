public import MartletEssentials

/// A transaction's claim on a key. Its locks outlive the read that takes them.
public struct TransactionClaim: Sendable, Equatable {
    public let id: TransactionID
    /// How long the transaction may keep the key once it has it.
    public let leaseMs: UInt32
    public let mayWrite: Bool

    public init(id: TransactionID, leaseMs: UInt32, mayWrite: Bool) {
        self.id = id
        self.leaseMs = leaseMs
        self.mayWrite = mayWrite
    }

    public func encode(into bytes: inout [UInt8]) {
        id.encode(into: &bytes)
        bytes.appendLittleEndian(leaseMs)
        bytes.append(mayWrite ? 1 : 0)
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        id = try TransactionID(from: &reader)
        leaseMs = try reader.readLittleEndian()
        let flag = try reader.readByte()
        guard flag <= 1 else { throw .invalid("flag of a claim") }
        mayWrite = flag == 1
    }
}

/// The kind of lock that a coordinator asks a replica for.
public enum LockMode: Sendable, Equatable {
    case shared, exclusive
    indirect case transaction(TransactionClaim, isExclusive: Bool)

    public init(isExclusive: Bool, claim: TransactionClaim?) {
        self =
            claim.map { .transaction($0, isExclusive: isExclusive) }
            ?? (isExclusive ? .exclusive : .shared)
    }

    public var isExclusive: Bool {
        if case .transaction(_, let isExclusive) = self { isExclusive } else { self == .exclusive }
    }

    public var claim: TransactionClaim? {
        if case .transaction(let claim, _) = self { claim } else { nil }
    }

    /// On the wire: a byte with 1 for exclusive and 2 if a claim follows.
    func encode(into bytes: inout [UInt8]) {
        bytes.append((isExclusive ? 1 : 0) | (claim == nil ? 0 : 2))
        claim?.encode(into: &bytes)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let flags = try reader.readByte()
        guard flags < 4 else { throw .invalid("mode of a lock") }
        let claim = flags & 2 == 0 ? nil : try TransactionClaim(from: &reader)
        self.init(isExclusive: flags & 1 != 0, claim: claim)
    }
}
