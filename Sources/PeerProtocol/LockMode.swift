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
    public enum Strength: UInt8, Sendable {
        case shared, exclusive
        /// At the second arbiter of a partition that moves. The first is held already.
        case secondExclusive
    }

    case plain(Strength)
    indirect case transaction(Strength, TransactionClaim)

    public init(_ strength: Strength, claim: TransactionClaim?) {
        self = claim.map { .transaction(strength, $0) } ?? .plain(strength)
    }

    public var strength: Strength {
        switch self {
        case .plain(let strength), .transaction(let strength, _): strength
        }
    }

    public var claim: TransactionClaim? {
        if case .transaction(_, let claim) = self { claim } else { nil }
    }

    /// On the wire: a byte with the strength, plus 4 if a claim follows.
    func encode(into bytes: inout [UInt8]) {
        bytes.append(strength.rawValue | (claim == nil ? 0 : 4))
        claim?.encode(into: &bytes)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let flags = try reader.readByte()
        guard let strength = Strength(rawValue: flags & ~4) else {
            throw .invalid("mode of a lock")
        }
        self.init(strength, claim: flags & 4 == 0 ? nil : try TransactionClaim(from: &reader))
    }
}
