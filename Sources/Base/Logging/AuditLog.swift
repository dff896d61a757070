public import MartletPlatform
internal import Synchronization

/// The record of administrative actions, failed logins and denied requests: one structured line per
/// event, in a file or on the standard error.
///
/// May be used from any thread and never blocks: a file is written by a thread of its own, which
/// opens it for each line, so that rotation needs no signal. Each kind of event has its own rate
/// limit, so that a flood of failed logins cannot hide an action. Lines that are dropped are
/// counted, and the count is logged.
public final class AuditLog: Sendable {
    public enum Event: String, CaseIterable, Sendable {
        /// An administrative command has started.
        case command
        case commandFailed = "command_failed"
        /// A request to the admin port that changes something was answered.
        case httpRequest = "http_request"
        case loginFailed = "login_failed"
        case denied

        /// Anybody who can connect can cause the last two.
        var linesPerWindowMax: Int {
            switch self {
            case .command, .commandFailed, .httpRequest: 5000
            case .loginFailed, .denied: 100
            }
        }
    }

    private struct Tally {
        var written = 0
        var dropped = 0
    }

    private struct Window {
        var startMs: UInt64 = 0
        var tallies: [Event: Tally] = [:]
    }

    static let windowMs: UInt64 = 10_000
    /// Lines that wait for a slow disk: at most 16 MiB.
    private static let queueMax = 4096

    private let file: (path: String, writer: WorkerPool)?
    private let sink: any LogSink
    private let log: Log
    private let format: @Sendable () -> LogFormat
    private let window = Mutex(Window())

    /// Fails if the file cannot be opened.
    ///
    /// - Parameter path: empty to write to `sink`.
    /// - Parameter log: where failures to write are reported.
    public init(
        path: String, log: Log, sink: any LogSink = StandardErrorSink(),
        format: @escaping @Sendable () -> LogFormat
    ) throws(PlatformError) {
        if path.isEmpty {
            file = nil
        } else {
            _ = try SequentialFile(path, for: .continuing)
            file = (path, WorkerPool(name: "audit-log", threads: 1, queueMax: Self.queueMax))
        }
        self.sink = sink
        self.log = log
        self.format = format
    }

    public func record(_ event: Event, user: [UInt8], client: String, _ fields: LogFields = [:]) {
        tick()
        let isAdmitted = window.withLock { window in
            var tally = window.tallies[event] ?? Tally()
            let isAdmitted = tally.written < event.linesPerWindowMax
            if isAdmitted { tally.written += 1 } else { tally.dropped += 1 }
            window.tallies[event] = tally
            return isAdmitted
        }
        guard isAdmitted else { return }
        let head: [(name: String, value: LogValue)] = [
            ("event", .text(event.rawValue)), ("user", .bytes(user, countMax: 256)),
            ("client", .text(client)),
        ]
        write(head + fields.map { (name: $0.key, value: $0.value) }, standsFor: 1, of: event)
    }

    /// Ends the rate limit's window if it is over. To be called about once a second.
    public func tick() { endWindow(afterMs: Self.windowMs) }

    /// Writes what is still queued.
    public func close() {
        endWindow(afterMs: 0)
        file?.writer.shutdown()
    }

    private func endWindow(afterMs: UInt64) {
        let nowMs = sink.now().monotonicMs
        let tallies: [Event: Tally] = window.withLock { window in
            guard nowMs >= window.startMs + afterMs else { return [:] }
            defer { window = Window(startMs: nowMs) }
            return window.tallies
        }
        for event in Event.allCases {
            guard let count = tallies[event]?.dropped, count > 0 else { continue }
            write(
                [
                    ("event", "dropped"), ("kind", .text(event.rawValue)),
                    ("count", .integer(count)),
                ],
                standsFor: count, of: event)
        }
    }

    private func write(
        _ fields: [(name: String, value: LogValue)], standsFor count: Int, of event: Event
    ) {
        let line = LogLine.format(
            format(), timeMs: sink.now().wallMs, level: .info, message: "audit", fields: fields)
        guard let (path, writer) = file else {
            if !sink.write(line) { noteDropped(count, of: event) }
            return
        }
        let isQueued = writer.submit { [self] in
            do throws(PlatformError) {
                try SequentialFile(path, for: .continuing).write(line)
            } catch {
                log.error("cannot write to the audit log", ["reason": .describing(error)])
                noteDropped(count, of: event)
            }
        }
        if !isQueued { noteDropped(count, of: event) }
    }

    private func noteDropped(_ count: Int, of event: Event) {
        window.withLock { $0.tallies[event, default: Tally()].dropped += count }
    }
}
