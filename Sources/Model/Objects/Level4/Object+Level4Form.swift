internal import MartletCausality
internal import MartletEssentials

extension Object {
    /// Whether its head has something that only feature level 5 writes.
    @inline(__always)
    public var hasSpans: Bool {
        for index in entries.indices
        where !entries[index].span.isImplicit || entries[index].isConditional {
            return true
        }
        return false
    }

    /// The same value and TTLs in a record that every release can read, for exports. It keeps the
    /// dots, but not what only merges with concurrent writes need.
    public var inLevel4Form: Object {
        var object = self
        object.versions = Versions()
        object.keepOnlyLastLife()
        let tables = (object.collections?.tables ?? []).map(\.withoutRemovals)
        object.collections?.tables = tables.filter { !$0.isEmpty }
        guard object.hasSpans else { return object }
        let deadlineMs = object.deadlineMs
        for index in object.entries.indices where object.entries[index].isConditional {
            object.entries[index].isConditional = false
            object.entries[index].isCausal = object.entries[index].content.isLive
        }
        // The winner now voids the TTLs of the other registers.
        if object.deadlineMs != deadlineMs, let winner = object.winnerIndex {
            object.entries[winner].deadline = deadlineMs.map(Entry.Deadline.at) ?? .never
        }
        return object
    }

    /// Drops the earlier lives of the key and its fields, and then all spans.
    mutating func keepOnlyLastLife() {
        dropLives(before: life, nil)
        let last = hasSpans && hasFiniteTTL ? life : nil
        for index in entries.indices {
            // Such a TTL is void, or a deletion has left it of a later life.
            if !entries[index].hasContent, last?.has(entries[index].effectiveSpan) == false {
                entries[index].dropDeadline()
            }
            entries[index].span = .implicit
        }
        entries.removeAll { !$0.hasContent && !$0.hasDeadline }
        guard hasFieldTTLs, let tables = collections?.tables else { return }
        collections?.tables = tables.map { table in
            table.changingCells { cell in
                guard cell.hasSpans else { return false }
                cell.dropEarlierLives(nil)
                cell.updateSpans { span, _ in span = .implicit }
                return true
            }
        }
    }
}

extension CellTable {
    /// A cell with marks of a removal becomes one assignment of its value.
    fileprivate var withoutRemovals: CellTable {
        changingCells { cell in
            guard cell.entries.contains(where: \.isRemoval) else { return false }
            let whole = cell
            cell.entries.removeAll()
            guard let last = whole.entries.last(where: \.isContent)?.event else { return true }
            cell.assign(bytes: whole.bytes, score: whole.score, order: whole.order, last)
            if let ms = whole.deadlineMs { cell.setDeadline(ms, last, hasSpan: false) }
            return true
        }
    }

    /// - Parameter change: gets the cells that are not plain, and returns whether it changed one.
    fileprivate func changingCells(_ change: (inout Cell) -> Bool) -> CellTable {
        guard type == .hash || type == .sortedSet else { return self }
        var changes = PackedItems()
        cells.forEach(in: cells.indices) { item in
            guard PlainCell(item, type: type) == nil else { return }
            var cell = Cell(item, type: type)
            if change(&cell) { changes.append(cell, type: type) }
        }
        var table = self
        if !changes.isEmpty { table.apply(changes: changes) }
        return table
    }
}
