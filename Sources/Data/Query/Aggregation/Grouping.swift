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

/// What a reducer has seen of one group.
private struct Reduction: Sendable {
    private var (count, sum, squares) = (0, 0.0, 0.0)
    /// The numbers, a sample, the distinct values in order, or the best value and any sort key.
    private var kept: [Datum] = []
    /// Looked up and never iterated.
    private var distinct: Set<Datum> = []

    /// Returns about how many bytes it has grown by.
    mutating func add(_ row: DataRow, _ reducer: Reducer) -> Int {
        // All others skip a row that lacks their value.
        let takesAll = reducer.kind == .count || reducer.kind == .first
        guard let value = row[reducer.column] ?? (takesAll ? .null : nil) else { return 0 }
        switch reducer.kind {
        case .count: count += 1
        case .sum, .avg:
            if let number = value.number { (count, sum) = (count + 1, sum + number) }
        case .min, .max:
            guard let number = value.asNumber, !number.isNaN,
                kept.isEmpty || number.compare(kept[0]) == (reducer.kind == .min ? -1 : 1)
            else { break }
            return replaceKept(by: [number])
        case .stddev:
            for case let number? in value.items.map(\.number) {
                // Welford's method, which does not subtract large sums.
                let mean = count == 0 ? 0 : sum / Double(count)
                (count, sum) = (count + 1, sum + number)
                squares += (number - mean) * (number - sum / Double(count))
            }
        case .quantile: return keep(value.items.compactMap(\.asNumber).filter { !$0.isNaN })
        case .distinct, .aboutDistinct, .tolist:
            let given = reducer.kind == .tolist ? value.items : value == .null ? [] : [value]
            return 2 * keep(given.filter { distinct.insert($0.key).inserted })
        case .first:
            let key = reducer.order.flatMap { row[$0.column] }.flatMap { $0 == .null ? nil : $0 }
            guard kept.isEmpty || reducer.order?.places(key, before: kept.dropFirst().first) == true
            else { return 0 }
            return replaceKept(by: [value] + (key.map { [$0] } ?? []))
        case .sample:
            count += 1
            guard kept.count == Int(reducer.parameter) else { return keep([value]) }
            var random = SeededRandom(seed: UInt64(count))
            let place = Int.random(in: 0..<count, using: &random)
            if place < kept.count { return value.size - exchange(&kept[place], with: value).size }
        }
        return 0
    }

    /// Returns their size.
    private mutating func keep(_ values: [Datum]) -> Int {
        kept += values
        return values.reduce(0) { $0 + $1.size }
    }

    /// Returns the growth.
    private mutating func replaceKept(by values: [Datum]) -> Int {
        Datum.list(values).size - Datum.list(exchange(&kept, with: values)).size
    }

    func result(_ reducer: Reducer) -> Datum {
        switch reducer.kind {
        case .count: return .number(Double(count))
        case .sum: return .number(sum)
        case .min: return kept.first ?? .number(.infinity)
        case .max: return kept.first ?? .number(-.infinity)
        case .avg: return .number(sum / Double(count))
        case .stddev: return .number(count < 2 ? 0 : (squares / Double(count - 1)).squareRoot())
        case .quantile:
            // A product would round up: 0.07 × 100 is more than 7.
            let sorted = kept.sorted { $0.compare($1) == -1 }
            let place = kept.indices.first {
                Double($0 + 1) / Double(kept.count) >= reducer.parameter
            }
            return place.map { sorted[$0] } ?? .number(.nan)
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
                (given.isEmpty ? [.null] : given).map { start + [$0] }
            }
        }
        for values in combinations where size <= sizeMax {
            let ownSize = values.reduce(0) { $0 + $1.size }
            try Expression.spend(
                reducers.reduce(ownSize) { $0 + (row[$1.column] ?? .null).size }, of: &work)
            let keys = values.map(\.key)
            let place = places[keys] ?? groups.count
            if place == groups.count {
                places[keys] = place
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
