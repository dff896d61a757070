internal import MartletAdmin
internal import MartletEssentials
internal import MartletLogging
internal import MartletRecords
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// When the last backups were made in which this node has a part. May be used from any thread.
///
/// On disk: two times in seconds since 1970 (8 bytes each, big-endian).
final class BackupHistory: Sendable {
    struct Times: Sendable {
        var latest = 0
        /// Of the latest in `backup-destination`.
        var scheduled = 0
    }

    private let services: NodeServices
    let times = Mutex(Times())
    /// Of the scheduled backups that this node has begun.
    let failures = Atomic(0)

    init(_ services: NodeServices) {
        self.services = services
        // Without the record, the next scheduled backup comes early.
        guard
            case .found(let bytes) = try? services.storage.read(
                NodeFactKey.lastBackup, from: .meta, mayBlock: true)
        else { return }
        var reader = ByteReader(bytes)
        let found = (0..<2).map { _ in Int(clamping: (try? reader.readBigEndian(UInt64.self)) ?? 0)
        }
        times.withLock { $0 = Times(latest: found[0], scheduled: found[1]) }
    }

    var nowSeconds: Int { Int(services.clusterTimeUs / 1_000_000) }

    func note(time: Int, in directory: String) {
        let isScheduled = directory == services.configuration.current.backupDestination
        var (bytes, batch) = ([UInt8](), WriteBatch())
        let new = times.withLock {
            $0 = Times(latest: time, scheduled: isScheduled ? time : $0.scheduled)
            return $0
        }
        for time in [new.latest, new.scheduled] { bytes.appendBigEndian(UInt64(time)) }
        batch.put(NodeFactKey.lastBackup, bytes, in: .meta)
        do { try services.storage.writeOrThrow(batch) } catch {
            services.log.warn(
                "failed to store the time of the last backup", ["reason": .describing(error)])
        }
    }

    private var ageSeconds: Int? {
        times.withLock { $0.latest > 0 ? max(0, nowSeconds - $0.latest) : nil }
    }

    private var periodSeconds: Int {
        let configuration = services.configuration.current
        return configuration.backupDestination.isEmpty ? 0 : configuration.backupPeriodSeconds
    }

    var json: JSON {
        [
            "age_seconds": ageSeconds.map(JSON.integer) ?? .null,
            "period_seconds": .integer(periodSeconds),
            "failures": .integer(failures.load(ordering: .relaxed)),
        ]
    }

    var metrics: [Metric] {
        [
            Metric(
                "martlet_backup_age_seconds", .gauge,
                "Age of the last complete backup that includes this node; absent without one.",
                ageSeconds.map { [MetricSample(Double($0))] } ?? []),
            .gauge(
                "martlet_backup_period_seconds",
                "Interval between scheduled backups; 0 if 'backup-destination' is not set.",
                Double(periodSeconds)),
            .counter(
                "martlet_backup_failures_total",
                "Scheduled backups started by this node that failed.",
                failures.load(ordering: .relaxed)),
        ]
    }
}
