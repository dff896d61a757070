internal import MartletCausality
internal import MartletEssentials

/// The cells of one type under a key, with that type's entries in the head.
///
/// Invariant: `typeEntries` is sorted by dot, without repetition, and every cell has an entry.
/// `index` and `totals` are derived from the cells.
struct CellTable: Sendable, Equatable {
    /// What a table that was decoded without its cells knows of them.
    struct Outline: Sendable {
        let count: Int
        let hash: UInt64
        let hasElements: Bool
        let endMs: UInt64?
        /// Set if the table may have cells of several lives.
        let latestContent: Timestamp?
        let isRemnant: Bool
    }

    /// What an entry counts towards size limits beside its payload.
    static let entryOverhead = 128

    let type: CollectionType
    /// The latest element writes, of which there are several only if they were concurrent.
    private(set) var typeEntries: [WriteEvent] = []
    /// Each item is a cell's name and its encoded body.
    private(set) var cells = PackedTree()
    /// The members of a sorted set by score. In a hash, the fields that expire by their expiry
    /// time, which is 0 for a cell with only a TTL. Then the cells with marks: see `marksKey`.
    private(set) var index = PackedTree()
    private(set) var totals = CellTotals()
    let outline: Outline?

    init(
        _ type: CollectionType, typeEntries: [WriteEvent] = [], cells: PackedTree = PackedTree(),
        index: PackedTree = PackedTree(), totals: CellTotals = CellTotals(), outline: Outline? = nil
    ) {
        self.type = type
        self.cells = cells
        self.index = index
        self.totals = totals
        self.outline = outline
        setTypeEntries(typeEntries)
    }

    init(_ type: CollectionType, pages: PageVersion) {
        self.init(type, cells: PackedTree(pages: pages), index: PackedTree(pages: pages))
    }

    static func == (left: CellTable, right: CellTable) -> Bool {
        left.type == right.type && left.typeEntries == right.typeEntries && left.hasCells(of: right)
    }

    func hasCells(of other: CellTable) -> Bool {
        count == other.count && hash == other.hash && totals.digest == other.totals.digest
    }

    var count: Int { outline?.count ?? cells.count }
    /// Covers every byte of the cells.
    var hash: UInt64 { outline?.hash ?? cells.hash }
    var isEmpty: Bool { typeEntries.isEmpty && count == 0 }

    var hasElements: Bool {
        if let outline { return outline.hasElements }
        return totals.expiringCount < elementCount || index.count(upTo: 0) < elementCount
    }

    /// When the last field expires; nil if some element has no TTL.
    var endMs: UInt64? {
        if let outline { return outline.endMs }
        guard totals.expiringCount >= elementCount, index.count == count else { return nil }
        return elementCount == 0 ? 0 : index[elementCount - 1].key
    }

    /// Of the fields of a hash.
    func expiredCount(nowMs: UInt64) -> Int { index.count(upTo: min(nowMs, Self.marksKey - 1)) }
    func nextExpiryMs(after nowMs: UInt64) -> UInt64? {
        let next = expiredCount(nowMs: nowMs)
        guard next < index.count, case let ms = index[next].key, ms < Self.marksKey else {
            return nil
        }
        return ms
    }

    /// Whether so many of its cells may be copied into a new table in memory.
    private func mayRebuild(keeping kept: Int) -> Bool {
        guard let limits = cells.pages?.file.cache.limits, count > 0 else { return true }
        return kept * (totals.encodedSize / count) <= 4 * limits.residentSizeMax
    }

    /// About the bytes that all of it would take in memory.
    var memorySize: Int {
        let overhead = PackedItems.overhead + 8
        let nameSize = index.isEmpty ? 0 : totals.encodedSize / count / 2
        return totals.encodedSize + count * overhead + index.count * (overhead + nameSize)
    }

    func item(named name: [UInt8]) -> PackedItem? {
        cells.find(key: Cell.key(of: name.span, in: type), name: name[...]).item
    }

    /// The value of a hash field or list element.
    func value(of item: PackedItem) -> [UInt8] {
        PlainCell(item, type: type).map { Array(item.bytes[$0.value]) }
            ?? Cell(item, type: type).bytes
    }

    /// A hash with only the fields that clients see.
    func live(nowMs: UInt64) -> CellTable {
        guard type == .hash, !index.isEmpty else { return self }
        var removals = PackedItems()
        for ranks in [0..<expiredCount(nowMs: nowMs), index.count - totals.markCount..<index.count]
        {
            index.forEach(in: ranks) {
                removals.append(Cell(name: Array($0.name), type: type), type: type)
            }
        }
        var table = self
        if !removals.isEmpty { table.apply(changes: removals.sorted()) }
        return table
    }

    // MARK: Changing

    /// Stores cells, and removes those with an empty body.
    ///
    /// - Parameter changes: sorted, without repetition.
    mutating func apply(changes: PackedItems) {
        invariant(outline == nil, "an outline was changed")
        guard !cells.isCorrupt else { return }
        var update = DerivedUpdate(type: type, totals: totals)
        cells.apply(
            changes, isRemoval: { !changes.hasPayload(at: $0) },
            changed: { update.note(old: $0, new: $1) })
        apply(update)
    }

    /// Replaces the cells at `ranks`. The caller keeps the order.
    mutating func replace(_ ranks: Range<Int>, with new: PackedItems) {
        invariant(outline == nil, "an outline was changed")
        guard !cells.isCorrupt else { return }
        guard ranks.count <= 8 + count / 2 || !mayRebuild(keeping: count - ranks.count) else {
            var builder = CellTableBuilder(type)
            cells.forEach(in: 0..<ranks.lowerBound) { builder.append($0) }
            for place in new.indices { builder.append(new[place]) }
            cells.forEach(in: ranks.upperBound..<count) { builder.append($0) }
            self = builder.finish(typeEntries: typeEntries, pages: cells.pages)
            return
        }
        var update = DerivedUpdate(type: type, totals: totals)
        cells.forEach(in: ranks) { update.note(old: $0, new: nil) }
        for place in new.indices { update.note(old: nil, new: new[place]) }
        cells.replace(ranks, with: new)
        apply(update)
    }

    /// What changes of cells mean for the totals and the index.
    private struct DerivedUpdate {
        let type: CollectionType
        var totals: CellTotals
        var removed = PackedItems()
        var added = PackedItems()

        mutating func note(old: PackedItem?, new: PackedItem?) {
            if let old {
                let facts = CellFacts(old, type: type)
                totals.remove(facts.totals)
                facts.appendIndex(of: old, to: &removed)
            }
            if let new {
                let facts = CellFacts(new, type: type)
                totals.add(facts.totals)
                facts.appendIndex(of: new, to: &added)
            }
        }
    }

    private mutating func apply(_ update: DerivedUpdate) {
        totals = update.totals
        let expected = index.count - update.removed.count + update.added.count
        index.apply(update.removed.sorted(), isRemoval: { _ in true })
        index.apply(update.added.sorted(), isRemoval: { _ in false })
        invariant(index.count == expected || cells.isCorrupt, "the index does not match the cells")
    }

    mutating func setTypeEntries(_ events: [WriteEvent]) {
        typeEntries = events
        for event in events { totals.note(event.stamp) }
    }

    mutating func setStampBounds(_ other: CellTotals) {
        (totals.earliestStamp, totals.latestStamp) = (other.earliestStamp, other.latestStamp)
    }

    // MARK: Events

    /// Gives each entry the timestamp that `transform` returns, and drops it for nil.
    func mapStamps(_ transform: (WriteEvent) -> Timestamp?) -> CellTable {
        invariant(outline == nil, "an outline was changed")
        let typeEntries = typeEntries.compactMap { event in
            transform(event).map { WriteEvent(dot: event.dot, stamp: $0) }
        }
        var (changes, bounds) = (PackedItems(), CellTotals())
        cells.forEach(in: cells.indices) { item in
            var isChanged = false
            _ = containsEvent(in: item) { event in
                let stamp = transform(event)
                if let stamp { bounds.note(stamp) }
                if stamp != event.stamp { isChanged = true }
                return false
            }
            guard isChanged else { return }
            var cell = Cell(item, type: type)
            cell.entries = InlineFirst(
                cell.entries.compactMap { entry in
                    transform(entry.event).map {
                        var entry = entry
                        entry.stamp = $0
                        return entry
                    }
                })
            changes.append(cell, type: type)
        }
        var table = self
        table.apply(changes: changes)
        table.setStampBounds(bounds)
        table.setTypeEntries(typeEntries)
        return table
    }

    /// An outline shows only its type entries.
    func containsEvent(where isWanted: (WriteEvent) -> Bool) -> Bool {
        typeEntries.contains(where: isWanted)
            || cells.contains(in: cells.indices) { containsEvent(in: $0, where: isWanted) }
    }

    func containsEvent(in item: PackedItem, where isWanted: (WriteEvent) -> Bool) -> Bool {
        if let plain = PlainCell(item, type: type) { return isWanted(plain.event) }
        return Cell(item, type: type).entries.contains {
            isWanted($0.event)
        }
    }

    func forEachCell(_ body: (Cell) -> Void) {
        cells.forEach(in: cells.indices) { body(Cell($0, type: type)) }
    }
}
