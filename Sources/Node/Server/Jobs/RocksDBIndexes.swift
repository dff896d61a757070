internal import MartletObjects
internal import MartletRecords
internal import MartletSearch
internal import MartletStorage

/// Gives queries and backfills their snapshots of the database.
struct RocksDBIndexes: IndexStorage {
    private struct Snapshot: IndexSnapshot {
        let owner: RocksDBIndexes
        let frozen: RocksDBSnapshot

        var pages: any PageStorage {
            RocksDBPages(owner.storage, frozen: frozen, failed: owner.failed)
        }

        func read(_ key: [UInt8], from family: Family) throws(ReadFailure) -> [UInt8]? {
            do {
                let result = try frozen.read(key, from: family, mayBlock: true)
                return if case .found(let record) = result { record } else { nil }
            } catch {
                owner.failed(error)
                throw ReadFailure()
            }
        }

        func scan(
            _ family: Family, from start: [UInt8], to end: [UInt8], fillsCache: Bool,
            visit: (Span<UInt8>, Span<UInt8>) -> ScanStep
        ) throws(ReadFailure) {
            do {
                try frozen.scan(family, from: start, to: end, fillsCache: fillsCache, visit: visit)
            } catch {
                owner.failed(error)
                throw ReadFailure()
            }
        }
    }

    let storage: RocksDBStorage
    let failed: @Sendable (StorageError) -> Void

    func snapshot() -> any IndexSnapshot {
        Snapshot(owner: self, frozen: RocksDBSnapshot(of: storage))
    }
}
