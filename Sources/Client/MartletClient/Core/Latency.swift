/// How long a node takes to answer, as far as one connection can tell.
///
/// A moving average that rises at once and falls slowly, so that one slow answer is enough to
/// prefer others; and it fades, since nobody asks a node that is never preferred.
struct Latency: Sendable {
    /// An answer counts for an eighth, as in TCP's estimate of round trips (RFC 6298).
    private static let weight: UInt64 = 8
    /// After so long without an answer half of it is forgotten: a node that was slow once, by a
    /// hundred times, is asked again after two seconds.
    private static let halfLifeNs: UInt64 = 250_000_000

    private var averageNs: UInt64 = 0
    private var measuredNs: UInt64 = 0

    mutating func measure(_ sampleNs: UInt64, nowNs: UInt64) {
        let before = estimateNs(nowNs: nowNs)
        averageNs =
            sampleNs > before
            ? sampleNs : before - before / Self.weight + sampleNs / Self.weight
        measuredNs = nowNs
    }

    func estimateNs(nowNs: UInt64) -> UInt64 {
        let halvings = (nowNs - min(nowNs, measuredNs)) / Self.halfLifeNs
        return halvings < 64 ? averageNs >> halvings : 0
    }
}
