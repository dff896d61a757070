/// The range of `BITCOUNT` and `BITPOS`, which is validated before the key is looked at.
struct BitRange: Sendable, Equatable {
    enum Unit: Sendable, Equatable { case bytes, bits }

    enum Bound: Sendable, Equatable {
        case missing, invalid
        case at(Int64)
    }

    var start = Bound.missing
    var end = Bound.missing
    /// Nil for an argument that is not a unit.
    var unit: Unit? = .bytes
    /// Whether there are too many arguments.
    var hasExcess = false

    /// The bits meant, of a string of `size` bytes; nil for none. Errors come in the order in which
    /// Redis finds them, which differs between `BITPOS` and `BITCOUNT`.
    func bits(in size: Int, checksUnitFirst: Bool) throws(CommandFailure) -> ClosedRange<Int>? {
        if hasExcess { throw .syntax }
        guard start != .missing else { return size > 0 ? 0...size * 8 - 1 : nil }
        let first = try start.value(else: 0)
        if checksUnitFirst, unit == nil { throw .syntax }
        let last = try end.value(else: -1)
        if !checksUnitFirst, first < 0, last < 0, first > last { return nil }
        guard let unit else { throw .syntax }
        let total = Int64(unit == .bits ? size * 8 : size)
        let low = max(0, first < 0 ? first + total : first)
        let high = min(total - 1, max(0, last < 0 ? last + total : last))
        guard low <= high else { return nil }
        return unit == .bits ? Int(low)...Int(high) : Int(low) * 8...Int(high) * 8 + 7
    }
}

extension BitRange.Bound {
    func value(else missing: Int64) throws(CommandFailure) -> Int64 {
        switch self {
        case .missing: return missing
        case .invalid: throw .notAnInteger
        case .at(let value): return value
        }
    }
}
