internal import CRocksDB
internal import Glibc
public import Records
internal import Synchronization

/// What can be read where a scan meets damage.
///
/// RocksDB goes through all tables at once, and stops where one of them cannot be read. What others
/// have there is found by looking into each by itself.
extension RocksDBStorage {
    public func readableStart(
        _ family: Family, after key: [UInt8], before end: [UInt8]?
    ) throws(StorageError) -> [UInt8]? {
        checkOpen()
        let last = end.map { KeyNumber($0) } ?? KeyNumber(.max)
        let found = KeyNumber(key).next(upTo: last) { number in
            isReadable(family, from: number.key, to: end)
        }
        return found?.key
    }

    /// Whether there is an entry to be read, or none at all.
    private func isReadable(_ family: Family, from start: [UInt8], to end: [UInt8]?) -> Bool {
        if let end, !start.lexicographicallyPrecedes(end) { return true }
        let iterator = RocksDBIterator(handles, family, from: start, to: end)
        if iterator.isValid { return true }
        return (try? iterator.checkStatus()) != nil
    }

    public func readableKeys(
        _ family: Family, from start: [UInt8], to end: [UInt8]?, countMax: Int
    ) throws(StorageError) -> [[UInt8]] {
        checkOpen()
        var found: Set<[UInt8]> = []
        // First: what is flushed meanwhile is in a table by then.
        let memory = RocksDBIterator(handles, family, from: start, to: end, inMemoryOnly: true)
        while memory.isValid, found.count < countMax {
            found.insert(memory.key)
            memory.next()
        }
        try memory.checkStatus()
        try handles.withTables(of: family, from: start, to: end) { name, _, _ in
            // A compaction's output is the same, and in the list by the next time.
            guard let table = TableReader(options.directory + name) else { return }
            var count = 0
            table.readAll(from: start, to: end) { key, _ in
                found.insert(key)
                count += 1
                return count < countMax
            }
        }
        return Array(found.sorted { $0.lexicographicallyPrecedes($1) }.prefix(countMax))
    }
}

/// Getting rid of damaged blocks: see `BlockPlace`.
extension RocksDBStorage {
    /// Longer than a read holds on to a block.
    private static let readUsMax: UInt32 = 20_000

    /// Remembers the table that an error tells of, if it does.
    func suspectTable(of reason: String) {
        guard let place = BlockPlace(error: reason) else { return }
        suspectedTables.withLock { _ = $0.insert(place.table) }
    }

    public func findDamagedBlocks(countMax: Int) throws(StorageError) -> [DamagedBlocks] {
        checkOpen()
        if let reason = handles.takeCompactionDamage() { suspectTable(of: reason) }
        // Whatever stays damaged is met again.
        let suspected = suspectedTables.withLock { exchange(&$0, with: []) }
        guard !suspected.isEmpty else { return [] }
        var found: [DamagedBlocks] = []
        try handles.withTables(of: .objects, from: [], to: nil) { path, first, last in
            let name = String(path.dropFirst())
            guard suspected.contains(name), let table = TableReader(options.directory + path) else {
                return
            }
            var from: [UInt8]? = first
            while var start = from, found.count < countMax {
                let defect = table.read(from: start) { key, _ in
                    start = key
                    return true
                }
                guard let defect, let place = BlockPlace(error: defect),
                    place.endOffset <= table.dataSize
                else { return }
                from =
                    KeyNumber(start).next(upTo: KeyNumber(last)) {
                        table.defect(at: $0.key) == nil
                    }?.key
                found.append(
                    DamagedBlocks(
                        table: name, start: start, end: from ?? last + [0], offset: place.offset))
            }
        }
        return found
    }

    public func forgetCachedBlocks() {
        checkOpen()
        unsafe rocksdb_cache_set_capacity(handles.cache, 0)
        // A block that is being read goes when that ends.
        usleep(Self.readUsMax)
        unsafe rocksdb_cache_set_capacity(handles.cache, options.blockCacheBytes)
    }

    public func giveUp(_ blocks: DamagedBlocks) throws(StorageError) -> Int {
        checkOpen()
        guard let table = TableReader(options.directory + "/" + blocks.table) else { return 0 }
        // Blocks beside them may have gone bad meanwhile: nobody has given back what these held.
        let behind = table.defect(at: blocks.end).flatMap { BlockPlace(error: $0) }
        var blanked: [BlockPlace] = []
        while let defect = table.read(from: blocks.start, { key, _ in key == blocks.start }),
            let place = BlockPlace(error: defect), place.endOffset <= table.dataSize,
            place.offset >= blocks.offset, place != behind
        {
            guard place != blanked.last else { throw .corrupt(reason: defect) }
            try place.blank(in: options.directory)
            blanked.append(place)
        }
        return blanked.count
    }
}

extension RocksDBHandles {
    /// Calls `body` with the name, the first key and the last of each table that may have keys of
    /// the range. None is deleted meanwhile.
    fileprivate func withTables(
        of family: Family, from start: [UInt8], to end: [UInt8]?,
        _ body: (_ name: String, _ first: [UInt8], _ last: [UInt8]) -> Void
    ) throws(StorageError) {
        var status: StatusPointer = nil
        unsafe rocksdb_disable_file_deletions(database, &status)
        if let status = unsafe RocksDBStatus(taking: status) { throw status.error }
        defer {
            var status: StatusPointer = nil
            unsafe rocksdb_enable_file_deletions(database, 0, &status)
            _ = unsafe RocksDBStatus(taking: status)
        }
        guard let files = unsafe rocksdb_livefiles(database) else { return }
        defer { unsafe rocksdb_livefiles_destroy(files) }
        func key(
            _ read: (OpaquePointer, Int32, UnsafeMutablePointer<Int>) -> UnsafePointer<CChar>?,
            _ index: Int32
        ) -> [UInt8] {
            var count = 0
            let start = unsafe read(files, index, &count)
            return unsafe [UInt8](UnsafeRawBufferPointer(start: start, count: count))
        }
        for index in 0..<(unsafe rocksdb_livefiles_count(files)) {
            guard let name = unsafe rocksdb_livefiles_name(files, index),
                let owner = unsafe rocksdb_livefiles_column_family_name(files, index),
                unsafe String(cString: owner) == family.name
            else { continue }
            let first = unsafe key(rocksdb_livefiles_smallestkey, index)
            let last = unsafe key(rocksdb_livefiles_largestkey, index)
            let isBehind = end.map { !first.lexicographicallyPrecedes($0) } ?? false
            guard !isBehind, !last.lexicographicallyPrecedes(start) else { continue }
            body(unsafe String(cString: name), first, last)
        }
    }
}
