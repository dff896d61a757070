internal import MartletEssentials
internal import MartletRESP

/// The arguments of `FT.AGGREGATE`.
public struct AggregateRequest: Sendable {
    /// Of `WITHCURSOR`.
    public struct Cursor: Sendable {
        public static let idleMsMax = 300_000
        public var (count, idleMs) = (1000, idleMsMax)
    }

    /// Parsing runs on a loop. The first two are of all arguments, the query's parameters included.
    private static let (argumentsMax, sizeMax, expressionsSizeMax) = (4096, 2 << 20, 128 << 10)

    /// The query and its options, for a `SearchRequest`.
    public private(set) var searchArguments: [[UInt8]]
    public private(set) var search: SearchRequest
    public private(set) var cursor: Cursor?
    private(set) var steps: [Aggregation.Step] = []
    private(set) var groupings: [Grouping] = []
    private(set) var arrangements: [Aggregation.Arrangement] = []
    private(set) var columns = Columns()
    /// `SCORER` and its name. redis-py always sends them, but only `ADDSCORES` uses a score.
    private var scorer: [[UInt8]] = []
    private var addsScores = false
    private var expressionsSize = 0
    private let argumentsSize: Int

    /// - Parameter arguments: the query and its options.
    public init(_ arguments: ArraySlice<[UInt8]>, _ schema: IndexSchema) throws(QueryError) {
        argumentsSize = arguments.reduce(0) { $0 + $1.count }
        guard arguments.count <= Self.argumentsMax, argumentsSize <= Self.sizeMax else {
            throw QueryError(
                "an aggregation has at most \(Self.argumentsMax) arguments, of \(Self.sizeMax) bytes"
            )
        }
        var reader = ArgumentReader(arguments)
        searchArguments = [try reader.value(), SearchRequest.byKeyOption]
        search = try SearchRequest([Array("*".utf8)], schema)
        while !reader.isAtEnd { try readOption(&reader) }
        if addsScores { searchArguments += [Array("WITHSCORES".utf8)] + scorer }
        search = try SearchRequest(searchArguments[...], schema, isInternal: true)
        try columns.resolve(for: search)
    }

    /// About the bytes that it holds. A byte of an expression can become a node of its tree.
    public var size: Int {
        4096 + 2 * argumentsSize + Datum.overhead * (expressionsSize + steps.count)
    }

    /// The fields or top-level members that a match and its row need; nil for all.
    public var sources: [[UInt8]]? { columns.sources(in: search.schema) }

    private mutating func readOption(_ reader: inout ArgumentReader) throws(QueryError) {
        let option = reader.option()
        let name = Array(reader.name.utf8)
        switch option {
        case "verbatim", "nostopwords", "inorder", "withoutcount":
            searchArguments.append(name)
        case "addscores": addsScores = true
        case "scorer": scorer = [name, try reader.value()]
        case "dialect", "timeout", "language", "slop", "format":
            searchArguments += [name, try reader.value()]
        case "params", "inkeys", "infields":
            let items = try reader.list()
            searchArguments += [name, Array("\(items.count)".utf8)] + items
        case "withcursor":
            var cursor = Cursor()
            while case let option = reader.peek(), option == "count" || option == "maxidle",
                reader.skip(option)
            {
                let number = try reader.integer(in: 1...Int(Int32.max))
                if option == "count" {
                    cursor.count = number
                } else {
                    cursor.idleMs = min(number, Cursor.idleMsMax)
                }
            }
            self.cursor = cursor
        case "load": try readLoads(&reader)
        case "apply":
            let text = try reader.value()
            let expression = try parse(text)
            let name = reader.skip("as") ? try reader.value() : text
            steps.append(.apply(expression, column: try columns.column(toWrite: name)))
        case "filter": steps.append(.filter(try parse(reader.value())))
        case "groupby": try readGrouping(&reader)
        case "sortby": try readOrder(&reader)
        case "limit":
            let index = currentArrangement()
            arrangements[index].offset = try reader.integer(in: 0...Int(Int32.max))
            arrangements[index].count = try reader.integer(in: 0...Int(Int32.max))
        case "withscores", "withsortkeys", "withpayloads", "explainscore", "nocontent", "expander",
            "payload", "return", "summarize", "highlight", "withcount":
            throw QueryError("\(reader.name) is not supported on FT.AGGREGATE")
        default: throw reader.unknownOption
        }
    }

    private mutating func parse(_ text: [UInt8]) throws(QueryError) -> Expression {
        expressionsSize += text.count
        guard expressionsSize <= Self.expressionsSizeMax else {
            throw QueryError("expressions have at most \(Self.expressionsSizeMax) bytes together")
        }
        return try ExpressionParser.parse(text) { name throws(QueryError) in
            try columns.column(
                toRead: name, else: "Property `\(name.shown)` not loaded nor in pipeline")
        }
    }

    private mutating func readLoads(_ reader: inout ArgumentReader) throws(QueryError) {
        guard !reader.skip("*") else { return try columns.loadAll() }
        var names = ArgumentReader(try reader.list())
        while !names.isAtEnd {
            let source = try names.value().withoutAtSign
            try columns.load(source, as: names.skip("as") ? names.value() : source)
        }
    }

    private mutating func readGrouping(_ reader: inout ArgumentReader) throws(QueryError) {
        var (names, keys, reducers) = ([[UInt8]](), [Int](), [Reducer]())
        for given in try reader.list() {
            guard case let name = given.withoutAtSign, name != given else {
                throw QueryError(
                    "Bad arguments for GROUPBY: Unknown property `\(given.shown)`. Did you mean "
                        + "`@\(given.shown)`?")
            }
            keys.append(try columns.column(toRead: name, else: "No such property `\(name.shown)`"))
            names.append(name)
        }
        while reader.skip("reduce") {
            let (function, arguments) = (try reader.value(), try reader.list())
            reducers.append(try reducer(function.shown.lowercased(), ArgumentReader(arguments)))
            let parts = function + arguments.map(\.withoutAtSign).joined(separator: ",".utf8)
            names.append(
                reader.skip("as")
                    ? try reader.value()
                    : "__generated_alias".utf8 + Tokenizer.lowercased(parts[...]))
        }
        try columns.group(as: names)
        steps.append(.group(groupings.count))
        groupings.append(Grouping(by: keys, reducers))
    }

    private mutating func reducer(_ name: String, _ arguments: ArgumentReader) throws(QueryError)
        -> Reducer
    {
        guard let kind = Reducer.Kind(rawValue: name) else {
            throw ["hll", "hll_sum"].contains(name)
                ? .unsupported("the reducer '\(name)'") : QueryError("No such reducer: \(name)")
        }
        var (reducer, arguments) = (Reducer(kind: kind), arguments)
        let misuse = QueryError("Bad arguments for \(name.uppercased())")
        if kind != .count {
            guard !arguments.isAtEnd else { throw misuse }
            let name = try arguments.value().withoutAtSign
            reducer.column = try columns.column(
                toRead: name,
                else: "Property is not present in document or pipeline: `\(name.shown)`")
        }
        if kind == .quantile || kind == .sample {
            guard let number = try? arguments.number(), number <= (kind == .quantile ? 1 : 1000)
            else { throw misuse }
            reducer.parameter = number
            // The resolution of Redis' estimate.
            if kind == .quantile { _ = try? arguments.number() }
        }
        if kind == .first, arguments.skip("by") { reducer.order = try readSortKey(&arguments) }
        guard arguments.isAtEnd else {
            throw kind == .count ? QueryError("Count accepts 0 values only") : misuse
        }
        return reducer
    }

    private mutating func readSortKey(_ reader: inout ArgumentReader) throws(QueryError) -> SortKey
    {
        let name = try reader.value().withoutAtSign
        return SortKey(
            column: try columns.column(
                toRead: name, else: "Property `\(name.shown)` not loaded nor in schema"),
            isDescending: !reader.skip("asc") && reader.skip("desc"))
    }

    /// The index of the arrangement since the last grouping, which is added if there is none.
    private mutating func currentArrangement() -> Int {
        for step in steps.reversed() {
            if case .group = step { break }
            if case .arrange(let index) = step { return index }
        }
        steps.append(.arrange(arrangements.count))
        arrangements.append(Aggregation.Arrangement())
        return arrangements.count - 1
    }

    private mutating func readOrder(_ reader: inout ArgumentReader) throws(QueryError) {
        let index = currentArrangement()
        guard arrangements[index].keys.isEmpty else {
            throw QueryError(
                "Multiple SORTBY steps are not allowed. Sort multiple fields in a single step")
        }
        // As in Redis, the rows are sorted where an earlier `LIMIT` stands.
        let later = steps.reversed().prefix { if case .arrange = $0 { false } else { true } }
        var names = ArgumentReader(try reader.list())
        while !names.isAtEnd {
            let key = try readSortKey(&names)
            for case .apply(_, key.column) in later {
                throw .unsupported("SORTBY a property that APPLY sets after LIMIT")
            }
            arrangements[index].keys.append(key)
        }
        if reader.skip("max") {
            let count = try reader.integer(in: 0...Int(Int32.max))
            arrangements[index].count = count > 0 ? count : nil
        }
    }
}

extension [UInt8] {
    fileprivate var withoutAtSign: [UInt8] {
        first == UInt8(ascii: "@") ? Array(dropFirst()) : self
    }
}
