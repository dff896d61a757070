internal import MartletCRocksDB
internal import MartletCRocksDBEvents
internal import MartletRecords

/// An SST file that an open database consists of.
struct LiveTable: Sendable, Equatable {
    /// Without its directory.
    let name: String
    let family: Family
    let size: UInt64
    /// The least and the greatest key that it has anything to say about.
    let first: [UInt8]
    let last: [UInt8]

    func overlaps(from start: [UInt8], to end: [UInt8]?) -> Bool {
        !last.lexicographicallyPrecedes(start)
            && (end.map { first.lexicographicallyPrecedes($0) } ?? true)
    }
}

extension RocksDBHandles {
    /// A compaction may delete any of them at any time.
    func tables() -> [LiveTable] {
        guard let files = unsafe rocksdb_livefiles(database) else { return [] }
        defer { unsafe rocksdb_livefiles_destroy(files) }
        func key(
            _ read: (OpaquePointer, Int32, UnsafeMutablePointer<Int>) -> UnsafePointer<CChar>?,
            _ index: Int32
        ) -> [UInt8] {
            var count = 0
            let start = unsafe read(files, index, &count)
            return unsafe [UInt8](UnsafeRawBufferPointer(start: start, count: count))
        }
        return (0..<(unsafe rocksdb_livefiles_count(files))).compactMap { index in
            let path = unsafe String(cString: rocksdb_livefiles_name(files, index))
            let owner = unsafe String(cString: rocksdb_livefiles_column_family_name(files, index))
            guard let family = Family.allCases.first(where: { $0.name == owner }) else {
                return nil
            }
            return LiveTable(
                name: String(path.drop { $0 == "/" }), family: family,
                size: UInt64(unsafe rocksdb_livefiles_size(files, index)),
                first: unsafe key(rocksdb_livefiles_smallestkey, index),
                last: unsafe key(rocksdb_livefiles_largestkey, index))
        }
    }

    /// None of them is deleted while `body` runs.
    func withTables(of family: Family, _ body: ([LiveTable]) -> Void) throws(StorageError) {
        var status: StatusPointer = nil
        unsafe rocksdb_disable_file_deletions(database, &status)
        if let status = unsafe RocksDBStatus(taking: status) { throw status.error }
        defer { unsafe martlet_enable_file_deletions(UnsafeMutableRawPointer(database)) }
        body(tables().filter { $0.family == family })
    }
}
