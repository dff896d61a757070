internal import MartletAdmin
internal import MartletBackups
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// Takes this node's backup orders, and runs one `BackupTask` at a time in each lane, on threads
/// that give way to whatever clients wait for.
final class BackupKeeper: Sendable {
    struct Pin: Sendable {
        let cut: Int?
        let files: PinnedFiles
        let epoch: UInt64
        /// In seconds since 1970.
        var time: Int
        let keys: Int?
        let sinceNs = SystemClock.monotonicNs()
    }

    /// A part that waits for its commit.
    struct Upload: Sendable {
        let header: BackupManifest
        let number: Int
        let directory: String
    }

    struct State {
        /// The running and the latest finished ones, in the order in which they began or ended.
        var operations: [BackupOperation] = []
        var lastNumber = 0
        /// When a member has last asked this node for a step of a backup.
        var askedNs = SystemClock.monotonicNs()
        /// When the last task in the lane of changes has ended.
        var changedNs: UInt64 = 0
        var isClosed = false
        /// The latest of each, since snapshots are taken beside a backup.
        var pins: [Pin] = []
        var uploads: [Upload] = []
        /// The latest cuts that have failed. A worker may still be about to pin files for one.
        var failedCuts: [UInt64] = []

        var running: [BackupOperation] { operations.filter(\.isRunning) }

        func isRunning(_ lane: BackupOrder.Lane) -> Bool { running.contains { $0.lane == lane } }
    }

    /// On the wire: this word, the method, and the order. The response is the report.
    static let word = Array("martlet.backup".utf8)
    /// For a pin whose coordinator has gone. No space is freed while files are pinned.
    private static let pinNsMax: UInt64 = 10_000_000_000
    /// Of listings, of snapshots, and of the pins and uploads that wait for their next step.
    static let pendingMax = 8
    /// In each lane. Their senders poll five times a second.
    private static let finishedMax = 16

    let services: NodeServices
    let node: Int
    let history: BackupHistory
    let parts: PartServer
    let state = Mutex(State())
    /// By lane.
    private let threads = BackupOrder.Lane.allCases.map {
        WorkerPool(
            name: "backup-\($0)", threads: 1, queueMax: BackupKeeper.pendingMax, isBackground: true
        )
    }
    /// RocksDB's flush cannot be cancelled, so tasks wait for it here.
    let flusher = WorkerPool(name: "backup-flush", threads: 1, queueMax: 2)

    init(_ services: NodeServices, node: Int) {
        (self.services, self.node, history) = (services, node, BackupHistory(services))
        parts = PartServer(services)
    }

    /// Of that operation if it is known. Otherwise of the most important running one or the last,
    /// but of no snapshot.
    func report(of number: Int? = nil) -> BackupReport {
        var all = state.withLock { $0.operations }
        if let wanted = all.first(where: { $0.number == number }) { return wanted.report }
        all.removeAll { $0.lane == .snapshot }
        let running = all.filter(\.isRunning).min { $0.lane.rawValue < $1.lane.rawValue }
        guard let shown = running ?? all.last else { return BackupReport(node: node) }
        var report = shown.report
        report.previous = all.last { $0 !== shown && !$0.isRunning }?.report.json
        return report
    }

    func begin(_ order: BackupOrder) throws(AdminError) -> BackupReport {
        var needsSixthLevel = order.isAboutSnapshots
        if case .restore(let selection) = order.task, selection.needsSixthLevel {
            needsSixthLevel = true
        }
        guard !needsSixthLevel || services.reachability.current.topology.featureLevel >= .sixth
        else {
            throw .refused("this needs feature level 6: finalize the upgrade")
        }
        guard
            order.isAboutSnapshots || BackupLocation.isBucket(order.directory)
                || !FileSystem.isWithin(
                    order.directory, services.configuration.current.dataDirectory)
        else {
            throw .refused("the backup location must be outside the data directory")
        }
        let admission = state.withLock { state -> Result<BackupReport, AdminError> in
            if let activity = Self.obstacle(to: order, state) {
                return .failure(
                    .unavailable(
                        "node \(node) is \(activity): wait for it, or stop it with 'martletctl "
                            + "backup --stop'"))
            }
            state.lastNumber = max(state.lastNumber + 1, Int(SystemClock.wallUs()))
            let operation = BackupOperation(order, number: state.lastNumber, node: node)
            // A sender takes a failure in this report for a refusal, and may repeat the order.
            let initial = operation.report
            guard !state.isClosed,
                threads[operation.lane.rawValue].submit({ self.carryOut(operation) })
            else { return .failure(.unavailable("node \(node) is stopping")) }
            state.operations.append(operation)
            return .success(initial)
        }
        return try admission.get()
    }

    private static func obstacle(to order: BackupOrder, _ state: State) -> String? {
        let count = state.running.count { $0.lane == order.lane }
        guard order.lane != .snapshot else {
            return count >= pendingMax ? "busy with other snapshots" : nil
        }
        switch order.task {
        // Such a backup would show half of the restore, and take the place of a better one.
        case .make where state.isRunning(.restore), .prepare where state.isRunning(.restore):
            return "restoring a backup"
        case .make, .drop, .dropNumber, .keep, .prepare, .cut, .upload, .commit:
            return count > 0 ? "running another backup" : nil
        case .restore: return count > 0 ? "restoring a backup" : nil
        case .check, .checkNumber: return count > 0 ? "checking a backup" : nil
        case .list, .listOwn: return count >= pendingMax ? "busy with other listings" : nil
        }
    }

    private func carryOut(_ operation: BackupOperation) {
        var reason: String?
        do throws(StorageError) { try BackupTask(operation, self).run() } catch {
            reason =
                operation.stopReason.flatMap { error.reason.hasPrefix($0) ? nil : $0 }
                ?? error.reason
        }
        // Whoever takes a snapshot reports its failure, and not every minute.
        if let reason, operation.lane != .snapshot {
            services.log.error("a backup has failed", ["reason": .text(reason)])
        }
        state.withLock { state in
            if operation.lane == .change { state.changedNs = SystemClock.monotonicNs() }
            operation.finish(failure: reason)
            state.operations = state.operations.filter { $0 !== operation } + [operation]
            let finished = state.operations.filter { !$0.isRunning && $0.lane == operation.lane }
            if finished.count > Self.finishedMax {
                state.operations.removeAll { $0 === finished[0] }
            }
        }
    }

    /// Stops that operation, or all.
    func stop(_ number: Int? = nil) -> BackupReport {
        for operation in state.withLock({ $0.running })
        where number ?? operation.number == operation.number {
            operation.stop("the operation was stopped")
        }
        return report(of: number)
    }

    /// The names of the backups that are being read; empty for one that is not chosen yet.
    var namesInUse: [String] {
        state.withLock { $0.running }.filter { [.restore, .check].contains($0.lane) }.map(
            \.report.name)
    }

    /// Whether a backup has been made or removed at any time since then.
    func hasChangedBackups(sinceNs: UInt64) -> Bool {
        state.withLock { $0.isRunning(.change) || $0.changedNs >= sinceNs }
    }

    /// Serves the request of another member, as the admin port would.
    func serve(_ method: [UInt8], _ order: [UInt8]) -> Reply {
        do throws(AdminError) {
            let method = String(decoding: method, as: UTF8.self)
            let number = (try? JSON(parsing: order))?["operation"]?.integer
            let result =
                try method == "POST"
                ? begin(BackupOrder(order)) : method == "DELETE" ? stop(number) : report(of: number)
            let subject = method == "POST" ? result.figures["operation"] : number
            state.withLock { state in
                guard
                    state.operations.contains(where: {
                        $0.number == subject && $0.lane != .snapshot
                    })
                else { return }
                state.askedNs = SystemClock.monotonicNs()
            }
            return .bulk(Array(result.json.text.utf8))
        } catch {
            return .error("ERR", .notDone, error.description.printable)
        }
    }

    /// Before the storage is closed.
    func shutdown() {
        let running = state.withLock {
            ($0.isClosed, $0.pins) = (true, [])
            return $0.running
        }
        for operation in running { operation.stop("the node is stopping", isUrgent: true) }
        // A task that only reads a backup does not touch the storage, and ends with the process.
        for operation in running where operation.report.state == .copying {
            threads[operation.lane.rawValue].shutdown()
        }
        flusher.shutdown()
    }

    /// Nil if unknown. It reads on the flusher's thread: the caller's may outlive the storage.
    func holdsData() -> Bool? {
        let (latch, facts) = (Latch<Bool?>(), NodeFacts(storage: services.storage))
        guard flusher.submit({ latch.open(try? facts.holdsData()) }) else { return nil }
        return latch.wait(timeoutMs: 10_000) ?? nil
    }

    // MARK: Pinned files

    func makePin(for cut: Int?, epoch: UInt64, keys: Int?) throws(StorageError) -> Pin {
        Pin(
            cut: cut,
            files: try PinnedFiles(
                of: services.database, in: services.configuration.current.dataDirectory),
            epoch: epoch, time: history.nowSeconds, keys: keys)
    }

    /// Keeps the files for the order that uploads them. Blocks.
    func pin(for cut: UInt64, epoch: UInt64, keys: Int?) -> Reply {
        do {
            let pin = try makePin(for: Int(clamping: cut), epoch: epoch, keys: keys)
            state.withLock {
                guard !$0.isClosed, !$0.failedCuts.contains(cut) else { return }
                $0.pins = $0.pins.suffix(Self.pendingMax - 1) + [pin]
            }
            return .ok
        } catch {
            return .error("ERR", .notDone, error.reason.printable)
        }
    }

    /// Blocks, since RocksDB then deletes what it had to keep.
    func unpin(for cut: UInt64) -> Reply {
        state.withLock { state in
            guard !state.failedCuts.contains(cut) else { return }
            state.failedCuts = state.failedCuts.suffix(Self.pendingMax - 1) + [cut]
        }
        _ = takePin(for: Int(clamping: cut))
        return .ok
    }

    func takePin(for cut: Int) -> Pin? {
        state.withLock { state in
            state.pins.lastIndex { $0.cut == cut }.map { state.pins.remove(at: $0) }
        }
    }

    func releaseUnusedPins() {
        state.withLock {
            $0.pins.removeAll { SystemClock.monotonicNs() > $0.sinceNs + Self.pinNsMax }
        }
    }
}
