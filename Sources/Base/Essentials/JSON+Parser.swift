extension JSON {
    /// Why some text is no JSON, with the byte where that shows.
    public struct ParsingError: Error, Equatable, CustomStringConvertible {
        public let offset: Int
        public let reason: String

        public var description: String { "\(reason) at byte \(offset)" }
    }

    /// Parses exactly one value (RFC 8259). The caller bounds the size of `bytes`; nesting is
    /// bounded here, so that hostile input cannot exhaust the stack.
    public init(parsing bytes: [UInt8]) throws(ParsingError) {
        var parser = JSONParser(bytes)
        self = try parser.parseDocument()
    }

    public init(parsing text: String) throws(ParsingError) {
        try self.init(parsing: Array(text.utf8))
    }
}

private struct JSONParser {
    /// Far deeper than anything Martlet writes (about 6).
    private static let depthMax = 64

    private let bytes: [UInt8]
    private var offset = 0

    init(_ bytes: [UInt8]) { self.bytes = bytes }

    mutating func parseDocument() throws(JSON.ParsingError) -> JSON {
        let value = try parseValue(depth: 0)
        skipSpace()
        guard offset == bytes.count else { throw failure("more than one value") }
        return value
    }

    private func failure(_ reason: String) -> JSON.ParsingError {
        JSON.ParsingError(offset: offset, reason: reason)
    }

    private var next: UInt8? { offset < bytes.count ? bytes[offset] : nil }

    private mutating func skipSpace() {
        while let byte = next, byte == 0x20 || byte == 0x0A || byte == 0x0D || byte == 0x09 {
            offset += 1
        }
    }

    private mutating func skip(_ byte: UInt8) -> Bool {
        guard next == byte else { return false }
        offset += 1
        return true
    }

    private mutating func parseValue(depth: Int) throws(JSON.ParsingError) -> JSON {
        guard depth < Self.depthMax else { throw failure("nested too deeply") }
        skipSpace()
        switch next {
        case UInt8(ascii: "{"): return try parseObject(depth: depth)
        case UInt8(ascii: "["): return try parseArray(depth: depth)
        case UInt8(ascii: "\""): return .string(try parseString())
        case UInt8(ascii: "t"): return try parseWord("true", .bool(true))
        case UInt8(ascii: "f"): return try parseWord("false", .bool(false))
        case UInt8(ascii: "n"): return try parseWord("null", .null)
        default: return try parseNumber()
        }
    }

    private mutating func parseWord(
        _ word: StaticString, _ value: JSON
    ) throws(JSON.ParsingError) -> JSON {
        for byte in word.description.utf8 {
            guard skip(byte) else { throw failure("not a value") }
        }
        return value
    }

    private mutating func parseObject(depth: Int) throws(JSON.ParsingError) -> JSON {
        offset += 1
        var members: [JSON.Member] = []
        skipSpace()
        if skip(UInt8(ascii: "}")) { return .object(members) }
        while true {
            skipSpace()
            guard next == UInt8(ascii: "\"") else { throw failure("expected a member's name") }
            let name = try parseString()
            skipSpace()
            guard skip(UInt8(ascii: ":")) else { throw failure("expected ':'") }
            members.append(JSON.Member(name, try parseValue(depth: depth + 1)))
            skipSpace()
            if skip(UInt8(ascii: "}")) { return .object(members) }
            guard skip(UInt8(ascii: ",")) else { throw failure("expected ',' or '}'") }
        }
    }

    private mutating func parseArray(depth: Int) throws(JSON.ParsingError) -> JSON {
        offset += 1
        var elements: [JSON] = []
        skipSpace()
        if skip(UInt8(ascii: "]")) { return .array(elements) }
        while true {
            elements.append(try parseValue(depth: depth + 1))
            skipSpace()
            if skip(UInt8(ascii: "]")) { return .array(elements) }
            guard skip(UInt8(ascii: ",")) else { throw failure("expected ',' or ']'") }
        }
    }

    private mutating func parseString() throws(JSON.ParsingError) -> String {
        offset += 1
        var text: [UInt8] = []
        while let byte = next {
            offset += 1
            switch byte {
            case UInt8(ascii: "\""):
                guard let string = String(validating: text, as: UTF8.self) else {
                    throw failure("text is not UTF-8")
                }
                return string
            case UInt8(ascii: "\\"): try parseEscape(into: &text)
            case 0..<0x20: throw failure("control character in text")
            default: text.append(byte)
            }
        }
        throw failure("text without an end")
    }

    private mutating func parseEscape(into text: inout [UInt8]) throws(JSON.ParsingError) {
        guard let byte = next else { throw failure("text without an end") }
        offset += 1
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): text.append(byte)
        case UInt8(ascii: "b"): text.append(0x08)
        case UInt8(ascii: "f"): text.append(0x0C)
        case UInt8(ascii: "n"): text.append(0x0A)
        case UInt8(ascii: "r"): text.append(0x0D)
        case UInt8(ascii: "t"): text.append(0x09)
        case UInt8(ascii: "u"):
            var code = try parseHexadecimal()
            if 0xD800..<0xDC00 ~= code {
                guard skip(UInt8(ascii: "\\")), skip(UInt8(ascii: "u")) else {
                    throw failure("half a surrogate pair")
                }
                let low = try parseHexadecimal()
                guard 0xDC00..<0xE000 ~= low else { throw failure("half a surrogate pair") }
                code = 0x10000 + (code - 0xD800) << 10 + (low - 0xDC00)
            }
            guard let scalar = Unicode.Scalar(code) else { throw failure("half a surrogate pair") }
            text.append(contentsOf: UTF8.encode(scalar) ?? UTF8.encodedReplacementCharacter)
        default: throw failure("unknown escape")
        }
    }

    private mutating func parseHexadecimal() throws(JSON.ParsingError) -> UInt32 {
        var value: UInt32 = 0
        for _ in 0..<4 {
            guard let byte = next, let digit = Character(Unicode.Scalar(byte)).hexDigitValue else {
                throw failure("expected four hexadecimal digits")
            }
            value = value << 4 | UInt32(digit)
            offset += 1
        }
        return value
    }

    /// Digits as the grammar wants them: no leading zeros, no bare point, no plus.
    private mutating func parseNumber() throws(JSON.ParsingError) -> JSON {
        let start = offset
        var isWhole = true
        _ = skip(UInt8(ascii: "-"))
        let startsWithZero = next == UInt8(ascii: "0")
        guard let count = skipDigits(), !startsWithZero || count == 1 else {
            throw failure("not a value")
        }
        if skip(UInt8(ascii: ".")) {
            isWhole = false
            guard skipDigits() != nil else { throw failure("expected digits") }
        }
        if skip(UInt8(ascii: "e")) || skip(UInt8(ascii: "E")) {
            isWhole = false
            if !skip(UInt8(ascii: "+")) { _ = skip(UInt8(ascii: "-")) }
            guard skipDigits() != nil else { throw failure("expected digits") }
        }
        let text = String(decoding: bytes[start..<offset], as: UTF8.self)
        if isWhole, let value = Int(text) { return .integer(value) }
        guard let value = Double(text), value.isFinite else { throw failure("number too large") }
        return .number(value)
    }

    private mutating func skipDigits() -> Int? {
        let start = offset
        while let byte = next, UInt8(ascii: "0")...UInt8(ascii: "9") ~= byte { offset += 1 }
        return offset > start ? offset - start : nil
    }
}
