internal import MartletEssentials

/// A number of a document. As in Redis, `3` and `3.0` have different types.
public enum JSONNumber: Sendable, Equatable {
    /// From `Int64.min` to `UInt64.max`.
    case integer(Int128)
    /// Finite.
    case real(Double)

    private static let powersOfTen = sequence(first: 1.0) { $0 * 10 }.prefix(23).map(\.self)

    init(_ bytes: [UInt8], in range: Range<Int>) {
        if let integer = Int64(decimal: bytes, in: range) {
            self = .integer(Int128(integer))
        } else if range.count >= 19,
            bytes[range].allSatisfy({ $0 &- UInt8(ascii: "0") < 10 }),
            let integer = UInt64(String(decoding: bytes[range], as: UTF8.self))
        {
            self = .integer(Int128(integer))
        } else {
            self = .real(
                Self.quotient(bytes, in: range, digitsBelow: 1 << 53)
                    ?? Double(String(decoding: bytes[range], as: UTF8.self)) ?? 0)
        }
    }

    /// The digits of a plain decimal, divided by a power of ten. That is exact if they fit 53 bits
    /// (Clinger, 1990), and otherwise off by at most one unit in the last place.
    static func quotient(_ bytes: [UInt8], in range: Range<Int>, digitsBelow limit: UInt64)
        -> Double?
    {
        let text = bytes.span.extracting(range)
        let tenth = limit / 10
        let isNegative = text[0] == UInt8(ascii: "-")
        var (digits, places) = (UInt64(0), 0)
        for index in (isNegative ? 1 : 0)..<text.count {
            let digit = text[index] &- UInt8(ascii: "0")
            if digit < 10, digits < tenth {
                digits = digits &* 10 &+ UInt64(digit)
            } else if text[index] == UInt8(ascii: ".") {
                places = text.count - index - 1
            } else {
                return nil
            }
        }
        guard places < powersOfTen.count else { return nil }
        return Double(digits) / (isNegative ? -powersOfTen[places] : powersOfTen[places])
    }

    public var value: Double {
        switch self {
        case .integer(let integer): Double(integer)
        case .real(let real): real
        }
    }

    /// Compares the exact values, whatever their types.
    func isLess(than other: JSONNumber) -> Bool {
        guard value == other.value, let whole, let other = other.whole else {
            return value < other.value
        }
        return whole < other
    }

    private var whole: Int128? {
        if case .integer(let integer) = self { integer } else { Int128(exactly: value) }
    }

    /// The shortest text that reads back as the same number, in Redis' notation.
    public var text: [UInt8] {
        if case .integer(let integer) = self { return Array(String(integer).utf8) }
        let real = value
        let parts = real.magnitude.description.split(separator: "e")
        guard parts.count == 2, let exponent = Int(parts[1]) else {
            return Array(real.description.utf8)
        }
        var text = "\(parts[0])e\(exponent)"
        let digits = parts[0].filter { $0 != "." }
        if exponent == -5 { text = "0.0000" + digits }
        if exponent == 15 {
            text = digits + String(repeating: "0", count: max(0, 16 - digits.count)) + ".0"
        }
        return Array(((real < 0 ? "-" : "") + text).utf8)
    }
}

extension JSONText {
    /// The number with single precision, which is read much faster. Nil for another kind.
    public func float(_ value: Range<Int>) -> Float? {
        guard kind(of: value) == .number else { return nil }
        return Float(
            JSONNumber.quotient(bytes, in: value, digitsBelow: .max)
                ?? JSONNumber(bytes, in: value).value)
    }
}
