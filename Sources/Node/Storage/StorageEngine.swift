public import MartletRecords

/// A durable, ordered map from bytes to bytes in a few families, written by atomic batches.
///
/// `RocksDBStorage` and the tests' `MemoryStorage` pass the same conformance suite.
/// Every operation may be called from any thread at any time, except `close`, which must be the
/// last call.
///
/// Invariant: a read or scan that begins after a `write` has returned sees the batch, whole.
/// Invariant: what was written before `sync` began is on the disk when it returns.
/// Invariant: no operation ends early without an error. A scan that meets a corrupt block throws.
public protocol StorageEngine: AnyObject, Sendable {
    /// Returns the value of `key`.
    ///
    /// With `mayBlock: false` only memory is asked, including the kernel's page cache, so that a
    /// loop may call it; where the answer would need the disk, it is `.notInMemory`.
    ///
    /// - Parameter fillsCache: whether the blocks that it reads enter the block cache.
    func read(
        _ key: [UInt8], from family: Family, mayBlock: Bool, fillsCache: Bool
    ) throws(StorageError) -> ReadResult

    /// Applies `batch`, whole or not at all. It survives the end of the process when this returns,
    /// and a power failure after the next `sync`.
    ///
    /// With `mayStall: false` it does not wait for flushes or compactions that lag behind: where it
    /// would have to, the answer is `.wouldStall` and nothing was written.
    ///
    /// An error is final: the engine may no longer be trusted to write, and the process should end.
    func write(_ batch: borrowing WriteBatch, mayStall: Bool) throws(StorageError) -> WriteResult

    /// Like `write` without stalling, but a small batch is written even if space is exhausted. For
    /// the last batch that a caller has accepted before it saw that state.
    func writeIntoReserve(_ batch: borrowing WriteBatch) throws(StorageError) -> WriteResult

    /// From now on, SST files get partitioned indexes and filters. Earlier releases read such
    /// files, but cannot salvage them.
    func partitionIndexes()

    /// Makes everything durable that was written before the call. Blocks for an fsync.
    ///
    /// One thread calls it for all batches that wait (group commit); writes go on meanwhile.
    /// After an error the page cache cannot be trusted: end the process, never try again.
    func sync() throws(StorageError)

    /// Visits the entries with `start <= key < end` in the order of their keys, as they were when
    /// the scan began; without an `end` to the last. Blocks: never on a loop.
    ///
    /// `visit` returns false to stop after the entry it was given. Spans are valid during the
    /// visit.
    func scan(
        _ family: Family, from start: [UInt8], to end: [UInt8]?, limits: ScanLimits,
        visit: (_ key: Span<UInt8>, _ value: Span<UInt8>) -> Bool
    ) throws(StorageError) -> ScanEnd

    /// Where a scan up to `end` can go on that damage has stopped behind `key`: a key that comes
    /// after `key`, and from which on there is something that can be read, or nothing at all. Nil
    /// when nothing before `end` can be read. Blocks: never on a loop.
    ///
    /// Tries again and again: it is for damage only.
    func readableStart(
        _ family: Family, after key: [UInt8], before end: [UInt8]?
    ) throws(StorageError) -> [UInt8]?

    /// Keys of a range in which a scan meets damage, ascending: the first ones of which some table,
    /// or memory, has a record, though perhaps not the newest. Blocks: never on a loop.
    func readableKeys(
        _ family: Family, from start: [UInt8], to end: [UInt8]?, countMax: Int
    ) throws(StorageError) -> [[UInt8]]

    /// Rewrites what is stored from `start` up to `end`, so that replaced and deleted records give
    /// their space back. Returns false, and does nothing, when even that might fill the disk,
    /// or a flush has found it full.
    /// Blocks, for as long as it takes to write the range: never on a loop.
    func reclaim(
        _ family: Family, from start: [UInt8], to end: [UInt8]
    ) throws(StorageError) -> Bool

    /// Like `reclaim`, and also rewrites files of the last level that nothing overlaps.
    func rewrite(
        _ family: Family, from start: [UInt8], to end: [UInt8]
    ) throws(StorageError) -> Bool

    /// What the table files take from `start` up to `end`, about, with all that is deleted there
    /// and not rewritten yet. May read indexes: never on a loop.
    func tableBytes(_ family: Family, from start: [UInt8], to end: [UInt8]) -> UInt64

    /// The size from which values had better not be written now, since much waits to be flushed or
    /// merged, which takes memory by the size of the largest; .max while nothing does. Cheap beside
    /// a large write, not beside a small one.
    var storableBytesMax: Int { get }

    /// Some of what is stored cannot be read, and so not be merged: writes do not wait for that any
    /// more. Blocks.
    func goOnBesideDamage() throws(StorageError)

    /// Ends that; false, and not yet, while merges have not caught up. Blocks.
    func waitForMergesAgain() throws(StorageError) -> Bool

    /// The damaged blocks of those SST files in which reads, scans or compactions have met any
    /// since the last call, except in the meta family. Reads these tables whole: never on a loop.
    func findDamagedBlocks(countMax: Int) throws(StorageError) -> [DamagedBlocks]

    /// Whether an SST file in which corruption was met is still in use and corrupt. Reads such a
    /// file: never on a loop.
    func hasCorruptTables() throws(StorageError) -> Bool

    /// Those of these blocks of objects whose whole key range was deleted after their file was
    /// written. Only range deletions that are in SST files count: see `flush`. Never on a loop.
    func deletedBlocks(among all: [DamagedBlocks]) throws(StorageError) -> [DamagedBlocks]

    /// A wanted key of an object in the range that cannot be read, although a recovery would find a
    /// record of it. Reads the whole range: never on a loop.
    func salvageableKey(
        from start: [UInt8], to end: [UInt8], where isWanted: ([UInt8]) -> Bool
    ) throws(StorageError) -> [UInt8]?

    /// Empties the cache of blocks, in which a sound copy of one hides that the disk has damaged
    /// it. Reads are slower for a while. Never on a loop.
    func forgetCachedBlocks()

    /// Takes the blocks for empty from now on, so that their table can be merged again; returns how
    /// many they were. Never on a loop.
    ///
    /// A key that could not be read for them is then absent, or has an older record: the caller has
    /// written all anew of which that would be wrong (`hiddenKeys` are those with older records).
    func giveUp(_ blocks: DamagedBlocks) throws(StorageError) -> Int

    /// Writes what is in memory only to tables, and waits for it: a start has less of the log to
    /// read then, and what was deleted gives its space back. Never on a loop.
    func flush() throws(StorageError)

    /// Figures for metrics and admission.
    var statistics: StorageStatistics { get }

    /// Measures the free space and says what may be written. A system call: for a timer, at least
    /// once a second, not for every request.
    func checkSpace() throws(StorageError) -> SpaceState

    /// What `checkSpace` or a write found last: costs one load.
    var spaceState: SpaceState { get }

    /// The free space at the last check, and that below which clients' values are refused.
    var spaceBytes: (free: UInt64, floor: UInt64) { get }

    /// Frees everything. Nobody may be inside another operation, and none may follow.
    func close()
}

extension StorageEngine {
    public func read(
        _ key: [UInt8], from family: Family, mayBlock: Bool
    ) throws(StorageError) -> ReadResult {
        try read(key, from: family, mayBlock: mayBlock, fillsCache: true)
    }

    /// Writes what cannot be put off: waits through stalls, and a full disk is an error.
    package func writeOrThrow(_ batch: borrowing WriteBatch) throws(StorageError) {
        guard try write(batch, mayStall: true) == .written else {
            throw .full(reason: "a record of \(batch.byteCount) bytes was not written")
        }
    }
}

/// The answer to a read.
public enum ReadResult: Equatable, Sendable {
    case found([UInt8])
    case absent
    /// Only the disk knows, and the read was not allowed to block.
    case notInMemory
}

/// What became of a batch.
public enum WriteResult: Equatable, Sendable {
    case written
    /// Nothing was written: flushes or compactions lag behind, and the write was not allowed to
    /// wait.
    case wouldStall
    /// Nothing was written: so little space is left that even deletes could fill the disk. Heals by
    /// itself when space returns.
    case diskFull
}

/// Where a scan ended.
public enum ScanEnd: Equatable, Sendable {
    /// Everything in the range was visited.
    case finished
    /// A limit was reached or the visitor stopped: `next` is the first key that was not visited.
    case more(next: [UInt8])
}
