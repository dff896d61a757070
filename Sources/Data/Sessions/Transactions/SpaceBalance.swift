internal import MartletCommands

/// Decides whether a transaction may add data below the disk floor.
///
/// A worker that takes a job often stores it elsewhere, with a lock and some counters. So a
/// transaction that shrinks some keys may add a bounded amount to others. Only its driver sees all
/// of them.
struct SpaceBalance: Sendable {
    /// Room for a lock, an event and a few fields.
    private static let allowance = 4096

    /// The latest growth of each key, in bytes. Looked up and never iterated.
    private var growths: [Int: Int] = [:]
    private var added = 0
    private var freed = 0
    private var needsReserve = false

    mutating func note(_ space: StepResult.Run.Space, of key: Int) {
        let growth = Int(Int32(clamping: space.growth))
        let earlier = growths.updateValue(growth, forKey: key) ?? 0
        added += max(growth, 0) - max(earlier, 0)
        freed += max(-growth, 0) - max(-earlier, 0)
        if space.needsReserve { needsReserve = true }
    }

    /// The factor allows for elements that take more room in another type of collection.
    var mayCommit: Bool { !needsReserve || freed > 0 && added <= 2 * freed + Self.allowance }
}
