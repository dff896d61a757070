/// How many requests of one large command may be in flight.
///
/// Each pins its key's value, whose size nobody knows beforehand, and each has a timeout. So the
/// window follows the rate of replies: it triples with each round trip while values are small, and
/// stays small where they are large or the disk is slow.
struct RequestWindow: Sendable {
    private static let sizeMin = 16
    private static let halfLifeNs: UInt64 = 10_000_000

    private var answeredCount = 0
    private var recentCount = 0
    private var period: UInt64 = 0

    /// - Parameter answered: the number of replies so far.
    mutating func size(answered: Int, nowNs: UInt64) -> Int {
        if answered > answeredCount {
            let current = max(period, nowNs / Self.halfLifeNs)
            recentCount = recentCount >> (current - period) + answered - answeredCount
            (answeredCount, period) = (answered, current)
        }
        return Self.sizeMin + 2 * recentCount
    }
}
