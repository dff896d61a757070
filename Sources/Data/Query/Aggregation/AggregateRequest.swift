internal import MartletDocuments
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// The arguments of `FT.AGGREGATE`.
public struct AggregateRequest: Sendable {
    /// Of `WITHCURSOR`.
    public struct Cursor: Sendable {
        public static let idleMsMax = 300_000
        public var (count, idleMs) = (1000, idleMsMax)
    }

    /// Where a column of the matches' rows comes from.
    private enum Source: Sendable {
        case key, score, distance
        case field([UInt8]), path(JSONPath)
    }

    private struct Load: Sendable {
        let column: Int
        let source: Source
        var isNumeric = false
        var isLowercased = false
    }

    private static let columnsMax = 1024

    /// The query and its options, for a `SearchRequest`.
    public private(set) var searchArguments: [[UInt8]]
    public private(set) var cursor: Cursor?
    private(set) var steps: [Aggregation.Step] = []
    private(set) var groupings: [Grouping] = []
    private(set) var arrangements: [Aggregation.Arrangement] = []
    private let schema: IndexSchema
    public private(set) var search: SearchRequest
    private var loads: [Load] = []
    private var loadsAll = false
    /// The names of the columns after the steps so far.
    private var columns: [[UInt8]] = []
    /// What becomes `loads` once the query is parsed. A step can name a column without a `LOAD`.
    private var wanted: [(column: Int, name: [UInt8], isImplied: Bool)] = []

    /// - Parameter arguments: the query and its options.
    public init(_ arguments: ArraySlice<[UInt8]>, _ schema: IndexSchema) throws(QueryError) {
        var reader = ArgumentReader(arguments)
        (self.schema, searchArguments) = (schema, [try reader.value(), SearchRequest.byKeyOption])
        search = try SearchRequest([Array("*".utf8)], schema)
        while !reader.isAtEnd { try readOption(&reader) }
        search = try SearchRequest(searchArguments[...], schema, isInternal: true)
        // The query's own values are shown unasked.
        let own = [search.vector?.distanceName, search.showsScores ? Array("__score".utf8) : nil]
        for case let name? in own where groupings.isEmpty { _ = try column(named: name) }
        for (column, name, isImplied) in wanted {
            loads.append(try load(name, into: column, isImplied: isImplied))
        }
    }

    // MARK: Parsing

    private mutating func readOption(_ reader: inout ArgumentReader) throws(QueryError) {
        let option = reader.option()
        let name = Array(reader.name.utf8)
        switch option {
        case "verbatim", "nostopwords", "withcount", "withoutcount": searchArguments.append(name)
        case "addscores": searchArguments.append(Array("WITHSCORES".utf8))
        case "dialect", "timeout", "scorer", "language":
            searchArguments += [name, try reader.value()]
        case "params":
            let pairs = try reader.list()
            searchArguments += [name, Array("\(pairs.count)".utf8)] + pairs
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
            let expression = try ExpressionParser.parse(text) { name throws(QueryError) in
                try column(named: name)
            }
            let name = reader.skip("as") ? try reader.value() : text
            if !columns.contains(name) { _ = try addColumn(name) }
            steps.append(.apply(expression, column: try column(named: name)))
        case "filter":
            steps.append(
                .filter(
                    try ExpressionParser.parse(reader.value()) { name throws(QueryError) in
                        try column(named: name)
                    }))
        case "groupby": try readGrouping(&reader)
        case "sortby": try readOrder(&reader)
        case "limit":
            let index = currentArrangement()
            arrangements[index].offset = try reader.integer(in: 0...Int(Int32.max))
            arrangements[index].count = try reader.integer(in: 0...Int(Int32.max))
        case "format", "withschema", "slop", "inorder": throw .unsupported(reader.name)
        default: throw QueryError("unknown option '\(reader.name)' of FT.AGGREGATE")
        }
    }

    private mutating func addColumn(_ name: [UInt8]) throws(QueryError) -> Int {
        guard columns.count < Self.columnsMax else {
            throw QueryError("a row has at most \(Self.columnsMax) properties")
        }
        columns.append(name)
        return columns.count - 1
    }

    /// - Parameter given: with or without its `@`.
    private mutating func column(named given: [UInt8]) throws(QueryError) -> Int {
        let name = given.withoutAtSign
        if let column = columns.firstIndex(of: name) { return column }
        guard groupings.isEmpty else {
            throw QueryError("Property `\(name.shown)` not loaded nor in pipeline")
        }
        let column = try addColumn(name)
        wanted.append((column, name, true))
        return columns.count - 1
    }

    private mutating func readLoads(_ reader: inout ArgumentReader) throws(QueryError) {
        guard groupings.isEmpty else { throw QueryError("LOAD cannot follow GROUPBY") }
        guard !reader.skip("*") else { return loadsAll = true }
        var names = ArgumentReader(try reader.list())
        while !names.isAtEnd {
            let source = try names.value().withoutAtSign
            let name = names.skip("as") ? try names.value() : source
            guard !columns.contains(name) else { continue }
            let column = try addColumn(name)
            wanted.append((column, source, false))
        }
    }

    private func load(_ name: [UInt8], into column: Int, isImplied: Bool) throws(QueryError) -> Load
    {
        if name == search.vector?.distanceName { return Load(column: column, source: .distance) }
        if name.elementsEqual("__key".utf8) { return Load(column: column, source: .key) }
        if name.elementsEqual("__score".utf8), search.showsScores {
            return Load(column: column, source: .score)
        }
        if let field = schema.fields.first(where: { $0.name == name })
            ?? schema.fields.first(where: { $0.identifier == name })
        {
            var load = Load(
                column: column, source: field.path.map(Source.path) ?? .field(field.identifier))
            if case .numeric = field.kind { load.isNumeric = true }
            // Redis takes such a value from its index, which has it in lower case.
            load.isLowercased =
                isImplied && field.has(.sortable) && !field.has(.unnormalized)
                && !field.has(.caseSensitive)
            return load
        }
        guard !isImplied || loadsAll else {
            throw QueryError("Property `\(name.shown)` not loaded nor in schema")
        }
        let isPath = schema.isJSON && name.first == UInt8(ascii: "$")
        return Load(
            column: column, source: isPath ? .path(try JSONPath(argument: name)) : .field(name))
    }

    private mutating func readGrouping(_ reader: inout ArgumentReader) throws(QueryError) {
        var (names, keys, reducers) = ([[UInt8]](), [Int](), [Reducer]())
        for name in try reader.list() {
            keys.append(try column(named: name))
            names.append(name.withoutAtSign)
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
        guard names.distinct.count == names.count else {
            throw QueryError("a property of GROUPBY is specified more than once")
        }
        steps.append(.group(groupings.count))
        groupings.append(Grouping(by: keys, reducers))
        columns = names
    }

    private mutating func reducer(_ name: String, _ arguments: ArgumentReader) throws(QueryError)
        -> Reducer
    {
        guard let kind = Reducer.Kind(rawValue: name) else {
            throw .unsupported("the reducer '\(name)'")
        }
        var (reducer, arguments) = (Reducer(kind: kind), arguments)
        let misuse = QueryError("Bad arguments for \(name.uppercased())")
        if kind != .count {
            guard !arguments.isAtEnd else { throw misuse }
            reducer.column = try column(named: arguments.value())
        }
        if kind == .quantile || kind == .sample {
            guard let number = try? arguments.number(), number <= (kind == .quantile ? 1 : 1000)
            else { throw misuse }
            reducer.parameter = number
            // The resolution of Redis' estimate.
            if kind == .quantile { _ = try? arguments.number() }
        }
        if kind == .first, arguments.skip("by") { reducer.order = try readSortKey(&arguments) }
        guard arguments.isAtEnd else { throw misuse }
        return reducer
    }

    private mutating func readSortKey(_ reader: inout ArgumentReader) throws(QueryError) -> SortKey
    {
        SortKey(
            column: try column(named: reader.value()),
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
            throw QueryError("Multiple SORTBY steps are not allowed: sort by several fields in one")
        }
        // After an earlier `LIMIT`, it must still follow the steps that make its columns.
        steps.removeAll { if case .arrange(index) = $0 { true } else { false } }
        steps.append(.arrange(index))
        var names = ArgumentReader(try reader.list())
        repeat {
            let key = try readSortKey(&names)
            arrangements[index].keys.append(key)
        } while !names.isAtEnd
        if reader.skip("max"), case let count = try reader.integer(in: 0...Int(Int32.max)),
            count > 0
        {
            arrangements[index].count = count
        }
    }

    // MARK: Rows

    /// The fields or top-level members that a match and its row need; nil for all.
    public var sources: [[UInt8]]? {
        guard !loadsAll, var names = schema.sources else { return nil }
        for load in loads {
            if case .field(let name) = load.source { names.append(name) }
            guard case .path(let path) = load.source else { continue }
            guard let member = path.member else { return nil }
            names.append(member)
        }
        return names.distinct
    }

    func row(key: [UInt8], score: Double, distance: Float?, _ contents: KeyContents, sizeMax: Int)
        throws(QueryError) -> DataRow
    {
        var (row, room) = (DataRow(), sizeMax)
        for load in loads {
            var value: Datum? =
                switch load.source {
                case .key: .text(key)
                case .score: .number(score)
                case .distance: distance.map { .number(Double($0)) }
                case .field(let name): contents.field(named: name).map { .text($0.value) }
                case .path(let path): self.value(at: path, of: contents, sizeMax: room)
                }
            if load.isNumeric, let number = value?.number { value = .number(number) }
            if load.isLowercased, case .text(let bytes) = value {
                value = .text(Tokenizer.lowercased(bytes[...]))
            }
            room -= value?.size ?? 0
            guard room >= 0 else {
                throw QueryError("LOAD makes a row of more than \(sizeMax) bytes")
            }
            row[load.column] = value
        }
        guard loadsAll else { return row }
        let text = contents.document.map {
            search.showsAllMatches ? "[".utf8 + $0.bytes + "]".utf8 : $0.bytes
        }
        row.others =
            text.map { [(Array("$".utf8), $0)] } ?? contents.fields.map { ($0.name, $0.value) }
        return row
    }

    private func value(at path: JSONPath, of contents: KeyContents, sizeMax: Int) -> Datum? {
        guard let text = search.text(at: path, of: contents, sizeMax: sizeMax, sharers: loads.count)
        else { return nil }
        guard let number = Double(text: text),
            let first = contents.matches(of: path, sharers: loads.count)?.first,
            contents.document?.kind(of: first) != .string
        else { return .text(text) }
        return .number(number)
    }

    /// The names and values of a row that has passed all steps.
    func fields(of row: DataRow) -> [Reply] {
        var items: [Reply] = []
        for (column, name) in columns.enumerated() {
            if let value = row[column] { items += [.bulk(name), value.reply] }
        }
        for (name, value) in row.others where !columns.contains(name) {
            items += [.bulk(name), .bulk(value)]
        }
        return items
    }
}

extension [UInt8] {
    fileprivate var withoutAtSign: [UInt8] {
        first == UInt8(ascii: "@") ? Array(dropFirst()) : self
    }
}
