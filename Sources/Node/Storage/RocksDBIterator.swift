internal import MartletCRocksDB
internal import MartletCRocksDBEvents
internal import MartletRecords

/// A walk over a range of one family, over the state of the moment it was made.
///
/// Invariant: `checkStatus` has been called before anybody concludes from `isValid == false` that
/// the range is at its end: at a corrupt block an iterator just stops.
///
/// RocksDB's own status is not enough: in some cases it loses the error and goes on without the
/// rest of that level. So every step watches the blocks that it reads (files.h).
@safe struct RocksDBIterator: ~Copyable {
    private let iterator: OpaquePointer
    private let options: OpaquePointer
    /// RocksDB keeps a pointer to the bound's bytes, not a copy.
    private let bound: UnsafeMutableRawBufferPointer

    private let fillsCache: Bool

    private var failure: StorageError?

    /// What RocksDB calls `kMemtableTier`: nothing that was flushed.
    private static let memtableTier: CInt = 3

    /// Positions at the first key that is not before `start`.
    ///
    /// - Parameter inMemoryOnly: leaves out what is in tables.
    init(
        _ handles: RocksDBHandles, _ family: Family, from start: [UInt8], to end: [UInt8]?,
        inMemoryOnly: Bool = false
    ) {
        unsafe self.init(
            handles, family, from: start, to: end, inMemoryOnly: inMemoryOnly, snapshot: nil)
    }

    /// - Parameter fillsCache: most scans read everything once, and would evict what requests need.
    init(
        _ handles: RocksDBHandles, _ family: Family, from start: [UInt8], to end: [UInt8]?,
        inMemoryOnly: Bool = false, fillsCache: Bool = false, snapshot: OpaquePointer?
    ) {
        RocksDBHandles.stopCounting()
        let options: OpaquePointer = unsafe rocksdb_readoptions_create()
        // Checksums are verified by default; set here because scans must detect corruption.
        unsafe rocksdb_readoptions_set_verify_checksums(options, 1)
        if inMemoryOnly { unsafe rocksdb_readoptions_set_read_tier(options, Self.memtableTier) }
        unsafe rocksdb_readoptions_set_fill_cache(options, fillsCache ? 1 : 0)
        if unsafe snapshot != nil { unsafe rocksdb_readoptions_set_snapshot(options, snapshot) }
        // Files that only this iterator kept alive are deleted by a background thread.
        unsafe rocksdb_readoptions_set_background_purge_on_iterator_cleanup(options, 1)
        let bound = UnsafeMutableRawBufferPointer.allocate(byteCount: end?.count ?? 0, alignment: 1)
        if let end {
            unsafe bound.copyBytes(from: end)
            unsafe rocksdb_readoptions_set_iterate_upper_bound(
                options, bound.baseAddress?.assumingMemoryBound(to: CChar.self), bound.count)
        }
        Self.beginWatch(fillsCache: fillsCache)
        unsafe iterator = rocksdb_create_iterator_cf(
            handles.database, options, handles.pointer(family))
        unsafe self.options = options
        unsafe self.bound = bound
        self.fillsCache = fillsCache
        unsafe start.withUnsafeBytes { start in
            unsafe rocksdb_iter_seek(
                iterator, start.baseAddress?.assumingMemoryBound(to: CChar.self), start.count)
        }
        endWatch()
    }

    /// A point read must not find a large dropped block in the cache: see files.h.
    private static func beginWatch(fillsCache: Bool) {
        martlet_watch_begin()
        if fillsCache { martlet_point_read_begin() }
    }

    private mutating func endWatch() {
        failure = unsafe RocksDBStatus(taking: martlet_watch_end())?.error
        guard fillsCache, martlet_point_read_end() else { return }
        failure = .io(reason: "a dropped block has not been rewritten yet")
    }

    deinit {
        unsafe rocksdb_iter_destroy(iterator)
        unsafe rocksdb_readoptions_destroy(options)
        unsafe bound.deallocate()
    }

    var isValid: Bool { unsafe failure == nil && rocksdb_iter_valid(iterator) != 0 }

    mutating func next() {
        Self.beginWatch(fillsCache: fillsCache)
        unsafe rocksdb_iter_next(iterator)
        endWatch()
    }

    mutating func seek(_ key: [UInt8]) {
        Self.beginWatch(fillsCache: fillsCache)
        unsafe key.withUnsafeBytes { [iterator = unsafe iterator] key in
            unsafe rocksdb_iter_seek(
                iterator, key.baseAddress?.assumingMemoryBound(to: CChar.self), key.count)
        }
        endWatch()
    }

    /// Throws what made the iterator stop, if it was not the end.
    func checkStatus() throws(StorageError) {
        var status: StatusPointer = nil
        unsafe rocksdb_iter_get_error(iterator, &status)
        if let error = unsafe RocksDBStatus(taking: status)?.error ?? failure { throw error }
    }

    /// The bytes of the current entry, valid until `next`.
    func withEntry<Result>(_ body: (_ key: Span<UInt8>, _ value: Span<UInt8>) -> Result) -> Result {
        var keyCount = 0
        var valueCount = 0
        let key = unsafe UnsafeRawBufferPointer(
            start: rocksdb_iter_key(iterator, &keyCount), count: keyCount)
        let value = unsafe UnsafeRawBufferPointer(
            start: rocksdb_iter_value(iterator, &valueCount), count: valueCount)
        return unsafe body(
            Span(_unsafeBytes: key), Span(_unsafeBytes: value))
    }

    var key: [UInt8] {
        var count = 0
        let start = unsafe rocksdb_iter_key(iterator, &count)
        return unsafe [UInt8](UnsafeRawBufferPointer(start: start, count: count))
    }
}
