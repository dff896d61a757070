internal import MartletAdmin
internal import MartletBackups
internal import MartletPlatform
internal import Synchronization

/// One accepted `BackupOrder`, with its progress and its result. May be used from any thread.
final class BackupOperation: Sendable {
    private struct State {
        var report: BackupReport
        /// Why it is to end.
        var stopReason: String?
        var defersStop = false
        var isUrgent = false
    }

    let order: BackupOrder
    let number: Int
    private let begunNs = SystemClock.monotonicNs()
    private let state: Mutex<State>

    init(_ order: BackupOrder, number: Int, node: Int) {
        var report = BackupReport(node: node)
        report.folder = order.directory + "/" + BackupPart.folder(ofNode: order.node ?? node)
        report.figures["operation"] = number
        switch order.task {
        case .make(let name), .prepare(let name), .upload(let name, _, _, _):
            (report.state, report.name) = (.copying, name)
        case .cut, .commit, .restore: report.state = .copying
        case .check(let name): (report.state, report.name) = (.checking, name ?? "")
        case .drop, .dropNumber, .keep, .checkNumber, .list, .listOwn: report.state = .checking
        }
        (self.order, self.number) = (order, number)
        state = Mutex(State(report: report))
    }

    var lane: BackupOrder.Lane { order.lane }
    var isRunning: Bool { state.withLock { $0.report.isUnderWay } }
    private var elapsedMs: Int { Int((SystemClock.monotonicNs() - begunNs) / 1_000_000) }

    var report: BackupReport {
        var report = state.withLock { $0.report }
        if report.isUnderWay { report.milliseconds = elapsedMs }
        return report
    }

    func update(_ change: (inout BackupReport) -> Void) { state.withLock { change(&$0.report) } }

    func finish(failure: String?) {
        let ms = elapsedMs
        update {
            ($0.state, $0.reason, $0.milliseconds) = (failure == nil ? .done : .failed, failure, ms)
        }
    }

    /// Set if it is to end now.
    var stopReason: String? {
        state.withLock { $0.defersStop && !$0.isUrgent ? nil : $0.stopReason }
    }

    /// - Parameter isUrgent: whether it cannot be deferred. A repeated request cannot either.
    func stop(_ reason: String, isUrgent: Bool = false) {
        state.withLock { ($0.isUrgent, $0.stopReason) = (isUrgent || $0.stopReason != nil, reason) }
    }

    /// While it is set, stopping would leave a key with neither its old value nor its new one.
    func setDefersStop(_ defers: Bool) { state.withLock { $0.defersStop = defers } }
}
