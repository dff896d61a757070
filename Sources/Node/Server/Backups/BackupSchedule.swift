internal import MartletAdmin
internal import MartletBackupStore
internal import MartletBackups
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings
internal import Synchronization

/// Makes the scheduled backups, on a thread of its own.
///
/// There is no election. A node waits longer the more members with lower numbers it can reach, and
/// for as long as another is giving it orders. If two start together, one finds a member busy.
final class BackupSchedule: Sendable {
    static let staggerSeconds = 5
    private static let retrySecondsMax = 60

    private let keeper: BackupKeeper
    private let stopped = Latch<Void>()
    private let thread = WorkerPool(name: "backup-timer", threads: 1, queueMax: 1)
    private let hasNotedVersioning = Atomic(false)
    private var services: NodeServices { keeper.services }

    init(_ keeper: BackupKeeper) { self.keeper = keeper }

    func start() {
        _ = thread.submit { [self] in
            var retryNs: UInt64 = 0
            while stopped.wait(timeoutMs: 1000) == nil {

                let configuration = services.configuration.current
                guard SystemClock.monotonicNs() >= retryNs, isDue(configuration) else { continue }
                if awaitsKeys(configuration) {
                    services.log.warn(
                        "a scheduled backup is skipped: this node has no keys, and "
                            + "'backup-destination' has only backups of another cluster", [:])
                } else {
                    run(configuration)
                }
                retryNs =
                    SystemClock.monotonicNs() + UInt64(
                        min(configuration.backupPeriodSeconds / 2, Self.retrySecondsMax))
                    * 1_000_000_000
            }
        }
    }

    /// It does not touch the storage, so nothing waits for its thread.
    func stop() { stopped.open(()) }

    private func isDue(_ configuration: Configuration) -> Bool {
        guard !configuration.backupDestination.isEmpty, services.unreadiness == nil else {
            return false
        }
        let rank = services.reachability.current.reachable.count { $0.rawValue < keeper.node }
        let idleNs = keeper.state.withLock {
            $0.isRunning(.change) || $0.isRunning(.restore)
                ? 0 : SystemClock.monotonicNs() - max($0.askedNs, $0.changedNs)
        }
        // After a step of the clock, the last one may seem to lie in the future.
        let age = abs(keeper.history.nowSeconds - keeper.history.times.withLock { $0.scheduled })
        let delay = rank * Self.staggerSeconds
        return age >= configuration.backupPeriodSeconds + delay && idleNs / 1_000_000_000 > delay
    }

    /// Whether this looks like a new cluster that is about to get the keys of the one before. A
    /// backup of it would be empty, and the newest. Any member that has keys makes the backup.
    private func awaitsKeys(_ configuration: Configuration) -> Bool {
        // The backup reports whatever fails here.
        guard keeper.holdsData() == false,
            let store = try? MemberFolder.store(
                at: configuration.backupDestination, configuration,
                isCancelled: { self.stopped.wait(timeoutMs: 0) != nil }),
            let clusters = try? MemberFolder.catalog(in: store).clusters
        else { return false }
        let own = services.reachability.current.topology.clusterID.description
        return !clusters.isEmpty && !clusters.contains(own)
    }

    private func run(_ configuration: Configuration) {
        let topology = services.reachability.current.topology
        var run = BackupRun(
            configuration.backupDestination, cluster: topology.clusterID.description,
            nodes: topology.activeMembers.map { Int($0.number.rawValue) },
            PeerBackupTransport(keeper: keeper, stopped: stopped))
        do throws(BackupRun.Failure) {
            let made = try run.make(
                named: nil, keeping: configuration.backupsKept, isAtOneInstant: true)
            services.log.info(
                "a scheduled backup is complete",
                [
                    "name": .text(made.name), "members": .integer(made.reports.count),
                    "pause_ms": .integer(made.pauseMs ?? 0),
                ])
            for report in run.leftOut {
                services.log.warn(
                    "a scheduled backup has left out a member",
                    [
                        "node": .integer(report["node"]?.integer ?? 0),
                        "reason": .text(report["reason"]?.string ?? ""),
                    ])
            }
            if made.pruned?.isVersioned == true,
                !hasNotedVersioning.exchange(true, ordering: .relaxed)
            {
                services.log.warn(
                    "'backup-keep' frees no space: " + BackupRun.Pruned.versioningNotice, [:])
            }
        } catch {
            keeper.history.failures.add(1, ordering: .relaxed)
            services.log.error("a scheduled backup has failed", ["reason": .text(error.reason)])
        }
    }
}
