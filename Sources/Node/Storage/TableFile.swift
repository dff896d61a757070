internal import Glibc
internal import MartletCRocksDB
internal import MartletCRocksDBEvents
internal import MartletEssentials
internal import MartletRecords

/// One SST file of a database.
struct TableFile {
    let name: String
    let size: UInt64
    /// Nil if no manifest lists the file.
    let family: Family?

    private var number: UInt64 { UInt64(name.prefix { $0 != "." }) ?? 0 }

    /// Why the table cannot be opened, or with `isWhole` read to its end; nil when it can.
    func defect(in directory: String, isWhole: Bool) -> String? {
        let path = directory + "/" + name
        let found = DataDirectory.size(of: path)
        guard found == size else {
            return found.map { "it has \($0) bytes of \(size)" } ?? "it is missing"
        }
        let defect = unsafe Self.text(taking: martlet_table_check(path, isWhole ? 1 : 0))
        guard defect == nil, isWhole, let filter = BlockFile(path)?.corruptFilters.first else {
            return defect
        }
        return "its filter is corrupt at offset \(filter.offset)"
    }

    /// Takes the table out of the list of those that the database consists of.
    func forget(in options: StorageOptions) throws(StorageError) {
        let cache = unsafe RocksDBOptions.makeCache(options)
        defer { unsafe rocksdb_cache_destroy(cache) }
        let all = unsafe RocksDBOptions(options, cache: cache, isLenient: true)
        let defect = unsafe martlet_table_forget(
            options.directory, UnsafeMutableRawPointer(all.database), number)
        if let text = unsafe Self.text(taking: defect) {
            throw .corrupt(reason: "SST file \(name) cannot be removed from the manifest: \(text)")
        }
    }

    private static func text(taking pointer: UnsafeMutablePointer<CChar>?) -> String? {
        guard let pointer = unsafe pointer else { return nil }
        defer { unsafe free(pointer) }
        return unsafe String(cString: pointer)
    }
}
