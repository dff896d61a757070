internal import MartletEssentials

/// The entries and groups of a stream. Indices count distinct IDs from 0, ascending.
public struct StreamView: Sendable {
    let table: CellTable
    /// Of the entries among the cells.
    let ranks: Range<Int>

    /// Stands in for an absent key.
    public static let empty = StreamView(table: CellTable(.stream))

    init(table: CellTable) {
        self.table = table
        ranks = table.ranks(withPrefix: StreamName.entries)
    }

    public var count: Int { ranks.count }
    public var firstEntryID: StreamID? { count > 0 ? id(at: 0) : nil }
    public var lastEntryID: StreamID? { count > 0 ? id(at: count - 1) : nil }

    /// Of concurrent writes, the greatest of each figure: an ID must not be handed out again.
    public var metadata: StreamMetadata {
        var merged = StreamMetadata()
        for bytes in table.item(named: StreamName.metadata).map(table.values) ?? [] {
            let one = StreamMetadata(cell: bytes)
            merged.lastID = max(merged.lastID, one.lastID)
            merged.maxDeletedID = max(merged.maxDeletedID, one.maxDeletedID)
            merged.entriesAdded = max(merged.entriesAdded, one.entriesAdded)
        }
        return merged.covering(length: count, lastEntry: lastEntryID)
    }

    public var counters: StreamCounters {
        StreamCounters(metadata, length: count, firstID: firstEntryID)
    }

    /// `index` is in `0..<count`.
    public func id(at index: Int) -> StreamID {
        StreamID(bytes: table.cells[ranks.lowerBound + index].name)
    }

    /// Empty if `first` is greater than `last`.
    public func indices(from first: StreamID, through last: StreamID = .max) -> Range<Int> {
        let found = table.ranks(withPrefix: StreamName.entries, from: first, through: last)
        return found.lowerBound - ranks.lowerBound..<found.upperBound - ranks.lowerBound
    }

    public func indices(after id: StreamID) -> Range<Int> {
        id.successor.map { indices(from: $0) } ?? count..<count
    }

    /// More entries than indices if an ID was added concurrently. `indices` is within `0..<count`.
    public func entries(in indices: Range<Int>) -> [StreamEntry] {
        var entries: [StreamEntry] = []
        let start = ranks.lowerBound
        table.cells.forEach(in: start + indices.lowerBound..<start + indices.upperBound) {
            entries += self.entries(of: $0)
        }
        return entries
    }

    public func entries(withID id: StreamID) -> [StreamEntry] {
        table.item(named: StreamName.entries + id.bytes).map(entries(of:)) ?? []
    }

    public func contains(_ id: StreamID) -> Bool {
        table.item(named: StreamName.entries + id.bytes) != nil
    }

    public var groupCount: Int { table.ranks(withPrefix: StreamName.groups).count }

    /// Ascending by name.
    public func groups() -> [StreamGroupView] {
        table.cells.map(table.ranks(withPrefix: StreamName.groups), group(of:))
    }

    public func group(named name: [UInt8]) -> StreamGroupView? {
        table.item(named: StreamName.groups + name).map(group(of:))
    }

    /// Copies everything.
    public var value: StreamValue {
        StreamValue(
            metadata: metadata, entries: entries(in: 0..<count), groups: groups().map(\.value))
    }

    private func entries(of item: PackedItem) -> [StreamEntry] {
        let id = StreamID(bytes: item.name)
        return table.values(of: item).flatMap { StreamEntry.all(inCell: $0, id: id) }
    }

    private func group(of item: PackedItem) -> StreamGroupView {
        let state = StreamGroup(name: Array(item.name.dropFirst()), cell: table.value(of: item))
        return StreamGroupView(table: table, state: state)
    }
}

extension CellTable {
    /// The rank that a cell with this name has, or would have.
    private func rank(of name: [UInt8]) -> Int {
        cells.find(key: Cell.key(of: name.span, in: type), name: name[...]).rank
    }

    func ranks(withPrefix prefix: [UInt8]) -> Range<Int> {
        ranks(from: prefix, to: StreamName.end(of: prefix))
    }

    func ranks(from first: [UInt8], to end: [UInt8]) -> Range<Int> {
        let start = rank(of: first)
        return start..<max(start, rank(of: end))
    }

    /// Of the cells whose names are `prefix` and an ID in the range.
    func ranks(withPrefix prefix: [UInt8], from first: StreamID, through last: StreamID)
        -> Range<Int>
    {
        ranks(from: prefix + first.bytes, to: prefix + last.bytes + [0])
    }

    /// The values of all concurrent assignments of a cell, the oldest first.
    func values(of item: PackedItem) -> [[UInt8]] {
        if let plain = PlainCell(item, type: type) { return [Array(item.bytes[plain.value])] }
        return Cell(item, type: type).entries.sorted { $0.isEarlier(than: $1) }.map(\.bytes)
    }
}
