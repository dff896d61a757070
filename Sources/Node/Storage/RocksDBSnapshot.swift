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

    /// Visits the records of `start..<end` in order.
    public func scan(
        _ family: Family, from start: [UInt8], to end: [UInt8], fillsCache: Bool,
        visit: (_ key: Span<UInt8>, _ value: Span<UInt8>) -> ScanStep
    ) throws(StorageError) {
        storage.checkOpen()
        guard start.lexicographicallyPrecedes(end) else { return }
        var iterator = unsafe RocksDBIterator(
            storage.handles, family, from: start, to: end, fillsCache: fillsCache, snapshot: pointer
        )
        var cpu = CPUYield()
        while iterator.isValid {
            cpu.step()
            switch iterator.withEntry(visit) {
            case .next: iterator.next()
            case .seek(let key): iterator.seek(key)
            case .stop: return
            }
        }
        do throws(StorageError) {
            try iterator.checkStatus()
        } catch {
            storage.suspectTable(of: error.reason)
            throw error
        }
    }
}
