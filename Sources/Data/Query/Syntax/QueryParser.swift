internal import MartletKernels
internal import MartletRESP

/// Parses RediSearch's query language: its operators, groups and attributes. The extensions have
/// the clauses of text and of the other field types.
///
/// A part that has only stop words is nil, and is left out of what contains it. A clause about a
/// field that is missing, or has another type, matches nothing. Some queries that Redis refuses are
/// accepted, such as the later dialects' clauses in dialect 1.
struct QueryParser {
    /// The options of `FT.SEARCH` that affect the query.
    struct Options {
        /// Looked up and never iterated.
        var parameters: [[UInt8]: [UInt8]] = [:]
        var dialect = 1
        var stems = true
        var skipsStopWords = true
        /// The text fields that words may be in; nil for all.
        var fields: [Int]?
        var proximity = Proximity()
    }

    /// As in Redis.
    private static let depthMax = 256
    /// Each is compared with each term of each candidate.
    private static let (leavesMax, termsMax) = (1024, 4096)
    /// Of the values of parameters, each counted as often as it is used.
    private static let substitutedSizeMax = 1 << 20

    let schema: IndexSchema
    let options: Options
    let query: [UInt8]
    private let tokens: [Token]
    private var place = 0
    private(set) var leaves: [Leaf] = []
    private(set) var terms: [Leaf] = []
    var vector: VectorClause?
    var earlierRanges: [VectorClause] = []
    /// The text fields that all enclosing clauses name; nil if there is no such clause.
    var scope: [Int]?
    /// After one field with `INDEXEMPTY`, Redis takes an empty tag for any field.
    var acceptsEmptyTags = false
    /// The clauses so far that name a field.
    var fieldCount = 0
    lazy var stemmer = Stemmer()
    private var depth = 0
    private var substitutedSize = 0

    init(_ query: [UInt8], _ schema: IndexSchema, _ options: Options) {
        (self.query, self.schema, self.options) = (query, schema, options)
        tokens = QueryLexer.tokens(of: query, dialect: options.dialect)
    }

    mutating func parse() throws(QueryError) -> Predicate {
        guard token.kind != .end else { return Predicate(.nothing) }
        var predicate = try readExpression()
        if skip("=>") { predicate = try readNearest(among: predicate) }
        guard token.kind == .end else { throw failure("expected an operator or the end") }
        return predicate ?? Predicate(.nothing)
    }

    // MARK: Tokens

    var token: Token { tokens[place] }

    func peek(_ distance: Int) -> Token { tokens[min(place + distance, tokens.count - 1)] }

    mutating func take() -> Token {
        defer { place = min(place + 1, tokens.count - 1) }
        return token
    }

    mutating func skip(_ symbol: String) -> Bool { token.isSymbol(symbol) && take().kind != .end }

    mutating func require(_ symbol: String) throws(QueryError) {
        guard skip(symbol) else { throw failure("expected '\(symbol)'") }
    }

    func failure(_ reason: String) -> QueryError {
        let read = tokens.dropLast().prefix(place + 1)
        let near = read.last { $0.kind != .symbol }?.text.shown ?? ""
        return QueryError(
            "Syntax error at offset \(read.last?.range.lowerBound ?? 0) near \(near): \(reason)")
    }

    /// The token's text, or the value of the parameter that it names.
    mutating func value(of token: Token) throws(QueryError) -> ArraySlice<UInt8> {
        let isParameter = token.kind == .wildcards && token.text.first == UInt8(ascii: "$")
        guard token.kind == .parameter || isParameter else { return token.text }
        let name = token.text.dropFirst(isParameter ? 1 : 0)
        guard let value = options.parameters[Array(name)] else {
            throw QueryError("No such parameter `\(name.shown)`")
        }
        substitutedSize += value.count
        guard substitutedSize <= Self.substitutedSizeMax else {
            throw failure("the parameters that it uses exceed \(Self.substitutedSizeMax) bytes")
        }
        return value[...]
    }

    /// A word, a number, a quotation or a parameter.
    mutating func readValue(_ what: String) throws(QueryError) -> ArraySlice<UInt8> {
        guard [.word, .number, .quoted, .parameter].contains(token.kind), !token.isPattern else {
            throw failure("expected \(what)")
        }
        return try value(of: take())
    }

    func isStopWord(_ token: Token) -> Bool {
        options.skipsStopWords && token.kind == .word
            && schema.tokenizer.isStopWord(Tokenizer.lowercased(token.text))
    }

    // MARK: Operators

    /// Reads for as long as the next token binds more tightly than `rule`; with nil, up to the end
    /// of the group.
    mutating func readExpression(after rule: Binding? = nil) throws(QueryError) -> Predicate? {
        depth += 1
        defer { depth -= 1 }
        guard depth <= Self.depthMax else {
            throw failure("Parser stack overflow. It is nested too deeply")
        }
        let floor = rule?.strength(inDialect: options.dialect) ?? 0
        let earlierFieldCount = fieldCount
        var (left, isUnion) = (try readOperand(), false)
        while let next = binding, next.strength(inDialect: options.dialect) > floor {
            if next == .attributes {
                try readAttributes(of: &left)
            } else if skip("|") {
                // After dialect 1, `a|b @f` is `a|(b @f)`, but `a|b|c @f` is `(a|b|c) @f`.
                let isText = isUnion && options.dialect > 1 && fieldCount == earlierFieldCount
                join(&left, try readExpression(after: isText ? .field : .alternative), as: .any)
                isUnion = true
            } else {
                join(&left, try readExpression(after: .conjunction), as: .all)
            }
        }
        return left
    }

    /// Of the next token; nil at the end of a group.
    var binding: Binding? {
        guard !token.isPattern else { return .pattern }
        switch token.kind {
        case .end: return nil
        case .field: return .field
        case .quoted: return .quote
        case .number: return .number
        case .parameter, .wildcards: return .pattern
        case .word: return isAtMissing ? .field : isStopWord(token) ? .stopWord : .word
        case .symbol:
            if token.isSymbol("=>") { return peek(1).isSymbol("{") ? .attributes : nil }
            let all: KeyValuePairs<String, Binding> = [
                "|": .alternative, "(": .group, "~": .option, "-": .negation, "%": .pattern,
                "*": .pattern,
            ]
            return all.first { token.isSymbol($0.key) }?.value
        }
    }

    private var isAtMissing: Bool {
        token.kind == .word && Keyword(Array(token.text)) == "ismissing" && peek(1).isSymbol("(")
    }

    /// As in Redis, a group of the same kind takes the other operand, even if it has attributes.
    /// That shows in scores and in the order of words.
    func join(_ left: inout Predicate?, _ right: Predicate?, as kind: Predicate.Kind) {
        guard var right else { return }
        guard var group = left.take() else { return left = right }
        if group.kind != kind || group.isClosed {
            if right.kind == kind, !right.isClosed, options.dialect > 1 {
                swap(&group, &right)
            } else {
                group = Predicate(kind, [group])
                if kind == .all { group.proximity = options.proximity }
            }
        }
        group.parts.append(right)
        left = group
    }

    private mutating func readOperand() throws(QueryError) -> Predicate? {
        if skip("-") { return try readExpression(after: .negation).map { Predicate(.not, [$0]) } }
        if skip("~") {
            return try readExpression(after: .option).map { Predicate(.optional, [$0]) }
        }
        if skip("*") { return Predicate(.everything) }
        if skip("(") {
            let group = try readExpression()
            try require(")")
            return group
        }
        if token.kind == .field { return try readFieldClause() }
        guard isAtMissing else { return try readText() }
        place += 2
        let field = try readField()
        try require(")")
        return field.map { Predicate(.not, [Predicate(.hasField($0))]) } ?? Predicate(.nothing)
    }

    // MARK: Attributes

    /// `=>{$name: value; …}`.
    mutating func readAttributes(of predicate: inout Predicate?, isNearest: Bool = false)
        throws(QueryError)
    {
        place += 2
        while !skip("}") {
            guard token.kind == .parameter else { throw failure("expected an attribute") }
            let name = take().text
            try require(":")
            let value = try readValue("a value")
            let invalid = QueryError("Invalid value (\(value.shown)) for `\(name.shown)`")
            switch Keyword(Array(name)) {
            case "weight":
                guard let weight = Double(text: value), weight >= 0, weight.isFinite else {
                    throw invalid
                }
                if !isNearest { weigh(&predicate, by: weight) }
            case "slop":
                guard let slop = Int(value.shown), slop >= -1 else { throw invalid }
                predicate?.proximity?.slop = slop < 0 ? options.proximity.slop : slop
            case "inorder":
                let answers: [Keyword] = ["false", "0", "true", "1"]
                guard let answer = answers.firstIndex(of: Keyword(Array(value))) else {
                    throw invalid
                }
                predicate?.proximity?.isOrdered = answer > 1 || options.proximity.isOrdered
            case "phonetic": throw .unsupported("$phonetic")
            default:
                guard vector != nil, !value.isEmpty, setVectorOption(name, to: value) else {
                    throw QueryError("Invalid attribute \(name.shown)")
                }
            }
            guard skip(";") || token.isSymbol("}") else { throw failure("expected ';' or '}'") }
            while skip(";") {}
        }
    }

    /// The weight of a word is not that of its other forms.
    private func weigh(_ predicate: inout Predicate?, by weight: Double) {
        if case .leaf(let leaf) = predicate?.kind, case .word = leaves[leaf].test {
            predicate?.parts[0].weight = weight
        } else {
            predicate?.weight = weight
        }
    }

    // MARK: Leaves

    /// - Parameter parts: its terms, for its score.
    mutating func addLeaf(_ test: Leaf.Test, in fields: [Int], _ parts: [Predicate] = [])
        throws(QueryError) -> Predicate
    {
        guard leaves.count < Self.leavesMax, terms.count <= Self.termsMax else {
            throw failure("a query has at most \(Self.leavesMax) terms and ranges")
        }
        guard !fields.isEmpty else { return Predicate(.nothing) }
        leaves.append(Leaf(fields: fields, test: test))
        return Predicate(.leaf(leaves.count - 1), parts)
    }

    /// A word counts in all text fields, once it is in one of these.
    mutating func addTerm(_ test: Leaf.Test, in fields: [Int]) -> Predicate {
        guard let first = fields.first else { return Predicate(.nothing) }
        let isText = schema.fields[first].isText
        terms.append(Leaf(fields: isText ? schema.textFields : fields, test: test))
        return Predicate(.term(terms.count - 1, fields: fields))
    }

    /// A leaf that is its own only term.
    mutating func add(_ test: Leaf.Test, in fields: [Int]) throws(QueryError) -> Predicate {
        try addLeaf(test, in: fields, [addTerm(test, in: fields)])
    }
}
