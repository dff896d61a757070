internal import Glibc
internal import MartletCRocksDB
internal import MartletCRocksDBEvents
public import MartletRecords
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
        var memory = RocksDBIterator(handles, family, from: start, to: end, inMemoryOnly: true)
        while memory.isValid, found.count < countMax {
            found.insert(memory.key)
            memory.next()
        }
        try memory.checkStatus()
        try handles.withTables(of: family) { tables in
            for live in tables where live.overlaps(from: start, to: end) {
                // Without an index none of its keys can be read.
                guard let table = TableReader(options.directory + "/" + live.name) else { continue }
                var count = 0
                table.readAll(from: start, to: end) { key, _ in
                    found.insert(key)
                    count += 1
                    return count < countMax
                }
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
        if let path = reason.split(separator: " ").last(where: {
            $0.hasSuffix(".sst") || $0.hasSuffix(".sst:")
        }),
            let name = path.split(separator: "/").last?.prefix(while: \.isNumber)
        {
            corruptTables.withLock { _ = $0.insert(name + ".sst") }
        }
        guard let place = BlockPlace(error: reason) else { return }
        suspectedTables.withLock { _ = $0.insert(place.table) }
    }

    public func hasCorruptTables() throws(StorageError) -> Bool {
        checkOpen()
        for name in corruptTables.withLock({ $0 }) {
            if let live = handles.tables().first(where: { $0.name == name }),
                TableFile(name: name, size: live.size, family: live.family)
                    .defect(in: options.directory, isWhole: true) != nil
            {
                return true
            }
            corruptTables.withLock { _ = $0.remove(name) }
        }
        return false
    }

    public func findDamagedBlocks(countMax: Int) throws(StorageError) -> [DamagedBlocks] {
        checkOpen()
        if let reason = handles.takeCompactionDamage() { suspectTable(of: reason) }
        // Whatever stays damaged is met again.
        let suspected = suspectedTables.withLock { exchange(&$0, with: []) }
        guard !suspected.isEmpty else { return [] }
        var found: [DamagedBlocks] = []
        // Nobody can give back what the meta family has lost: that takes a recovery.
        for family in Family.allCases where family != .meta {
            try handles.withTables(of: family) { tables in
                for table in tables where suspected.contains(table.name) {
                    dropCorruptFilters(of: table.name)
                    found += damagedBlocks(of: table, countMax: countMax - found.count)
                }
            }
        }
        return found
    }

    /// They keep a file in level 0 from being opened. An empty filter matches every key, so nothing
    /// is lost.
    private func dropCorruptFilters(of name: String) {
        for handle in BlockFile(options.directory + "/" + name)?.corruptFilters ?? [] {
            // After a failure the file is suspected again.
            try? BlockPlace(table: name, offset: handle.offset, size: Int(handle.size))
                .blank(in: options.directory)
        }
    }

    private func damagedBlocks(of live: LiveTable, countMax: Int) -> [DamagedBlocks] {
        func blocks(_ start: [UInt8], _ end: [UInt8]?, _ place: BlockPlace) -> DamagedBlocks {
            DamagedBlocks(
                family: live.family, table: live.name, start: start, end: end ?? live.last + [0],
                offset: place.offset)
        }
        guard countMax > 0 else { return [] }
        guard let table = TableReader(options.directory + "/" + live.name) else {
            return damagedIndex(of: live.name).map { [blocks(live.first, nil, $0)] } ?? []
        }
        var found: [DamagedBlocks] = []
        var from: [UInt8]? = live.first
        while var start = from, found.count < countMax {
            let defect = table.read(from: start) { key, _ in
                start = key
                return true
            }
            guard let place = defect.flatMap({ BlockPlace(error: $0) }) else { break }
            from =
                KeyNumber(start).next(upTo: KeyNumber(live.last)) {
                    table.defect(at: $0.key) == nil
                }?.key
            found.append(blocks(start, from, place))
        }
        return found
    }

    /// The file's index block, if that is what keeps it from being opened. With an empty index the
    /// file has no records.
    private func damagedIndex(of name: String) -> BlockPlace? {
        let path = options.directory + "/" + name
        guard let place = TableReader.defect(ofOpening: path).flatMap({ BlockPlace(error: $0) }),
            place.offset == BlockFile(path)?.footer?.index.offset
        else { return nil }
        return place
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
        defer { repairCount.add(1, ordering: .relaxed) }
        guard let table = TableReader(options.directory + "/" + blocks.table) else {
            guard let index = damagedIndex(of: blocks.table), index.offset == blocks.offset else {
                return 0
            }
            try index.blank(in: options.directory)
            return 1
        }
        // Blocks beside them may have gone bad meanwhile: nobody has given back what these held.
        let behind = table.defect(at: blocks.end).flatMap { BlockPlace(error: $0) }
        var blanked: [BlockPlace] = []
        while let defect = table.read(from: blocks.start, { key, _ in key == blocks.start }),
            let place = BlockPlace(error: defect), place.offset >= blocks.offset, place != behind
        {
            guard place != blanked.last else { throw .corrupt(reason: defect) }
            try place.blank(in: options.directory)
            blanked.append(place)
        }
        return blanked.count
    }

    /// Reads every block of every SST file, and throws at the first one that is damaged.
    public func verifyTables() throws(StorageError) {
        checkOpen()
        var failure: String?
        for family in Family.allCases where failure == nil {
            try handles.withTables(of: family) { tables in
                for table in tables where failure == nil {
                    failure = TableFile(name: table.name, size: table.size, family: family)
                        .defect(in: options.directory, isWhole: true)
                }
            }
        }
        if let failure { throw .corrupt(reason: failure) }
    }
}
