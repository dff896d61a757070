/// A double that also tells apart the 64-bit integers which round to it, such as IDs.
struct ExactNumber: Comparable, Sendable {
    /// The magnitudes at which 64-bit integers are rounded.
    private static let sparse = 0x1p53...0x1p64

    private(set) var value: Double
    /// What the integer exceeds `value` by. An exclusive bound is one step beside its number.
    var remainder: Int16 = 0

    init(_ value: Double, remainder: Int16 = 0) {
        (self.value, self.remainder) = (value, remainder)
    }

    /// - Parameter text: what `value` was parsed from.
    init(_ value: Double, writtenAs text: some Collection<UInt8>) {
        self.value = value
        guard isSparse, let integer = Int128(String(decoding: text, as: UTF8.self)) else { return }
        remainder = Int16(clamping: integer - Int128(value))
    }

    /// Whether other numbers can have the same `value`.
    var isSparse: Bool { Self.sparse ~= value.magnitude }

    var negated: ExactNumber { ExactNumber(-value, remainder: -remainder) }

    static func < (left: Self, right: Self) -> Bool {
        (left.value, left.remainder) < (right.value, right.remainder)
    }
}

extension ClosedRange<ExactNumber> {
    /// The doubles of its numbers: see `Double.ordered`.
    var ordered: ClosedRange<UInt64> {
        let (low, high) = (lowerBound, upperBound)
        let first = low.value.ordered + (low.remainder > 0 && !low.isSparse ? 1 : 0)
        let last = high.value.ordered - (high.remainder < 0 && !high.isSparse ? 1 : 0)
        return first...Swift.max(first, last)
    }
}

extension Double {
    /// Sorts like the number. Both zeros have the same.
    var ordered: UInt64 {
        let bits = self == 0 ? 0 : bitPattern
        return bits >> 63 == 1 ? ~bits : bits | 1 << 63
    }

    init(ordered: UInt64) {
        self.init(bitPattern: ordered >> 63 == 1 ? ordered ^ 1 << 63 : ~ordered)
    }
}
