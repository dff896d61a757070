internal import MartletCRocksDBEvents
internal import MartletEssentials
public import MartletRecords
internal import Synchronization

/// An SST file of objects that is written piece by piece and then ingested, bypassing the WAL and
/// the memtables. Releasing it removes a file that was not ingested.
///
/// Every method blocks. Used by one thread at a time.
@safe public final class TableDraft: @unchecked Sendable {
    static let suffix = ".draft"
    private static let lastNumber = Atomic<UInt64>(0)
    /// The loops' writes wait behind one of these.
    private static let batchBytes = 64 << 10

    private let storage: RocksDBStorage
    private let path: String
    /// Nil before the first record, and once the file is finished.
    private var builder: OpaquePointer?
    private var isEmpty = true

    /// Does not block.
    public init(for storage: RocksDBStorage) {
        let number = Self.lastNumber.add(1, ordering: .relaxed).newValue
        (self.storage, path) = (storage, "\(storage.options.directory)/\(number)\(Self.suffix)")
    }

    deinit {
        unsafe martlet_table_builder_destroy(builder)
        // A file that is left goes with the next start.
        try? DataDirectory.remove(path)
    }

    /// Returns the size of the file so far. Keys must ascend over all calls.
    @discardableResult
    public func append(_ records: PackedRecords) throws(StorageError) -> Int {
        guard storage.spaceState == .ample else { throw storage.noRoom }
        let bytes = records.bytes.span
        for place in records.places {
            add(key: bytes.extracting(place.key), value: bytes.extracting(place.value))
        }
        return unsafe builder.map { Int(unsafe martlet_table_builder_size($0)) } ?? 0
    }

    /// Ends the file, and waits until `ingest` is unlikely to wait for compactions.
    public func finish() throws(StorageError) {
        try close()
        try storage.waitForLevel0(below: RocksDBOptions.level0CompactionFiles + 1)
    }

    /// Ingests only some records, into a range in which the database has others. After an error
    /// any of them may be there. They are durable after the next `sync`.
    public func ingest(
        keeping isKept: (_ key: Span<UInt8>, _ value: Span<UInt8>) -> Bool
    ) throws(StorageError) {
        guard !isEmpty else { return }
        // Such a file goes to level 0, after a flush. For a small one, the compactions that follow
        // cost more than the WAL does.
        let isSmall =
            DataDirectory.size(of: path) ?? 0 < RocksDBOptions.level0FileBytes(storage.options) / 3
        guard !isSmall else { return try write(keeping: isKept) }
        let copy = TableDraft(for: storage)
        try read { key, value in
            if isKept(key, value) { copy.add(key: key, value: value) }
            return true
        }
        try copy.close()
        try copy.ingest()
    }

    private func write(keeping isKept: (Span<UInt8>, Span<UInt8>) -> Bool) throws(StorageError) {
        var (batch, failure) = (WriteBatch(), StorageError?.none)
        try read { key, value in
            guard isKept(key, value) else { return true }
            batch.put(TableReader.copy(of: key), TableReader.copy(of: value), in: .objects)
            guard batch.byteCount >= Self.batchBytes else { return true }
            do throws(StorageError) { try storage.writeOrThrow(batch) } catch { failure = error }
            batch = WriteBatch()
            return failure == nil
        }
        if let failure { throw failure }
        try storage.writeOrThrow(batch)
    }

    private func read(_ visit: TableReader.VisitInPlace) throws(StorageError) {
        guard let reader = TableReader(path) else { throw .io(reason: "\(path) cannot be read") }
        if let defect = reader.readInPlace(from: [], visit) { throw .io(reason: defect) }
    }

    /// Each record replaces what the database has under its key. They are durable when this
    /// returns, and after an error all there or all absent.
    ///
    /// All writes wait for a part of it, so it is not for a thread that gives way to others.
    public func ingest() throws(StorageError) {
        invariant(unsafe builder == nil, "an unfinished file is ingested")
        if !isEmpty { try storage.ingest(path) }
    }

    private func add(key: Span<UInt8>, value: Span<UInt8>) {
        if exchange(&isEmpty, with: false) {
            storage.checkOpen()
            RocksDBHandles.stopCounting()
            unsafe builder = martlet_table_builder_create(
                UnsafeMutableRawPointer(storage.handles.database), path)
        }
        unsafe key.withUnsafeBytes { key in
            unsafe value.withUnsafeBytes { value in
                unsafe martlet_table_builder_add(
                    builder, key.baseAddress?.assumingMemoryBound(to: CChar.self), key.count,
                    value.baseAddress?.assumingMemoryBound(to: CChar.self), value.count)
            }
        }
    }

    private func close() throws(StorageError) {
        guard let builder = unsafe builder.take() else { return }
        defer { unsafe martlet_table_builder_destroy(builder) }
        if let status = unsafe RocksDBStatus(taking: martlet_table_builder_finish(builder)) {
            throw status.error
        }
    }
}
