internal import MartletCausality
internal import MartletEssentials

// Removing elements that were incremented.
//
// An increment replaces its actor's previous one, and holds the sum of the whole run. So one that
// is concurrent with a removal would bring back all that the removal has seen. The removal leaves
// *marks* against that: the state of each run that it has removed. They are an entry with its dot,
// and a cell that has nothing else is no element.

extension CellTable {
    /// In `index`, cells that have only marks follow all scores and expiry times, oldest first.
    static let marksKey: UInt64 = 0xFFF8 << 48
    /// A larger collection is deleted without marks, since finding them reads every cell.
    static let markedCountMax = 100_000
    /// How many more marks a write reclaims than it can leave.
    private static let reclaimedCountMin = 16

    /// The cells that are elements, or were until their expiry.
    @inline(__always) var elementCount: Int { count - totals.markCount }

    var hasOnlyMarks: Bool { typeEntries.isEmpty && elementCount == 0 }

    /// What is left of the table when `write` deletes it; nil for nothing.
    ///
    /// - Parameter cut: no entry that is left may be this old.
    func marksLeft(by write: Write, after cut: Timestamp) -> CellTable? {
        guard type == .hash || type == .sortedSet, count <= Self.markedCountMax else { return nil }
        if elementCount == 0, totals.latestStamp.wallMs <= write.rules.stableMs { return nil }
        if elementCount == 0, totals.earliestStamp > cut {
            var table = self
            table.setTypeEntries([])
            return count == 0 ? nil : table
        }
        // Among many marks, changing the elements costs less than storing the marks again.
        let editsInPlace = totals.markCount > elementCount
        var (items, bounds) = (PackedItems(), CellTotals())
        cells.forEach(in: cells.indices) { item in
            guard PlainCell(item, type: type) == nil else {
                if editsInPlace { items.appendName(of: item) }
                return
            }
            if let stamp = item.loneRemovalStamp, stamp > cut, stamp.wallMs > write.rules.stableMs {
                bounds.note(stamp)
                if !editsInPlace { items.append(item) }
                return
            }
            var cell = Cell(item, type: type)
            let isChanged = cell.reduceToMarks(write, after: cut)
            cell.entries.forEach { bounds.note($0.stamp) }
            if editsInPlace ? isChanged : !cell.entries.isEmpty { items.append(cell, type: type) }
        }
        var table = self
        if editsInPlace {
            table.apply(changes: items)
            table.setStampBounds(bounds)
            table.setTypeEntries([])
        } else {
            var builder = CellTableBuilder(type)
            for place in items.indices { builder.append(items[place]) }
            table = builder.finish(typeEntries: [])
        }
        return table.isEmpty ? nil : table
    }

    /// Removes entries from all cells, and tightens the bounds of the timestamps.
    ///
    /// - Parameter keepsMarks: whether earlier removals stay. Otherwise `write` takes their marks.
    mutating func remove(_ write: Write?, keepsMarks: Bool, where isRemoved: (WriteEvent) -> Bool) {
        var (changes, bounds) = (PackedItems(), CellTotals())
        cells.forEach(in: cells.indices) { item in
            if let event = PlainCell(item, type: type)?.event {
                return isRemoved(event) ? changes.appendName(of: item) : bounds.note(event.stamp)
            }
            var cell = Cell(item, type: type)
            let isChanged = cell.remove(write) {
                isRemoved($0.event) && !(keepsMarks && $0.isRemoval)
            }
            cell.entries.forEach { bounds.note($0.stamp) }
            if isChanged { changes.append(cell, type: type) }
        }
        apply(changes: changes)
        setStampBounds(bounds)
        setTypeEntries(typeEntries.filter { !isRemoved($0) })
    }

    /// Removes the fields of a hash that have expired, as `HDEL` would.
    mutating func removeExpiredFields(_ write: Write) {
        var changes = PackedItems()
        index.forEach(in: 0..<expiredCount(nowMs: write.nowMs)) { entry in
            var cell = Cell(name: Array(entry.name), type: type)
            if write.rules.mayRace, let item = item(named: cell.name) {
                cell = Cell(item, type: type)
                cell.remove(write) { _ in true }
            }
            changes.append(cell, type: type)
        }
        if !changes.isEmpty { apply(changes: changes.sorted()) }
    }

    /// Removes some of the cells whose marks no write needs any more.
    mutating func reclaimMarks(upToMs stableMs: UInt64, besides left: Int) {
        let first = index.count - totals.markCount
        let ranks = first..<max(first, index.count(upTo: Self.marksKey + stableMs))
        var removals = PackedItems()
        index.forEach(in: ranks.prefix(left + Self.reclaimedCountMin)) {
            removals.append(Cell(name: Array($0.name), type: type), type: type)
        }
        if !removals.isEmpty { apply(changes: removals.sorted()) }
    }
}

extension Cell {
    /// Of the latest removal.
    var marksStamp: Timestamp { entries.reduce(.zero) { $1.isRemoval ? max($0, $1.stamp) : $0 } }

    /// Leaves only the marks that are not stable yet, and returns whether that is a change.
    ///
    /// Earlier marks keep their timestamp, or repeated deletions would never let them age.
    fileprivate mutating func reduceToMarks(_ write: Write, after cut: Timestamp) -> Bool {
        if !hasContent, marksStamp.wallMs <= write.rules.stableMs {
            entries.removeAll()
            return true
        }
        return entries.contains { !$0.isRemoval || $0.stamp <= cut } && remove(write) { _ in true }
    }

    /// Supersedes some entries, and returns whether there were any. Their marks stay if a run is
    /// left that they may apply to, or another write may be concurrent.
    ///
    /// - Parameter write: nil for a copy that is only read or exported.
    @discardableResult
    mutating func remove(_ write: Write?, where isRemoved: (CellEntry) -> Bool) -> Bool {
        guard entries.contains(where: isRemoved) else { return false }
        guard let write else {
            let hasRun = entries.contains { $0.run != nil && !isRemoved($0) }
            let rest = entries.compactMap { entry -> CellEntry? in
                guard isRemoved(entry) else { return entry }
                guard hasRun, !entry.marks.isEmpty else { return nil }
                return CellEntry(dot: entry.dot, stamp: entry.stamp, role: .removal(entry.marks))
            }
            entries = InlineFirst(rest.sorted { $0.precedes($1) })
            return true
        }
        // An event has one entry of each kind.
        let marks = supersede(by: write.event) {
            isRemoved($0) || $0.isRemoval && $0.dot == write.event.dot
        }
        if !marks.isEmpty, write.rules.hasSpans,
            write.rules.mayRace || entries.contains(where: { $0.run != nil })
        {
            insert(.removal(marks), write.event)
        }
        return true
    }

    /// Removes entries, and returns the marks that `event` must keep for them.
    mutating func supersede(by event: WriteEvent, where isRemoved: (CellEntry) -> Bool) -> [RunMark]
    {
        var marks: [RunMark] = []
        entries.removeAll { entry in
            guard isRemoved(entry) else { return false }
            for mark in entry.marks { marks.note(mark) }
            if let run = entry.run { marks.note(RunMark(dot: entry.dot, run: run)) }
            return true
        }
        guard !marks.isEmpty else { return marks }
        // This actor's next increment starts a new run, unless one is left.
        if !entries.contains(where: { $0.run != nil && $0.dot.actor == event.dot.actor }) {
            marks.removeAll { $0.dot.actor == event.dot.actor }
        }
        guard marks.count > Self.marksMax else { return marks }
        marks.sort { $0.dot.actor.epochMs > $1.dot.actor.epochMs }
        return marks.prefix(Self.marksMax).sorted { $0.dot < $1.dot }
    }
}
