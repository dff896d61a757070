internal import MartletCausality
internal import MartletEssentials

extension CellTable {
    /// The join of two inline tables of one type, in linear time.
    ///
    /// An entry survives if both sides hold it, or if the side without it has not seen its dot.
    /// This needs every cell of both sides: see docs/internals/collections.md.
    func joined(
        _ context: CausalContext, with other: CellTable, _ otherContext: CausalContext
    ) -> CellTable {
        if self == other { return self }
        var events: [WriteEvent] = []
        zipSorted(typeEntries, other.typeEntries, by: { $0.dot < $1.dot }) { mine, theirs in
            if let mine, let theirs {
                events.append(mine.stamp <= theirs.stamp ? mine : theirs)
            } else if let event = mine ?? theirs,
                !(mine == nil ? context : otherContext).contains(event.dot)
            {
                events.append(event)
            }
        }
        var result: [Cell] = []
        result.reserveCapacity(max(cells.count, other.cells.count))
        zipSorted(cells, other.cells, by: { $0.precedes($1) }) { mine, theirs in
            guard var cell = mine ?? theirs else { return }
            if mine != theirs {
                cell.entries = Self.join(mine, context, theirs, otherContext)
            }
            if !cell.entries.isEmpty { result.append(cell) }
        }
        // One side usually has it all, including the score index.
        if events == other.typeEntries, result == other.cells { return other }
        if events == typeEntries, result == cells { return self }
        return CellTable(type, typeEntries: events, cells: result)
    }

    private static func join(
        _ left: Cell?, _ leftContext: CausalContext, _ right: Cell?, _ rightContext: CausalContext
    ) -> InlineFirst<CellEntry> {
        var entries = InlineFirst<CellEntry>()
        let none = entries
        zipSorted(left?.entries ?? none, right?.entries ?? none, by: { $0.precedes($1) }) {
            mine, theirs in
            if let mine, let theirs {
                entries.append(mine.stamp <= theirs.stamp ? mine : theirs)
            } else if let entry = mine ?? theirs,
                !(mine == nil ? leftContext : rightContext).contains(entry.dot)
            {
                entries.append(entry)
            }
        }
        return entries
    }
}

/// Visits two sorted lists in order, pairing the elements that sort equally.
private func zipSorted<List: RandomAccessCollection>(
    _ left: List, _ right: List, by precedes: (List.Element, List.Element) -> Bool,
    _ body: (List.Element?, List.Element?) -> Void
) where List.Index == Int {
    var (mine, theirs) = (0, 0)
    while mine < left.count || theirs < right.count {
        if theirs == right.count || mine < left.count && precedes(left[mine], right[theirs]) {
            body(left[mine], nil)
            mine += 1
        } else if mine == left.count || precedes(right[theirs], left[mine]) {
            body(nil, right[theirs])
            theirs += 1
        } else {
            body(left[mine], right[theirs])
            mine += 1
            theirs += 1
        }
    }
}
