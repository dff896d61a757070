internal import MartletAdmin
internal import MartletEssentials
internal import MartletStorage
internal import Synchronization

/// What the storage engine and its log measure.
struct StorageMetrics {
    private let services: NodeServices

    init(_ services: NodeServices) { self.services = services }

    var all: [Metric] { log + engine }

    private var log: [Metric] {
        let committer = services.committer
        return [
            .total("martlet_wal_syncs_total", "Fsyncs of the write-ahead log.", committer.count),
            Metric(
                "martlet_wal_sync_seconds_total", .counter,
                "Time spent in fsyncs of the write-ahead log.",
                [MetricSample(Double(committer.durationNs) / 1e9)]),
        ]
    }

    private var engine: [Metric] {
        let statistics = services.storage.statistics
        let numbers = Self.gauges.map { name, figure, help in
            Metric.gauge("martlet_storage_" + name, help, Double(statistics[keyPath: figure]))
        }
        return numbers + [
            .total(
                "martlet_storage_background_errors_total",
                "Memtable flushes and compactions that failed.", statistics.backgroundErrors),
            .total(
                "martlet_storage_damaged_compactions_total",
                "Compactions abandoned because of corruption.",
                statistics.damagedCompactions),
            .gauge(
                "martlet_storage_damaged",
                "1 while this node has known corruption on disk, else 0.",
                services.reachability.current.damageNs == nil ? 0 : 1),
            .gauge(
                "martlet_partition_gaps",
                "Unverified partitions, not served until compared with their other replicas.",
                Double(services.gaps.load(ordering: .relaxed))),
            .total(
                "martlet_space_reclaims_total",
                "Key ranges compacted to reclaim the space of obsolete records.",
                services.reclaims.load(ordering: .relaxed)),
            .gauge(
                "martlet_storage_writes_stopped",
                "1 while RocksDB stalls writes for a flush or compaction, else 0.",
                statistics.isWriteStopped ? 1 : 0),
            .gauge(
                "martlet_disk_free_bytes", "Free space on the file system of 'data-dir'.",
                Double(statistics.freeBytes)),
            .gauge(
                "martlet_disk_floor_bytes",
                "Free space below which writes are rejected: 'disk-floor' and the reserve.",
                Double(statistics.floorBytes)),
            Metric(
                "martlet_disk_size_bytes", .gauge,
                "Size of the file system of 'data-dir', without blocks reserved for root.",
                services.diskSizeBytes.map { [MetricSample(Double($0))] } ?? []),
            .gauge(
                "martlet_disk_state",
                "Disk space: 0 ample; 1 low, new values are rejected; 2 full, nothing is written.",
                Double(services.storage.spaceState.rawValue)),
        ]
    }

    private static var gauges: [(String, KeyPath<StorageStatistics, UInt64>, String)] {
        [
            ("memtable_bytes", \.memtableBytes, "Size of the RocksDB memtables."),
            ("block_cache_bytes", \.blockCacheBytes, "Size of the RocksDB block cache."),
            (
                "block_cache_pinned_bytes", \.blockCachePinnedBytes,
                "Size of the pinned blocks in the block cache."
            ),
            (
                "table_reader_bytes", \.tableReadersBytes,
                "Memory of open SST files outside the block cache."
            ),
            (
                "live_data_bytes", \.liveDataBytes,
                "Estimated size of the data on disk after a full compaction."
            ),
            ("table_file_bytes", \.tableFilesBytes, "Total size of the SST files."),
            (
                "pending_compaction_bytes", \.pendingCompactionBytes,
                "Estimated bytes that compaction must rewrite to catch up."
            ),
            ("running_flushes", \.runningFlushes, "Memtable flushes in progress."),
            ("running_compactions", \.runningCompactions, "Compactions in progress."),
            (
                "immutable_memtables", \.immutableMemtables,
                "Full memtables waiting to be flushed."
            ),
            ("level0_files", \.level0Files, "SST files in level 0."),
            (
                "delayed_write_bytes_per_second", \.delayedWriteRate,
                "Rate to which RocksDB limits writes until compaction catches up; 0 if unlimited."
            ),
        ]
    }
}
