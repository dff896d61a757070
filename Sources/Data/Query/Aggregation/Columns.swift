internal import MartletDocuments
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// The properties that an aggregation's steps name, and how a match gives their values.
///
/// As in Redis, a value depends on how it was loaded. A `NUMERIC` field of a hash keeps its
/// spelling after `LOAD *`, and a `SORTABLE` field is in lower case until a `LOAD` names it.
struct Columns: Sendable {
    private enum Origin { case step, load, loadAll, implied }

    private struct Load: Sendable {
        enum Source: Sendable {
            case key, score
            /// An index of `distanceNames`.
            case distance(Int)
            case field([UInt8]), path(JSONPath)
        }

        let column: Int
        let source: Source
        var isNumeric = false
        var keepsSpelling = false
        var isLowercased = false
    }

    private static let countMax = 1024

    /// The properties after the steps so far, in the order of the reply.
    private var named: [(name: [UInt8], column: Int, origin: Origin)] = []
    private var count = 0
    private var isGrouped = false
    private var loadsAll = false
    /// What becomes `loads` once the query is parsed.
    private var wanted: [(column: Int, source: [UInt8], origin: Origin)] = []
    private var implied: [(name: [UInt8], failure: QueryError)] = []
    private var loads: [Load] = []

    // MARK: Naming

    /// Gives the name a new column. Earlier steps keep the one that it had.
    private mutating func add(_ name: [UInt8], _ origin: Origin, from source: [UInt8]? = nil)
        throws(QueryError) -> Int
    {
        guard count < Self.countMax else {
            throw QueryError("a row has at most \(Self.countMax) properties")
        }
        if let place = named.firstIndex(where: { $0.name == name }) {
            named[place] = (name, count, origin)
        } else {
            named.append((name, count, origin))
        }
        if origin != .step { wanted.append((count, source ?? name, origin)) }
        count += 1
        return count - 1
    }

    /// A step can read a field of the schema without a `LOAD`.
    ///
    /// - Parameter failure: the message if there is no such property. Redis has one for each step.
    mutating func column(toRead name: [UInt8], else failure: @autoclosure () -> String)
        throws(QueryError) -> Int
    {
        if let entry = named.first(where: { $0.name == name }) { return entry.column }
        guard !isGrouped else { throw QueryError(failure()) }
        if !loadsAll { implied.append((name, QueryError(failure()))) }
        return try add(name, loadsAll ? .loadAll : .implied)
    }

    mutating func column(toWrite name: [UInt8]) throws(QueryError) -> Int {
        if let entry = named.first(where: { $0.name == name }), entry.origin == .step {
            return entry.column
        }
        return try add(name, .step)
    }

    mutating func load(_ source: [UInt8], as name: [UInt8]) throws(QueryError) {
        try requireMatches()
        guard !named.contains(where: { $0.name == name && [.step, .load].contains($0.origin) })
        else { return }
        _ = try add(name, .load, from: source)
    }

    mutating func loadAll() throws(QueryError) {
        try requireMatches()
        loadsAll = true
        for entry in named where entry.origin == .implied { _ = try add(entry.name, .loadAll) }
    }

    private func requireMatches() throws(QueryError) {
        if isGrouped { throw QueryError("LOAD cannot be applied after projectors or reducers") }
    }

    /// Replaces all properties by those of a group.
    mutating func group(as names: [[UInt8]]) throws(QueryError) {
        (named, count, isGrouped) = ([], 0, true)
        for name in names {
            guard !named.contains(where: { $0.name == name }) else {
                throw QueryError("Property `\(name.shown)` specified more than once")
            }
            _ = try add(name, .step)
        }
    }

    /// Call once, after the last step.
    mutating func resolve(for search: SearchRequest) throws(QueryError) {
        // The query's own values are shown unasked, and first.
        let score = search.showsScores ? Array("__score".utf8) : nil
        let own = [score] + search.distanceNames.reversed()
        for case let name? in own where !isGrouped {
            if !named.contains(where: { $0.name == name }) { _ = try add(name, .load) }
            named = named.filter { $0.name == name } + named.filter { $0.name != name }
        }
        let known = own + [Array("__key".utf8)] + search.schema.fields.map(\.name)
        for (name, failure) in implied where !known.contains(name) { throw failure }
        for (column, source, origin) in wanted {
            loads.append(try Self.load(source, origin, into: column, for: search))
        }
    }

    private static func load(
        _ name: [UInt8], _ origin: Origin, into column: Int, for search: SearchRequest
    ) throws(QueryError) -> Load {
        if let clause = search.distanceNames.firstIndex(of: name) {
            return Load(column: column, source: .distance(clause))
        }
        if name.elementsEqual("__key".utf8) { return Load(column: column, source: .key) }
        if name.elementsEqual("__score".utf8), search.showsScores {
            return Load(column: column, source: .score)
        }
        if let field = search.schema.fields.first(where: { $0.name == name }) {
            var load = Load(
                column: column, source: field.path.map(Load.Source.path) ?? .field(field.identifier)
            )
            if case .numeric = field.kind {
                (load.isNumeric, load.keepsSpelling) = (true, origin == .loadAll)
            }
            load.isLowercased =
                (origin == .implied || origin == .loadAll && search.schema.isJSON)
                && field.has(.sortable) && !field.has(.unnormalized) && !field.has(.caseSensitive)
            return load
        }
        let isPath = search.schema.isJSON && name.first == UInt8(ascii: "$")
        return Load(
            column: column, source: isPath ? .path(try JSONPath(argument: name)) : .field(name))
    }

    // MARK: Rows

    /// The fields or top-level members that a match and its row need; nil for all.
    func sources(in schema: IndexSchema) -> [[UInt8]]? {
        guard !loadsAll, var names = schema.sources else { return nil }
        for load in loads {
            if case .field(let name) = load.source { names.append(name) }
            guard case .path(let path) = load.source else { continue }
            guard let member = path.member else { return nil }
            names.append(member)
        }
        return names.distinct
    }

    func row(
        key: [UInt8], score: Double, distances: [Double?], _ contents: KeyContents,
        for search: SearchRequest, sizeMax: Int
    ) throws(QueryError) -> DataRow {
        var (row, room) = (DataRow(), sizeMax)
        for load in loads {
            var value: Datum? =
                switch load.source {
                case .key: .text(key)
                case .score: .number(score)
                case .distance(let clause): distances[clause].map { .number($0) }
                case .field(let name): contents.field(named: name).map { .text($0.value) }
                case .path(let path): self.value(at: path, of: contents, for: search, sizeMax: room)
                }
            if case .text(let bytes) = value {
                if load.isLowercased { value = .text(Tokenizer.lowercased(bytes[...])) }
                if load.isNumeric, let number = Double(text: bytes) {
                    value =
                        load.keepsSpelling ? .number(number, spelling: bytes) : Datum(number: bytes)
                }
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

    private func value(
        at path: JSONPath, of contents: KeyContents, for search: SearchRequest, sizeMax: Int
    ) -> Datum? {
        guard let document = contents.document,
            let first = contents.matches(of: path, sharers: loads.count)?.first
        else { return nil }
        guard search.showsAllMatches else { return Datum(first, of: document) }
        let isArray = document.kind(of: first) == .array
        guard
            let leading = isArray
                ? document.children(of: first).first(where: { _ in true })?.value : first,
            let text = search.text(at: path, of: contents, sizeMax: sizeMax, sharers: loads.count)
        else { return nil }
        return .matches(first: Datum(leading, of: document), text: text)
    }

    /// The names and values of a row that has passed all steps.
    func fields(of row: DataRow) -> [Reply] {
        var items: [Reply] = []
        for (name, column, _) in named {
            if let value = row[column] { items += [.bulk(name), value.reply] }
        }
        for (name, value) in row.others where !named.contains(where: { $0.name == name }) {
            items += [.bulk(name), .bulk(value)]
        }
        return items
    }
}

extension SearchRequest {
    fileprivate var distanceNames: [[UInt8]?] {
        earlierRanges.map(\.distanceName) + [vector?.distanceName]
    }
}
