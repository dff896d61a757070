internal import MartletCausality
internal import MartletEssentials

extension CellTable {
    /// What a join knows of its two objects.
    struct Sides {
        let context: CausalContext
        let otherContext: CausalContext
        /// See `Object.join`.
        let resolvesSpans: Bool

        var swapped: Sides {
            Sides(context: otherContext, otherContext: context, resolvesSpans: resolvesSpans)
        }
    }

    /// The join of two versions of a cell.
    private enum JoinedCell {
        case mine, theirs
        /// Without entries if nothing is left.
        case neither(Cell)
    }

    /// The changes that turn one side into the join. Beyond a size they are only counted, since the
    /// other side usually needs far fewer.
    private struct Corrections {
        var sizeMax = 64 << 10
        var items = PackedItems()
        var count = 0
        var size = 0

        var isComplete: Bool { items.count == count }

        mutating func replace(_ old: PackedItem?, by new: PackedItem?) {
            count += 1
            size += CellTable.entryOverhead + (new?.payloadRange.count ?? 0)
            guard size <= sizeMax else { return }
            if let new { items.append(new) } else if let old { items.appendName(of: old) }
        }
    }

    /// The join of two tables of one type, in time proportional to their difference.
    ///
    /// An entry survives if both sides hold it, or if the side without it has not seen its dot.
    /// This needs every cell of both sides: see docs/internals/collections.md.
    func joined(with other: CellTable, _ sides: Sides) -> CellTable {
        let (context, otherContext) = (sides.context, sides.otherContext)
        invariant(outline == nil && other.outline == nil, "an outline was merged")
        if self == other || otherContext.isEmpty { return self }
        if context.isEmpty { return other }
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
        var result =
            if isOfOtherFile(than: other), context.ordering(to: otherContext) == .before {
                other
            } else if isOfOtherFile(than: other), context.ordering(to: otherContext) == .after {
                self
            } else if other.isOneWrite(outside: context), otherContext.includes(context) {
                other
            } else if other.count < count / 8, otherContext.includes(context) {
                other.joinedCells(superseding: self, sides.swapped)
            } else if count < other.count / 8, context.includes(otherContext) {
                joinedCells(superseding: other, sides)
            } else if count < other.count / 8 {
                other.joinedCells(with: self, sides.swapped)
            } else {
                joinedCells(with: other, sides)
            }
        result.setTypeEntries(events)
        return result
    }

    /// Whether the join is `other` as it is: it has seen all that only this side has, and this side
    /// nothing that only it has. That is how a replica gets most writes to a small collection.
    /// False also if either is larger than one leaf, or a cell that differs is not plain.
    func isReplaced(_ context: CausalContext, by other: CellTable, _ otherContext: CausalContext)
        -> Bool
    {
        guard type == other.type, let mine = cells.onlyLeaf, let theirs = other.cells.onlyLeaf
        else { return false }
        func isSeen(_ item: PackedItem, by context: CausalContext) -> Bool? {
            PlainCell(item, type: type).map { context.contains($0.event.dot) }
        }
        return typeEntries.allSatisfy { otherContext.contains($0.dot) }
            && other.typeEntries.allSatisfy { !context.contains($0.dot) }
            && mine.allSatisfy(beyond: theirs) { isSeen($0, by: otherContext) == true }
            && theirs.allSatisfy(beyond: mine) { isSeen($0, by: context) == false }
    }

    /// Such tables share no nodes, so comparing them reads all pages. If one has seen more than the
    /// other, they can differ only by what expired without an event, which anti-entropy finds
    /// later.
    private func isOfOtherFile(than other: CellTable) -> Bool {
        guard let mine = cells.pages?.file, let theirs = other.cells.pages?.file else {
            return false
        }
        return mine.id != theirs.id
    }

    /// Whether all of its pages come from one event that `context` lacks, as after a `RENAME`. An
    /// event's timestamp is later than all that it has seen, so any other would be earlier.
    private func isOneWrite(outside context: CausalContext) -> Bool {
        cells.pages != nil && typeEntries.count == 1 && typeEntries[0].stamp == totals.earliestStamp
            && !context.contains(typeEntries[0].dot)
    }

    private func joinedCells(with other: CellTable, _ sides: Sides) -> CellTable {
        let (context, otherContext) = (sides.context, sides.otherContext)
        var (toMine, toTheirs) = (Corrections(), Corrections())
        func correct(_ mine: PackedItem?, _ theirs: PackedItem?) -> Bool {
            switch join(mine, theirs, sides) {
            case .mine: toTheirs.replace(theirs, by: mine)
            case .theirs: toMine.replace(mine, by: theirs)
            case .neither(let cell):
                var items = PackedItems()
                items.append(cell, type: type)
                toMine.replace(mine, by: items[0])
                toTheirs.replace(theirs, by: items[0])
            }
            return true
        }
        // What a fallback node has written without knowing the key can remove none of its cells.
        let isAddition =
            other.count < count / 8 && otherContext.exceptions.isEmpty
            && otherContext.entries.allSatisfy { context.highestCounter(of: $0.actor) == 0 }
        if isAddition {
            (toMine, toTheirs.count) = (Corrections(sizeMax: .max), count)
            other.cells.forEach(in: other.cells.indices) {
                _ = correct(cells.find(key: $0.key, name: $0.name).item, $0)
            }
        } else {
            cells.forEachDifference(to: other.cells, correct)
        }
        // One side usually has it all, including the index.
        let startsFromTheirs =
            toTheirs.count == 0 || !isAddition && !toMine.isComplete && toTheirs.size < toMine.size
        if !(startsFromTheirs ? toTheirs : toMine).isComplete {
            toMine = Corrections(sizeMax: startsFromTheirs ? 0 : .max)
            toTheirs = Corrections(sizeMax: startsFromTheirs ? .max : 0)
            cells.forEachDifference(to: other.cells, correct)
        }
        guard !cells.isCorrupt, !other.cells.isCorrupt else { return self }
        var result = startsFromTheirs ? other : self
        if toTheirs.count > 0 {
            result.apply(changes: (startsFromTheirs ? toTheirs : toMine).items)
        }
        return result
    }

    /// The same if this side has seen all of the other. Cells that only the other has cannot
    /// survive, so they are not visited: a replica deletes a large collection in constant time.
    private func joinedCells(superseding other: CellTable, _ sides: Sides) -> CellTable {
        var changes = PackedItems()
        cells.forEach(in: cells.indices) { mine in
            let theirs = other.cells.find(key: mine.key, name: mine.name).item
            switch join(mine, theirs, sides) {
            case .mine: break
            case .theirs:
                if let theirs { changes.append(theirs) } else { changes.appendName(of: mine) }
            case .neither(let cell): changes.append(cell, type: type)
            }
        }
        var result = self
        if !other.cells.isCorrupt { result.apply(changes: changes) }
        return result
    }

    private func join(_ mine: PackedItem?, _ theirs: PackedItem?, _ sides: Sides) -> JoinedCell {
        guard let either = mine ?? theirs else { fatalError("neither side has the cell") }
        let left = mine.flatMap { PlainCell($0, type: type)?.event.dot }
        let right = theirs.flatMap { PlainCell($0, type: type)?.event.dot }
        if (left == nil) == (mine == nil), (right == nil) == (theirs == nil), left != right {
            let keepsLeft = left.map { !sides.otherContext.contains($0) } ?? false
            let keepsRight = right.map { !sides.context.contains($0) } ?? false
            if keepsLeft == (left != nil), !keepsRight { return .mine }
            if keepsRight == (right != nil), !keepsLeft { return .theirs }
        }
        let (own, other) = (mine.map { Cell($0, type: type) }, theirs.map { Cell($0, type: type) })
        var cell = Cell(name: Array(either.name), key: either.key)
        if own?.hasTTL == true || other?.hasTTL == true,
            sides.resolvesSpans || own?.hasSpans == true || other?.hasSpans == true
        {
            var (own, other) = (own, other)
            own?.resolveImplicitSpans()
            other?.resolveImplicitSpans()
            cell.entries = Self.join(own, other, sides)
            cell.omitImplicitSpans()
        } else {
            cell.entries = Self.join(own, other, sides)
        }
        if cell.entries == other?.entries ?? InlineFirst() { return .theirs }
        return cell.entries == own?.entries ?? InlineFirst() ? .mine : .neither(cell)
    }

    private static func join(_ left: Cell?, _ right: Cell?, _ sides: Sides) -> InlineFirst<
        CellEntry
    > {
        var entries = InlineFirst<CellEntry>()
        let none = entries
        zipSorted(left?.entries ?? none, right?.entries ?? none, by: { $0.precedes($1) }) {
            mine, theirs in
            if let mine, let theirs {
                var entry = theirs.isFolded && !mine.isFolded ? theirs : mine
                entry.stamp = min(mine.stamp, theirs.stamp)
                if case .expiry(let ms, let subject, let span) = entry.role, span != theirs.span {
                    entry.role = .expiry(
                        deadlineMs: ms, subject: subject, span: span.widened(by: theirs.span))
                }
                entries.append(entry)
            } else if let entry = mine ?? theirs,
                !(mine == nil ? sides.context : sides.otherContext).contains(entry.dot)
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
