/// A floating-point format of 16 bits, in which Redis 8.8 and later keep arrays of a document.
public struct HalfFloat: Sendable {
    public static let binary16 = HalfFloat(fractionBits: 10, bias: 15)
    public static let bfloat16 = HalfFloat(fractionBits: 7, bias: 127)

    /// The smallest bfloat16 is about 9e-41.
    private static let placesMax = 45

    private let fractionBits: Int
    private let bias: Int

    /// NaN also for an infinity.
    func value(ofBits bits: UInt64) -> Double {
        let (exponent, one) = (Int(bits & 0x7FFF) >> fractionBits, 1 << fractionBits)
        guard exponent <= 2 * bias else { return .nan }
        return Double(
            sign: bits & 0x8000 == 0 ? .plus : .minus,
            exponent: max(exponent, 1) - bias - fractionBits,
            significand: Double(Int(bits) % one + (exponent == 0 ? 0 : one)))
    }

    /// Whether the format has enough digits for the number.
    public func holds(_ value: Double) -> Bool { rounded(value) == value }

    /// The number with the fewest decimals that is stored as `value`, or else `value` itself.
    public func shortest(_ value: Double) -> Double {
        guard value.isFinite, value != value.rounded() else { return value }
        var scale = 1.0
        for _ in 0..<Self.placesMax {
            scale *= 10
            let candidate = (value * scale).rounded() / scale
            if rounded(candidate) == value { return candidate }
        }
        return value
    }

    private func rounded(_ value: Double) -> Double {
        guard value.isNormal else { return value }
        let exponent = max(value.exponent, 1 - bias) - fractionBits
        let unit = Double(sign: .plus, exponent: exponent, significand: 1)
        return (value / unit).rounded(.toNearestOrEven) * unit
    }
}
