internal import MartletCRocksDB
internal import MartletCRocksDBEvents
internal import MartletRecords

extension RocksDBHandles {
    func read(
        _ key: [UInt8], from family: Family, mayBlock: Bool, fillsCache: Bool = true
    ) throws(StorageError) -> ReadResult {
        try unsafe read(
            key, from: family, mayBlock: mayBlock, fillsCache: fillsCache, snapshot: nil)
    }

    func read(
        _ key: [UInt8], from family: Family, mayBlock: Bool, fillsCache: Bool = true,
        snapshot: OpaquePointer?
    ) throws(StorageError) -> ReadResult {
        Self.stopCounting()
        if mayBlock { martlet_point_read_begin() }
        let readsFiles = mayBlock || martlet_nowait_begin()
        var options =
            unsafe readsFiles ? (fillsCache ? readFromAll : readWithoutCaching) : readFromMemory
        if unsafe snapshot != nil {
            unsafe options = rocksdb_readoptions_create()
            unsafe rocksdb_readoptions_set_snapshot(options, snapshot)
            if !readsFiles { unsafe rocksdb_readoptions_set_read_tier(options, 1) }
        }
        defer { if unsafe snapshot != nil { unsafe rocksdb_readoptions_destroy(options) } }
        var status: StatusPointer = nil
        // Pinned: the value is copied once, from the block or memtable into the array.
        let slice = unsafe key.withUnsafeBytes { key in
            unsafe rocksdb_get_pinned_cf(
                database, options, pointer(family),
                key.baseAddress?.assumingMemoryBound(to: CChar.self), key.count, &status)
        }
        defer { unsafe rocksdb_pinnableslice_destroy(slice) }
        if mayBlock ? martlet_point_read_end() : martlet_nowait_end() {
            unsafe rocksdb_free(status)
            return mayBlock ? try unsafe seek(key, in: family, snapshot) : .notInMemory
        }
        if let status = unsafe RocksDBStatus(taking: status) {
            if status.kind == .incomplete, !mayBlock { return .notInMemory }
            throw status.error
        }
        guard unsafe slice != nil else { return .absent }
        var count = 0
        guard let start = unsafe rocksdb_pinnableslice_value(slice, &count), count > 0 else {
            // Where a read may not open a table that is closed, RocksDB takes every key for found
            // in it, with no value (`TableCache::Get`).
            return mayBlock ? .found([]) : .notInMemory
        }
        return .found(unsafe [UInt8](UnsafeRawBufferPointer(start: start, count: count)))
    }

    private func seek(_ key: [UInt8], in family: Family, _ snapshot: OpaquePointer?)
        throws(StorageError) -> ReadResult
    {
        let iterator = unsafe RocksDBIterator(
            self, family, from: key, to: key + [0], snapshot: snapshot)
        try iterator.checkStatus()
        guard iterator.isValid else { return .absent }
        return iterator.withEntry { _, value in
            .found(unsafe value.withUnsafeBufferPointer { unsafe Array($0) })
        }
    }

    /// Whether `value` is the key's current value. Leaves the block cache alone.
    func holds(_ value: [UInt8], at key: [UInt8], in family: Family) throws(StorageError) -> Bool {
        try read(key, from: family, mayBlock: true, fillsCache: false) == .found(value)
    }

    func write(
        _ batch: borrowing WriteBatch, mayStall: Bool
    ) throws(StorageError) -> WriteResult {
        Self.stopCounting()
        var status: StatusPointer = nil
        let own = unsafe copy(batch)
        unsafe rocksdb_write(database, mayStall ? writeStalling : writeAtOnce, own, &status)
        unsafe rocksdb_writebatch_destroy(own)
        guard let status = unsafe RocksDBStatus(taking: status) else { return .written }
        if status.kind == .incomplete, !mayStall { return .wouldStall }
        // A flush or compaction found no space. It is tried again, and until then no write is
        // begun.
        if status.kind == .noSpace, !status.isOfLog { return .diskFull }
        throw status.error
    }

    /// RocksDB's own batch with the same changes. The caller destroys it.
    private func copy(_ batch: borrowing WriteBatch) -> OpaquePointer? {
        if let bytes = batch.bytes {
            return unsafe bytes.withUnsafeBytes { bytes in
                unsafe rocksdb_writebatch_create_from(
                    bytes.baseAddress?.assumingMemoryBound(to: CChar.self), bytes.count)
            }
        }
        let own: OpaquePointer? = unsafe rocksdb_writebatch_create()
        batch.forEachChange { change in unsafe add(change, to: own) }
        return unsafe own
    }

    private func add(_ change: WriteBatch.Change, to batch: OpaquePointer?) {
        switch change {
        case .put(let family, let key, let value):
            unsafe key.withChars { key in
                unsafe value.withChars { value in
                    unsafe rocksdb_writebatch_put_cf(
                        batch, pointer(family), key.baseAddress, key.count, value.baseAddress,
                        value.count)
                }
            }
        case .delete(let family, let key):
            unsafe key.withChars { key in
                unsafe rocksdb_writebatch_delete_cf(
                    batch, pointer(family), key.baseAddress, key.count)
            }
        case .deleteRange(let family, let start, let end):
            unsafe start.withChars { start in
                unsafe end.withChars { end in
                    unsafe rocksdb_writebatch_delete_range_cf(
                        batch, pointer(family), start.baseAddress, start.count, end.baseAddress,
                        end.count)
                }
            }
        }
    }

    /// `rocksdb_flush_wal` with `sync`: the C API has no SyncWAL of its own, and with no buffer of
    /// RocksDB's to flush this is one.
    func sync() throws(StorageError) {
        var status: StatusPointer = nil
        unsafe rocksdb_flush_wal(database, 1, &status)
        if let status = unsafe RocksDBStatus(taking: status) {
            throw .syncFailed(reason: status.text)
        }
    }

    /// Turns off the counters that RocksDB keeps per thread, on by default: a fifth of the CPU of a
    /// put (2.9 µs instead of 3.5), since every comparison of keys counts itself. It is the
    /// thread's setting, costs nanoseconds, and we do not know our callers' threads; hence at every
    /// call.
    static func stopCounting() {
        rocksdb_set_perf_level(Int32(rocksdb_disable))
    }

    /// Whether writes wait where much is to be merged, as they do after opening. What is damaged
    /// cannot be merged.
    func setWaitingForMerges(_ isWaiting: Bool) throws(StorageError) {
        let bounds = [
            ("level0_stop_writes_trigger", RocksDBOptions.level0StopFiles, 1_000_000_000),
            ("level0_slowdown_writes_trigger", RocksDBOptions.level0SlowdownFiles, 1_000_000_000),
            // RocksDB's defaults.
            ("hard_pending_compaction_bytes_limit", 256 << 30, 0),
            ("soft_pending_compaction_bytes_limit", 64 << 30, 0),
        ]
        for family in Family.allCases {
            // No bound for slowing down is ever above that for stopping.
            for (name, usual, none) in isWaiting ? bounds.reversed() : bounds {
                try set(name, to: String(isWaiting ? usual : none), family)
            }
        }
    }

    func enableCompactions() throws(StorageError) {
        for family in Family.allCases { try set("disable_auto_compactions", to: "false", family) }
    }

    private func set(
        _ name: String, to value: String, _ family: Family
    ) throws(StorageError) {
        var status: StatusPointer = nil
        unsafe name.withCString { name in
            unsafe value.withCString { value in
                let names: [UnsafePointer<CChar>?] = unsafe [name]
                let values: [UnsafePointer<CChar>?] = unsafe [value]
                unsafe rocksdb_set_options_cf(
                    database, pointer(family), 1, names, values, &status)
            }
        }
        if let status = unsafe RocksDBStatus(taking: status) { throw status.error }
    }

    func flush(_ families: [Family] = Family.allCases, waits: Bool = true) throws(StorageError) {
        let options: OpaquePointer = unsafe rocksdb_flushoptions_create()
        defer { unsafe rocksdb_flushoptions_destroy(options) }
        unsafe rocksdb_flushoptions_set_wait(options, waits ? 1 : 0)
        for family in families {
            var status: StatusPointer = nil
            unsafe rocksdb_flush_cf(database, options, pointer(family), &status)
            if let status = unsafe RocksDBStatus(taking: status) { throw status.error }
        }
    }
}

extension [UInt8] {
    /// Their memory as RocksDB's C API wants it.
    fileprivate func withChars(_ body: (UnsafeBufferPointer<CChar>) -> Void) {
        unsafe withUnsafeBytes { bytes in unsafe body(bytes.assumingMemoryBound(to: CChar.self)) }
    }
}
