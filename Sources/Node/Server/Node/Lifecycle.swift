internal import MartletLogging
internal import MartletPlatform
internal import Synchronization

/// Connects the process with whoever supervises it: takes stop requests in every state, and reports
/// progress to systemd.
///
/// A serving node drains when asked to stop. A starting one gets a moment to reach a point where it
/// can stop in order, and then exits where it is: every step of a start survives a crash. A second
/// signal ends the process at once.
///
/// There is one, as signals belong to the process. Any thread.
final class Lifecycle: Sendable {
    static let shared = Lifecycle()

    /// An ordinary start takes less, and so does one attempt to join.
    private static let startGraceNs: UInt64 = 2_000_000_000
    /// Wrappers such as timeout(1) signal the process and then its group: that is one request.
    private static let duplicateSignalNs: UInt64 = 50_000_000
    private static let startPollMs: UInt64 = 100
    private static let pollsPerReport = 10
    /// The time that systemd is asked for with each report, and for closing the storage.
    private static let extensionMs: UInt64 = 30_000

    private struct State {
        var log: Log?
        var startProgress: (@Sendable () -> String?)?
        var stopRequestedNs: UInt64?
        var firstSignalNs: UInt64?
        var hasNotifyFailed = false
    }

    private let state = Mutex(State())
    private let stopRequested = Semaphore()
    private let started = Latch<Void>()
    private let startWatcher = WorkerPool(name: "start-watcher", threads: 1, queueMax: 1)
    private let manager = ProgramEnvironment.all["NOTIFY_SOCKET"].flatMap {
        $0.isEmpty ? nil : ServiceManager(socket: $0)
    }

    private var log: Log? { state.withLock { $0.log } }

    // MARK: Starting

    /// To be called once, before anything that may block.
    func begin() {
        StopSignals.watch { self.noteSignal() }
        _ = startWatcher.submit { self.watchStart() }
    }

    /// - Parameter progress: describes the current step of the start.
    func noteStarting(_ log: Log, progress: @escaping @Sendable () -> String?) {
        state.withLock { ($0.log, $0.startProgress) = (log, progress) }
    }

    /// The start now depends on other nodes. It counts as complete for systemd, since those may be
    /// started only after this one.
    func noteWaitingForMembers() { notify([.ready]) }

    /// Blocks until the node is to stop.
    func serve() {
        started.open(())
        startWatcher.shutdown()
        notify([.ready, .status("serving")])
        stopRequested.wait()
    }

    private func watchStart() {
        var polls = 0
        while started.wait(timeoutMs: Self.startPollMs) == nil {
            let (requestedNs, progress) = state.withLock { ($0.stopRequestedNs, $0.startProgress) }
            if let requestedNs, SystemClock.monotonicNs() >= requestedNs + Self.startGraceNs {
                exitBeforeServing()
            }
            if manager != nil, polls.isMultiple(of: Self.pollsPerReport) {
                notify([.status(progress?() ?? "starting"), .extendTimeout(ms: Self.extensionMs)])
            }
            polls += 1
        }
    }

    // MARK: Stopping

    var isStopRequested: Bool { state.withLock { $0.stopRequestedNs != nil } }

    func requestStop() {
        let nowNs = SystemClock.monotonicNs()
        state.withLock { $0.stopRequestedNs = $0.stopRequestedNs ?? nowNs }
        stopRequested.signal()
    }

    func noteDraining(timeoutMs: UInt64) {
        notify([.stopping, .status("draining"), .extendTimeout(ms: timeoutMs + Self.extensionMs)])
    }

    /// Ends a start that was asked to stop.
    func exitBeforeServing() -> Never {
        notify([.stopping])
        log?.info("stopped before startup was complete", [:])
        ProcessExit.now(status: 0)
    }

    private func noteSignal() {
        let nowNs = SystemClock.monotonicNs()
        let firstNs = state.withLock { state in
            let firstNs = state.firstSignalNs ?? nowNs
            state.firstSignalNs = firstNs
            return firstNs
        }
        guard nowNs >= firstNs + Self.duplicateSignalNs else { return requestStop() }
        log?.warn("second stop signal: exiting without finishing the shutdown", [:])
        ProcessExit.now(status: 1)
    }

    private func notify(_ notices: [ServiceManager.Notice]) {
        do throws(PlatformError) {
            try manager?.send(notices)
        } catch {
            guard let log, !state.withLock({ exchange(&$0.hasNotifyFailed, with: true) }) else {
                return
            }
            log.warn("failed to notify systemd at NOTIFY_SOCKET", ["reason": .describing(error)])
        }
    }
}
