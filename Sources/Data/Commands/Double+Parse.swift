internal import MartletRESP

extension Double {
    /// No double needs more digits than this to be named exactly.
    private static let textSizeMax = 5 << 10

    /// Parses a score or a weight as Redis does. Nil for NaN, for surrounding white space, and for
    /// a number that overflows or that underflows to zero.
    init?(argument text: [UInt8]) {
        guard let value = Self.parse(text[...]) else { return nil }
        if value.isInfinite, !text.contains(where: { $0 | 0x20 == UInt8(ascii: "i") }) {
            return nil
        }
        if value == 0 {
            let isHex = text.contains { $0 | 0x20 == UInt8(ascii: "x") }
            let mantissa = text.prefix { $0 | 0x20 != UInt8(ascii: isHex ? "p" : "e") }
            guard mantissa.allSatisfy({ "+-.0xX".utf8.contains($0) }) else { return nil }
        }
        self = value
    }

    /// Parses as C's `strtod` does when Redis only checks that it reached a NUL, as for the bounds
    /// of a score range: leading white space is skipped, an empty text is 0, and overflow is
    /// infinity. Nil for NaN.
    init?(cString bytes: ArraySlice<UInt8>) {
        let text = bytes.prefix(Self.textSizeMax + 1).prefix { $0 != 0 }
        guard text.count <= Self.textSizeMax,
            let value = text.isEmpty ? 0 : Self.parse(text.drop { $0 == 32 || 9...13 ~= $0 })
        else { return nil }
        self = value
    }

    private static func parse(_ text: ArraySlice<UInt8>) -> Double? {
        guard text.count <= textSizeMax, !text.contains(0),
            let value = Double(String(decoding: text, as: UTF8.self)), !value.isNaN
        else { return nil }
        return value
    }
}

extension RequestArguments {
    func requiredDouble(
        _ index: Int, or failure: CommandFailure = .notAFloat
    ) throws(CommandFailure) -> Double {
        guard let value = Double(argument: argument(index)) else { throw failure }
        return value
    }
}
