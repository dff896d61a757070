internal import MartletCRocksDB
internal import MartletCRocksDBEvents
internal import MartletEssentials
public import MartletRecords
internal import Synchronization

/// The storage of a running node: one RocksDB database.
///
/// RocksDB is thread-safe, so there is no lock here. What its Debian build does wrong, and where it
/// is dealt with: it aborts on a full disk (`SpaceFloor`, `RocksDBOptions`), its default recovery
/// drops fsynced writes (`RocksDBOptions`), its iterators end early or skip files at a corrupt
/// block (`RocksDBIterator`), and its own verifier passes damaged files.
public final class RocksDBStorage: StorageEngine {
    /// Free space is measured again after so many bytes were written: a sixteenth of the least
    /// floor, so that not even a burst between two ticks of the caller's timer passes it.
    static let spaceCheckBytes = 4 << 20
    /// Little beside what is written between two measurements anyway.
    static let reserveBatchBytes = spaceCheckBytes / 64
    /// What opening an existing directory may write besides its WAL: manifest, options, log.
    static let openBytes: UInt64 = 16 << 20

    /// Range deletions after which the memtables are flushed: 16 times `FLUSHALL` by default.
    static let rangeDeletionsMax = 4096

    public let options: StorageOptions

    /// Whether nothing shows that the directory is other than the one that the last run left. The
    /// first release stored no stamp, so its directories pass, as do new ones.
    public let isWitnessed: Bool
    /// Whether the database lacks something, and what follows from that is not stored yet: see
    /// `endRecovery`.
    public let isRecovered: Bool

    /// The number of changes that the database had when it was opened.
    public let openedSequence: UInt64
    /// How many of them are synced.
    public var durableSequence: UInt64 { syncedSequence.load(ordering: .relaxed) }
    private let syncedSequence = Atomic<UInt64>(0)

    let handles: RocksDBHandles
    /// Tables in which a damaged block was met, and that were not looked into since.
    let suspectedTables = Mutex<Set<String>>([])
    /// Tables that an error has named, and that were not found intact since.
    let corruptTables = Mutex<Set<String>>([])
    /// How often corrupt blocks were given up: compactions that failed before may succeed now.
    let repairCount = Atomic<Int>(0)
    /// Held while RocksDB takes a table over.
    let takingOver = Mutex(())
    /// Whether writes go on however much waits to be merged.
    let isBesideDamage = Atomic(false)
    let mark: LogMark
    private let isClosed = Atomic(false)
    private let closing = Mutex(())
    private let space: Mutex<SpaceFloor>
    private let spaceStateNow = Atomic<UInt8>(SpaceState.ample.rawValue)
    /// Whether a write was refused because a flush or compaction had found no space, and none was
    /// taken since. RocksDB tries again every five seconds.
    private let isFlushMissing = Atomic(false)
    private let probedFailures = Atomic<UInt64>(0)
    private let freeBytesNow = Atomic<UInt64>(0)
    private let floorBytesNow = Atomic<UInt64>(0)
    private let rangeDeletions = Atomic<Int>(0)
    private let bytesSinceSpaceCheck = Atomic<Int>(0)

    /// Opens the database in `options.directory`, or creates it.
    public convenience init(_ options: StorageOptions) throws(StorageError) {
        guard !DatabaseRecovery.isUnderWay(options.directory) else {
            throw .corrupt(
                reason: "\(options.directory): an earlier recovery was interrupted")
        }
        try self.init(options, isRecovered: false)
    }

    private init(_ options: StorageOptions, isRecovered: Bool) throws(StorageError) {
        self.options = options
        self.isRecovered = isRecovered
        // What may be written before anybody is asked again: memtables as tables, the WAL to its
        // bound, and the next WAL file, which RocksDB allocates a little larger than a memtable.
        let writeBuffers =
            RocksDBOptions.memtablesBytesMax(options) + RocksDBOptions.walBytesMax(options)
            + 2 * RocksDBOptions.memtableBytes(options, .objects)
        space = Mutex(
            SpaceFloor(
                freeBytesMin: options.freeBytesMin, writeBuffersBytes: UInt64(writeBuffers),
                compactionBytesMax: UInt64(RocksDBOptions.compactionBytesMax(options))))
        let stamps = DirectoryWitness.look(options.directory)
        try Self.prepare(options.directory)
        guard let mark = try LogMark(options.directory) else {
            throw .busy(directory: options.directory, reason: "it is locked")
        }
        self.mark = mark
        try Self.check(mark, options)
        for (name, _) in DataDirectory.files(options.directory, suffix: TableDraft.suffix) {
            try DataDirectory.remove(options.directory + "/" + name)
        }
        handles = try RocksDBHandles(options, compacts: !isRecovered)
        openedSequence = handles.latestSequence
        let remembered = try handles.read(DirectoryWitness.key, from: .meta, mayBlock: true)
        if case .found(let bytes) = remembered {
            let stored = DirectoryStamp(decoding: bytes)
            isWitnessed = !isRecovered && stamps.contains { stored.map($0.isSameFile) ?? false }
        } else {
            isWitnessed = !isRecovered
        }
        try mark.note()
        try FormatVersion.check(self, directory: options.directory)
        _ = try checkSpace()
    }

    deinit { close() }

    /// Whether the directory holds a database, be it one that has lost files.
    public static func isThere(in directory: String) -> Bool {
        DataDirectory.exists(directory + "/CURRENT") || DataDirectory.holdsDatabase(directory)
            || DatabaseRecovery.isUnderWay(directory)
    }

    /// Reads records of `.meta` without opening the database for writing.
    public static func peek(_ keys: [[UInt8]], in directory: String) throws(StorageError)
        -> [[UInt8]?]
    {
        try RocksDBHandles.peek(keys, StorageOptions(directory: directory))
    }

    /// What may be written where the directory is, or is to be: it is made if need be.
    public static func freeBytes(for directory: String) throws(StorageError) -> UInt64 {
        try DataDirectory.create(directory)
        return try DataDirectory.freeBytes(directory)
    }

    /// Recovery writes what is in the WAL as tables, and would abort half-way on a full disk.
    private static func prepare(_ directory: String) throws(StorageError) {
        try DataDirectory.create(directory)
        // RocksDB would make a new database, and delete what there is.
        guard
            DataDirectory.exists(directory + "/CURRENT") || !DataDirectory.holdsDatabase(directory)
        else { throw .corrupt(reason: "\(directory)/CURRENT is missing") }
        let free = try DataDirectory.freeBytes(directory)
        let needed = DataDirectory.walBytes(directory) + openBytes
        guard free >= needed else {
            throw .full(
                reason: "\(directory) has \(free) bytes free, but opening it needs up to \(needed)")
        }
    }

    /// From now on this is where the database lives. To be called once all that follows from
    /// `isWitnessed` is written down.
    public func renewWitness() throws(StorageError) {
        try DirectoryWitness.renew(options.directory) { stamp throws(StorageError) in
            var batch = WriteBatch()
            batch.put(DirectoryWitness.key, stamp.encoded, in: .meta)
            try writeOrThrow(batch)
            try sync()
        }
    }

    /// Opens a database that is damaged, with what is readable of it; returns what is not, in
    /// words. A sound one stays as it is.
    public static func recover(
        _ options: StorageOptions
    ) throws(StorageError) -> (storage: RocksDBStorage, losses: [String]) {
        let losses = try DatabaseRecovery.run(options)
        return (try RocksDBStorage(options, isRecovered: true), losses)
    }

    /// Takes over what the SST files that were set aside hold. Returns what could not be read.
    ///
    /// - Parameter resolve: the value that a key is to have, nil for none, given its value in the
    ///   database. Called family by family, the meta family first.
    public func salvage(
        _ resolve: (KeyHistory, _ current: [UInt8]?) throws(StorageError) -> [UInt8]?
    ) throws(StorageError) -> [String] {
        invariant(isRecovered, "compactions would drop deletions that the salvage needs")
        return try TableSalvage.run(self, resolve)
    }

    /// All that follows from the loss is stored: the next start finds a sound database.
    public func endRecovery() throws(StorageError) {
        try sync()
        try DatabaseRecovery.end(options.directory)
        try handles.enableCompactions()
    }

    /// RocksDB itself takes a log with a hole for a shorter one.
    private static func check(
        _ mark: LogMark, _ options: StorageOptions
    ) throws(StorageError) {
        let defect = try mark.defect { () throws(StorageError) in
            try RocksDBHandles.oldestLogNeeded(options)
        }
        if let defect { throw .corrupt(reason: "\(options.directory): \(defect)") }
        try mark.begin()
    }

    public func close() {
        let wasClosed = closing.withLock { _ in
            isClosed.exchange(true, ordering: .acquiringAndReleasing)
        }
        guard !wasClosed else { return }
        handles.close()
        unsafe martlet_files_forget_masks(options.directory)
        mark.release()
    }

    /// Closes after `ShutdownMarker.end`: the next opening finds the log exactly as it is now, or
    /// refuses it.
    public func closeInOrder() throws(StorageError) {
        try sync()
        let wasClosed = closing.withLock { _ in
            isClosed.exchange(true, ordering: .acquiringAndReleasing)
        }
        guard !wasClosed else { return }
        handles.close()
        unsafe martlet_files_forget_masks(options.directory)
        try mark.note(isInOrder: true)
        mark.release()
    }

    /// Runs `body` unless the database is closed, and keeps it open meanwhile.
    func whileOpen(_ body: () -> Void) {
        closing.withLock { _ in if !isClosed.load(ordering: .relaxed) { body() } }
    }

    /// A use after `close` would be a use after free.
    func checkOpen() {
        invariant(!isClosed.load(ordering: .relaxed), "the storage is closed")
    }

    public func read(
        _ key: [UInt8], from family: Family, mayBlock: Bool, fillsCache: Bool
    ) throws(StorageError) -> ReadResult {
        checkOpen()
        do throws(StorageError) {
            return try handles.read(key, from: family, mayBlock: mayBlock, fillsCache: fillsCache)
        } catch {
            suspectTable(of: error.reason)
            throw error
        }
    }

    public func write(
        _ batch: borrowing WriteBatch, mayStall: Bool
    ) throws(StorageError) -> WriteResult {
        try write(batch, mayStall: mayStall, mayUseReserve: false)
    }

    public func writeIntoReserve(_ batch: borrowing WriteBatch) throws(StorageError) -> WriteResult
    {
        try write(batch, mayStall: false, mayUseReserve: batch.byteCount <= Self.reserveBatchBytes)
    }

    private func write(
        _ batch: borrowing WriteBatch, mayStall: Bool, mayUseReserve: Bool
    ) throws(StorageError) -> WriteResult {
        checkOpen()
        let bytes = batch.byteCount
        if bytesSinceSpaceCheck.add(bytes, ordering: .relaxed).newValue >= Self.spaceCheckBytes {
            try checkSpace(pendingBytes: UInt64(bytes))
        }
        guard mayUseReserve || measuredSpace < .exhausted else { return .diskFull }
        let result = try handles.write(batch, mayStall: mayStall)
        // One that would have stalled tells nothing. Stored on a change only: the loops share it.
        if result != .wouldStall, isFlushMissing.load(ordering: .relaxed) != (result == .diskFull) {
            isFlushMissing.store(result == .diskFull, ordering: .relaxed)
        }
        if batch.rangeDeletionCount > 0, result == .written {
            note(rangeDeletions: batch.rangeDeletionCount)
        }
        return result
    }

    /// After each range deletion, the next read sorts all those of the memtable again. They are too
    /// small to fill it, so it is flushed early, whenever that cannot stall a write.
    private func note(rangeDeletions count: Int) {
        guard rangeDeletions.add(count, ordering: .relaxed).newValue >= Self.rangeDeletionsMax,
            spaceState == .ample, !isRecovered
        else { return }
        let ready = [Family.objects, .hints, .trees].filter {
            handles.property(.immutableMemtables, $0) < RocksDBOptions.memtablesPerFlush
                && handles.property(.level0Files, $0) <= RocksDBOptions.level0CompactionFiles
        }
        guard ready.contains(.objects) else { return }
        rangeDeletions.store(0, ordering: .relaxed)
        // The batch is written. The next write reports what has kept the flush from starting.
        try? handles.flush(ready, waits: false)
    }

    public func sync() throws(StorageError) {
        checkOpen()
        let sequence = handles.latestSequence
        try handles.sync()
        syncedSequence.max(sequence, ordering: .relaxed)
        try mark.noteIfDue()
    }

    /// Writes all memtables to tables, and waits for it.
    public func flush() throws(StorageError) {
        checkOpen()
        try handles.flush()
    }

    public func partitionIndexes() {
        checkOpen()
        for family in Family.allCases {
            unsafe martlet_partition_indexes(
                UnsafeMutableRawPointer(handles.database),
                UnsafeMutableRawPointer(handles.pointer(family)))
        }
    }

    public var spaceState: SpaceState {
        isFlushMissing.load(ordering: .relaxed) ? .exhausted : measuredSpace
    }

    private var measuredSpace: SpaceState {
        // Only states are stored here.
        SpaceState(rawValue: spaceStateNow.load(ordering: .relaxed)) ?? .exhausted
    }

    public var spaceBytes: (free: UInt64, floor: UInt64) {
        (freeBytesNow.load(ordering: .relaxed), floorBytesNow.load(ordering: .relaxed))
    }

    public func checkSpace() throws(StorageError) -> SpaceState {
        try checkSpace(pendingBytes: 0)
        if measuredSpace < .exhausted { probeAfterFailedFlush() }
        return spaceState
    }

    /// After a flush has found no space, RocksDB refuses writes until it has retried, which can be
    /// seconds after the space is back. An empty batch finds that out before a client's write does.
    private func probeAfterFailedFlush() {
        let failures = handles.property(.backgroundErrors, .objects)
        let isNew = probedFailures.exchange(failures, ordering: .relaxed) != failures
        guard isNew || isFlushMissing.load(ordering: .relaxed) else { return }
        // The next real write reports any other error.
        _ = try? write(WriteBatch(), mayStall: false)
    }

    /// Measures as if `pendingBytes` were written already: one batch of large values may be larger
    /// than the room above the floor.
    private func checkSpace(pendingBytes: UInt64) throws(StorageError) {
        checkOpen()
        bytesSinceSpaceCheck.store(0, ordering: .relaxed)
        let free = try DataDirectory.freeBytes(options.directory)
        let tables = handles.total(.totalTableFilesBytes)
        let left = free - min(free, pendingBytes)
        let (state, floor) = space.withLock {
            (
                $0.update(freeBytes: left, tableFilesBytes: tables),
                $0.floorBytes(tableFilesBytes: tables)
            )
        }
        floorBytesNow.store(floor, ordering: .relaxed)
        freeBytesNow.store(free, ordering: .relaxed)
        spaceStateNow.store(state.rawValue, ordering: .relaxed)
    }

    /// Sets the free space that is kept, from the next measurement on.
    public func setFreeBytesMin(_ bytes: UInt64) {
        space.withLock { $0.freeBytesMin = bytes }
    }

    public func goOnBesideDamage() throws(StorageError) {
        checkOpen()
        try handles.setWaitingForMerges(false)
        isBesideDamage.store(true, ordering: .relaxed)
    }

    public func waitForMergesAgain() throws(StorageError) -> Bool {
        checkOpen()
        let haveCaughtUp = Family.allCases.allSatisfy {
            handles.property(.level0Files, $0) <= RocksDBOptions.level0CompactionFiles
        }
        guard haveCaughtUp else { return false }
        try handles.setWaitingForMerges(true)
        isBesideDamage.store(false, ordering: .relaxed)
        return true
    }

    public var storableBytesMax: Int {
        checkOpen()
        let waiting = handles.property(.immutableMemtables, .objects)
        if waiting > UInt64(RocksDBOptions.memtablesPerFlush) { return 0 }
        // Whoever merges or scans tables holds a block of each, and a large value is one. Fewer are
        // not merged, and beside damage they only become more.
        let tables = Int(clamping: handles.property(.level0Files, .objects))
        guard tables > RocksDBOptions.level0CompactionFiles,
            !isBesideDamage.load(ordering: .relaxed)
        else { return .max }
        return options.memtableBytes / tables
    }

    public var statistics: StorageStatistics {
        checkOpen()
        var all = handles.statistics()
        (all.freeBytes, all.floorBytes) = spaceBytes
        return all
    }
}
