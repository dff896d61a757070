internal import MartletObjects

/// An upper bound of how long the values of a partition live, from the writes since it had none.
///
/// Errors only make it too long: a record that the disk loses is never taken out of it.
struct LifetimeBound: Sendable {
    private var unlimitedCount = 0
    private var latestMs: UInt64 = 0

    mutating func note(from old: Lifetime, to new: Lifetime) {
        if old == .unlimited { unlimitedCount -= 1 }
        switch new {
        case .over: break
        case .unlimited: unlimitedCount += 1
        case .until(let deadlineMs): latestMs = max(latestMs, deadlineMs)
        }
    }

    func isOver(nowMs: UInt64) -> Bool { unlimitedCount == 0 && latestMs <= nowMs }
}
