public import MartletPlacement

/// What a tree has for a key.
public struct KeyMark: Sendable, Hashable {
    /// A hash of what the replicas agree on; 0 where there is no record.
    public var value: UInt64
    /// Whether nothing is left but what was deleted, or has expired. Each replica sees to expiry in
    /// its own time, so this is no part of what is compared.
    public var isTombstone: Bool

    public static let none = KeyMark(value: 0, isTombstone: false)

    public init(value: UInt64, isTombstone: Bool) {
        self.value = value
        self.isTombstone = isTombstone
    }
}

/// What a replica holds in an arc of the ring, summed up: how many keys, and the sum of their
/// marks.
///
/// Sums, not exclusive ors: what is counted twice shows. They add up from leaves to branches to the
/// root, so only leaves are kept.
public struct KeySum: Sendable, Equatable {
    public var marks: UInt64
    public var count: UInt32
    /// How many of the keys are tombstones, as far as this replica has seen.
    public var tombstones: UInt32
    /// The sum of each mark times its key's `Segments.offset` plus one, which locates a key that
    /// differs.
    ///
    /// It is a hint, and no part of equality: a tree from before feature level 6 lacks it.
    public var locator: UInt64

    public static let zero = KeySum(marks: 0, count: 0)

    public init(marks: UInt64, count: UInt32, tombstones: UInt32 = 0, locator: UInt64 = 0) {
        self.marks = marks
        self.count = count
        self.tombstones = tombstones
        self.locator = locator
    }

    public static func == (left: KeySum, right: KeySum) -> Bool {
        left.marks == right.marks && left.count == right.count
            && left.tombstones == right.tombstones
    }

    /// How many of the keys have a value, expired or not.
    public var values: Int { Int(count) - Int(tombstones) }

    /// A key was `old`, and is `new`.
    public mutating func replace(_ old: KeyMark, with new: KeyMark, at position: Position) {
        locator &+= (new.value &- old.value) &* UInt64(Segments.offset(of: position) + 1)
        marks = marks &- old.value &+ new.value
        count = count &- (old.value == 0 ? 0 : 1) &+ (new.value == 0 ? 0 : 1)
        tombstones = tombstones &- (old.isTombstone ? 1 : 0) &+ (new.isTombstone ? 1 : 0)
    }

    /// What two replicas compare: the same for the same sums, and within one exchange only. So two
    /// that are the same by chance are not so in the next one.
    ///
    /// - Parameter isLeaf: whether it is of a single segment, of which half the bits travel.
    public func mark(salt: UInt64, isLeaf: Bool) -> UInt64 {
        // Both steps are one to one for a given salt, but for the number of keys, which tells
        // apart what has the same sum by chance.
        var mixed = (marks ^ salt) &* 0x9E37_79B9_7F4A_7C15
        mixed = (mixed ^ mixed >> 32 ^ UInt64(count)) &* 0xD6E8_FEB8_6659_FD93
        return isLeaf ? mixed >> 32 : mixed
    }

    /// The `Segments.offset` at which two sums within one segment differ; nil for several.
    ///
    /// With one difference, the locators differ by that of the marks times the offset plus one, so
    /// a division finds it, like the syndrome of an error-correcting code. Several differences, or
    /// wrong locators, give a quotient that is an offset by a chance of at most 2^-32.
    public func offset(ofDifferenceFrom other: KeySum) -> Int? {
        let (divisor, dividend) = (marks &- other.marks, locator &- other.locator)
        let shift = divisor.trailingZeroBitCount
        guard shift <= 32 - Segments.offsetBits, dividend.trailingZeroBitCount >= shift else {
            return nil
        }
        // Newton's method inverts an odd number modulo 2^64: each step doubles the correct bits.
        let odd = divisor >> shift
        var inverse = odd
        for _ in 0..<5 { inverse &*= 2 &- odd &* inverse }
        let quotient = ((dividend >> shift) &* inverse) & (.max >> shift)
        return (1...1 << Segments.offsetBits).contains(quotient) ? Int(quotient) - 1 : nil
    }

    public static func += (sum: inout KeySum, other: KeySum) {
        sum.marks &+= other.marks
        sum.count &+= other.count
        sum.tombstones &+= other.tombstones
        sum.locator &+= other.locator
    }

    static func -= (sum: inout KeySum, other: KeySum) {
        sum.marks &-= other.marks
        sum.count &-= other.count
        sum.tombstones &-= other.tombstones
        sum.locator &-= other.locator
    }
}
