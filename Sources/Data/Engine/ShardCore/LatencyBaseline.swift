/// The usual distribution of a foreground latency, and whether the current one is well above it.
///
/// The baseline is learnt only while background work is nearly idle, or steady interference would
/// become the baseline. A lower latency is always learnt: slowly, or at once if it is much lower.
///
/// A p99 over 100 ms is mostly noise, so the current one covers about a second, with exponential
/// decay. The baseline is the p99 of a minute's samples: a mean of p99s is unstable when about 1 %
/// of commands are slow. The p90 is compared too, since a few stalls in that minute would
/// otherwise hide any interference.
struct LatencyBaseline: Sendable {
    /// `unsure`: too few samples since `forget`.
    enum Verdict: Sendable { case idle, unsure, calm, disturbed }

    /// An interval with fewer samples is idle.
    static let samplesMin = 8
    /// A verdict needs this many samples or intervals.
    private static let samplesSure: Float = 256
    private static let intervalsSure = 8
    /// The weight that a sample loses per interval.
    private static let decay: Float = 0.125
    /// The baseline's window in intervals.
    private static let memory: Float = 600
    private static let learntSure: Float = 100
    /// The window while the baseline may still reflect a cold cache or interference.
    private static let memoryUnsure: Float = 16
    /// After this many intervals in a row at under half the usual median, the load has changed.
    /// The samples of a bulk load would otherwise hide interference for many minutes.
    private static let lowIntervalsMax = 8
    /// Smaller increases are ignored.
    private static let riseNsMin: UInt64 = 500_000

    /// Since the last interval.
    private(set) var sampleCount = 0
    private var recent = LatencyWeights()
    /// Intervals with samples that count.
    private var intervals = 0
    private var baseline = LatencyWeights()
    /// Intervals that the usual level was learnt from, up to `memory`.
    private var learnt: Float = 0
    private var lowIntervals = 0

    /// Whether the baseline has enough intervals to outweigh noise and startup.
    var isSure: Bool { learnt >= Self.learntSure }

    /// The window during a probe, which has few intervals.
    private static let memoryListening: Float = 4

    private var memory: Float { isSure ? Self.memory : Self.memoryUnsure }

    mutating func note(ns: UInt64) {
        recent.add(ns: ns)
        sampleCount &+= 1
    }

    /// Ends an interval and judges it.
    ///
    /// The threshold is 1.5 times the baseline, so that the pacer reacts before the p99 doubles.
    ///
    /// - Parameter isListening: whether background work is paused to measure the baseline.
    mutating func judge(isQuiet: Bool, isListening: Bool = false) -> Verdict {
        defer {
            sampleCount = 0
            recent.scale(by: 1 - Self.decay)
        }
        guard sampleCount >= Self.samplesMin else { return .idle }
        intervals += 1
        let isKnown = learnt > 0
        let isDisturbed = exceedsBaseline(at: 0.99) || exceedsBaseline(at: 0.9)
        let isLow = isKnown && recent.ns(at: 0.5) < baseline.ns(at: 0.5) / 2
        lowIntervals = isLow ? lowIntervals + 1 : 0
        if lowIntervals >= Self.lowIntervalsMax {
            self = LatencyBaseline()
        } else if isQuiet || learnt == 0 {
            learnt = min(learnt + 1, Self.memory)
            let memory = isListening && !isSure ? Self.memoryListening : memory
            baseline.approach(recent, by: 1 / min(learnt, memory))
        } else if recent.ns(at: 0.9) < baseline.ns(at: 0.9) {
            baseline.approach(recent, by: 1 / memory)
        }
        // The first measurement counts as calm.
        guard isKnown else { return .calm }
        guard recent.total >= Self.samplesSure || intervals >= Self.intervalsSure else {
            return .unsure
        }
        return isDisturbed ? .disturbed : .calm
    }

    private func exceedsBaseline(at quantile: Float) -> Bool {
        let usualNs = baseline.ns(at: quantile)
        return recent.ns(at: quantile) > usualNs + max(usualNs / 2, Self.riseNsMin)
    }

    /// Discards the recent samples and keeps the baseline.
    mutating func forget() {
        recent = LatencyWeights()
        (sampleCount, intervals) = (0, 0)
    }
}

/// A weighted latency histogram.
private struct LatencyWeights: Sendable {
    /// Buckets a quarter of a power of two wide, from 1 µs to about a minute.
    private static let bucketsCount = 26 * 4

    private var weights = [Float](repeating: 0, count: bucketsCount)

    mutating func add(ns: UInt64) { weights[Self.bucket(ofNs: ns)] += 1 }

    mutating func scale(by factor: Float) {
        for index in weights.indices { weights[index] *= factor }
    }

    /// Interpolates towards `other`.
    mutating func approach(_ other: LatencyWeights, by part: Float) {
        for index in weights.indices {
            weights[index] += (other.weights[index] - weights[index]) * part
        }
    }

    var total: Float { weights.reduce(0, +) }

    /// The upper bound of the bucket that holds the quantile.
    func ns(at quantile: Float) -> UInt64 {
        var slower = total * (1 - quantile)
        for index in weights.indices.reversed() {
            slower -= weights[index]
            if slower < 0 { return Self.upperNs(of: index) }
        }
        return Self.upperNs(of: 0)
    }

    private static func bucket(ofNs ns: UInt64) -> Int {
        let us = ns / 1000
        guard us > 0 else { return 0 }
        let exponent = 63 - us.leadingZeroBitCount
        let quarter = exponent >= 2 ? Int(us >> UInt64(exponent - 2)) & 3 : 0
        return min(exponent * 4 + quarter, bucketsCount - 1)
    }

    private static func upperNs(of index: Int) -> UInt64 {
        let exponent = UInt64(index / 4)
        return ((1 << exponent) + (UInt64(index % 4) + 1) * (1 << exponent) / 4) * 1000
    }
}
