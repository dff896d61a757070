/// A part of a query.
struct Token {
    enum Kind {
        case word, number, parameter, field
        /// Between quotes, and between `w'` and `'`.
        case quoted, wildcards
        case symbol, end
    }

    let kind: Kind
    /// With its escapes, and without quotes, stars, `@` or `$`.
    let text: ArraySlice<UInt8>
    /// All of it, in the query.
    var range: Range<Int>
    /// Whether a star follows it, and whether one precedes it.
    var isPrefix = false
    var isSuffix = false

    var isPattern: Bool { isPrefix || isSuffix || kind == .wildcards }

    func isSymbol(_ symbol: String) -> Bool { kind == .symbol && text.elementsEqual(symbol.utf8) }
}

/// Splits a query into tokens as RediSearch does: the longest token wins, and punctuation that
/// begins none is skipped.
struct QueryLexer {
    private static let symbols = Array("()[]{}|-~*%:;\"".utf8)
    private static let comparisons = ["==", "!=", "<=", ">=", "<", ">"]

    private let bytes: [UInt8]
    private let isFirstDialect: Bool

    /// The last is the end.
    static func tokens(of bytes: [UInt8], dialect: Int) -> [Token] {
        let lexer = QueryLexer(bytes: bytes, isFirstDialect: dialect == 1)
        var (tokens, offset) = ([Token](), 0)
        while offset < bytes.count {
            let token = lexer.token(at: offset, followsField: tokens.last?.kind == .field)
            if let token { tokens.append(token) }
            offset = token?.range.upperBound ?? offset + 1
        }
        return tokens + [Token(kind: .end, text: [], range: offset..<offset)]
    }

    /// Whether a backslash before the byte is an escape.
    static func isEscapable(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: "_") || 0x09...0x0D ~= byte
            || 0x20..<0x7F ~= byte && !Tokenizer.isInWord(byte)
    }

    private func has(_ text: String, at offset: Int) -> Bool {
        bytes.dropFirst(offset).starts(with: text.utf8)
    }

    /// - Parameter margins: the bytes before and after its text.
    private func token(_ kind: Token.Kind, _ range: Range<Int>, margins: (Int, Int) = (0, 0))
        -> Token
    {
        let text = bytes[range.lowerBound + margins.0..<range.upperBound - margins.1]
        return Token(kind: kind, text: text, range: range)
    }

    private func token(at start: Int, followsField: Bool) -> Token? {
        if has("@", at: start), case let end = wordEnd(from: start + 1), end > start + 1 {
            return token(.field, start..<end, margins: (1, 0))
        }
        if !isFirstDialect, has("w'", at: start), let end = apostropheEnd(from: start + 1) {
            return token(.wildcards, start..<end, margins: (2, 1))
        }
        let isSuffix = has("*", at: start)
        if var term = term(at: isSuffix ? start + 1 : start) {
            (term.isSuffix, term.isPrefix) = (isSuffix, has("*", at: term.range.upperBound))
            term.range = start..<term.range.upperBound + (term.isPrefix ? 1 : 0)
            return term
        }
        let symbols = followsField ? ["=>"] + Self.comparisons : ["=>"]
        if let symbol = symbols.first(where: { has($0, at: start) }) {
            return token(.symbol, start..<start + symbol.count)
        }
        return Self.symbols.contains(bytes[start]) ? token(.symbol, start..<start + 1) : nil
    }

    /// What can have stars around it.
    private func term(at start: Int) -> Token? {
        if has("$", at: start), case let end = wordEnd(from: start + 1), end > start + 1 {
            return token(.parameter, start..<end, margins: (1, 0))
        }
        if let end = quoteEnd(from: start) { return token(.quoted, start..<end, margins: (1, 1)) }
        let (word, number) = (wordEnd(from: start), numberEnd(from: start))
        guard max(word, number) > start else { return nil }
        return token(number >= word ? .number : .word, start..<max(word, number))
    }

    private func wordEnd(from start: Int) -> Int {
        var end = start
        while end < bytes.count {
            if Tokenizer.isInWord(bytes[end]) {
                end += 1
            } else if has("\\", at: end), end + 1 < bytes.count, Self.isEscapable(bytes[end + 1]) {
                end += 2
            } else {
                break
            }
        }
        return end
    }

    private func numberEnd(from start: Int) -> Int {
        func digitsEnd(from start: Int) -> Int? {
            let count = bytes.dropFirst(start).prefix { $0 &- UInt8(ascii: "0") < 10 }.count
            return count > 0 ? start + count : nil
        }
        let hasPlus = has("+", at: start)
        let first = start + (hasPlus || has("-", at: start) ? 1 : 0)
        let name = bytes.dropFirst(first).prefix(3).lazy.map { [isFirstDialect] in
            isFirstDialect ? $0 : $0 | 0x20
        }
        if name.elementsEqual("inf".utf8) { return first + 3 }
        guard !(hasPlus && isFirstDialect), var end = digitsEnd(from: first) else { return start }
        if has(".", at: end) { end = digitsEnd(from: end + 1) ?? end }
        guard has("e", at: end) || has("E", at: end) else { return end }
        let hasSign = has("-", at: end + 1) || has("+", at: end + 1)
        return digitsEnd(from: end + (hasSign ? 2 : 1)) ?? end
    }

    /// Nil unless a quotation begins here. An apostrophe within a word begins none.
    private func quoteEnd(from start: Int) -> Int? {
        if has("'", at: start) {
            guard !isFirstDialect, start == 0 || !Tokenizer.isInWord(bytes[start - 1]) else {
                return nil
            }
            return apostropheEnd(from: start)
        }
        guard has("\"", at: start) else { return nil }
        var end: Int?
        for index in start + 1..<bytes.count where bytes[index] == UInt8(ascii: "\"") {
            end = index + 1
            guard bytes[index - 1] == UInt8(ascii: "\\") else { break }
        }
        return end
    }

    private func apostropheEnd(from start: Int) -> Int? {
        var index = start + 1
        while index < bytes.count, bytes[index] != UInt8(ascii: "'") {
            index += bytes[index] == UInt8(ascii: "\\") ? 2 : 1
        }
        return index < bytes.count ? index + 1 : nil
    }
}

extension ArraySlice<UInt8> {
    /// Without the backslashes before punctuation and spaces.
    var unescaped: [UInt8] {
        var (text, rest) = ([UInt8](), self)
        while let byte = rest.popFirst() {
            let escapes =
                byte == UInt8(ascii: "\\") && rest.first.map(QueryLexer.isEscapable) == true
            text.append(escapes ? rest.removeFirst() : byte)
        }
        return text
    }
}
