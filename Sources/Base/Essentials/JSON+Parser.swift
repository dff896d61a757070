extension JSON {
    /// Why some text is no JSON, with the byte where that shows.
    public struct ParsingError: Error, Equatable, CustomStringConvertible {
        public let offset: Int
        public let reason: String

        public init(offset: Int, reason: String) { (self.offset, self.reason) = (offset, reason) }

        public var description: String { "\(reason) at byte \(offset)" }
    }

    /// Parses exactly one value (RFC 8259). The caller bounds the size of `bytes`; nesting is
    /// bounded here, so that hostile input cannot exhaust the stack.
    public init(parsing bytes: [UInt8]) throws(ParsingError) {
        var scanner = JSONScanner(bytes)
        self = try scanner.readValue(depth: 0)
        scanner.skipSpace()
        guard scanner.next == nil else { throw scanner.failure("more than one value") }
    }

    public init(parsing text: String) throws(ParsingError) {
        try self.init(parsing: Array(text.utf8))
    }
}

extension JSONScanner {
    /// Far deeper than anything Martlet writes (about 6).
    private static let depthMax = 64

    fileprivate mutating func readValue(depth: Int) throws(Failure) -> JSON {
        guard depth < Self.depthMax else { throw failure("nested too deeply") }
        skipSpace()
        if skip("{") { return try readObject(depth: depth) }
        if skip("[") { return try readArray(depth: depth) }
        if next == UInt8(ascii: "\"") { return .string(try readText()) }
        if skip(word: "true") { return .bool(true) }
        if skip(word: "false") { return .bool(false) }
        if skip(word: "null") { return .null }
        let start = offset
        if try skipNumber() == .integer,
            let value = Int(String(decoding: bytes[start..<offset], as: UTF8.self))
        {
            return .integer(value)
        }
        return .number(try number(from: start))
    }

    private mutating func readText() throws(Failure) -> String {
        String(decoding: try readString(), as: UTF8.self)
    }

    private mutating func readObject(depth: Int) throws(Failure) -> JSON {
        var members: [JSON.Member] = []
        skipSpace()
        if skip("}") { return .object(members) }
        while true {
            skipSpace()
            guard next == UInt8(ascii: "\"") else { throw failure("expected a member's name") }
            let name = try readText()
            skipSpace()
            guard skip(":") else { throw failure("expected ':'") }
            members.append(JSON.Member(name, try readValue(depth: depth + 1)))
            skipSpace()
            if skip("}") { return .object(members) }
            guard skip(",") else { throw failure("expected ',' or '}'") }
        }
    }

    private mutating func readArray(depth: Int) throws(Failure) -> JSON {
        var elements: [JSON] = []
        skipSpace()
        if skip("]") { return .array(elements) }
        while true {
            elements.append(try readValue(depth: depth + 1))
            skipSpace()
            if skip("]") { return .array(elements) }
            guard skip(",") else { throw failure("expected ',' or ']'") }
        }
    }
}
