internal import MartletEssentials

/// Parses an `Expression`.
struct ExpressionParser {
    private static let depthMax = 32
    /// From the weakest up, and each from left to right. `!` applies to a comparison. A sign and
    /// then `^` are stronger than all of them.
    private static let levels: [[Expression.Operator]] = [
        [.or], [.and], [.equal, .unequal, .atMost, .atLeast, .less, .greater], [.plus, .minus],
        [.times, .divided, .remainder],
    ]
    private static let comparisonLevel = 2

    private var scanner: JSONScanner
    private var depth = 0

    /// - Parameter column: resolves the name after an `@`.
    static func parse(_ text: [UInt8], column: ([UInt8]) throws(QueryError) -> Int)
        throws(QueryError) -> Expression
    {
        var parser = ExpressionParser(scanner: JSONScanner(text))
        let expression = try parser.read(level: 0, column)
        parser.scanner.skipSpace()
        guard parser.scanner.next == nil else { throw parser.failure("unexpected character") }
        return expression
    }

    private func failure(_ reason: String) -> QueryError {
        let near = scanner.bytes[scanner.offset...].prefix(16)
        return QueryError(
            "Syntax error at offset \(scanner.offset) near '\(near.shown)': \(reason)")
    }

    private mutating func skip(_ token: String) -> Bool {
        scanner.skipSpace()
        return scanner.skip(word: token)
    }

    private mutating func readNested(level: Int, _ column: ([UInt8]) throws(QueryError) -> Int)
        throws(QueryError) -> Expression
    {
        depth += 1
        defer { depth -= 1 }
        guard depth <= Self.depthMax else {
            throw failure("more than \(Self.depthMax) levels of nesting")
        }
        return try read(level: level, column)
    }

    private mutating func read(level: Int, _ column: ([UInt8]) throws(QueryError) -> Int)
        throws(QueryError) -> Expression
    {
        guard level < Self.levels.count else { return try readPower(column) }
        let first = try read(level: level + 1, column)
        var rest: [(Expression.Operator, Expression)] = []
        while let sign = Self.levels[level].first(where: { skip($0.rawValue) }) {
            rest.append((sign, try read(level: level + 1, column)))
        }
        return rest.isEmpty ? first : .chain(first, rest)
    }

    /// `^` groups from the right.
    private mutating func readPower(_ column: ([UInt8]) throws(QueryError) -> Int)
        throws(QueryError) -> Expression
    {
        let base = try readOperand(column)
        guard skip("^") else { return base }
        return .chain(base, [(.power, try readNested(level: Self.levels.count, column))])
    }

    private mutating func readOperand(_ column: ([UInt8]) throws(QueryError) -> Int)
        throws(QueryError) -> Expression
    {
        if skip("!") { return .not(try readNested(level: Self.comparisonLevel, column)) }
        // As in Redis, a sign before a digit is a part of the number.
        let isNegative = skip("-")
        if isNegative, !".0123456789".utf8.contains(scanner.next ?? 0) {
            return .chain(
                .literal(.number(-1)), [(.times, try readNested(level: Self.levels.count, column))])
        }
        if skip("(") {
            let inner = try readNested(level: 0, column)
            guard skip(")") else { throw failure("expected ')'") }
            return inner
        }
        if skip("@") {
            let name = readText(while: Tokenizer.isInWord)
            return .column(try column(name), name: name)
        }
        if let quote = scanner.next, "'\"".utf8.contains(quote) {
            scanner.offset += 1
            let text = readText { $0 != quote }
            guard scanner.next == quote else { throw failure("unterminated quote") }
            scanner.offset += 1
            return .literal(.text(text))
        }
        _ = skip("+")
        var word = readText { Tokenizer.isInWord($0) || $0 == UInt8(ascii: ".") }
        if Double(text: word + [UInt8(ascii: "0")]) != nil, "eE".utf8.contains(word.last ?? 0),
            let sign = scanner.next, "+-".utf8.contains(sign)
        {
            scanner.offset += 1
            word += [sign] + readText(while: Tokenizer.isInWord)
        }
        if isNegative { word.insert(UInt8(ascii: "-"), at: 0) }
        if let number = Datum(number: word) { return .literal(number) }
        let name = word.shown.lowercased()
        if name == "null" { return .literal(.null) }
        guard !word.isEmpty, skip("(") else { throw failure("expected a value") }
        return try readCall(of: name, column)
    }

    private mutating func readCall(of name: String, _ column: ([UInt8]) throws(QueryError) -> Int)
        throws(QueryError) -> Expression
    {
        guard let function = Function(rawValue: name) else {
            throw name == "matched_terms"
                ? .unsupported("the function '\(name)'")
                : failure("Unknown function name '\(name)'")
        }
        var arguments: [Expression] = []
        while !skip(")") {
            guard arguments.isEmpty || skip(",") else { throw failure("expected ')'") }
            arguments.append(try readNested(level: 0, column))
        }
        guard function.arity.contains(arguments.count) else {
            throw QueryError("Invalid arguments for function '\(name)'")
        }
        return .call(function, arguments)
    }

    /// A backslash makes the next byte a part of it, and is kept unless that is a sign or a space.
    private mutating func readText(while isPart: (UInt8) -> Bool) -> [UInt8] {
        var text: [UInt8] = []
        while let byte = scanner.next, scanner.skip("\\") || isPart(byte), let kept = scanner.next {
            let isEscape = byte == UInt8(ascii: "\\")
            if isEscape, kept != UInt8(ascii: "_"), Tokenizer.isInWord(kept) { text.append(byte) }
            text.append(kept)
            scanner.offset += 1
        }
        return text
    }
}
