internal import MartletCausality
internal import MartletEssentials

extension CellTable {
    /// Places in insertion order stop growing here, so that they cannot overflow.
    static let orderLimit: UInt64 = 1 << 62

    /// Applies `edits`, and removes the fields that have expired.
    ///
    /// - Parameter retiring: the context, if it has retired actors.
    mutating func apply(_ edits: Edits, _ write: Write, retiring: CausalContext? = nil) {
        let event = write.event
        if totals.expiringCount > 0 { removeExpiredFields(write) }
        switch edits {
        // It writes no element, and a new type entry would look like a write to `WATCH`.
        case .hash(let edits) where edits.isEmpty: return
        case .hash(let edits): apply(edits, write, retiring: retiring)
        case .document(let edits): apply(edits, write)
        case .set(let edits): apply(edits, write)
        case .sortedSet(let edits): apply(edits, write, retiring: retiring)
        case .list(let edits):
            if edits.count > 1, let removals = removals(of: edits) {
                apply(changes: removals)
            } else {
                for edit in edits where !cells.isCorrupt { apply(edit, event) }
            }
        case .stream(let edits):
            for range in edits.removedRanges {
                let ranks = ranks(from: range.start, to: range.end)
                if !ranks.isEmpty { replace(ranks, with: PackedItems()) }
            }
            apply(edits.writes, write)
        case .string(let edits): apply(edits.cellEdits(withRoot: isRemnant), write)
        case .hyperLogLog(let bytes): replace(cells.indices, with: items([([], bytes)], event))
        }
        setTypeEntries([event])
    }

    /// Writes all elements of a new list.
    mutating func fill(list values: [[UInt8]], _ event: WriteEvent) {
        invariant(type == .list && count == 0, "only an empty list can be filled")
        let new = zip(ListPosition.all(of: values), values).map { (name: $0, bytes: $1) }
        replace(0..<0, with: items(new, event))
        setTypeEntries([event])
    }

    private mutating func apply(
        _ edits: [some CellEdit], _ write: Write, retiring: CausalContext? = nil
    ) {
        let firstOrder = min(totals.orderMax + 1, Self.orderLimit - UInt64(edits.count))
        // Plain values, so that sorting them counts no references.
        var probes = edits.indices.map { offset -> (offset: Int, key: UInt64) in
            let name = edits[offset].name
            return (offset, Cell.key(of: name.span, in: type))
        }
        // The sort is stable, so the edits of one element keep their order.
        if probes.count > 1 {
            probes.sort { left, right in
                guard left.key == right.key else { return left.key < right.key }
                return edits[left.offset].name.lexicographicallyPrecedes(edits[right.offset].name)
            }
        }
        var (changes, next) = (PackedItems(), 0)
        while next < probes.count {
            var cell = Cell(name: edits[probes[next].offset].name, key: probes[next].key)
            // Nothing of a stream's cell outlasts a write.
            if type != .stream, let item = cells.find(key: cell.key, name: cell.name[...]).item {
                cell = Cell(item, type: type)
            }
            repeat {
                let offset = probes[next].offset
                edits[offset].apply(to: &cell, write, order: firstOrder + UInt64(offset))
                next += 1
            } while next < probes.count && probes[next].key == cell.key
                && edits[probes[next].offset].name == cell.name
            if let retiring { cell.foldRetiredActors(in: retiring, after: write.event.dot) }
            changes.append(cell, type: type)
        }
        apply(changes: changes)
        if totals.markCount > 0 { reclaimMarks(upToMs: write.rules.stableMs, besides: edits.count) }
    }

    /// The changes for removals that go from the tail to the head; nil for other edits.
    private func removals(of edits: [ListEdit]) -> PackedItems? {
        var (changes, next) = (PackedItems(), 0)
        for edit in edits.reversed() {
            guard case .remove(let range) = edit, range.lowerBound >= next,
                range.upperBound <= count, range.count <= 1
            else { return nil }
            cells.forEach(in: range) { changes.appendName(of: $0) }
            next = range.upperBound
        }
        return changes
    }

    private mutating func apply(_ edit: ListEdit, _ event: WriteEvent) {
        switch edit {
        case .pushFirst(let values):
            var name = count == 0 ? nil : Array(cells[0].name)
            let new = values.map { value in
                let position = ListPosition.before(name, event)
                name = position
                return (position, value)
            }
            replace(0..<0, with: items(new.reversed(), event))
        case .pushLast(let values):
            var name = count == 0 ? nil : Array(cells[count - 1].name)
            let new = values.map { value in
                let position = ListPosition.after(name, event)
                name = position
                return (position, value)
            }
            replace(count..<count, with: items(new, event))
        case .insert(let value, let index):
            invariant(0...count ~= index, "list index out of range")
            guard index > 0 else { return apply(.pushFirst([value]), event) }
            guard index < count else { return apply(.pushLast([value]), event) }
            let (lower, upper) = (
                Cell(cells[index - 1], type: type), Cell(cells[index], type: type)
            )
            let nearLower = lower.entries[0].stamp >= upper.entries[0].stamp
            let name = ListPosition.between(lower.name, upper.name, nearLower: nearLower, event)
            replace(index..<index, with: items([(name, value)], event))
        case .set(let value, let index):
            invariant(cells.indices.contains(index), "list index out of range")
            replace(index..<index + 1, with: items([(Array(cells[index].name), value)], event))
        case .remove(let range):
            invariant(range.clamped(to: cells.indices) == range, "list range out of bounds")
            if !range.isEmpty { replace(range, with: PackedItems()) }
        }
    }

    private func items(_ values: [(name: [UInt8], bytes: [UInt8])], _ event: WriteEvent)
        -> PackedItems
    {
        let size = values.reduce(0) { $0 + $1.name.count + $1.bytes.count + 32 }
        var items = PackedItems(count: values.count, size: size)
        for (name, bytes) in values {
            var cell = Cell(name: name, type: type)
            cell.assign(bytes: bytes, event)
            items.append(cell, type: type)
        }
        return items
    }
}
