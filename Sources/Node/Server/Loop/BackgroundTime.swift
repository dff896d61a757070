/// The CPU time that a loop spends on timers and background work, for which its clients wait.
struct BackgroundTime: Sendable {
    private static let longNs: UInt64 = 500_000

    /// The passes that have spent any, and those that have spent more than `longNs`.
    private(set) var passes: UInt64 = 0
    private(set) var longPasses: UInt64 = 0
    private var passNs: UInt64 = 0

    mutating func add(ns: UInt64) { passNs += ns }

    /// Returns what the pass has spent.
    mutating func endPass() -> UInt64 {
        defer { passNs = 0 }
        if passNs > 0 { passes += 1 }
        if passNs > Self.longNs { longPasses += 1 }
        return passNs
    }
}
