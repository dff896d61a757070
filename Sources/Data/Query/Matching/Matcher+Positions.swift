/// Where the words of a query are in a row, for phrases, slop and scores.
extension Matcher {
    /// Where a term is in all text fields, and how often by their weights.
    ///
    /// As in Redis, only the least of the words that match a pattern counts.
    func occurrences(of term: Leaf, in row: borrowing Row) -> (positions: [Int], frequency: Double)
    {
        var (positions, frequency, least) = ([Int](), 0.0, ArraySlice<UInt8>?.none)
        let isInflection = if case .inflection = term.test { true } else { false }
        guard term.fields.allSatisfy({ spend(row.fields[$0].values.count) }) else { return ([], 0) }
        row.forEachWord(request.schema) { word, field, position in
            guard accepts(word, term.test, in: field), isLive(field, of: row) else { return }
            if !isInflection, word != least {
                guard least.map(word.lexicographicallyPrecedes) ?? true else { return }
                (positions, frequency, least) = ([], 0, word)
            }
            positions.append(position)
            frequency += request.schema.fields[field].frequency(isInflection: isInflection)
        }
        return (positions, request.schema.countsRepeatedWords ? frequency : min(frequency, 1))
    }

    /// Of the words by which a predicate holds, ascending.
    func positions(of predicate: Predicate, in row: borrowing Row, isNear: Bool) -> [Int] {
        if case .term(let index, let fields) = predicate.kind {
            guard request.schema.fields[fields[0]].isText else { return [] }
            return occurrences(of: request.terms[index], in: row).positions
        }
        var all: [Int] = []
        for part in predicate.parts where holds(part, row, isNear: isNear) {
            guard case let more = positions(of: part, in: row, isNear: isNear), spendSorting(more)
            else { return [] }
            all += more
        }
        return all.sorted()
    }

    /// It also bounds their memory.
    func spendSorting(_ positions: [Int]) -> Bool { spend(32 * positions.count) }

    /// Whether the words of the parts, all of which hold, are near enough to each other.
    func areWithin(_ proximity: Proximity, _ parts: [Predicate], _ row: borrowing Row, isNear: Bool)
        -> Bool
    {
        guard proximity.slop != nil || proximity.isOrdered else { return true }
        var lists: [ArraySlice<Int>] = []
        for part in parts {
            let list = positions(of: part, in: row, isNear: isNear)
            guard spend(4 * parts.count * list.count) else { return false }
            if !list.isEmpty { lists.append(list[...]) }
        }
        let slop = proximity.slop ?? .max
        return lists.isEmpty
            || (proximity.isOrdered ? lists.follow(slop: slop) : lists.areClose(slop: slop))
    }
}

/// Lists of ascending positions, none of them empty. The slop is the number of other words between
/// the first and the last.
extension [ArraySlice<Int>] {
    /// Whether a position of each list can be chosen in their order.
    fileprivate func follow(slop: Int) -> Bool {
        var rest = self
        return self[0].contains { first in
            var last = first
            for index in indices.dropFirst() {
                rest[index] = rest[index].drop { $0 <= last }
                guard let next = rest[index].first, next - first - index <= slop else {
                    return false
                }
                last = next
            }
            return true
        }
    }

    /// The same in any order, where at least two have to differ.
    fileprivate func areClose(slop: Int) -> Bool {
        var rest = self
        var last = reduce(0) { Swift.max($0, $1.first ?? 0) }
        while let index = indices.min(by: { rest[$0].first ?? 0 < rest[$1].first ?? 0 }) {
            let first = rest[index].removeFirst()
            if first != last, last - first - (count - 1) <= slop { return true }
            guard let next = rest[index].first else { break }
            last = Swift.max(last, next)
        }
        return false
    }
}
