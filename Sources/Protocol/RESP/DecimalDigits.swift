/// The decimal expansion of a finite double, for the formats that Redis uses.
struct DecimalDigits {
    private static let limbBase: UInt64 = 1_000_000_000
    private static let zero = UInt8(ascii: "0")

    private let isNegative: Bool
    /// ASCII, without leading or trailing zeros; empty for zero.
    private var digits: [UInt8] = []
    /// The magnitude is `0.digits` times ten to this power.
    private var point = 0

    /// The fewest digits that identify the value.
    init(shortest value: Double) {
        isNegative = value.sign == .minus
        let parts = value.magnitude.description.utf8.split(separator: UInt8(ascii: "e"))
        let all = parts[0].filter { $0 != UInt8(ascii: ".") }
        digits = Array(all.drop { $0 == Self.zero })
        guard !digits.isEmpty else { return }
        point = parts[0].prefix { $0 != UInt8(ascii: ".") }.count - (all.count - digits.count)
        if parts.count > 1 { point += Int(Substring(parts[1])) ?? 0 }
        dropTrailingZeros()
    }

    /// All digits.
    init(_ value: Double) {
        isNegative = value.sign == .minus
        guard value != 0 else { return }
        var mantissa = value.significandBitPattern | (value.isNormal ? 1 << 52 : 0)
        let exponent = Int(max(value.exponentBitPattern, 1)) - 1075 + mantissa.trailingZeroBitCount
        mantissa >>= UInt64(mantissa.trailingZeroBitCount)

        // Dividing by 2 is multiplying by 5 and moving the point. 5^13 fits 32 bits.
        var limbs = [mantissa % Self.limbBase, mantissa / Self.limbBase]
        var remaining = abs(exponent)
        while remaining > 0 {
            var factor: UInt64 = 1
            for _ in 0..<min(remaining, 13) { factor *= exponent < 0 ? 5 : 2 }
            Self.multiply(&limbs, by: factor)
            remaining -= 13
        }
        digits.reserveCapacity(9 * limbs.count)
        for var limb in limbs {
            for _ in 0..<9 {
                digits.append(Self.zero + UInt8(limb % 10))
                limb /= 10
            }
        }
        dropTrailingZeros()
        digits.reverse()
        point = digits.count + min(exponent, 0)
        dropTrailingZeros()
    }

    /// With an exponent in the cases in which Redis 7.2 writes one.
    var general: String {
        let (exponent, places) = (point - 1, digits.count - point)
        if places <= 0 ? places >= -7 : places < 7 || abs(exponent) < 4 {
            return text(placesMin: 0)
        }
        var number = self
        number.point = 1
        return number.text(placesMin: 0) + (exponent < 0 ? "e" : "e+") + String(exponent)
    }

    /// `%.{places}f`, with trailing zeros only up to `placesMin`.
    func fixed(places: Int, placesMin: Int) -> String {
        rounded(keeping: point + places).text(placesMin: placesMin)
    }

    private static func multiply(_ limbs: inout [UInt64], by factor: UInt64) {
        var carry: UInt64 = 0
        for index in limbs.indices {
            (carry, limbs[index]) =
                (limbs[index] * factor + carry).quotientAndRemainder(dividingBy: limbBase)
        }
        while carry > 0 {
            limbs.append(carry % limbBase)
            carry /= limbBase
        }
    }

    private mutating func dropTrailingZeros() {
        while digits.last == Self.zero { digits.removeLast() }
    }

    /// Rounds to the first `count` digits, a tie to even.
    private func rounded(keeping count: Int) -> DecimalDigits {
        guard count < digits.count else { return self }
        var result = self
        result.digits.removeLast(digits.count - max(count, 0))
        let next = count < 0 ? 0 : digits[count] - Self.zero
        let isOdd = count > 0 && digits[count - 1] & 1 == 1
        guard next > 5 || next == 5 && (isOdd || digits.count > count + 1) else {
            result.dropTrailingZeros()
            return result
        }
        while result.digits.last == UInt8(ascii: "9") { result.digits.removeLast() }
        if result.digits.isEmpty { result.point += 1 }
        let last = result.digits.popLast() ?? Self.zero
        result.digits.append(last + 1)
        return result
    }

    private func text(placesMin: Int) -> String {
        var bytes = isNegative ? [UInt8(ascii: "-")] : []
        let places = max(placesMin, digits.isEmpty ? 0 : digits.count - point)
        for index in min(point - 1, 0)..<point + places {
            if index == point { bytes.append(UInt8(ascii: ".")) }
            bytes.append(digits.indices.contains(index) ? digits[index] : Self.zero)
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}

extension Double {
    /// As Redis replies a double.
    public var replyText: String {
        if isNaN { return "nan" }
        if isInfinite { return self < 0 ? "-inf" : "inf" }
        // Most scores are whole numbers. (`Int64(exactly:)` would need libm.)
        if self != 0, magnitude <= 0x1p62, Double(Int64(self)) == self {
            return String(Int64(self))
        }
        return DecimalDigits(shortest: self).general
    }

    /// As `%.{places}f`, with trailing zeros only up to `placesMin`.
    public func fixedText(places: Int, placesMin: Int) -> String {
        isFinite ? DecimalDigits(self).fixed(places: places, placesMin: placesMin) : replyText
    }
}
