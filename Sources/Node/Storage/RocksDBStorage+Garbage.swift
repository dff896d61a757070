internal import MartletCRocksDB
internal import MartletRecords

extension RocksDBStorage {
    private static let sampleCount = 32

    /// About what `garbageShare` reads: the file's index, and a few blocks for each sample.
    static func samplingBytes(of table: LiveTable) -> Int {
        Int(clamping: min(2 * table.size, table.size / 128 + UInt64(sampleCount) << 14))
    }

    /// The share of a file's bytes that a compaction would drop, from 0 to 1, estimated from
    /// records at even distances. What cannot be read counts as live.
    func garbageShare(of table: LiveTable) -> Double {
        guard let file = BlockFile(options.directory + "/" + table.name),
            let blocks = file.dataBlocks,
            let end = blocks.last?.end
        else { return 0 }
        var offsets = (0..<Self.sampleCount).map {
            end * UInt64(2 * $0 + 1) / UInt64(2 * Self.sampleCount)
        }[...]
        var garbage = 0
        for block in blocks {
            let inside = offsets.prefix { $0 < block.end }
            offsets = offsets.dropFirst(inside.count)
            guard !inside.isEmpty, let records = file.block(block)?.records else { continue }
            let sizes = records.map { UInt64($0.key.count + ($0.value?.count ?? 0)) }
            let total = sizes.reduce(0, +)
            // Where the samples lie in the uncompressed block.
            let places = inside.map { ($0 - block.offset) * total / (block.end - block.offset) }
            var start: UInt64 = 0
            for (record, size) in zip(records, sizes) {
                let hits = places.count { (start..<start + size).contains($0) }
                if hits > 0, isGarbage(record, in: table.family) { garbage += hits }
                start += size
            }
        }
        return Double(garbage) / Double(Self.sampleCount)
    }

    private func isGarbage(_ record: TableEntry, in family: Family) -> Bool {
        guard let value = record.value else { return true }
        return (try? handles.holds(value, at: record.key, in: family)) == false
    }
}

extension RocksDBHandles {
    /// Grows by one with each change.
    var latestSequence: UInt64 { unsafe rocksdb_get_latest_sequence_number(database) }
}
