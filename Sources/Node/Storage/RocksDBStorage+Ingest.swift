internal import Glibc
internal import MartletCRocksDB
internal import MartletCRocksDBEvents
public import MartletRecords
internal import Synchronization

extension RocksDBStorage {
    /// Of a table file before RocksDB has taken it over.
    static let draftSuffix = ".draft"
    private static let lastDraft = Atomic<UInt64>(0)
    /// How long a table waits for merges, and how often it looks.
    private static let mergeWaitMsMax: UInt32 = 30_000
    private static let mergeLookMs: UInt32 = 20

    public func buildTable(
        _ chunks: [PackedRecords], for family: Family
    ) throws(StorageError) -> [UInt8] {
        checkOpen()
        RocksDBHandles.stopCounting()
        let all = unsafe RocksDBOptions(options, cache: handles.cache)
        let size = chunks.reduce(0) { $0 + $1.bytes.count }
        let builder = unsafe martlet_table_builder_create(
            UnsafeMutableRawPointer(all.families[family.index]), size + size / 8)
        defer { unsafe martlet_table_builder_destroy(builder) }
        for chunk in chunks {
            unsafe chunk.bytes.withUnsafeBytes { bytes in
                guard let start = unsafe bytes.assumingMemoryBound(to: CChar.self).baseAddress
                else { return }
                for place in chunk.places {
                    unsafe martlet_table_builder_add(
                        builder, start + place.key.lowerBound, place.key.count,
                        start + place.value.lowerBound, place.value.count)
                }
            }
        }
        var start: UnsafePointer<CChar>? = nil
        var count = 0
        let status = unsafe martlet_table_builder_finish(builder, &start, &count)
        if let status = unsafe RocksDBStatus(taking: status) { throw status.error }
        return unsafe [UInt8](UnsafeRawBufferPointer(start: start, count: count))
    }

    public func prepareIngest(
        table: [UInt8], within keys: (start: [UInt8], end: [UInt8])?, into family: Family
    ) throws(StorageError) -> Ingest {
        checkOpen()
        guard try checkSpace() == .ample else { throw noRoom }
        let number = Self.lastDraft.add(1, ordering: .relaxed).newValue
        let path = "\(options.directory)/\(number)\(Self.draftSuffix)"
        do {
            try DataDirectory.write(table, to: path)
            if let keys { try Self.check(path, from: keys.start, to: keys.end) }
        } catch {
            // One that is left goes with the next start.
            try? DataDirectory.remove(path)
            throw error
        }
        return { () throws(StorageError) in
            defer { try? DataDirectory.remove(path) }
            try self.takingOver.withLock { _ throws(StorageError) in try self.ingest(path, family) }
        }
    }

    private var noRoom: StorageError {
        .full(reason: "\(options.directory) has no space for more partitions")
    }

    private func ingest(_ path: String, _ family: Family) throws(StorageError) {
        checkOpen()
        try waitForLevel0(family)
        if try takeOver(path, family, mayFlush: false) { return }
        // RocksDB would have all writes wait for that.
        try handles.flush([family])
        _ = try takeOver(path, family, mayFlush: true)
    }

    /// A table goes there if it fits nowhere below.
    private func waitForLevel0(_ family: Family) throws(StorageError) {
        for _ in 0..<Self.mergeWaitMsMax / Self.mergeLookMs {
            let tables = handles.property(.level0Files, family)
            guard tables >= RocksDBOptions.level0IngestFiles else { return }
            guard !isBesideDamage.load(ordering: .relaxed) else { break }
            usleep(Self.mergeLookMs * 1000)
        }
        throw .refused(
            reason: "too many SST files in \(options.directory) are waiting for compaction")
    }

    private static func check(
        _ path: String, from start: [UInt8], to end: [UInt8]
    ) throws(StorageError) {
        let (start, end) = (
            start.map(CChar.init(truncatingIfNeeded:)), end.map(CChar.init(truncatingIfNeeded:))
        )
        let status = unsafe martlet_table_check_range(path, start, start.count, end, end.count)
        guard let status = unsafe RocksDBStatus(taking: status) else { return }
        // Not `.corrupt`, which would blame this node's data.
        throw .refused(reason: "a streamed SST file is invalid: \(status.text)")
    }

    /// Writes to the database wait while its list of tables is synced.
    ///
    /// - Returns: false where memtables have something of its range, and may not be flushed.
    private func takeOver(
        _ path: String, _ family: Family, mayFlush: Bool
    ) throws(StorageError) -> Bool {
        // Each may use up a sequence number of which the log does not tell. With a record before
        // each, no more than one is missing there in a row: see `LogWalk`.
        guard try handles.write(WriteBatch(), mayStall: true) != .diskFull else { throw noRoom }
        let options = unsafe rocksdb_ingestexternalfileoptions_create()
        defer { unsafe rocksdb_ingestexternalfileoptions_destroy(options) }
        unsafe rocksdb_ingestexternalfileoptions_set_move_files(options, 1)
        unsafe rocksdb_ingestexternalfileoptions_set_allow_blocking_flush(options, mayFlush ? 1 : 0)
        unsafe martlet_ingest_options_leave_file(UnsafeMutableRawPointer(options))
        var status: StatusPointer = nil
        unsafe path.withCString { path in
            let paths: [UnsafePointer<CChar>?] = unsafe [path]
            unsafe rocksdb_ingest_external_file_cf(
                handles.database, handles.pointer(family), paths, 1, options, &status)
        }
        guard let status = unsafe RocksDBStatus(taking: status) else { return true }
        guard status.text.contains("requires flush") else { throw status.error }
        return false
    }
}
