internal import MartletEssentials

/// How long to wait before the next attempt: twice as long each time, up to a bound, and one half
/// of it random, so that clients that failed together do not come back together.
struct Backoff: Sendable {
    let firstNs: UInt64
    let mostNs: UInt64

    /// - Parameter failures: how many attempts have failed so far.
    func pauseNs(after failures: Int, using random: inout SeededRandom) -> UInt64 {
        var whole = min(firstNs, mostNs)
        for _ in 1..<max(1, failures) where whole < mostNs { whole = min(2 * whole, mostNs) }
        return whole / 2 + UInt64.random(in: 0...whole / 2, using: &random)
    }
}
