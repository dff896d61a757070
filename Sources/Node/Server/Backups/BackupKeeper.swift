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

/// Takes this node's backup orders, and runs one `BackupTask` at a time, on a thread that gives way
/// to whatever clients wait for.
final class BackupKeeper: Sendable {
    struct Pin: Sendable {
        let cut: Int?
        let files: PinnedFiles
        let epoch: UInt64
        /// In seconds since 1970.
        let time: Int
        let sinceNs = SystemClock.monotonicNs()
    }

    /// A part that waits for its commit.
    struct Upload: Sendable {
        let header: BackupManifest
        let number: Int
        let directory: String
    }

    struct State {
        var report: BackupReport
        var begunNs: UInt64 = 0
        /// When a run has last asked something of this node.
        var askedNs = SystemClock.monotonicNs()
        /// Why the running task is to end.
        var stopReason: String?
        var isClosed = false
        var pin: Pin?
        var upload: Upload?
    }

    /// On the wire: this word, the method, and the order. The response is the report.
    static let word = Array("martlet.backup".utf8)
    /// No space is freed while files are pinned.
    private static let pinNsMax: UInt64 = 60_000_000_000

    let services: NodeServices
    let node: Int
    let history: BackupHistory
    let state: Mutex<State>
    private let thread = WorkerPool(name: "backup", threads: 1, queueMax: 1, isBackground: true)
    /// RocksDB's flush cannot be cancelled, so tasks wait for it here.
    let flusher = WorkerPool(name: "backup-flush", threads: 1, queueMax: 2)

    init(_ services: NodeServices, node: Int) {
        (self.services, self.node, history) = (services, node, BackupHistory(services))
        state = Mutex(State(report: BackupReport(node: node)))
    }

    var report: BackupReport {
        state.withLock { state in
            if state.report.isUnderWay {
                state.report.milliseconds = Int(
                    (SystemClock.monotonicNs() - state.begunNs) / 1_000_000)
            }
            return state.report
        }
    }

    func begin(_ order: BackupOrder) throws(AdminError) -> BackupReport {
        guard
            BackupLocation.isBucket(order.directory)
                || !FileSystem.isWithin(
                    order.directory, services.configuration.current.dataDirectory)
        else {
            throw .refused("a backup in the data directory would be lost with it")
        }
        var report = BackupReport(node: node)
        report.folder = order.directory + "/" + BackupPart.folder(ofNode: order.node ?? node)
        report.figures["operation"] = Int(SystemClock.wallUs())
        switch order.task {
        case .make(let name), .prepare(let name), .upload(let name, _, _):
            (report.state, report.name) = (.copying, name)
        case .cut, .commit, .restore: report.state = .copying
        case .check(let name): (report.state, report.name) = (.checking, name ?? "")
        case .drop, .dropNumber, .keep, .checkNumber, .list, .listOwn: report.state = .checking
        }
        let isFree = state.withLock { [report] state in
            guard !state.report.isUnderWay, !state.isClosed else { return false }
            var previous = exchange(&state.report, with: report)
            previous.previous = nil
            state.report.previous = previous.json
            (state.begunNs, state.stopReason) = (SystemClock.monotonicNs(), nil)
            return true
        }
        guard isFree, thread.submit({ self.carryOut(order) }) else {
            throw .unavailable(
                "node \(node) is running another backup: wait for it, or stop it with 'martletctl "
                    + "backup --stop'")
        }
        return report
    }

    private func carryOut(_ order: BackupOrder) {
        var reason: String?
        do throws(StorageError) { try BackupTask(order, self).run() } catch {
            reason =
                state.withLock { $0.stopReason }.flatMap { error.reason.hasPrefix($0) ? nil : $0 }
                ?? error.reason
        }
        if let reason { services.log.error("a backup has failed", ["reason": .text(reason)]) }
        state.withLock { state in
            state.askedNs = SystemClock.monotonicNs()
            state.report.milliseconds = Int((state.askedNs - state.begunNs) / 1_000_000)
            (state.report.state, state.report.reason) = (reason == nil ? .done : .failed, reason)
        }
    }

    func stop(_ reason: String = "it was stopped") -> BackupReport {
        state.withLock { $0.stopReason = reason }
        return report
    }

    /// Serves the request of a node's schedule, as the admin port would.
    func serve(_ method: [UInt8], _ order: [UInt8]) -> Reply {
        state.withLock { $0.askedNs = SystemClock.monotonicNs() }
        do throws(AdminError) {
            let method = String(decoding: method, as: UTF8.self)
            let result =
                try method == "POST"
                ? begin(BackupOrder(order)) : method == "DELETE" ? stop() : report
            return .bulk(Array(result.json.text.utf8))
        } catch {
            return .error("ERR", .notDone, error.description.printable)
        }
    }

    /// Before the storage is closed.
    func shutdown() {
        state.withLock {
            ($0.isClosed, $0.pin, $0.stopReason) = (true, nil, "the node is stopping")
        }
        // Who only reads a backup does not touch the storage, and ends with the process.
        if report.state == .copying { thread.shutdown() }
        flusher.shutdown()
    }

    // MARK: Pinned files

    func makePin(for cut: Int?, epoch: UInt64) throws(StorageError) -> Pin {
        Pin(
            cut: cut,
            files: try PinnedFiles(
                of: services.database, in: services.configuration.current.dataDirectory),
            epoch: epoch, time: history.nowSeconds)
    }

    /// Keeps the files for the order that uploads them. Blocks.
    func pin(for cut: UInt64, epoch: UInt64) -> Reply {
        do {
            let pin = try makePin(for: Int(clamping: cut), epoch: epoch)
            state.withLock { if !$0.isClosed { $0.pin = pin } }
            return .ok
        } catch {
            return .error("ERR", .notDone, error.reason.printable)
        }
    }

    func releaseUnusedPin() {
        state.withLock {
            if let pin = $0.pin, SystemClock.monotonicNs() > pin.sinceNs + Self.pinNsMax {
                $0.pin = nil
            }
        }
    }
}
