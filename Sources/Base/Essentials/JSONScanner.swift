/// Reads the tokens of JSON (RFC 8259) from bytes, for the parsers that are built on it.
public struct JSONScanner {
    public typealias Failure = JSON.ParsingError

    public let bytes: [UInt8]
    public var offset: Int

    public init(_ bytes: [UInt8], at offset: Int = 0) {
        (self.bytes, self.offset) = (bytes, offset)
    }

    public func failure(_ reason: String) -> Failure { Failure(offset: offset, reason: reason) }

    @inlinable public var next: UInt8? { offset < bytes.count ? bytes[offset] : nil }

    @inlinable
    public mutating func skipSpace() {
        while let byte = next, byte == 0x20 || byte == 0x0A || byte == 0x0D || byte == 0x09 {
            offset += 1
        }
    }

    /// Skips the ASCII character if it is next.
    @inlinable
    public mutating func skip(_ character: Unicode.Scalar) -> Bool {
        guard next == UInt8(truncatingIfNeeded: character.value) else { return false }
        offset += 1
        return true
    }

    /// Skips the word if it is next.
    public mutating func skip(word: String) -> Bool {
        guard bytes[offset...].starts(with: word.utf8) else { return false }
        offset += word.utf8.count
        return true
    }

    /// Skips `true`, `false` or `null`.
    public mutating func skipLiteral() throws(Failure) {
        guard skip(word: "true") || skip(word: "false") || skip(word: "null") else {
            throw failure("expected a value")
        }
    }

    // MARK: Strings

    /// Skips a string of ASCII without escapes, which most are. Returns false for any other.
    public mutating func skipPlainString() -> Bool {
        var end = offset + 1
        while end < bytes.count, case let byte = bytes[end], byte &- 0x20 < 0x60,
            byte != UInt8(ascii: "\\")
        {
            end += 1
            if byte == UInt8(ascii: "\"") {
                offset = end
                return true
            }
        }
        return false
    }

    /// Reads a string up to the same quote that it begins with, and returns its UTF-8.
    public mutating func readString() throws(Failure) -> [UInt8] {
        let (start, quote) = (offset, bytes[offset])
        var (text, allBits): ([UInt8], UInt8) = ([], 0)
        offset += 1
        while true {
            let run = offset
            while let byte = next, byte != quote, byte != UInt8(ascii: "\\"), byte >= 0x20 {
                allBits |= byte
                offset += 1
            }
            text += bytes[run..<offset]
            if next == quote { break }
            guard skip("\\") else {
                throw failure(next == nil ? "unterminated string" : "control character in a string")
            }
            try readEscape(in: quote, into: &text)
        }
        offset += 1
        guard allBits < 0x80 || String(validating: text, as: UTF8.self) != nil else {
            throw Failure(offset: start, reason: "invalid UTF-8 in the string")
        }
        return text
    }

    private mutating func readEscape(in quote: UInt8, into text: inout [UInt8]) throws(Failure) {
        guard let byte = next else { throw failure("unterminated string") }
        offset += 1
        switch byte {
        case quote, UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): text.append(byte)
        case UInt8(ascii: "b"): text.append(0x08)
        case UInt8(ascii: "f"): text.append(0x0C)
        case UInt8(ascii: "n"): text.append(0x0A)
        case UInt8(ascii: "r"): text.append(0x0D)
        case UInt8(ascii: "t"): text.append(0x09)
        case UInt8(ascii: "u"):
            var code = try readHexadecimal()
            if 0xD800..<0xDC00 ~= code, skip(word: "\\u") {
                let low = try readHexadecimal()
                if 0xDC00..<0xE000 ~= low { code = 0x10000 + (code - 0xD800) << 10 + low - 0xDC00 }
            }
            guard let scalar = Unicode.Scalar(code) else { throw failure("unpaired surrogate") }
            text.append(contentsOf: UTF8.encode(scalar) ?? UTF8.encodedReplacementCharacter)
        default: throw failure("unknown escape")
        }
    }

    private mutating func readHexadecimal() throws(Failure) -> UInt32 {
        var value: UInt32 = 0
        for _ in 0..<4 {
            guard let byte = next, byte < 0x80,
                let digit = Character(Unicode.Scalar(byte)).hexDigitValue
            else { throw failure("expected four hexadecimal digits") }
            value = value << 4 | UInt32(digit)
            offset += 1
        }
        return value
    }

    // MARK: Numbers

    /// The parts that a number is written with.
    public enum NumberForm: Sendable { case integer, fraction, exponent }

    /// Skips a number: no leading zeros, no bare point, no plus.
    public mutating func skipNumber() throws(Failure) -> NumberForm {
        var form = NumberForm.integer
        _ = skip("-")
        guard skip("0") || skipDigits() else { throw failure("expected a value") }
        if skip(".") {
            form = .fraction
            guard skipDigits() else { throw failure("expected digits") }
        }
        if skip("e") || skip("E") {
            form = .exponent
            if !skip("+") { _ = skip("-") }
            guard skipDigits() else { throw failure("expected digits") }
        }
        return form
    }

    public mutating func skipDigits() -> Bool {
        let start = offset
        while let byte = next, byte &- UInt8(ascii: "0") < 10 { offset += 1 }
        return offset > start
    }

    /// The number that was skipped since `start`.
    public func number(from start: Int) throws(Failure) -> Double {
        guard let value = Double(String(decoding: bytes[start..<offset], as: UTF8.self)),
            value.isFinite
        else { throw Failure(offset: start, reason: "number out of range") }
        return value
    }
}
