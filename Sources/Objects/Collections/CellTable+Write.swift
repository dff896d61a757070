internal import MartletCausality
internal import MartletEssentials

extension CellTable {
    /// Larger batches are sorted and applied in one pass, since each insertion moves cells.
    private static let singleEditsMax = 32
    /// Places in insertion order stop growing here, so that they cannot overflow.
    static let orderLimit: UInt64 = 1 << 62

    /// Applies `edits`, and removes the fields that have expired.
    mutating func apply(_ edits: Edits, _ event: WriteEvent, nowMs: UInt64) {
        if expiringCount > 0 { self = live(nowMs: nowMs) }
        switch edits {
        case .hash(let edits): apply(edits, event)
        case .set(let edits): apply(edits, event)
        case .sortedSet(let edits): apply(edits, event)
        case .list(let edits):
            if edits.count > Self.singleEditsMax, let kept = remainingCells(after: edits) {
                self = CellTable(type, typeEntries: typeEntries, cells: kept)
            } else {
                for edit in edits { apply(edit, event) }
            }
        case .hyperLogLog(let bytes):
            replace(cells.indices, with: [cell(named: [], holding: bytes, event)])
        }
        setTypeEntry(event)
    }

    private mutating func apply(_ edits: [some CellEdit], _ event: WriteEvent) {
        let firstOrder = min(orderMax + 1, Self.orderLimit - UInt64(edits.count))
        guard edits.count <= Self.singleEditsMax else {
            return applyInOnePass(edits, event, firstOrder: firstOrder)
        }
        for (offset, edit) in edits.enumerated() {
            var cell = Cell(name: edit.name, type: type)
            let (index, isFound) = place(of: cell)
            if isFound { cell = cells[index] }
            edit.apply(to: &cell, event, order: firstOrder + UInt64(offset))
            replace(index..<index + (isFound ? 1 : 0), with: cell.entries.isEmpty ? [] : [cell])
        }
    }

    private mutating func applyInOnePass(
        _ edits: [some CellEdit], _ event: WriteEvent, firstOrder: UInt64
    ) {
        let probes = edits.map { Cell(name: $0.name, type: type) }
        var result: [Cell] = []
        var next = 0
        // The sort is stable, so the edits of one element keep their order.
        for offset in probes.indices.sorted(by: { probes[$0].precedes(probes[$1]) }) {
            var cell = probes[offset]
            while next < cells.count, !cell.precedes(cells[next]) {
                result.append(cells[next])
                next += 1
            }
            if result.last?.name == cell.name { cell = result.removeLast() }
            edits[offset].apply(to: &cell, event, order: firstOrder + UInt64(offset))
            if !cell.entries.isEmpty { result.append(cell) }
        }
        result += cells[next...]
        self = CellTable(type, typeEntries: typeEntries, cells: result)
    }

    /// Applies removals that go from the tail to the head in one pass; nil for other edits.
    private func remainingCells(after edits: [ListEdit]) -> [Cell]? {
        var kept: [Cell] = []
        var next = 0
        for edit in edits.reversed() {
            guard case .remove(let range) = edit, range.lowerBound >= next,
                range.upperBound <= cells.count
            else { return nil }
            kept += cells[next..<range.lowerBound]
            next = range.upperBound
        }
        return kept + cells[next...]
    }

    private mutating func apply(_ edit: ListEdit, _ event: WriteEvent) {
        switch edit {
        case .pushFirst(let values):
            var new: [Cell] = []
            for value in values {
                let name = ListPosition.before(new.last ?? cells.first, event)
                new.append(cell(named: name, holding: value, event))
            }
            replace(0..<0, with: new.reversed())
        case .pushLast(let values):
            for value in values {
                let new = cell(named: ListPosition.after(cells.last, event), holding: value, event)
                replace(cells.count..<cells.count, with: [new])
            }
        case .insert(let value, let index):
            invariant(0...cells.count ~= index, "list index out of range")
            guard index > 0 else { return apply(.pushFirst([value]), event) }
            guard index < cells.count else { return apply(.pushLast([value]), event) }
            let (lower, upper) = (cells[index - 1], cells[index])
            let nearLower = lower.entries[0].stamp >= upper.entries[0].stamp
            let name = ListPosition.between(lower.name, upper.name, nearLower: nearLower, event)
            replace(index..<index, with: [cell(named: name, holding: value, event)])
        case .set(let value, let index):
            invariant(cells.indices.contains(index), "list index out of range")
            let new = cell(named: cells[index].name, holding: value, event)
            replace(index..<index + 1, with: [new])
        case .remove(let range):
            invariant(range.clamped(to: cells.indices) == range, "list range out of bounds")
            replace(range, with: [])
        }
    }

    private func cell(named name: [UInt8], holding bytes: [UInt8], _ event: WriteEvent) -> Cell {
        var cell = Cell(name: name, type: type)
        cell.assign(bytes: bytes, event)
        return cell
    }
}
