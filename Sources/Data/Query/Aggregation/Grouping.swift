internal import MartletEssentials

/// A `REDUCE` clause.
struct Reducer: Sendable {
    enum Kind: String, Sendable {
        case count, sum, min, max, avg, stddev, quantile, tolist
        case distinct = "count_distinct"
        /// It is exact too.
        case aboutDistinct = "count_distinctish"
        case first = "first_value"
        case sample = "random_sample"
    }

    let kind: Kind
    var column = 0
    /// The quantile, or the size of a sample.
    var parameter = 0.0
    /// The `BY` of `FIRST_VALUE`.
    var order: SortKey?
}

/// A column to sort by.
struct SortKey: Sendable {
    let column: Int
    var isDescending = false
}

/// What a reducer has seen of one group.
private struct Reduction: Sendable {
    private var (count, sum, squares) = (0, 0.0, 0.0)
    /// The numbers, a sample, the distinct values in order, or the best value and its sort key.
    private var kept: [Datum] = []
    /// Looked up and never iterated.
    private var distinct: Set<Datum> = []

    /// Returns about how many bytes it has grown by.
    mutating func add(_ row: DataRow, _ reducer: Reducer) -> Int {
        let value = row[reducer.column] ?? .null
        switch reducer.kind {
        case .count: count += 1
        case .sum, .avg, .min, .max, .stddev, .quantile:
            let before = kept.count
            for case let number? in value.items.map(\.number) { add(number, reducer.kind) }
            return (kept.count - before) * Datum.overhead
        case .distinct, .aboutDistinct, .tolist:
            let new = (reducer.kind == .tolist ? value.items : [value]).filter {
                $0 != .null && distinct.insert($0.key).inserted
            }
            kept += new
            return new.reduce(0) { $0 + $1.size + Datum.overhead }
        case .first:
            let key = reducer.order.flatMap { row[$0.column] } ?? .null
            guard
                kept.isEmpty
                    || key.precedes(kept[1], isDescending: reducer.order?.isDescending == true)
                        == true
            else { return 0 }
            return value.size + key.size
                - exchange(&kept, with: [value, key]).reduce(0) { $0 + $1.size }
        case .sample where value != .null:
            count += 1
            guard kept.count == Int(reducer.parameter) else {
                kept.append(value)
                return value.size
            }
            var random = SeededRandom(seed: UInt64(count))
            let place = Int.random(in: 0..<count, using: &random)
            if place < kept.count { return value.size - exchange(&kept[place], with: value).size }
        case .sample: break
        }
        return 0
    }

    private mutating func add(_ number: Double, _ kind: Reducer.Kind) {
        let mean = count == 0 ? 0 : sum / Double(count)
        count += 1
        if kind == .min || kind == .max {
            sum = count == 1 ? number : kind == .min ? min(sum, number) : max(sum, number)
            return
        }
        sum += number
        // Welford's method, which does not subtract large sums.
        squares += (number - mean) * (number - sum / Double(count))
        if kind == .quantile { kept.append(.number(number)) }
    }

    func result(_ reducer: Reducer) -> Datum {
        switch reducer.kind {
        case .count: return .number(Double(count))
        case .sum, .min, .max: return .number(sum)
        case .avg: return .number(count == 0 ? 0 : sum / Double(count))
        case .stddev: return .number(count < 2 ? 0 : (squares / Double(count - 1)).squareRoot())
        case .quantile:
            let rank = Int((reducer.parameter * Double(count)).rounded(.up))
            return .number(
                kept.compactMap(\.number).sorted().dropFirst(max(0, rank - 1)).first ?? .nan)
        case .distinct, .aboutDistinct: return .number(Double(kept.count))
        case .tolist, .sample: return .list(kept)
        case .first: return kept.first ?? .null
        }
    }
}

/// A `GROUPBY` step. Its rows have the group's values, and then those of the reducers.
struct Grouping: Sendable {
    /// Of the groups that one row is in, by the elements of its lists.
    private static let combinationsMax = 1 << 16

    private let columns: [Int]
    private let reducers: [Reducer]
    /// In the order of their first rows.
    private var groups: [(values: [Datum], reductions: [Reduction])] = []
    /// Looked up and never iterated.
    private var places: [[Datum]: Int] = [:]
    private(set) var size = 0

    init(by columns: [Int], _ reducers: [Reducer]) {
        (self.columns, self.reducers) = (columns, reducers)
    }

    mutating func add(_ row: DataRow, sizeMax: Int, _ work: inout Int) throws(QueryError) {
        var combinations: [[Datum]] = [[]]
        for column in columns {
            let given = (row[column] ?? .null).items
            guard combinations.count * given.count <= Self.combinationsMax else {
                throw QueryError("a row can be in at most \(Self.combinationsMax) groups")
            }
            try Expression.spend(
                combinations.count * given.count * combinations[0].count * Datum.overhead, of: &work
            )
            combinations = combinations.flatMap { start in
                (given.isEmpty ? [.null] : given).map { start + [$0.key] }
            }
        }
        for values in combinations where size <= sizeMax {
            let ownSize = values.reduce(0) { $0 + $1.size }
            try Expression.spend(
                reducers.reduce(ownSize) { $0 + (row[$1.column] ?? .null).size }, of: &work)
            let place = places[values] ?? groups.count
            if place == groups.count {
                places[values] = place
                groups.append((values, reducers.map { _ in Reduction() }))
                size += ownSize + (2 + reducers.count) * Datum.overhead
            }
            for (index, reducer) in reducers.enumerated() {
                size += groups[place].reductions[index].add(row, reducer)
            }
        }
    }

    mutating func takeRows() -> [DataRow] {
        defer { (groups, places, size) = ([], [:], 0) }
        return groups.map { values, reductions in
            var row = DataRow()
            for (column, value) in (values + zip(reductions, reducers).map { $0.result($1) })
                .enumerated()
            { row[column] = value }
            return row
        }
    }
}
