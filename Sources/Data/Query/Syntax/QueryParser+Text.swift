internal import MartletKernels

/// Words, phrases and patterns.
extension QueryParser {
    private static let patternSizeMax = 256
    /// A shorter prefix, suffix or infix matches nothing, as in Redis.
    private static let affixSizeMin = 2

    private var textFields: [Int] {
        (options.fields ?? schema.textFields).filter { scope?.contains($0) ?? true }
    }

    /// In dialect 1, consecutive words are one operand. Only the first two can be numbers.
    mutating func readText() throws(QueryError) -> Predicate? {
        let isList = options.dialect == 1 && [.word, .number].contains(binding)
        var (text, count) = (try readTerm(), 1)
        while isList, binding == .word || count == 1 && binding == .number {
            join(&text, try readTerm(), as: .all)
            count += 1
        }
        return text
    }

    private mutating func readTerm() throws(QueryError) -> Predicate? {
        if token.isSymbol("%") { return try readFuzzy() }
        if token.isPattern { return try readPattern(in: textFields, keepsCase: false) }
        if token.kind == .quoted, !token.text.isEmpty { return try addPhrase(take().text) }
        let isSkipped = isStopWord(token)
        let word = Tokenizer.lowercased(try readValue("a term").unescaped[...])
        return isSkipped ? nil : word.isEmpty ? try addEmptyText() : try addWord(word)
    }

    /// Redis searches for three terms: the word, all words with its stem, and the stem itself.
    private mutating func addWord(_ word: [UInt8]) throws(QueryError) -> Predicate {
        let fields = textFields
        let stemmed = scope == nil ? fields : fields.filter { !schema.fields[$0].has(.noStem) }
        guard options.stems, !stemmed.isEmpty, word.count > 1 else {
            return try add(.oneOf([word]), in: fields)
        }
        let stem = Stem(stemmer.stem(word[...]))
        var parts = [addTerm(.oneOf([word]), in: fields), addTerm(.inflection(stem), in: stemmed)]
        if stem.bytes != word { parts.append(addTerm(.oneOf([stem.bytes]), in: stemmed)) }
        return try addLeaf(.word(word, stem, isScoped: scope != nil), in: fields, parts)
    }

    private mutating func addEmptyText() throws(QueryError) -> Predicate {
        let fields = textFields.filter { schema.fields[$0].has(.indexEmpty) }
        guard !fields.isEmpty || scope == nil || textFields.isEmpty else { throw .emptyValue }
        guard fields.isEmpty || schema.format > .first else {
            throw .unsupported("searching for an empty text in an index of release 0.4")
        }
        return try add(.oneOf([Tokenizer.emptyText]), in: fields)
    }

    /// Its longest word is its leaf. After dialect 1 it keeps its stop words, which no text has.
    private mutating func addPhrase(_ text: ArraySlice<UInt8>) throws(QueryError) -> Predicate? {
        let parts =
            options.dialect > 1
            ? Tokenizer.words(ofPhrase: text)
            : QueryLexer.tokens(of: Array(text), dialect: 1)
                .filter { ![.symbol, .end].contains($0.kind) && !isStopWord($0) }.map(\.text)
        let (words, fields) = (parts.map { Tokenizer.lowercased($0.unescaped[...]) }, textFields)
        guard words.count <= Self.patternSizeMax else {
            throw failure("a phrase has at most \(Self.patternSizeMax) words")
        }
        guard let longest = words.indices.max(by: { words[$0].count < words[$1].count }) else {
            return options.dialect > 1 ? Predicate(.nothing) : nil
        }
        var phrase = Predicate(.phrase, words.map { addTerm(.oneOf([$0]), in: fields) })
        phrase.parts[longest] = try addLeaf(
            .oneOf([words[longest]]), in: fields, [phrase.parts[longest]])
        return words.count == 1 ? phrase.parts[0] : phrase
    }

    /// `%word%`, with a sign on each side for each edit.
    private mutating func readFuzzy() throws(QueryError) -> Predicate {
        var distance = 0
        while distance < 3, skip("%") { distance += 1 }
        let word = Tokenizer.lowercased(try readValue("a term").unescaped[...])
        guard word.count <= Self.patternSizeMax else {
            throw failure("a fuzzy term has at most \(Self.patternSizeMax) bytes")
        }
        for _ in 0..<distance { try require("%") }
        let term = FuzzyTerm(word, distance: distance, findsEmptyText: options.dialect > 1)
        return try add(.fuzzy(term), in: textFields)
    }

    /// `ab*`, `*ab`, `*ab*` or `w'a?b*'`.
    mutating func readPattern(in fields: [Int], keepsCase: Bool) throws(QueryError) -> Predicate {
        let token = take()
        let given = try value(of: token)
        let text = token.kind == .wildcards ? given : given.unescaped[...]
        var (parts, rest) = (
            [TermPattern.Part](), keepsCase ? text : Tokenizer.lowercased(text)[...]
        )
        if token.kind != .wildcards {
            guard rest.count >= Self.affixSizeMin else { return Predicate(.nothing) }
            parts = (token.isSuffix ? [.anyBytes] : []) + rest.map { .byte($0) }
            (parts, rest) = (parts + (token.isPrefix ? [.anyBytes] : []), [])
        }
        while let byte = rest.popFirst() {
            switch byte {
            case UInt8(ascii: "*"): parts.append(.anyBytes)
            case UInt8(ascii: "?"): parts.append(.anyCharacter)
            case UInt8(ascii: "\\"): parts.append(.byte(rest.popFirst() ?? byte))
            default: parts.append(.byte(byte))
            }
        }
        // A prefix takes time by its size, and other patterns by its square.
        guard parts.count <= Self.patternSizeMax || !parts.dropLast().contains(.anyBytes) else {
            throw failure("a pattern has at most \(Self.patternSizeMax) bytes")
        }
        return try add(.pattern(TermPattern(parts: parts)), in: fields)
    }
}

extension QueryError {
    static let emptyValue = QueryError(
        "Use `INDEXEMPTY` in field creation in order to index and query for empty strings")
}
