internal import MartletDocuments
internal import MartletEssentials
internal import MartletRESP

/// The arguments of `FT.SEARCH`.
public struct SearchRequest: Sendable {
    /// What the matches are sorted by. Ties go by the keys' names.
    public enum Order: Sendable, Equatable {
        /// The best first.
        case score
        case distance
        /// Keys that lack the field come last.
        case field(Int)
        /// An order that no write changes.
        case key
    }

    /// An item of `RETURN`.
    struct Output: Sendable {
        enum Source: Sendable {
            case distance
            case field([UInt8])
            case path(JSONPath)
        }

        let name: [UInt8]
        let source: Source
    }

    /// Of the offset and the limit together, as in Redis.
    public static let resultsMax = 1_000_000
    /// The matches that one pass over an index keeps. A query that needs more makes several.
    public static let passCountMax = 10_000
    /// Options that only nodes send, from feature level 6 on.
    public static let (byKeyOption, afterOption) = (
        Array("martlet.bykey".utf8), Array("martlet.after".utf8)
    )

    public let schema: IndexSchema
    public private(set) var predicate = Predicate.nothing
    public private(set) var leaves: [Leaf] = []
    public private(set) var vector: VectorClause?
    /// `INKEYS`. Looked up and never iterated.
    public private(set) var keys: Set<[UInt8]>?
    public private(set) var order = Order.score
    public private(set) var isDescending = false
    /// The ranks to reply with.
    public private(set) var page = 0..<10
    /// The last match of the previous pass, as its coordinator has encoded it.
    public private(set) var previous: [UInt8]?
    public private(set) var timeoutMs: UInt64?
    public private(set) var showsScores = false
    public private(set) var showsContents = true
    /// Whether text decides the order or is shown as a score.
    public private(set) var isScored = false
    /// Those of `RETURN`, or what precedes the whole contents.
    private(set) var outputs: [Output] = []
    private(set) var showsAll = true
    /// Whether a path gives an array of all its matches, as from dialect 3 on.
    private(set) var showsAllMatches = false

    /// The options that can be resolved only once the query is parsed.
    private struct Pending {
        var options = QueryParser.Options()
        var sortName: [UInt8]?
        var isInternal = false
        var returned: ArraySlice<[UInt8]>?
        var filters: [(field: Int, low: QueryParser.Bound, high: QueryParser.Bound)] = []
    }

    /// - Parameters:
    ///   - arguments: the query and its options.
    ///   - isInternal: whether they are from a node.
    public init(_ arguments: ArraySlice<[UInt8]>, _ schema: IndexSchema, isInternal: Bool = false)
        throws(QueryError)
    {
        self.schema = schema
        var (reader, pending) = (ArgumentReader(arguments), Pending(isInternal: isInternal))
        let text = try reader.value()
        while !reader.isAtEnd { try readOption(&reader, &pending) }
        var parser = QueryParser(text, schema, pending.options)
        predicate = try parser.parse()
        for (field, low, high) in pending.filters {
            predicate = .all([predicate, try parser.add(from: low, to: high, in: field)])
        }
        (leaves, vector, showsAllMatches) = (
            parser.leaves, parser.vector, pending.options.dialect > 2
        )
        try resolveOrder(pending.sortName)
        try resolveOutputs(pending.returned)
        isScored =
            (order == .score && !page.isEmpty || showsScores) && leaves.contains(where: \.isScored)
    }

    private mutating func readOption(_ reader: inout ArgumentReader, _ pending: inout Pending)
        throws(QueryError)
    {
        switch reader.option() {
        case "nocontent": showsContents = false
        case "withscores": showsScores = true
        case "martlet.bykey" where pending.isInternal: order = .key
        case "martlet.after" where pending.isInternal: previous = try reader.value()
        case "verbatim": pending.options.stems = false
        case "nostopwords": pending.options.skipsStopWords = false
        // The total is always exact.
        case "withcount", "withoutcount": break
        case "return": pending.returned = try reader.list()
        case "inkeys": keys = Set(try reader.list())
        case "infields":
            let names = try reader.list()
            pending.options.fields = schema.fields.indices.filter {
                schema.fields[$0].isText && names.contains(schema.fields[$0].name)
            }
        case "sortby":
            pending.sortName = try reader.value()
            isDescending = !reader.skip("asc") && reader.skip("desc")
        case "limit":
            let offset = try reader.integer(in: 0...Self.resultsMax)
            page = offset..<offset + (try reader.integer(in: 0...Self.resultsMax))
            guard page.upperBound <= Self.resultsMax else {
                throw QueryError(
                    "LIMIT's offset and count must not exceed \(Self.resultsMax) together")
            }
        case "params":
            var rest = try reader.list()
            while let name = rest.popFirst() {
                guard let value = rest.popFirst() else { throw QueryError("PARAMS takes pairs") }
                pending.options.parameters[name] = value
            }
        case "dialect": pending.options.dialect = try reader.integer(in: 1...4)
        case "timeout": timeoutMs = UInt64(try reader.integer(in: 0...Int(Int32.max)))
        case "language": try reader.requireEnglish()
        case "scorer":
            let name = try reader.value()
            if !["bm25std", "bm25"].contains(Keyword(name)) {
                throw .unsupported("SCORER \(name.shown)")
            }
        case "filter": pending.filters.append(try readFilter(&reader))
        case "geofilter", "summarize", "highlight", "slop", "inorder", "expander", "explainscore",
            "payload", "withpayloads", "withsortkeys", "format":
            throw .unsupported(reader.name)
        default: throw QueryError("unknown option '\(reader.name)' of FT.SEARCH")
        }
    }

    private func readFilter(_ reader: inout ArgumentReader) throws(QueryError)
        -> (Int, QueryParser.Bound, QueryParser.Bound)
    {
        func readBound() throws(QueryError) -> QueryParser.Bound {
            let text = try reader.value()
            let isExclusive = text.first == UInt8(ascii: "(")
            guard let value = Double(text: text.dropFirst(isExclusive ? 1 : 0)) else {
                throw QueryError("FILTER takes a field and two numbers")
            }
            return (isExclusive, value)
        }
        guard let field = schema.index(ofField: try reader.value()),
            case .numeric = schema.fields[field].kind
        else { throw QueryError("FILTER takes a NUMERIC field") }
        return (field, try readBound(), try readBound())
    }

    private mutating func resolveOrder(_ name: [UInt8]?) throws(QueryError) {
        guard let name else { return order = vector?.count == nil ? order : .distance }
        guard name != vector?.distanceName else { return order = .distance }
        guard
            let field = schema.index(ofField: name)
                ?? schema.fields.firstIndex(where: { $0.identifier == name })
        else { throw QueryError("Property `\(name.shown)` not loaded nor in schema") }
        guard schema.fields[field].vectorFormat == nil else {
            throw .unsupported("SORTBY a vector")
        }
        order = .field(field)
    }

    private mutating func resolveOutputs(_ returned: ArraySlice<[UInt8]>?) throws(QueryError) {
        guard let returned else {
            if let name = vector?.distanceName {
                outputs.append(Output(name: name, source: .distance))
            }
            if case .field(let index) = order, let path = schema.fields[index].path {
                outputs.append(Output(name: schema.fields[index].name, source: .path(path)))
            }
            return
        }
        showsAll = false
        showsContents = showsContents && !returned.isEmpty
        var reader = ArgumentReader(returned)
        while !reader.isAtEnd {
            let wanted = try reader.value()
            let name = reader.skip("as") ? try reader.value() : wanted
            guard !outputs.contains(where: { $0.name == name }), let source = try source(of: wanted)
            else { continue }
            outputs.append(Output(name: name, source: source))
        }
    }

    /// Nil for a name that a document cannot have.
    private func source(of name: [UInt8]) throws(QueryError) -> Output.Source? {
        if name == vector?.distanceName { return .distance }
        if let index = schema.index(ofField: name) {
            return schema.fields[index].path.map { .path($0) }
                ?? .field(schema.fields[index].identifier)
        }
        guard schema.isJSON else { return .field(name) }
        return name.first == UInt8(ascii: "$") ? .path(try JSONPath(argument: name)) : nil
    }
}
