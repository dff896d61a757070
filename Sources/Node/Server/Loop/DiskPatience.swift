/// How long replies wait for the disk before they fail.
///
/// That is the request timeout, except while a large transaction is within its allowance. The disk
/// is then busy with that transaction's data, and all replies wait behind it.
struct DiskPatience: Sendable {
    private var busyUntilNs: UInt64 = 0

    /// - Parameter ms: see `Request.allowanceMs`.
    mutating func noteAllowance(ms: UInt32, nowNs: UInt64) {
        busyUntilNs = max(busyUntilNs, nowNs + UInt64(ms) * 1_000_000)
    }

    /// Replies that have waited since before this time fail now. Nil if none does.
    func overdueNs(timeoutMs: Int, nowNs: UInt64) -> UInt64? {
        let timeoutNs = UInt64(timeoutMs) * 1_000_000
        return nowNs > busyUntilNs + timeoutNs ? nowNs - timeoutNs : nil
    }
}
