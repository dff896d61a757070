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

    public func prepareIngest(
        _ chunks: [PackedRecords], into family: Family
    ) throws(StorageError) -> Ingest {
        checkOpen()
        guard chunks.contains(where: { $0.count > 0 }) else { return {} }
        guard try checkSpace() == .ample else { throw noRoom }
        let number = Self.lastDraft.add(1, ordering: .relaxed).newValue
        let path = "\(options.directory)/\(number)\(Self.draftSuffix)"
        do {
            try writeTable(chunks, family, to: path)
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

    private func writeTable(
        _ chunks: [PackedRecords], _ family: Family, to path: String
    ) throws(StorageError) {
        RocksDBHandles.stopCounting()
        let all = unsafe RocksDBOptions(options, cache: handles.cache)
        let environment = unsafe rocksdb_envoptions_create()
        defer { unsafe rocksdb_envoptions_destroy(environment) }
        let writer = unsafe rocksdb_sstfilewriter_create(environment, all.families[family.index])
        defer { unsafe rocksdb_sstfilewriter_destroy(writer) }
        var status: StatusPointer = nil
        unsafe rocksdb_sstfilewriter_open(writer, path, &status)
        var cpu = CPUYield()
        for chunk in chunks {
            unsafe chunk.bytes.withUnsafeBytes { bytes in
                guard let start = unsafe bytes.assumingMemoryBound(to: CChar.self).baseAddress
                else { return }
                for place in chunk.places where unsafe status == nil {
                    cpu.step()
                    unsafe rocksdb_sstfilewriter_put(
                        writer, start + place.key.lowerBound, place.key.count,
                        start + place.value.lowerBound, place.value.count, &status)
                }
            }
        }
        if unsafe status == nil { unsafe rocksdb_sstfilewriter_finish(writer, &status) }
        if let status = unsafe RocksDBStatus(taking: status) { throw status.error }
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
