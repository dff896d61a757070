internal import MartletCRocksDB
internal import MartletRecords

/// Opening a database in spite of what it lacks: for `DatabaseRecovery`, and for no other use.
extension RocksDBHandles {
    /// The tables that the database consists of, there or not. Changes nothing.
    static func tables(of options: StorageOptions) throws(StorageError) -> [TableFile] {
        unsafe try openLeniently(options, isReadOnly: true) { database in
            let files = unsafe rocksdb_livefiles(database)
            defer { unsafe rocksdb_livefiles_destroy(files) }
            let count = unsafe rocksdb_livefiles_count(files)
            return (0..<count).map { index in
                // RocksDB has them as paths within the directory.
                let path = unsafe String(cString: rocksdb_livefiles_name(files, index))
                let family = unsafe String(
                    cString: rocksdb_livefiles_column_family_name(files, index))
                return TableFile(
                    name: String(path.drop { $0 == "/" }),
                    size: UInt64(unsafe rocksdb_livefiles_size(files, index)),
                    family: Family.allCases.first { $0.name == family })
            }
        }
    }

    /// Makes the database where there is none, and writes as tables what is readable of its log.
    static func settle(_ options: StorageOptions) throws(StorageError) {
        unsafe try openLeniently(options, isReadOnly: false) { _ in }
    }

    private static func openLeniently<Result>(
        _ options: StorageOptions, isReadOnly: Bool, _ body: (OpaquePointer) -> Result
    ) throws(StorageError) -> Result {
        let cache = unsafe RocksDBOptions.makeCache(options)
        defer { unsafe rocksdb_cache_destroy(cache) }
        let all = unsafe RocksDBOptions(options, cache: cache, isLenient: true)
        let (database, families) = unsafe try open(
            options.directory, all, isReadOnly: isReadOnly)
        defer {
            unsafe families.forEach { unsafe rocksdb_column_family_handle_destroy($0) }
            unsafe rocksdb_close(database)
        }
        return unsafe body(database)
    }
}
