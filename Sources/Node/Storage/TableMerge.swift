internal import MartletRecords

/// An SST file that takes part in a salvage, and how far it has been read.
final class SalvageSource {
    let name: String
    let family: Family?
    let origin: TableOrigin
    let rangeDeletions: [TableEntry]
    let firstKey: [UInt8]?
    /// Whether everything was readable so far.
    private(set) var isWhole: Bool
    /// Whether all records have been taken.
    private(set) var isExhausted: Bool
    /// The greatest key that it has said anything about so far.
    private(set) var lastKey: [UInt8]

    private let path: String
    /// Open only while its range is being merged: there may be thousands.
    private var table: RawTable?
    private var nextBlock = 0
    /// Of the current block, the next one last.
    private var records: [TableEntry] = []

    init(_ name: String, in folder: String, isListed: Bool) {
        self.name = name
        path = folder + "/" + name
        let table = RawTable(path)
        family = table?.family
        origin = TableOrigin(
            number: UInt64(name.filter(\.isNumber)) ?? 0, kind: table?.kind ?? .ingested,
            isListed: isListed)
        rangeDeletions = table?.rangeDeletions ?? []
        firstKey = table?.firstKey
        isExhausted = firstKey == nil
        isWhole =
            table.map { table in
                table.isStructureWhole
                    && (table.firstKey != nil
                        || table.dataBlocks.allSatisfy { table.file.block($0) != nil })
            } ?? false
        lastKey = rangeDeletions.compactMap(\.value).max { $0.lexicographicallyPrecedes($1) } ?? []
    }

    /// The next readable record; nil at the end.
    fileprivate func peek() -> TableEntry? {
        while records.isEmpty, !isExhausted {
            table = table ?? RawTable(path)
            guard let table, nextBlock < table.dataBlocks.count else {
                isWhole = isWhole && self.table != nil
                (self.table, isExhausted) = (nil, true)
                break
            }
            let found = table.file.block(table.dataBlocks[nextBlock])?.records
            isWhole = isWhole && found != nil
            records = (found ?? []).reversed()
            if let last = found?.last?.key, lastKey.lexicographicallyPrecedes(last) {
                lastKey = last
            }
            nextBlock += 1
        }
        return records.last
    }

    fileprivate func advance() { records.removeLast() }
}

/// Merges SST files of one family, key by key.
struct TableMerge {
    private typealias Deletion = (start: [UInt8], end: [UInt8], event: KeyHistory.Event)

    private let family: Family
    /// Those that begin behind the current key, the next one last; and those that have begun.
    private var waiting: [(firstKey: [UInt8], source: SalvageSource)]
    private var active: [SalvageSource] = []
    private var waitingDeletions: [Deletion] = []
    private var activeDeletions: [Deletion] = []

    init(_ sources: [SalvageSource], _ family: Family) {
        self.family = family
        waiting = sources.compactMap { source in source.firstKey.map { ($0, source) } }
        waiting.sort { $1.firstKey.lexicographicallyPrecedes($0.firstKey) }
        for source in sources {
            for entry in source.rangeDeletions {
                let event = KeyHistory.Event(
                    .deleteRange, sequence: entry.sequence, table: source.origin)
                waitingDeletions.append((entry.key, entry.value ?? [], event))
            }
        }
        waitingDeletions.sort { $1.start.lexicographicallyPrecedes($0.start) }
    }

    /// Of the next key that some file has a record of; nil at the end.
    mutating func next() -> KeyHistory? {
        guard let key = nextKey() else { return nil }
        while let deletion = waitingDeletions.last, !key.lexicographicallyPrecedes(deletion.start) {
            activeDeletions.append(waitingDeletions.removeLast())
        }
        activeDeletions.removeAll { !key.lexicographicallyPrecedes($0.end) }
        var events = activeDeletions.map(\.event)
        for source in active {
            while let entry = source.peek(), entry.key == key {
                events.append(
                    KeyHistory.Event(
                        entry.value.map { .put($0) } ?? .delete, sequence: entry.sequence,
                        table: source.origin))
                source.advance()
            }
        }
        return KeyHistory(family, key: key, events: events)
    }

    private mutating func nextKey() -> [UInt8]? {
        active.removeAll { $0.peek() == nil }
        var least = active.compactMap { $0.peek()?.key }.min { $0.lexicographicallyPrecedes($1) }
        while let (firstKey, source) = waiting.last,
            least?.lexicographicallyPrecedes(firstKey) != true
        {
            waiting.removeLast()
            active.append(source)
            least = firstKey
        }
        return least
    }
}
