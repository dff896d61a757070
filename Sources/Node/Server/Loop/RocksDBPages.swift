internal import MartletObjects
internal import MartletRecords
internal import MartletStorage

/// Reads the pages of collections from the database, or from a snapshot of it.
final class RocksDBPages: PageStorage {
    private let storage: RocksDBStorage
    private let frozen: RocksDBSnapshot?
    private let failed: @Sendable (StorageError) -> Void

    init(
        _ storage: RocksDBStorage, frozen: RocksDBSnapshot? = nil,
        failed: @escaping @Sendable (StorageError) -> Void = { _ in }
    ) {
        (self.storage, self.frozen, self.failed) = (storage, frozen, failed)
    }

    func read(_ key: [UInt8], mayBlock: Bool) -> [UInt8]? {
        do throws(StorageError) {
            let result =
                if let frozen {
                    try frozen.read(key, from: .objects, mayBlock: mayBlock)
                } else {
                    try storage.read(key, from: .objects, mayBlock: mayBlock)
                }
            if case .found(let record) = result { return record }
        } catch {
            failed(error)
        }
        return nil
    }

    func snapshot() -> any PageStorage {
        frozen == nil
            ? RocksDBPages(storage, frozen: RocksDBSnapshot(of: storage), failed: failed) : self
    }
}

extension NodeServices {
    var pages: RocksDBPages {
        RocksDBPages(database) { [weak self] in self?.noteDamage("a record cannot be read", $0) }
    }
}
