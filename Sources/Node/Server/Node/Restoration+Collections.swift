internal import MartletCausality
internal import MartletEngine
internal import MartletObjects
internal import MartletRecords
internal import MartletStorage

/// Paged collections in a backup that is restored as a new cluster.
extension Restoration {
    static func head(_ name: [UInt8], in storage: RocksDBStorage) throws(StorageError)
        -> [UInt8]?
    {
        guard case .found(let value) = try storage.read(name, from: .objects, mayBlock: true) else {
            return nil
        }
        return value
    }

    /// Merges an object into a key of which some version is paged.
    func merge(
        _ name: [UInt8], into storage: RocksDBStorage, of path: String,
        _ object: (CollectionImport) -> Object?
    ) throws(StorageError) {
        let pages = PageCache(RocksDBPages(storage), sizeMax: Self.cacheBytes)
        let target = CollectionImport(name, own: try Self.head(name, in: storage), pages)
        func write(_ changes: [WriteBatch.Change]) throws(StorageError) {
            var batch = WriteBatch()
            for change in changes { batch.append(change) }
            try storage.writeOrThrow(batch)
        }
        if let object = object(target), try target.merge(object, write) { return }
        try tolerate(.corrupt(reason: "\(path): elements of a collection are missing"))
    }

    /// Applies the patches that members held as hints, in causal order.
    func applyPatches(in storage: RocksDBStorage, of path: String) throws(StorageError) {
        try Self.rewrite(.hints, of: storage) { patch throws(StorageError) in
            guard let key = try? HintRecord.parseKey(patch.key) else { return nil }
            try merge(RecordKey.head(of: key), into: storage, of: path) {
                (try? ObjectPatch(decoding: patch.value)).flatMap($0.object(of:))
            }
            return .delete(.hints, key: patch.key)
        }
    }

    func restoreRetiredActors(in storage: RocksDBStorage, of path: String) throws(StorageError) {
        let pages = PageCache(RocksDBPages(storage), sizeMax: Self.cacheBytes)
        try Self.rewrite(.objects, of: storage) { record throws(StorageError) in
            let value = record.value
            guard Object.needsCollections(record: value.span),
                (try? Object(head: value))?.context.hasRetiredActors == true
            else { return nil }
            guard
                let head = CollectionImport(record.key, own: value, pages).headWithoutRetiredActors
            else {
                throw .corrupt(reason: "\(path): a restored collection cannot be read")
            }
            return .put(.objects, key: record.key, value: head)
        }
    }

    /// Applies the change that `body` returns for each record.
    private static func rewrite(
        _ family: Family, of storage: RocksDBStorage,
        _ body: (Record) throws(StorageError) -> WriteBatch.Change?
    ) throws(StorageError) {
        var start: [UInt8]? = []
        while let from = start {
            var records: [Record] = []
            let end = try storage.scan(
                family, from: from, to: nil,
                limits: ScanLimits(entriesMax: .max, bytesMax: stepBytes)
            ) {
                records.append(
                    Record(key: RecordReading.copy(of: $0), value: RecordReading.copy(of: $1)))
                return true
            }
            var batch = WriteBatch()
            for record in records { if let change = try body(record) { batch.append(change) } }
            try storage.writeOrThrow(batch)
            if case .more(let next) = end { start = next } else { start = nil }
        }
    }
}
