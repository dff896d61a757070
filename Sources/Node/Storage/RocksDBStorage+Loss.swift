internal import MartletCRocksDBEvents
internal import MartletRecords

/// What would be lost if corrupt blocks were dropped or left behind.
extension RocksDBStorage {
    public func deletedBlocks(among all: [DamagedBlocks]) throws(StorageError) -> [DamagedBlocks] {
        checkOpen()
        var deletions: [(start: [UInt8], end: [UInt8], sequence: UInt64)] = []
        try handles.withTables(of: .objects) { tables in
            for live in tables
            where all.contains(where: { live.overlaps(from: $0.start, to: $0.end) }) {
                for entry in RawTable(options.directory + "/" + live.name)?.rangeDeletions ?? [] {
                    // A file may store more of a range than it answers for.
                    let (start, end) = (entry.key, entry.value ?? [])
                    deletions.append(
                        (
                            start.lexicographicallyPrecedes(live.first) ? live.first : start,
                            live.last.lexicographicallyPrecedes(end) ? live.last : end,
                            entry.sequence
                        ))
                }
            }
        }
        deletions.sort { $0.start.lexicographicallyPrecedes($1.start) }
        let sequences = Dictionary(
            uniqueKeysWithValues: Set(all.map(\.table)).map {
                ($0, unsafe martlet_table_last_sequence(.init(handles.database), $0))
            })
        return all.filter { blocks in
            let sequence = sequences[blocks.table] ?? .max
            var reached = blocks.start
            for deletion in deletions where deletion.sequence > sequence {
                if reached.lexicographicallyPrecedes(deletion.start) { break }
                if reached.lexicographicallyPrecedes(deletion.end) { reached = deletion.end }
            }
            return !reached.lexicographicallyPrecedes(blocks.end)
        }
    }

    public func salvageableKey(
        from start: [UInt8], to end: [UInt8], where isWanted: ([UInt8]) -> Bool
    ) throws(StorageError) -> [UInt8]? {
        var gaps: [(start: [UInt8], end: [UInt8])] = []
        _ = try scanReadable(
            .objects, from: start, to: end, limits: .everyRecord,
            skipped: { last, next, _ in gaps.append((last, next ?? end)) }, visit: { _, _ in true })
        guard !gaps.isEmpty else { return nil }
        for gap in gaps {
            let hidden = try hiddenKeys(.objects, from: gap.start, to: gap.end, where: isWanted)
            if let key = hidden.first { return key }
        }
        var found: [UInt8]?
        try handles.withTables(of: .objects) { tables in
            for live in tables where found == nil && live.overlaps(from: start, to: end) {
                found = unindexedKey(in: live) { key in
                    !key.lexicographicallyPrecedes(start) && key.lexicographicallyPrecedes(end)
                        && isWanted(key) && (try? read(key, from: .objects, mayBlock: true)) == nil
                }
            }
        }
        return found
    }

    /// The first wanted key of a file that RocksDB cannot open, and whose blocks a recovery finds
    /// by their checksums.
    private func unindexedKey(in live: LiveTable, where isWanted: ([UInt8]) -> Bool) -> [UInt8]? {
        let path = options.directory + "/" + live.name
        guard TableReader.defect(ofOpening: path) != nil, let table = RawTable(path) else {
            return nil
        }
        for handle in table.dataBlocks {
            let records = table.file.block(handle)?.records ?? []
            if let record = records.first(where: { $0.value != nil && isWanted($0.key) }) {
                return record.key
            }
        }
        return nil
    }
}
