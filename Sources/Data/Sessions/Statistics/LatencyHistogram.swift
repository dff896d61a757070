/// How long commands took, in buckets a quarter of a power of two wide: about 19 % apart.
///
/// Counting is two shifts and an add, so it is done for every command.
public struct LatencyHistogram: Sendable {
    /// From 1 µs to 2^26 µs, about a minute.
    private static let bucketsCount = 26 * 4

    /// Empty until something was counted: most commands are never sent.
    private var buckets: [UInt64] = []
    public private(set) var count: UInt64 = 0
    public private(set) var sumNs: UInt64 = 0

    public init() {}

    mutating func note(ns: UInt64) {
        count += 1
        sumNs &+= ns
        if buckets.isEmpty { fill() }
        buckets[Self.bucket(of: ns / 1000)] += 1
    }

    private mutating func fill() { buckets = [UInt64](repeating: 0, count: Self.bucketsCount) }

    public var counts: [UInt64] {
        buckets.isEmpty ? [UInt64](repeating: 0, count: Self.bucketsCount) : buckets
    }

    /// How many took less than each power of two µs, as far as that is more than for the one
    /// before.
    public var cumulative: [(us: UInt64, count: UInt64)] {
        var result: [(us: UInt64, count: UInt64)] = []
        var seen: UInt64 = 0
        for (index, count) in buckets.enumerated() {
            seen += count
            guard index % 4 == 3, seen > result.last?.count ?? 0 else { continue }
            result.append((Self.upperUs(of: index), seen))
        }
        return result
    }

    /// The upper bound, in µs, of the bucket in which the fraction `quantile` of commands ends.
    public func quantileUs(_ quantile: Double) -> UInt64 {
        let wanted = UInt64(Double(count) * quantile)
        var seen: UInt64 = 0
        for (index, count) in buckets.enumerated() {
            seen += count
            if seen > wanted { return Self.upperUs(of: index) }
        }
        return 0
    }

    public mutating func add(_ other: LatencyHistogram) {
        count += other.count
        sumNs &+= other.sumNs
        guard !other.buckets.isEmpty else { return }
        if buckets.isEmpty { fill() }
        for index in buckets.indices { buckets[index] += other.buckets[index] }
    }

    /// Leaves what was counted since `earlier`.
    public mutating func subtract(_ earlier: LatencyHistogram) {
        count -= earlier.count
        sumNs &-= earlier.sumNs
        guard !earlier.buckets.isEmpty else { return }
        for index in buckets.indices { buckets[index] -= earlier.buckets[index] }
    }

    /// The bound below which all latencies of a bucket lie, in µs.
    public static func upperUs(of index: Int) -> UInt64 {
        let exponent = UInt64(index / 4)
        return (1 << exponent) + (UInt64(index % 4) + 1) * (1 << exponent) / 4
    }

    private static func bucket(of us: UInt64) -> Int {
        guard us > 0 else { return 0 }
        let exponent = 63 - us.leadingZeroBitCount
        let quarter = exponent >= 2 ? Int(us >> UInt64(exponent - 2)) & 3 : 0
        return min(exponent * 4 + quarter, bucketsCount - 1)
    }
}
