internal import MartletEssentials
internal import MartletKernels
internal import MartletRESP

/// Parses RediSearch's query language: operators, groups and text. `QueryParser+Fields.swift` has
/// the clauses of the other field types.
///
/// A part that has only stop words is nil, and is left out of what contains it.
struct QueryParser {
    /// The options of `FT.SEARCH` that affect the query.
    struct Options {
        /// Looked up and never iterated.
        var parameters: [[UInt8]: [UInt8]] = [:]
        var dialect = 1
        var stems = true
        var skipsStopWords = true
        /// The fields of a word that names none; nil for all text fields.
        var fields: [Int]?
    }

    private static let depthMax = 32
    /// Each is compared with each term of each candidate.
    private static let leavesMax = 1024
    static let patternSizeMax = 256
    /// Of the values of parameters, each counted as often as it is used.
    private static let substitutedSizeMax = 1 << 20
    /// Other punctuation separates words, as it does in a field's text.
    private static let operators = Array("()|-~@\"*%$\\{}[]:".utf8)

    let schema: IndexSchema
    let options: Options
    var scanner: JSONScanner
    private(set) var leaves: [Leaf] = []
    var vector: VectorClause?
    private var depth = 0
    private var substitutedSize = 0
    private var stemmer: Stemmer?

    init(_ text: [UInt8], _ schema: IndexSchema, _ options: Options) {
        (scanner, self.schema, self.options) = (JSONScanner(text), schema, options)
    }

    mutating func parse() throws(QueryError) -> Predicate {
        let fields = options.fields ?? schema.fields.indices.filter { schema.fields[$0].isText }
        let predicate = try readExpression(in: fields)
        if skip("=>") { try readNearest() }
        skipSeparators()
        guard scanner.next == nil else { throw failure("unexpected character") }
        return predicate ?? .nothing
    }

    // MARK: Tokens

    func failure(_ reason: String) -> QueryError {
        let near = scanner.bytes[scanner.offset...].prefix(16)
        let place = near.isEmpty ? "" : " near '\(near.shown)'"
        return QueryError("Syntax error at offset \(scanner.offset)\(place): \(reason)")
    }

    func isAt(_ token: String) -> Bool { scanner.bytes[scanner.offset...].starts(with: token.utf8) }

    /// Skips white space, and then the token if it is next.
    mutating func skip(_ token: String) -> Bool {
        scanner.skipSpace()
        return scanner.skip(word: token)
    }

    mutating func require(_ token: String) throws(QueryError) {
        guard skip(token) else { throw failure("expected '\(token)'") }
    }

    private mutating func skipSeparators() {
        while let byte = scanner.next, !Tokenizer.isInWord(byte), !Self.operators.contains(byte),
            !isAt("=>"), !isAtQuote
        {
            scanner.offset += 1
        }
    }

    /// An apostrophe opens a quote only before a word, and if there is another.
    var isAtQuote: Bool {
        guard scanner.next == UInt8(ascii: "'") else { return scanner.next == UInt8(ascii: "\"") }
        return !(scanner.bytes[..<scanner.offset].last.map(Tokenizer.isInWord) ?? false)
            && scanner.bytes[(scanner.offset + 1)...].contains(UInt8(ascii: "'"))
    }

    var isAtWord: Bool { scanner.next.map(Tokenizer.isInWord) == true || isAt("\\") }

    /// Without its escapes; empty if there is none.
    mutating func readWord() -> [UInt8] {
        var word: [UInt8] = []
        while isAtWord {
            _ = scanner.skip("\\")
            guard let byte = scanner.next else { break }
            word.append(byte)
            scanner.offset += 1
        }
        return word
    }

    /// What is between two quotes, with its escapes.
    mutating func readQuoted() throws(QueryError) -> [UInt8] {
        let (quote, start) = (scanner.next, scanner.offset + 1)
        scanner.offset = start
        while scanner.next != quote {
            _ = scanner.skip("\\")
            guard scanner.next != nil else { throw failure("unterminated quote") }
            scanner.offset += 1
        }
        scanner.offset += 1
        return Array(scanner.bytes[start..<scanner.offset - 1])
    }

    /// The value of `$name`; nil if no parameter is next.
    mutating func readParameter() throws(QueryError) -> [UInt8]? {
        guard skip("$") else { return nil }
        let name = readWord()
        guard let value = try parameter(named: name) else {
            throw QueryError("No such parameter `\(name.shown)` before offset \(scanner.offset)")
        }
        return value
    }

    /// The same for a word or a tag, which loses the backslashes before its punctuation and spaces.
    mutating func readTextParameter() throws(QueryError) -> [UInt8]? {
        guard var rest = try readParameter()?[...] else { return nil }
        var text: [UInt8] = []
        while let byte = rest.popFirst() {
            let escapes =
                byte == UInt8(ascii: "\\")
                && rest.first.map { !Tokenizer.isInWord($0) || $0 == UInt8(ascii: "_") } == true
            text.append(escapes ? rest.removeFirst() : byte)
        }
        return text
    }

    private mutating func parameter(named name: [UInt8]) throws(QueryError) -> [UInt8]? {
        let value = options.parameters[name]
        substitutedSize += value?.count ?? 0
        guard substitutedSize <= Self.substitutedSizeMax else {
            throw failure("the parameters that it uses exceed \(Self.substitutedSizeMax) bytes")
        }
        return value
    }

    // MARK: Operators

    /// Reads for as long as the next token binds more tightly than `rule`; with nil, up to the end
    /// of the group.
    mutating func readExpression(after rule: Binding? = nil, in fields: [Int]) throws(QueryError)
        -> Predicate?
    {
        let floor = rule?.strength(inDialect: options.dialect) ?? 0
        var (parts, areAlternatives) = (try readOperand(in: fields).map { [$0] } ?? [], false)
        var joined: Predicate? {
            parts.count > 1 ? (areAlternatives ? .any(parts) : .all(parts)) : parts.first
        }
        while let token = peekBinding(), token.strength(inDialect: options.dialect) > floor {
            let isAlternative = skip("|")
            if isAlternative != areAlternatives {
                (parts, areAlternatives) = (joined.map { [$0] } ?? [], isAlternative)
            }
            if let part = try readExpression(
                after: isAlternative ? .alternative : .conjunction, in: fields)
            {
                parts.append(part)
            }
        }
        return joined
    }

    /// Of the next token; nil at the end of a group.
    private mutating func peekBinding() -> Binding? {
        skipSeparators()
        guard scanner.next != nil, !isAt(")"), !isAt("=>") else { return nil }
        let start = scanner.offset
        defer { scanner.offset = start }
        if isAt("|") { return .alternative }
        if isAt("@") || isAt("ismissing(") { return .field }
        if isAt("(") { return .group }
        if isAt("~") { return .option }
        if isAtQuote { return .quote }
        if readNumeral() != nil { return isAt("*") ? .pattern : .number }
        if isAt("-") { return .negation }
        guard isAtWord, !isAt("w'") else { return .pattern }
        let word = Tokenizer.lowercased(readWord()[...])
        return isAt("*") ? .pattern : schema.tokenizer.isStopWord(word) ? .stopWord : .word
    }

    /// A number is one token with its sign, fraction and exponent, unless a longer word begins.
    private mutating func readNumeral() -> [UInt8]? {
        let start = scanner.offset
        _ = readWord()
        let wordEnd = exchange(&scanner.offset, with: start)
        _ = scanner.skip("-")
        var end = scanner.skipDigits() ? scanner.offset : start
        for marks in [["."], ["e-", "E-", "e", "E"]] where end > start {
            if marks.contains(where: { scanner.skip(word: $0) }), scanner.skipDigits() {
                end = scanner.offset
            }
            scanner.offset = end
        }
        scanner.offset = end >= wordEnd ? end : start
        return scanner.offset > start ? Array(scanner.bytes[start..<end]) : nil
    }

    private mutating func readOperand(in fields: [Int]) throws(QueryError) -> Predicate? {
        depth += 1
        defer { depth -= 1 }
        guard depth <= Self.depthMax else {
            throw failure("more than \(Self.depthMax) levels of nesting")
        }
        skipSeparators()
        let firstLeaf = leaves.count
        if peekBinding() == .negation, skip("-") {
            defer { weigh(from: firstLeaf, by: 0) }
            return try readExpression(after: .negation, in: fields).map(Predicate.not)
        }
        if skip("~") {
            return try readExpression(after: .option, in: fields).map(Predicate.optional)
        }
        let predicate: Predicate?
        if skip("(") {
            predicate = try readExpression(in: fields)
            try require(")")
        } else if skip("@") {
            predicate = try readFieldClause(within: fields)
        } else if skip("ismissing(") {
            try require("@")
            predicate = .not(.hasField(try readField()))
            try require(")")
        } else {
            predicate = try readText(in: fields)
        }
        try readAttributes(ofLeavesFrom: firstLeaf)
        return predicate
    }

    mutating func weigh(from firstLeaf: Int, by factor: Double) {
        for index in firstLeaf..<leaves.count { leaves[index].weight *= factor }
    }

    mutating func add(_ test: Leaf.Test, in fields: [Int]) throws(QueryError) -> Predicate {
        guard leaves.count < Self.leavesMax else {
            throw failure("a query has at most \(Self.leavesMax) terms and ranges")
        }
        guard let first = fields.first else { return .nothing }
        leaves.append(Leaf(fields: fields, test: test, weight: schema.fields[first].isText ? 1 : 0))
        return .leaf(leaves.count - 1)
    }

    // MARK: Text

    /// In dialect 1, consecutive words are one operand. Only the first two can be numbers.
    private mutating func readText(in fields: [Int]) throws(QueryError) -> Predicate? {
        var (parts, count) = ([Predicate](), 0)
        let isList = options.dialect == 1 && [.word, .number].contains(peekBinding())
        repeat {
            if let part = try readTerm(in: fields) { parts.append(part) }
            count += 1
        } while isList && (peekBinding() == .word || count == 1 && peekBinding() == .number)
        return parts.count > 1 ? .all(parts) : parts.first
    }

    /// `%word%`, with a sign on each side for each edit.
    private mutating func readFuzzy(in fields: [Int]) throws(QueryError) -> Predicate {
        var distance = 0
        while distance < 3, skip("%") { distance += 1 }
        let word = Tokenizer.lowercased((try readTextParameter() ?? readWord())[...])
        guard (1...Self.patternSizeMax).contains(word.count) else {
            throw failure("expected a term of at most \(Self.patternSizeMax) bytes")
        }
        for _ in 0..<distance { try require("%") }
        return try add(.fuzzy(FuzzyTerm(word, distance: distance)), in: fields)
    }

    private mutating func readTerm(in fields: [Int]) throws(QueryError) -> Predicate? {
        if isAt("%") { return try readFuzzy(in: fields) }
        if let parts = try readWildcards(lowercased: true) { return try add(parts, in: fields) }
        if isAtQuote { return try addPhrase(readQuoted(), in: fields) }
        let isSuffix = scanner.skip("*")
        if isSuffix, !isAtWord, !isAt("$") { return .everything }
        let numeral = readNumeral()
        guard numeral != nil || isAtWord || isAt("$") else { throw failure("expected a term") }
        let word = Tokenizer.lowercased(
            ((numeral == nil ? try readTextParameter() : numeral) ?? readWord())[...])
        let isPrefix = scanner.skip("*")
        guard !isPrefix, !isSuffix else {
            return try add(
                (isSuffix ? [.anyBytes] : []) + word.map { .byte($0) }
                    + (isPrefix ? [.anyBytes] : []),
                in: fields)
        }
        if word.isEmpty || options.skipsStopWords && schema.tokenizer.isStopWord(word) {
            return nil
        }
        guard options.stems, word.count > 2, word.allSatisfy({ $0 &- UInt8(ascii: "a") < 26 })
        else {
            return try add(.oneOf([word]), in: fields)
        }
        let stemmer = stemmer ?? Stemmer()
        self.stemmer = stemmer
        return try add(.word(word, Stem(stemmer.stem(word[...]))), in: fields)
    }

    private mutating func addPhrase(_ text: [UInt8], in fields: [Int]) throws(QueryError)
        -> Predicate?
    {
        guard !text.isEmpty else { throw .unsupported("searching for an empty text") }
        var words: [[UInt8]] = []
        schema.tokenizer.forEachTerm(in: text) { words.append($0) }
        guard words.count <= Self.patternSizeMax else {
            throw failure("a phrase has at most \(Self.patternSizeMax) words")
        }
        guard !words.isEmpty else { return nil }
        return try add(words.count == 1 ? .oneOf(words) : .phrase(words), in: fields)
    }

    /// `w'a?b*'`; nil if that is not next.
    mutating func readWildcards(lowercased: Bool) throws(QueryError) -> [TermPattern.Part]? {
        guard isAt("w'") else { return nil }
        scanner.offset += 1
        var text = try readQuoted()
        if text.first == UInt8(ascii: "$") {
            text = try parameter(named: Array(text[1...])) ?? text
        }
        var (parts, rest) = (
            [TermPattern.Part](), (lowercased ? Tokenizer.lowercased(text[...]) : text)[...]
        )
        while let byte = rest.popFirst() {
            switch byte {
            case UInt8(ascii: "*"): parts.append(.anyBytes)
            case UInt8(ascii: "?"): parts.append(.anyCharacter)
            case UInt8(ascii: "\\"): parts.append(.byte(rest.popFirst() ?? byte))
            default: parts.append(.byte(byte))
            }
        }
        return parts
    }

    /// A pattern that only ends with a wildcard takes time by its size, and others by its square.
    mutating func add(_ parts: [TermPattern.Part], in fields: [Int]) throws(QueryError) -> Predicate
    {
        guard parts.count <= Self.patternSizeMax || !parts.dropLast().contains(.anyBytes) else {
            throw failure("a pattern has at most \(Self.patternSizeMax) bytes")
        }
        return try add(.pattern(TermPattern(parts: parts)), in: fields)
    }
}
