internal import MartletAdmin
internal import MartletBackupStore
internal import MartletBackups
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

extension Configuration {
    var snapshotDirectory: String { dataDirectory + "/" + BackupLocation.snapshotsName }
}

/// Takes the periodic snapshots and those before a flush, and removes this node's parts of them.
///
/// As with scheduled backups, a node waits longer the more members with lower numbers it can reach.
/// Each region takes its own periodic snapshots, so that no write waits for the WAN.
final class SnapshotKeeper: Sendable {
    private struct State {
        /// This node's committed parts.
        var times: [Int] = []
        /// Of the latest periodic one that this node has a part in, or has tried to take.
        var periodicTime = 0
        var isTaking = false

        /// Why that has failed. It is logged when it changes.
        var failure: String?
        var failureCount = 0
        /// Each doubles the period, up to `backoffsMax` times.
        var failuresInARow = 0
    }

    private static let tickMs: UInt64 = 1000
    private static let backoffsMax = 3

    private let keeper: BackupKeeper
    private let state = Mutex(State())
    private let stopped = Latch<Void>()
    /// One takes the snapshots, one after the other. Removing must not wait for that.
    private let taker = WorkerPool(name: "snapshot-take", threads: 1, queueMax: 1024)
    private let timer = WorkerPool(name: "snapshot-timer", threads: 1, queueMax: 1)

    private var services: NodeServices { keeper.services }

    init(_ keeper: BackupKeeper) { self.keeper = keeper }

    private var isWanted: Bool { services.configuration.current.snapshotPeriodSeconds > 0 }
    var isOn: Bool { isWanted && services.reachability.current.topology.featureLevel >= .sixth }

    func start() {
        if isWanted, !isOn {
            services.log.warn(
                "no snapshots are taken, not even before a flush, until the upgrade is finalized",
                [:])
        }
        _ = timer.submit { [self] in
            var lastFailure: String?
            while stopped.wait(timeoutMs: Self.tickMs) == nil {
                keeper.releaseUnusedPins()
                do throws(StorageError) { try removeParts() } catch {
                    if exchange(&lastFailure, with: error.reason) != error.reason {
                        services.log.error(
                            "failed to remove snapshots", ["reason": .text(error.reason)])
                    }
                }
                takeIfDue()
            }
        }
    }

    /// Before the storage is closed.
    func stop() {
        stopped.open(())
        timer.shutdown()
    }

    // MARK: Taking

    private func takeIfDue() {
        let (current, now) = (services.reachability.current, keeper.history.nowSeconds)
        guard isOn, services.unreadiness == nil, let region = current.topology.member(own)?.region,
            current.topology.regions[region]?.state == .serving
        else { return }
        let rank = current.reachable.count {
            $0 < own && current.topology.member($0)?.region == region
        }
        let backoffs = state.withLock { min($0.failuresInARow, Self.backoffsMax) }
        let wait =
            services.configuration.current.snapshotPeriodSeconds << backoffs + rank
            * BackupSchedule.staggerSeconds
        // After a step of the clock, the last one may seem to lie in the future.
        guard state.withLock({ abs(now - $0.periodicTime) >= wait && !$0.isTaking }) else { return }
        state.withLock { ($0.periodicTime, $0.isTaking) = (now, true) }
        let isQueued = taker.submit { [self] in
            // A longer pause is better than no snapshot for long.
            let failure = take(.periodic, isQuick: backoffs < 2)?.reason
            let earlier = state.withLock { state in
                state.isTaking = false
                state.failureCount += failure == nil ? 0 : 1
                state.failuresInARow = failure == nil ? 0 : state.failuresInARow + 1
                return exchange(&state.failure, with: failure)
            }
            if let failure, failure != earlier {
                services.log.warn("a snapshot has failed", ["reason": .text(failure)])
            }
        }
        if !isQueued { state.withLock { $0.isTaking = false } }
    }

    /// A flush is a remedy for a full disk, so it needs no snapshot that there is no room for.
    func takeBeforeFlush(done: @escaping @Sendable (Reply) -> Void) {
        let isQueued = taker.submit { [self] in
            let epoch = services.reachability.current.topology.epoch
            var failure = take(.beforeFlush)
            // A member may have left meanwhile.
            if failure != nil, services.reachability.current.topology.epoch != epoch {
                failure = take(.beforeFlush)
            }
            guard let (reason, lacksSpace) = failure else { return done(.ok) }
            guard lacksSpace else {
                return done(
                    .error(
                        "ERR", .notDone,
                        "nothing was flushed, because the snapshot before it has failed: "
                            + reason.printable
                            + "; try again, or flush without one after CONFIG SET snapshot-period 0"
                    ))
            }
            services.log.warn("flushing without a snapshot", ["reason": .text(reason)])
            done(.ok)
        }
        if !isQueued { done(.error("OVERLOADED", .notDone, "too many flushes wait for snapshots")) }
    }

    private var own: NodeNumber { NodeNumber(rawValue: UInt16(keeper.node)) }

    /// Nil if it was taken.
    private func take(_ kind: SnapshotRetention.Kind, isQuick: Bool = false) -> (
        reason: String, lacksSpace: Bool
    )? {
        let current = services.reachability.current
        let all = current.topology.activeMembers
        let present = all.filter { $0.number == own || current.reachable.contains($0.number) }
        let isRegional =
            current.topology.regions.areSeveral && (kind == .periodic || present.count < all.count)
        let region = isRegional ? current.topology.member(own)?.region : nil
        var run = BackupRun(
            BackupLocation.snapshotsName, cluster: current.topology.clusterID.description,
            nodes: present.filter { $0.region == region ?? $0.region }.map {
                Int($0.number.rawValue)
            },
            PeerBackupTransport(keeper: keeper, stopped: stopped))
        (run.region, run.isQuick) = (region, isQuick)
        // If this node is the slow one, the next member's timer takes the snapshot.
        if kind == .periodic { run.coordinator = keeper.node }
        let name =
            kind.rawValue + SystemClock.stamp + "."
            + String(1000 + SystemClock.wallMs() % 1000).dropFirst()
        do {
            _ = try run.make(named: name, keeping: nil, isAtOneInstant: true)
            return nil
        } catch {
            return (
                error.reason,
                run.leftOut.contains { $0["cause"]?.string == BackupReport.Cause.diskLow.rawValue }
            )
        }
    }

    // MARK: Removing

    /// Why the disk has no room for snapshots; nil if it has.
    static func shortage(_ services: NodeServices) throws(StorageError) -> String? {
        let configuration = services.configuration.current
        let (free, size): (Int, Int)
        do {
            free = try FileSystem.freeBytes(at: configuration.dataDirectory)
            size = try FileSystem.sizeBytes(at: configuration.dataDirectory)
        } catch { throw .io(reason: error.description) }
        let wanted =
            2 * Int(services.storage.spaceBytes.floor) + size / 100
            * configuration.snapshotFreePercent
        return free >= wanted
            ? nil
            : "its disk has less than the \(wanted >> 20) MiB free that snapshots leave "
                + "(see 'snapshot-free-percent')"
    }

    /// In all folders, since the directory may have been another member's.
    private func removeParts() throws(StorageError) {
        let (configuration, now) = (services.configuration.current, keeper.history.nowSeconds)
        let directory = configuration.snapshotDirectory
        var (times, periodicTime) = ([Int](), Int?.none)
        for name in (try? FileSystem.names(in: directory)) ?? []
        where BackupPart.node(ofFolder: name) != nil {
            let folder = LinkedFolder(name, in: directory)
            let (parts, inUse) = (try folder.parts(), keeper.namesInUse + keeper.parts.namesInUse)
            func isInUse(_ part: BackupPart) -> Bool {
                inUse.contains("") || inUse.contains(part.note?.name ?? "")
            }
            let obsolete = SnapshotRetention.obsolete(
                parts, now: now, ageMax: configuration.snapshotAgeSeconds
            ).filter { !isInUse($0) }
            for part in obsolete { try folder.remove(part.number) }
            var kept = parts.filter { !obsolete.contains($0) }
            while !kept.isEmpty, let shortage = try Self.shortage(services) {
                let part = kept.remove(at: kept.firstIndex { !isInUse($0) } ?? 0)
                try folder.remove(part.number)
                services.log.warn(
                    "removed a snapshot early",
                    ["name": .text(part.note?.name ?? ""), "reason": .text(shortage)])
            }
            kept.removeAll(where: \.isPending)
            times += kept.map(\.time)
            periodicTime =
                kept.last {
                    $0.note?.name.hasPrefix(SnapshotRetention.Kind.periodic.rawValue) == true
                }?.time ?? periodicTime
        }
        state.withLock { state in
            state.times = times
            if let periodicTime, abs(now - periodicTime) < abs(now - state.periodicTime) {
                (state.periodicTime, state.failuresInARow) = (periodicTime, 0)
            }
        }
    }

    var metrics: [Metric] {
        let (state, now) = (state.withLock { $0 }, keeper.history.nowSeconds)
        return [
            .gauge(
                "martlet_snapshots", "Snapshots that this node has a part of.",
                Double(state.times.count)),
            Metric(
                "martlet_snapshot_age_seconds", .gauge,
                "Age of this node's newest snapshot; absent without one.",
                state.times.max().map { [MetricSample(Double(max(0, now - $0)))] } ?? []),
            .counter(
                "martlet_snapshot_failures_total",
                "Periodic snapshots started by this node that failed.", state.failureCount),
        ]
    }
}
