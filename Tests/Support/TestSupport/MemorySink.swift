public import MartletLogging
internal import Synchronization

/// Keeps lines in memory; time and fullness are the test's.
public final class MemorySink: LogSink {
    private struct State {
        var lines: [String] = []
        var wallMs: UInt64 = 0
        var monotonicMs: UInt64 = 0
        var isFull = false
    }

    private let state = Mutex(State())

    public init() {}

    public var lines: [String] { state.withLock { $0.lines } }
    public func advance(ms: UInt64) { state.withLock { $0.monotonicMs += ms } }
    public func setFull(_ isFull: Bool) { state.withLock { $0.isFull = isFull } }

    public func write(_ line: [UInt8]) -> Bool {
        state.withLock { state in
            guard !state.isFull else { return false }
            state.lines.append(String(decoding: line, as: UTF8.self))
            return true
        }
    }

    public func now() -> (wallMs: UInt64, monotonicMs: UInt64) {
        state.withLock { ($0.wallMs, $0.monotonicMs) }
    }
}
