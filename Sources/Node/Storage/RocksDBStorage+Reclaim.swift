internal import MartletCRocksDB
public import MartletRecords

extension RocksDBStorage {
    /// Rewrites a range by a manual compaction.
    ///
    /// Records that were replaced by smaller ones keep their space until a compaction merges both,
    /// and on a disk that takes no new values none may come for hours. Files of the last level that
    /// nothing above overlaps hold no garbage and are left alone, so a range without news costs
    /// nothing.
    public func reclaim(
        _ family: Family, from start: [UInt8], to end: [UInt8]
    ) throws(StorageError) -> Bool {
        try compact(family, from: start, to: end, isForced: false)
    }

    public func rewrite(
        _ family: Family, from start: [UInt8], to end: [UInt8]
    ) throws(StorageError) -> Bool {
        try compact(family, from: start, to: end, isForced: true)
    }

    private func compact(
        _ family: Family, from start: [UInt8], to end: [UInt8], isForced: Bool
    ) throws(StorageError) -> Bool {
        checkOpen()
        let free = try DataDirectory.freeBytes(options.directory)
        // After a failed flush, RocksDB resumes only once no background job is left. Until then
        // each compaction fails and holds its thread for a second, so a series would prevent that.
        guard free > reclaimBytes, try handles.write(WriteBatch(), mayStall: false) != .diskFull
        else { return false }
        handles.compact(family, from: start, to: end, isForced: isForced)
        _ = try checkSpace()
        return true
    }

    public func tableBytes(_ family: Family, from start: [UInt8], to end: [UInt8]) -> UInt64 {
        checkOpen()
        return handles.approximateSize(family, from: start, to: end)
    }

    /// What it may write before it gives anything back: the memtables as tables, and the output of
    /// one compaction.
    private var reclaimBytes: UInt64 {
        let output = UInt64(RocksDBOptions.compactionBytesMax(options))
        return handles.total(.memtablesBytes) + min(handles.total(.totalTableFilesBytes), output)
    }
}

extension RocksDBHandles {
    /// 0 where an index cannot be read: whoever reads the records tells of that.
    func approximateSize(_ family: Family, from start: [UInt8], to end: [UInt8]) -> UInt64 {
        var size: UInt64 = 0
        var error: UnsafeMutablePointer<CChar>?
        unsafe start.withUnsafeBytes { start in
            unsafe end.withUnsafeBytes { end in
                var first = unsafe start.baseAddress?.assumingMemoryBound(to: CChar.self)
                var last = unsafe end.baseAddress?.assumingMemoryBound(to: CChar.self)
                var (firstSize, lastSize) = (start.count, end.count)
                unsafe rocksdb_approximate_sizes_cf(
                    database, pointer(family), 1, &first, &firstSize, &last, &lastSize, &size,
                    &error)
            }
        }
        unsafe rocksdb_free(error)
        return size
    }

    /// Waits until the memtables with keys of the range are flushed, and the range is compacted
    /// down to the last level. A failure is a background error, as that of any compaction.
    func compact(_ family: Family, from start: [UInt8], to end: [UInt8], isForced: Bool) {
        let options: OpaquePointer = unsafe rocksdb_compactoptions_create()
        defer { unsafe rocksdb_compactoptions_destroy(options) }
        // The others go on beside it, or writes would stall.
        unsafe rocksdb_compactoptions_set_exclusive_manual_compaction(options, 0)
        // kForceOptimized: files of the last level, except those that this compaction has written.
        if isForced { unsafe rocksdb_compactoptions_set_bottommost_level_compaction(options, 3) }
        unsafe start.withUnsafeBytes { start in
            unsafe end.withUnsafeBytes { end in
                unsafe rocksdb_compact_range_cf_opt(
                    database, pointer(family), options,
                    start.baseAddress?.assumingMemoryBound(to: CChar.self), start.count,
                    end.baseAddress?.assumingMemoryBound(to: CChar.self), end.count)
            }
        }
    }
}
