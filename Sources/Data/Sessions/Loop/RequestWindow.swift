/// How many requests of one large command may be in flight.
///
/// Each pins its key's value, whose size nobody knows beforehand, and each has a timeout. So the
/// window doubles with each round of replies, until a round takes much longer than the fastest did.
struct RequestWindow: Sendable {
    private static let sizes = 16...LongCommands.underWayMax
    /// What a round may take beyond twice the fastest.
    private static let slackNs: UInt64 = 40_000_000

    private var current = sizes.lowerBound
    private var round: (answered: Int, startNs: UInt64)?
    private var fastestNs = UInt64.max

    /// - Parameter answered: the number of replies so far.
    mutating func size(answered: Int, nowNs: UInt64) -> Int {
        if let round {
            guard answered >= round.answered + current else { return current }
            let tookNs = max(nowNs, round.startNs + 1) - round.startNs
            fastestNs = min(fastestNs, tookNs)
            let fitting = Int(UInt64(current) * (2 * fastestNs + Self.slackNs) / tookNs)
            current = max(min(fitting, 2 * current, Self.sizes.upperBound), Self.sizes.lowerBound)
        }
        round = (answered, nowNs)
        return current
    }
}
