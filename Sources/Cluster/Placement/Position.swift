internal import MartletHashSlots
internal import MartletHashing

/// A key's place on the ring: its slot in the upper 14 bits, below them the upper 50 bits of its
/// XXH3 hash, XORed with the mask of its database (`Database.mask`).
///
/// On disk: record keys begin with the position, big-endian. So a slot, a partition at any
/// partition count and a segment of a tree are each one contiguous range. Never change it.
///
///     63          50 49                                             0
///     +-------------+-----------------------------------------------+
///     | slot (14)   | XXH3_64(key) >> 14 ^ mask (50)                |
///     +-------------+-----------------------------------------------+
public struct Position: RawRepresentable, Hashable, Comparable, Sendable {
    static let hashBits = 50

    public let rawValue: UInt64

    public init(rawValue: UInt64) { self.rawValue = rawValue }

    public init(of key: [UInt8], in database: Database = .zero) {
        self.init(of: key.span, in: database)
    }

    public init(of span: Span<UInt8>, in database: Database = .zero) {
        let slot = MartletHashSlots.slot(of: span)
        rawValue = UInt64(slot) << Self.hashBits | (Self.hash(span) ^ database.mask)
    }

    private static func hash(_ key: Span<UInt8>) -> UInt64 { xxh3(key) >> (64 - hashBits) }

    /// The database in which `key` has this position.
    public func database(of key: Span<UInt8>) -> Database {
        let mask = (rawValue ^ Self.hash(key)) & (1 << Self.hashBits - 1)
        return mask == Database.system.mask ? .system : Database(lowBitsOf: mask)
    }

    public var slot: UInt16 { UInt16(truncatingIfNeeded: rawValue >> Self.hashBits) }

    public static func < (left: Position, right: Position) -> Bool {
        left.rawValue < right.rawValue
    }
}
