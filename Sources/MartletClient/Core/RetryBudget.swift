/// Bounds how much repeating adds to a cluster's load when everything fails: each call earns a
/// fifth of a repetition.
struct RetryBudget: Sendable {
    /// In fifths. What a calm time saves up is enough for a node with some hundred calls under way.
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
