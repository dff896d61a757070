/// When a client was last active, for the idle timeout.
struct SessionActivity {
    var lastReadNs: UInt64
    /// Counted in ticks of the loop, not by the clock: what arrived while the process was stalled
    /// has not been read yet.
    private(set) var quietSeconds = 0
    private var activeSeenNs: UInt64 = 0

    init(nowNs: UInt64) { lastReadNs = nowNs }

    /// When the client last sent something, or read replies that were queued for it.
    func lastActiveNs(on stream: any ClientStream) -> UInt64 { max(lastReadNs, stream.tookNs) }

    mutating func secondPassed(on stream: any ClientStream) {
        let activeNs = lastActiveNs(on: stream)
        quietSeconds = activeNs == activeSeenNs ? quietSeconds + 1 : 0
        activeSeenNs = activeNs
    }
}
