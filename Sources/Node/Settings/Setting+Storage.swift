extension Setting {
    static let storage: [Setting] = [
        Setting(
            .storage, "data-dir", \.dataDirectory,
            BoundedText(range: 1...4000, placeholder: "DIRECTORY"),
            default: "./data",
            "directory for this node's data",
            """
            It is created if it does not exist. Only one process can use it at a time. It also holds
            the node's identity, so a copy must never run beside the original.
            """),
        Setting(
            .storage, "wal-sync", \.walSync, SyncPolicyType(), default: "always",
            "when the write-ahead log is synced to disk",
            """
            always: before a write is acknowledged; concurrent writes share one fsync. A number of
            milliseconds: at that interval, so a power failure can lose a replica's latest writes,
            though not the copies on other replicas. 1000 corresponds to Redis' everysec. A process
            crash loses nothing either way.
            """),
        Setting(
            .storage, "memory", \.memory, Automatic(ByteSize(64 << 20...16 << 40)),
            default: "256mb",
            "memory for caches and memtables",
            """
            Divided between the object cache ('memory-object-cache-percent'), memtables
            ('memory-memtable-percent'), Merkle trees (1/32) and the block cache, which gets the
            rest and includes indexes and filters. Client buffers ('client-memory') and about 64mb
            for the program are extra. If it is too low, more reads go to disk and compaction works
            harder; if it is too high, the kernel kills the process. The node warns at startup if
            this plus 64mb exceeds the memory of its cgroup or machine. 'auto' is half of that
            memory, or less if 'client-memory' would not fit, with at most 256mb of memtables. Use
            it only for a node that has the machine or cgroup to itself.
            """),
        Setting(
            .storage, "memory-object-cache-percent", \.objectCachePercent, Count(5...80),
            default: "40",
            "share of 'memory' for the cache of decoded objects",
            """
            Reads of cached objects, including the read before each write, bypass RocksDB. For
            uniform reads over a large data set, the block cache uses memory better.
            """),
        Setting(
            .storage, "memory-memtable-percent", \.memtablePercent, Count(5...80), default: "25",
            "share of 'memory' for memtables",
            """
            A larger share gives fewer, larger SST files, and so less compaction but a longer log
            replay after a crash. At most 90 together with the object cache.
            """),
        Setting(
            .storage, "compression", \.compression, Choice(), default: "lz4",
            "compression of SST blocks",
            """
            lz4 is cheap and pays for itself on slow disks. zstd compresses the bottom level, which
            holds most of the data, with Zstandard and all other levels with LZ4; Zstandard is
            smaller and needs about three times the CPU. Use none for values that are already
            compressed.
            """),
        Setting(
            .storage, "background-threads", \.backgroundThreads, Automatic(Count(2...64)),
            default: "auto",
            "threads for memtable flushes and compaction",
            """
            auto = max(2, cores / 2), at most 8. With too few, a steady write load outruns
            compaction and writes stall; too many take CPU from the shards.
            """),
        Setting(
            .storage, "disk-floor", \.diskFloorBytes, ByteSize(0...1 << 40), default: "512mb",
            isChangeable: true,
            "free disk space below which writes are rejected",
            """
            Clients then get -DISKFULL for writes, while reads and deletes continue. Writes resume
            as soon as there is space. A reserve for the WAL, flushes and compactions comes on top:
            5.5 times the memtables' share of 'memory', plus the size of the data up to the largest
            compaction. With less than the reserve free, the node stores nothing at all.
            """),
    ]
}
