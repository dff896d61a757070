/// One of Redis' numbered databases: a namespace for keys.
///
/// A key's database is part of its `Position`, so records, hints and peer messages need no field
/// for it.
public struct Database: Hashable, Comparable, Sendable, CaseIterable {
    public static let count = 16
    public static let zero = Database(lowBitsOf: 0)
    public static let allCases = (0..<UInt64(count)).map(Database.init(lowBitsOf:))

    /// Holds the cluster's own keys. Clients cannot select, scan or count it.
    public static let system = Database(unchecked: UInt8(count))

    public let number: UInt8

    private init(unchecked number: UInt8) { self.number = number }

    /// Nil for a number that is out of range.
    public init?(_ number: some BinaryInteger) {
        guard let number = UInt8(exactly: number), number < Self.count else { return nil }
        self.number = number
    }

    init(lowBitsOf bits: UInt64) { number = UInt8(truncatingIfNeeded: bits % UInt64(Self.count)) }

    public var index: Int { Int(number) }

    /// What the hash bits of a position are XORed with: the number in the lowest four bits, and
    /// scattered bits above them, so that equal keys of two databases share no Merkle tree leaf
    /// more often than other keys of a slot. Zero for database 0. The system database differs from
    /// that only in the scattered bits. On disk: never change it.
    var mask: UInt64 {
        let scattered = (UInt64(number) &* 0x9E37_79B9_7F4A_7C15) >> (64 - Position.hashBits)
        return scattered & ~UInt64(Self.count - 1) | UInt64(number) % UInt64(Self.count)
    }

    public static func < (left: Database, right: Database) -> Bool { left.number < right.number }
}

extension Database: CustomStringConvertible {
    public var description: String { String(number) }
}
