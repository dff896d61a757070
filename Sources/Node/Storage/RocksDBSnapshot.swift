internal import MartletCRocksDB
public import MartletRecords

/// The database as it was at one moment. Compactions keep what it sees, so hold it briefly.
@safe
public final class RocksDBSnapshot: @unchecked Sendable {
    // Unchecked: the pointer never changes, and RocksDB allows any thread to use a snapshot.
    private let storage: RocksDBStorage
    /// Nil if the database was closed, which its users may outlive.
    private let pointer: OpaquePointer?

    public init(of storage: RocksDBStorage) {
        self.storage = storage
        var pointer: OpaquePointer?
        storage.whileOpen { unsafe pointer = rocksdb_create_snapshot(storage.handles.database) }
        unsafe self.pointer = pointer
    }

    deinit {
        storage.whileOpen { unsafe rocksdb_release_snapshot(storage.handles.database, pointer) }
    }

    /// See `StorageEngine.read`.
    public func read(_ key: [UInt8], from family: Family, mayBlock: Bool) throws(StorageError)
        -> ReadResult
    {
        storage.checkOpen()
        do throws(StorageError) {
            return try unsafe storage.handles.read(
                key, from: family, mayBlock: mayBlock, snapshot: pointer)
        } catch {
            storage.suspectTable(of: error.reason)
            throw error
        }
    }
}
