/// Bounds how much repeating adds to a cluster's load when everything fails: each call earns a
/// fifth of a repetition. Failover from a single failed node is not charged to it.
struct RetryBudget: Sendable {
    /// In fifths.
    private static let most = 5 * 200
    private var fifths = most

    mutating func earn() { fifths = min(fifths + 1, Self.most) }

    /// Whether there is enough left for what only saves time.
    var isAmple: Bool { fifths > Self.most / 2 }

    /// Returns whether one may be made, which then is paid for.
    mutating func spend() -> Bool {
        guard fifths >= 5 else { return false }
        fifths -= 5
        return true
    }
}
