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
            case key, distance
            /// Of a hash. Redis reformats the value of a numeric field.
            case field([UInt8], isNumeric: Bool)
            /// What a hash with a sortable text or tag sorts by.
            case lowercased([UInt8])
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
    public private(set) var predicate = Predicate(.nothing)
    public private(set) var leaves: [Leaf] = []
    /// The words and tags whose frequencies and positions matter.
    public private(set) var terms: [Leaf] = []
    private(set) var scorer = Scorer.tfidf
    /// An option that nodes below feature level 6 would refuse, if it has one.
    public private(set) var sixthLevelOption: String?
    public private(set) var vector: VectorClause?
    /// The ranges before `vector`. Only an aggregation has any, and tests them itself.
    private(set) var earlierRanges: [VectorClause] = []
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
    /// Whether scores are shown, or text decides the order.
    public private(set) var isScored = false
    /// Whether a query without words is ordered as `TFIDF` would order it.
    private(set) var ranksFilter = false
    private(set) var showsSortKeys = false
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
        /// The options from each `FILTER` or `GEOFILTER` on.
        var filters: [ArgumentReader] = []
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
        for filter in pending.filters {
            var all: Predicate? = try readFilter(filter, &parser)
            parser.join(&all, predicate, as: .all)
            predicate = all ?? predicate
        }
        (leaves, terms, vector) = (parser.leaves, parser.terms, parser.vector)
        earlierRanges = parser.earlierRanges
        guard
            earlierRanges.isEmpty
                || order == .key && predicate.requiredRangeCount == earlierRanges.count + 1
        else {
            throw .unsupported(
                "more than one vector clause, except required ranges in FT.AGGREGATE,"
            )
        }
        showsAllMatches = pending.options.dialect > 2
        let ranksText = scorer != .constant && predicate.ranksText(schema)
        try resolveOrder(pending.sortName, ranksText: ranksText)
        try resolveOutputs(pending.returned)
        isScored = showsScores || order == .score && !page.isEmpty && ranksText
        ranksFilter =
            order == .score && scorer == .tfidf && !page.isEmpty && schema.format > .first
            && !schema.textFields.isEmpty && ![.not, .isNear].contains(predicate.kind)
    }

    private mutating func readOption(_ reader: inout ArgumentReader, _ pending: inout Pending)
        throws(QueryError)
    {
        switch reader.option() {
        case "nocontent": showsContents = false
        case "withscores": showsScores = true
        case "withsortkeys": (showsSortKeys, sixthLevelOption) = (true, reader.name)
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
            guard !names.isEmpty else { break }
            pending.options.fields = schema.textFields.filter {
                names.contains(schema.fields[$0].name)
            }
        case "slop":
            let slop = try reader.integer(in: Int(Int32.min)...Int(Int32.max))
            (pending.options.proximity.slop, sixthLevelOption) = (
                slop < 0 ? nil : slop, reader.name
            )
        case "inorder":
            (pending.options.proximity.isOrdered, sixthLevelOption) = (true, reader.name)
        case "sortby":
            guard pending.sortName == nil else {
                throw QueryError("Multiple SORTBY steps are not allowed")
            }
            pending.sortName = try reader.value()
            isDescending = !reader.skip("asc") && reader.skip("desc")
            if reader.skip("max") { throw QueryError("SORTBY MAX is not supported by FT.SEARCH") }
        case "limit":
            let offset = try reader.integer(in: 0...Int(Int32.max))
            page = offset..<offset + (try reader.integer(in: 0...Int(Int32.max)))
            guard page.upperBound <= Self.resultsMax else {
                throw QueryError(
                    "LIMIT exceeds maximum of \(Self.resultsMax), with its offset")
            }
        case "params":
            var rest = try reader.list()
            while let name = rest.popFirst() {
                guard let value = rest.popFirst() else {
                    throw QueryError("Parameters must be specified in PARAM VALUE pairs")
                }
                guard pending.options.parameters.updateValue(value, forKey: name) ?? value == value
                else {
                    throw QueryError("Duplicate parameter `\(name.shown)`")
                }
            }
        case "dialect":
            guard !reader.isAtEnd else { throw QueryError("Need an argument for DIALECT") }
            guard let dialect = try? reader.integer(in: 1...4) else {
                throw QueryError("DIALECT requires a non negative integer >=1 and <= 4")
            }
            pending.options.dialect = dialect
        case "timeout": timeoutMs = UInt64(try reader.integer(in: 0...Int(Int32.max)))
        case "language": try reader.requireEnglish()
        case "scorer":
            let name = try reader.value().shown
            guard let given = Scorer(rawValue: name.uppercased()) else {
                throw QueryError("No such scorer \(name): it is not supported")
            }
            scorer = given
            if given != .bm25, given != .standardBM25 { sixthLevelOption = "SCORER " + name }
        case "filter", "geofilter":
            pending.filters.append(reader)
            let count = reader.name == "FILTER" ? 3 : 5
            guard (0..<count).allSatisfy({ _ in (try? reader.value()) != nil }) else {
                throw QueryError("\(reader.name) requires \(count) arguments")
            }
            if count == 5 { sixthLevelOption = reader.name }
        case "format" where reader.peek() == "string":
            sixthLevelOption = reader.name
            _ = try reader.value()
        case "summarize", "highlight", "expander", "explainscore", "payload", "withpayloads",
            "withrawids", "format":
            throw .unsupported(reader.name)
        case "addscores": throw QueryError("ADDSCORES is not supported on FT.SEARCH")
        default: throw reader.unknownOption
        }
    }

    /// `field min max`, or `field longitude latitude radius unit`.
    private func readFilter(_ arguments: ArgumentReader, _ parser: inout QueryParser)
        throws(QueryError) -> Predicate
    {
        var reader = arguments
        func read(_ failure: String) throws(QueryError) -> QueryParser.Bound {
            let text = try reader.value()
            let isExclusive = text.first == UInt8(ascii: "(")
            let digits = text.dropFirst(isExclusive ? 1 : 0)
            guard let value = Double(text: digits) else {
                throw QueryError(
                    "\(failure): \(reader.name == "FILTER" ? text.shown : ArgumentReader.wrongType)"
                )
            }
            return (isExclusive, ExactNumber(value, writtenAs: digits))
        }
        let field = schema.index(ofField: try reader.value())
        guard reader.name == "GEOFILTER" else {
            return try parser.add(
                from: read("Bad lower range"), to: read("Bad upper range"), in: field)
        }
        let place = try (
            read("Bad arguments for <lon>").number.value,
            read("Bad arguments for <lat>").number.value
        )
        let radius = try read("Bad arguments for <radius>").number.value
        return try parser.addCircle(at: place, radius, reader.value()[...], in: field)
    }

    private mutating func resolveOrder(_ name: [UInt8]?, ranksText: Bool) throws(QueryError) {
        guard let name else { return order = vector?.count == nil || ranksText ? order : .distance }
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
            guard case .field(let index) = order else { return }
            let field = schema.fields[index]
            var source = source(of: field)
            if field.path == nil, field.name == field.identifier {
                source = .field(field.name, isNumeric: false)
            } else if field.path == nil, !field.hasNumbers, field.sortsInLowerCase {
                source = .lowercased(field.identifier)
            }
            return outputs.append(Output(name: field.name, source: source))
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

    private func source(of field: IndexField) -> Output.Source {
        field.path.map { .path($0) }
            ?? .field(field.identifier, isNumeric: field.typeName == "NUMERIC")
    }

    /// Nil for a name that a document cannot have.
    private func source(of name: [UInt8]) throws(QueryError) -> Output.Source? {
        if name == vector?.distanceName { return .distance }
        if let index = schema.index(ofField: name) { return source(of: schema.fields[index]) }
        if name.elementsEqual("__key".utf8) { return .key }
        guard schema.isJSON else { return .field(name, isNumeric: false) }
        return name.first == UInt8(ascii: "$") ? .path(try JSONPath(argument: name)) : nil
    }
}
