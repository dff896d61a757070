internal import Glibc
internal import MartletCRocksDB
internal import MartletCRocksDBEvents
internal import MartletRecords
internal import Synchronization

/// Ingesting SST files of objects: see `TableDraft`.
extension RocksDBStorage {
    /// How long a file waits for compactions, and how often it looks.
    private static let compactionWaitMsMax: UInt32 = 30_000
    private static let compactionLookMs: UInt32 = 20

    var noRoom: StorageError {
        .full(reason: "\(options.directory) has no space for more partitions")
    }

    func ingest(_ path: String) throws(StorageError) {
        try takingOver.withLock { _ throws(StorageError) in
            try waitForLevel0(below: RocksDBOptions.level0IngestFiles - 1)
            if try takeOver(path, mayFlush: false) { return }
            // RocksDB would have all writes wait for that.
            try handles.flush([.objects])
            _ = try takeOver(path, mayFlush: true)
        }
    }

    /// A file goes to level 0 if it fits nowhere below.
    func waitForLevel0(below count: Int) throws(StorageError) {
        checkOpen()
        for _ in 0..<Self.compactionWaitMsMax / Self.compactionLookMs {
            guard handles.property(.level0Files, .objects) >= count else { return }
            guard !isBesideDamage.load(ordering: .relaxed) else { break }
            usleep(Self.compactionLookMs * 1000)
        }
        throw .refused(
            reason: "too many SST files in \(options.directory) are waiting for compaction")
    }

    /// Writes to the database wait while its list of tables is synced.
    ///
    /// - Returns: false where memtables have something of its range, and may not be flushed.
    private func takeOver(_ path: String, mayFlush: Bool) throws(StorageError) -> Bool {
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
                handles.database, handles.pointer(.objects), paths, 1, options, &status)
        }
        guard let status = unsafe RocksDBStatus(taking: status) else { return true }
        guard status.text.contains("requires flush") else { throw status.error }
        return false
    }
}
