/// A timing wheel for request timeouts (Varghese and Lauck, 1987, scheme 6). A deadline beyond the
/// wheel is checked once per revolution.
///
/// Completed requests are not removed: their IDs are stale when they come due.
struct DeadlineWheel: Sendable {
    /// 5.12 s at 10 ms per tick.
    private static let bucketsCount = 512

    private var buckets = [[UInt64]](repeating: [], count: bucketsCount)
    /// A bitmap of the non-empty buckets.
    private var filled = [UInt64](repeating: 0, count: bucketsCount / 64)
    private var current = 0
    private var currentNs: UInt64 = 0
    private let tickNs: UInt64
    /// The end of the first tick with an ID; .max if there is none.
    private(set) var nextNs = UInt64.max

    init(tickMs: UInt64) { tickNs = tickMs * 1_000_000 }

    mutating func schedule(_ id: UInt64, atNs deadlineNs: UInt64, nowNs: UInt64) {
        if currentNs == 0 { currentNs = beginNs(of: nowNs) }
        let steps = steps(to: deadlineNs)
        nextNs = min(nextNs, currentNs + UInt64(steps) * tickNs)
        let bucket = (current + steps) % Self.bucketsCount
        buckets[bucket].append(id)
        filled[bucket / 64] |= 1 << UInt64(bucket % 64)
    }

    /// Aligns all wheels, so that one tick serves them all.
    private func beginNs(of nowNs: UInt64) -> UInt64 { nowNs - nowNs % tickNs }

    private func steps(to deadlineNs: UInt64) -> Int {
        let ticks = deadlineNs > currentNs ? (deadlineNs - currentNs) / tickNs + 1 : 1
        return Int(min(ticks, UInt64(Self.bucketsCount - 1)))
    }

    /// Advances to `nowNs` and returns the IDs that are due.
    mutating func advance(toNs nowNs: UInt64) -> [UInt64] {
        guard currentNs > 0 else { return [] }
        var due: [UInt64] = []
        var steps = 0
        while currentNs + tickNs <= nowNs, steps < Self.bucketsCount {
            currentNs += tickNs
            steps += 1
            current = (current + 1) % Self.bucketsCount
            guard filled[current / 64] >> UInt64(current % 64) & 1 > 0 else { continue }
            due.append(contentsOf: buckets[current])
            buckets[current].removeAll(keepingCapacity: buckets[current].count < 4096)
            filled[current / 64] &= ~(1 << UInt64(current % 64))
        }
        if currentNs + tickNs <= nowNs { currentNs = beginNs(of: nowNs) }
        if steps > 0 { findNext() }
        return due
    }

    private mutating func findNext() {
        nextNs = .max
        var steps = 1
        while steps < Self.bucketsCount {
            let bucket = (current + steps) % Self.bucketsCount
            let rest = filled[bucket / 64] >> UInt64(bucket % 64)
            if rest > 0 {
                nextNs = currentNs + UInt64(steps + rest.trailingZeroBitCount) * tickNs
                return
            }
            steps += 64 - bucket % 64
        }
    }
}
