internal import MartletEssentials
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
        fileprivate var rows: [(row: DataRow, rank: Int)] = []
        fileprivate var (size, seenCount) = (0, 0)

        /// As in Redis, sorting keeps ten rows by default.
        fileprivate var ranks: Range<Int> { offset..<offset + (count ?? 10) }

        /// Ties go by arrival, in the direction of the last key.
        fileprivate mutating func trim() {
            rows.sort { [keys] left, right in
                for key in keys {
                    let order = key.places(left.row[key.column], before: right.row[key.column])
                    if let order { return order }
                }
                return (left.rank < right.rank) != (keys.last?.isDescending == true)
            }
            rows.removeLast(max(0, rows.count - ranks.upperBound))
            size = rows.reduce(0) { $0 + $1.row.size }
        }
    }

    /// The bytes that the steps may process: a reserve, which each row refills by a fixed amount
    /// and a multiple of its size.
    private static let (workReserve, workPerRow) = (16 << 20, 256 << 10)

    public let request: AggregateRequest
    private let sizeMax: Int
    private var groupings: [Grouping]
    private var arrangements: [Arrangement]
    /// With the `readCount` at which each was ready.
    private var output: ArraySlice<(fields: [Reply], readCount: Int)> = []
    private var outputSize = 0
    /// The matches so far, or the groups of the last grouping; and as many as replies have counted.
    private var (readCount, reportedCount) = (0, 0)
    private var work = Self.workReserve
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

    public mutating func add(
        key: [UInt8], score: Double, distance: Double?, _ contents: KeyContents
    )
        throws(QueryError)
    {
        guard !isSatisfied else { return }
        // The index has tested only the last vector clause.
        var distances: [Double?] = []
        for range in request.search.earlierRanges {
            let distance = range.distance(to: contents, request.search.schema)
            guard distance.isFinite, distance <= range.radius else { return }
            distances.append(distance)
        }
        readCount += 1
        let row = try request.columns.row(
            key: key, score: score, distances: distances + [distance], contents,
            for: request.search,
            sizeMax: sizeMax)
        try pass(row, from: 0, isMatch: true)
    }

    /// Call once, after the last match.
    public mutating func finish() throws(QueryError) {
        for (place, step) in request.steps.enumerated() {
            var rows: [DataRow] = []
            if case .group(let index) = step {
                rows = groupings[index].takeRows()
                readCount = rows.count
            }
            if case .arrange(let index) = step {
                arrangements[index].trim()
                rows = arrangements[index].rows.dropFirst(arrangements[index].offset).map(\.row)
                (arrangements[index].rows, arrangements[index].size) = ([], 0)
            }
            for row in rows { try pass(row, from: place + 1, isMatch: false) }
        }
    }

    private mutating func pass(_ row: DataRow, from first: Int, isMatch: Bool) throws(QueryError) {
        work = min(Self.workReserve, work + Self.workPerRow) + 16 * row.size
        var (row, isKept) = (row, true)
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
            let fields = request.columns.fields(of: row)
            output.append((fields, readCount))
            outputSize += Reply.array(fields).memorySize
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
            if isMatch, !ranks.isEmpty, rank + 1 == ranks.upperBound { isSatisfied = true }
            return ranks.contains(rank)
        }
        arrangements[index].rows.append((row, rank))
        arrangements[index].size += row.size
        if arrangements[index].rows.count > 2 * ranks.upperBound || size > sizeMax {
            arrangements[index].trim()
        }
        return false
    }

    /// Removes up to `count` of the rows that are ready.
    ///
    /// The reply's total is Redis': what was read since the last reply, up to its last row in RESP3
    /// and up to its first in RESP2. That is everything only after `SORTBY`, `GROUPBY` or
    /// `LIMIT 0 0`.
    public mutating func takeReply(count: Int, in version: RESPVersion) -> Reply {
        let rows = output.prefix(count)
        output = output.dropFirst(rows.count)
        if output.isEmpty { output = [] }
        outputSize -= rows.reduce(0) { $0 + Reply.array($1.fields).memorySize }
        let end = rows.count == count ? rows.last?.readCount ?? readCount : readCount
        let total = version == .three ? end : rows.first?.readCount ?? end
        let reported = Reply.integer(Int64(total - exchange(&reportedCount, with: end)))
        guard version == .three else { return .array([reported] + rows.map { .array($0.fields) }) }
        let entries = rows.map {
            Reply.map([.simple("extra_attributes"), .map($0.fields), .simple("values"), .array([])])
        }
        return .searchResults(entries, total: reported)
    }
}
