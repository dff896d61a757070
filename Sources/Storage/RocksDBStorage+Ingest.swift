internal import CRocksDB
internal import CRocksDBEvents
public import Records
internal import Synchronization

extension RocksDBStorage {
    /// Of a table file before RocksDB has taken it over.
    static let draftSuffix = ".draft"
    private static let lastDraft = Atomic<UInt64>(0)

    public func ingest(_ chunks: [PackedRecords], into family: Family) throws(StorageError) {
        checkOpen()
        guard chunks.contains(where: { $0.count > 0 }) else { return }
        guard try checkSpace() == .ample else {
            throw .full(reason: "\(options.directory) has no room for more partitions")
        }
        let number = Self.lastDraft.add(1, ordering: .relaxed).newValue
        let path = "\(options.directory)/\(number)\(Self.draftSuffix)"
        // One that is left goes with the next start.
        defer { try? DataDirectory.remove(path) }
        try writeTable(chunks, family, to: path)
        // Each may use up a sequence number of which the log does not tell. With a record before
        // each, no more than one is missing there in a row: see `LogWalk`.
        try takingOver.withLock { _ throws(StorageError) in
            guard try handles.write(WriteBatch(), mayStall: true) != .diskFull else {
                throw .full(reason: "\(options.directory) has no room for more partitions")
            }
            try takeOver(path, family)
        }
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
        for chunk in chunks {
            unsafe chunk.bytes.withUnsafeBytes { bytes in
                guard let start = unsafe bytes.assumingMemoryBound(to: CChar.self).baseAddress
                else { return }
                for place in chunk.places where unsafe status == nil {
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
    private func takeOver(_ path: String, _ family: Family) throws(StorageError) {
        let options = unsafe rocksdb_ingestexternalfileoptions_create()
        defer { unsafe rocksdb_ingestexternalfileoptions_destroy(options) }
        unsafe rocksdb_ingestexternalfileoptions_set_move_files(options, 1)
        unsafe martlet_ingest_options_leave_file(UnsafeMutableRawPointer(options))
        var status: StatusPointer = nil
        unsafe path.withCString { path in
            let paths: [UnsafePointer<CChar>?] = unsafe [path]
            unsafe rocksdb_ingest_external_file_cf(
                handles.database, handles.pointer(family), paths, 1, options, &status)
        }
        if let status = unsafe RocksDBStatus(taking: status) { throw status.error }
    }
}
