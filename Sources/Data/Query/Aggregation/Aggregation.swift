public import MartletRESP

/// Takes the matches of `FT.AGGREGATE` through its steps, and holds only what these need.
public struct Aggregation: Sendable {
    enum Step: Sendable {
        case apply(Expression, column: Int)
        case filter(Expression)
        /// An index of `groupings` or `arrangements`.
        case group(Int), arrange(Int)
    }

    /// The `SORTBY` and the `LIMIT` between two groupings.
    struct Arrangement: Sendable {
        var keys: [SortKey] = []
        var (offset, count): (Int, Int?) = (0, nil)
        fileprivate var rows: [DataRow] = []
        fileprivate var (size, seenCount) = (0, 0)

        /// As in Redis, sorting keeps ten rows by default.
        fileprivate var ranks: Range<Int> { offset..<offset + (count ?? 10) }

        /// The sort is stable.
        fileprivate mutating func trim() {
            rows.sort { left, right in
                keys.lazy.compactMap {
                    (left[$0.column] ?? .null).precedes(
                        right[$0.column] ?? .null, isDescending: $0.isDescending)
                }.first ?? false
            }
            rows.removeLast(max(0, rows.count - ranks.upperBound))
            size = rows.reduce(0) { $0 + $1.size }
        }
    }

    /// The bytes that the steps may process for one row, besides a multiple of its size.
    private static let workMax = 16 << 20

    public let request: AggregateRequest
    private let sizeMax: Int
    private var groupings: [Grouping]
    private var arrangements: [Arrangement]
    private var output: ArraySlice<DataRow> = []
    private var (outputSize, outputCount) = (0, 0)
    /// Whether a `LIMIT` lets no further match through.
    public private(set) var isSatisfied = false

    /// - Parameter sizeMax: of the rows and groups that it holds.
    public init(_ request: AggregateRequest, sizeMax: Int) {
        (self.request, self.sizeMax) = (request, sizeMax)
        (groupings, arrangements) = (request.groupings, request.arrangements)
    }

    public var size: Int {
        groupings.reduce(outputSize) { $0 + $1.size } + arrangements.reduce(0) { $0 + $1.size }
    }

    /// The rows that have passed all steps, and were not taken yet.
    public var readyCount: Int { output.count }

    public mutating func add(key: [UInt8], score: Double, distance: Float?, _ contents: KeyContents)
        throws(QueryError)
    {
        guard !isSatisfied else { return }
        try pass(
            request.row(key: key, score: score, distance: distance, contents, sizeMax: sizeMax),
            from: 0, isMatch: true)
    }

    /// Call once, after the last match.
    public mutating func finish() throws(QueryError) {
        for (place, step) in request.steps.enumerated() {
            var rows: ArraySlice<DataRow> = []
            if case .group(let index) = step { rows = groupings[index].takeRows()[...] }
            if case .arrange(let index) = step {
                arrangements[index].trim()
                rows = arrangements[index].rows.dropFirst(arrangements[index].offset)
                (arrangements[index].rows, arrangements[index].size) = ([], 0)
            }
            for row in rows { try pass(row, from: place + 1, isMatch: false) }
        }
    }

    private mutating func pass(_ row: DataRow, from first: Int, isMatch: Bool) throws(QueryError) {
        var (row, work) = (row, Self.workMax + 16 * row.size)
        var isKept = true
        for step in request.steps[first...] where isKept {
            switch step {
            case .apply(let expression, let column):
                row[column] = try expression.evaluate(row, &work)
            case .filter(let expression): isKept = try expression.evaluate(row, &work).isTrue
            case .group(let index):
                try groupings[index].add(row, sizeMax: sizeMax, &work)
                isKept = false
            case .arrange(let index): isKept = arrange(row, by: index, isMatch: isMatch)
            }
        }
        if isKept {
            output.append(row)
            (outputSize, outputCount) = (outputSize + row.size, outputCount + 1)
        }
        guard size > sizeMax else { return }
        throw QueryError(
            "the aggregation holds more than \(sizeMax) bytes: load fewer fields, or use "
                + "LIMIT or WITHCURSOR")
    }

    /// Returns whether the row goes on at once.
    private mutating func arrange(_ row: DataRow, by index: Int, isMatch: Bool) -> Bool {
        let (rank, ranks) = (arrangements[index].seenCount, arrangements[index].ranks)
        arrangements[index].seenCount += 1
        guard !arrangements[index].keys.isEmpty else {
            // `LIMIT 0 0` counts the rows.
            if isMatch, rank + 1 == ranks.upperBound { isSatisfied = true }
            return ranks.contains(rank)
        }
        arrangements[index].rows.append(row)
        arrangements[index].size += row.size
        if arrangements[index].rows.count > 2 * ranks.upperBound || size > sizeMax {
            arrangements[index].trim()
        }
        return false
    }

    /// Removes up to `count` of the rows that are ready.
    ///
    /// - Parameter matchCount: of the query.
    public mutating func takeReply(count: Int, matchCount: Int, in version: RESPVersion) -> Reply {
        let rows = output.prefix(count)
        output = output.dropFirst(rows.count)
        if output.isEmpty { output = [] }
        outputSize -= rows.reduce(0) { $0 + $1.size }
        let total = Reply.integer(Int64(total(matchCount: matchCount)))
        guard version == .three else {
            return .array([total] + rows.map { .array(request.fields(of: $0)) })
        }
        let entries = rows.map {
            Reply.map([
                .simple("extra_attributes"), .map(request.fields(of: $0)), .simple("values"),
                .array([]),
            ])
        }
        return .searchResults(entries, total: total)
    }

    /// The rows before the last `LIMIT`. After a `FILTER`, only those that were seen so far.
    private func total(matchCount: Int) -> Int {
        var count = outputCount
        for step in request.steps.reversed() {
            switch step {
            case .apply: continue
            case .arrange(let index): count = arrangements[index].seenCount
            case .filter, .group: return count
            }
        }
        return matchCount
    }
}
