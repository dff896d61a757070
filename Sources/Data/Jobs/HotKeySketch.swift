public import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
public import MartletRecords

/// Finds the keys that one loop's clients read and write most.
///
/// It samples a few hundred requests a second, however many there are, so a request costs a
/// decrement. Samples go into Misra-Gries summaries of four counters, chosen by the key's hash.
/// Counts decay, so they stand for about the last 20 seconds.
public struct HotKeySketch: Sendable {
    private struct Counter: Sendable {
        var key: ObjectKey?
        var count = 0.0
    }

    private static let (buckets, ways) = (128, 4)
    private static let samplesPerSecond = 256
    private static let decay = 0.95
    /// Longer keys are not tracked.
    private static let keySizeMax = 1024

    /// Those of reads, and then those of writes. Empty until the first sample.
    private var counters: [Counter] = []
    private var random: SeededRandom
    /// The requests until the next sample, and those that it stands for.
    private var (countdown, weight) = (1, 1)
    /// The mean of `weight`.
    private var interval = 1
    /// Of the current second.
    private var (samples, requests) = (0, 0)
    /// The seconds that the counts stand for.
    private var window = 0.0

    public init(seed: UInt64) { random = SeededRandom(seed: seed) }

    /// Call for each request. If it returns true, pass the request to `sample`.
    @inline(__always)
    public mutating func isDue() -> Bool {
        countdown -= 1
        return countdown <= 0
    }

    @inline(never)
    public mutating func sample(_ operation: Operation, on key: ObjectKey) {
        (samples, requests) = (samples + 1, requests + weight)
        if samples % Self.samplesPerSecond == 0 { interval *= 2 }
        // A fixed distance could keep step with a client's pattern.
        countdown = Int.random(in: 1..<2 * interval, using: &random)
        let amount = Double(exchange(&weight, with: countdown))
        var operation = operation
        if let step = operation.transactionStep {
            guard case .run(let inner, _) = step.kind else { return }
            operation = inner
        }
        guard operation.countsAsAccess || operation.kind != .read, key.database != .system,
            key.bytes.count <= Self.keySizeMax
        else { return }
        add(amount, to: key, isWrite: operation.kind != .read)
    }

    private mutating func add(_ amount: Double, to key: ObjectKey, isWrite: Bool) {
        if counters.isEmpty {
            counters = Array(repeating: Counter(), count: 2 * Self.buckets * Self.ways)
        }
        let bucket = Int(key.position.rawValue >> 16) % Self.buckets + (isWrite ? Self.buckets : 0)
        let places = bucket * Self.ways..<(bucket + 1) * Self.ways
        if let own = places.first(where: { counters[$0].key == key }) {
            return counters[own].count += amount
        }
        let taken = places.reduce(amount) { min($0, counters[$1].count) }
        for place in places { counters[place].count -= taken }
        if taken < amount, let free = places.first(where: { counters[$0].count <= 0 }) {
            counters[free] = Counter(key: key, count: amount - taken)
        }
    }

    public mutating func secondPassed() {
        interval = max(1, requests / Self.samplesPerSecond)
        (samples, requests, window) = (0, 0, (window + 1) * Self.decay)
        for place in counters.indices where counters[place].key != nil {
            counters[place].count *= Self.decay
            if counters[place].count < 0.1 { counters[place] = Counter() }
        }
    }

    public var hotKeys: HotKeys {
        HotKeys(
            counters.enumerated().compactMap { place, counter in
                guard let key = counter.key, counter.count > 0 else { return nil }
                return HotKeys.Entry(
                    key: key, isWrite: place >= counters.count / 2,
                    rate: counter.count / (window + 0.5))
            })
    }
}
