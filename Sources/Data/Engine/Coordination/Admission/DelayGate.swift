/// Decides from queueing delays whether new work is rejected.
///
/// Follows CoDel (RFC 8289): a short burst is harmless, but a queue whose minimum delay stays above
/// the target for a whole interval only adds latency. New work is then rejected until a delay is
/// short again, and at once if delays grow soon after. CoDel drops single packets; this rejects all
/// new work, so that clients can go elsewhere within a millisecond, and admitted work completes.
struct DelayGate: Sendable {
    /// CoDel's interval is the senders' reaction time. Clients and their pools take about a second.
    static let intervalNs: UInt64 = 1_000_000_000

    private(set) var isRefusing = false
    /// Since when every delay has been above the target; 0 if the last was not.
    private var longSinceNs: UInt64 = 0
    /// When work was last rejected; 0 for never.
    private var refusedNs: UInt64 = 0

    /// Records a delay that has just ended. A target of 0 is never exceeded.
    mutating func note(waitNs: UInt64, targetNs: UInt64, nowNs: UInt64) {
        guard targetNs > 0, waitNs >= targetNs else {
            if isRefusing { refusedNs = nowNs }
            (isRefusing, longSinceNs) = (false, 0)
            return
        }
        if longSinceNs == 0 { longSinceNs = nowNs - min(waitNs, nowNs) }
        let isRecent = refusedNs > 0 && nowNs - min(refusedNs, nowNs) < Self.intervalNs
        if isRecent || nowNs - longSinceNs >= Self.intervalNs { isRefusing = true }
    }
}
