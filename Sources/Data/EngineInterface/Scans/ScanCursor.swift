public import MartletPlacement

/// The cursor of `SCAN`: the upper 53 bits of a ring position.
///
/// Clients store cursors in native numbers: JavaScript's are exact up to 2^53, and PHP's are
/// signed. Positions that share a cursor are read together. With 39 hash bits below the slot's 14,
/// that is rarely more than one key.
public struct ScanCursor: Equatable, Comparable, Sendable {
    private static let droppedBits: UInt64 = 11
    private static let end: UInt64 = 1 << (64 - droppedBits)

    /// 0 starts a scan, and is returned at its end.
    public let rawValue: UInt64

    /// Nil for a number past the end of the ring.
    public init?(rawValue: UInt64) {
        guard rawValue < Self.end else { return nil }
        self.rawValue = rawValue
    }

    /// The last cursor at or before `position`.
    public init(before position: Position) { rawValue = position.rawValue >> Self.droppedBits }

    /// The first position that a scan from here reads.
    public var position: Position { Position(rawValue: rawValue << Self.droppedBits) }

    public static func < (left: ScanCursor, right: ScanCursor) -> Bool {
        left.rawValue < right.rawValue
    }
}
