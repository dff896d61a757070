internal import MartletCausality
internal import MartletEssentials

/// The cells of one type under a key, with that type's entries in the head.
///
/// Invariant: `typeEntries` is sorted by dot and `cells` by key and name, both without repetition,
/// and every cell has an entry. The other properties are derived from those two.
struct CellTable: Sendable, Equatable {
    /// What an entry counts towards size limits beside its payload: about its size in memory.
    static let entryOverhead = 128

    let type: CollectionType
    /// The latest element writes, of which there are several only if they were concurrent.
    private(set) var typeEntries: [WriteEvent]
    private(set) var cells: [Cell]
    /// The members of a sorted set in score order.
    private(set) var byScore: [ScoredMember] = []
    /// The wrapping sum of the cells' digests.
    private(set) var digest: UInt64 = 0
    private(set) var payloadSize = 0
    /// The number of cells that have a TTL entry.
    private(set) var expiringCount = 0
    private(set) var latestStamp = Timestamp.zero
    /// No element is later in insertion order.
    private(set) var orderMax: UInt64 = 0

    init(_ type: CollectionType, typeEntries: [WriteEvent] = [], cells: [Cell] = []) {
        self.type = type
        self.typeEntries = typeEntries
        self.cells = cells
        for entry in typeEntries { latestStamp = max(latestStamp, entry.stamp) }
        for cell in cells { count(cell, sign: 1) }
        if type == .sortedSet {
            byScore = cells.map { ScoredMember(member: $0.name, score: $0.score) }.sorted()
        }
    }

    static func == (left: CellTable, right: CellTable) -> Bool {
        left.type == right.type && left.typeEntries == right.typeEntries
            && left.digest == right.digest && left.cells == right.cells
    }

    var isEmpty: Bool { typeEntries.isEmpty && cells.isEmpty }

    var hasElements: Bool { expiringCount < cells.count || cells.contains(where: \.hasContent) }

    /// When the last field expires; nil if some element has no TTL.
    var endMs: UInt64? {
        guard expiringCount == cells.count else { return nil }
        var latest: UInt64 = 0
        for cell in cells where cell.hasContent {
            guard let deadlineMs = cell.deadlineMs else { return nil }
            latest = max(latest, deadlineMs)
        }
        return latest
    }

    /// The index that a cell with `probe`'s name has or would get.
    func place(of probe: Cell) -> (index: Int, isFound: Bool) {
        let index = cells.partitionPoint { $0.precedes(probe) }
        return (index, index < cells.count && cells[index].name == probe.name)
    }

    func cell(named name: [UInt8]) -> Cell? {
        let (index, isFound) = place(of: Cell(name: name, type: type))
        return isFound ? cells[index] : nil
    }

    /// The table without expired fields.
    func live(nowMs: UInt64) -> CellTable {
        guard expiringCount > 0, !cells.allSatisfy({ $0.isLive(nowMs: nowMs) }) else { return self }
        let live = cells.filter { $0.isLive(nowMs: nowMs) }
        return CellTable(type, typeEntries: typeEntries, cells: live)
    }

    /// Replaces the cells in `range`. The caller keeps the order.
    mutating func replace(_ range: Range<Int>, with new: [Cell]) {
        for index in range {
            let cell = cells[index]
            count(cell, sign: -1)
            guard type == .sortedSet else { continue }
            let member = ScoredMember(member: cell.name, score: cell.score)
            byScore.remove(at: byScore.partitionPoint { $0 < member })
        }
        cells.replaceSubrange(range, with: new)
        for cell in new {
            count(cell, sign: 1)
            guard type == .sortedSet else { continue }
            let member = ScoredMember(member: cell.name, score: cell.score)
            byScore.insert(member, at: byScore.partitionPoint { $0 < member })
        }
    }

    /// Supersedes the type entries by that of an element write.
    mutating func setTypeEntry(_ event: WriteEvent) {
        typeEntries = [event]
        if event.stamp >= latestStamp {
            latestStamp = event.stamp
        } else {
            self = CellTable(type, typeEntries: typeEntries, cells: cells)
        }
    }

    /// Gives each entry the timestamp that `transform` returns, and drops it for nil.
    func mapStamps(_ transform: (WriteEvent) -> Timestamp?) -> CellTable {
        let typeEntries = typeEntries.compactMap { event in
            transform(event).map { WriteEvent(dot: event.dot, stamp: $0) }
        }
        let cells = cells.compactMap { cell -> Cell? in
            var mapped = cell
            mapped.entries.removeAll()
            for var entry in cell.entries {
                guard let stamp = transform(WriteEvent(dot: entry.dot, stamp: entry.stamp)) else {
                    continue
                }
                entry.stamp = stamp
                mapped.entries.append(entry)
            }
            return mapped.entries.isEmpty ? nil : mapped
        }
        return CellTable(type, typeEntries: typeEntries, cells: cells)
    }

    func forEachEvent(_ body: (WriteEvent) -> Void) {
        for event in typeEntries { body(event) }
        for cell in cells {
            cell.entries.forEach { body(WriteEvent(dot: $0.dot, stamp: $0.stamp)) }
        }
    }

    /// Adds a cell to the derived values, or with a sign of -1 takes it out of the sums.
    private mutating func count(_ cell: Cell, sign: Int) {
        digest &+= cell.digest(in: type) &* UInt64(truncatingIfNeeded: sign)
        var size = cell.name.count
        var hasExpiry = false
        for entry in cell.entries {
            size += Self.entryOverhead * (1 + entry.marks.count) + entry.bytes.count
            hasExpiry = hasExpiry || entry.isExpiry
            latestStamp = max(latestStamp, entry.stamp)
            orderMax = max(orderMax, entry.order)
        }
        payloadSize += sign * size
        if hasExpiry { expiringCount += sign }
    }
}

extension Array {
    /// The first index whose element fails `isBefore`, by binary search.
    func partitionPoint(_ isBefore: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isBefore(self[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
