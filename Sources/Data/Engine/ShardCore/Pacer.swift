/// Limits a shard's background work so that it does not raise clients' p99.
///
/// Background work asks for a grant and reports what it spent; the shard reports foreground
/// latencies. The rate follows AIMD with slow start (Chiu and Jain, 1989; RFC 5681), with the p99
/// as the congestion signal (Dynamo, section 6.5): full speed when idle, halved when the p99 is
/// well above its baseline, raised a little in each calm interval. Resumed work starts slowly.
///
/// The baseline can only be measured under little background work, so the rate periodically drops
/// to the minimum, as in BBR (Cardwell et al., 2016). A node starts with such a probe.
///
/// Invariant: the rate never falls below `rateMin`, so repairs finish under any load.
public struct Pacer: Sendable {
    /// In bytes a second; small records count as `recordCost` bytes.
    public struct Settings: Sendable {
        /// The rate when the shard is idle.
        public var rateMax: Int
        /// The rate guaranteed under load.
        public var rateMin: Int
        /// Replaces `rateMax` for the streams of an idle shard, which run off the loop.
        public var streamRateMax: Int

        public init(rateMax: Int = 64 << 20, rateMin: Int = 1 << 20, streamRateMax: Int? = nil) {
            self.streamRateMax = streamRateMax ?? rateMax
            self.rateMax = rateMax
            self.rateMin = rateMin
        }
    }

    /// A record's fixed cost in bytes: about 5 µs per record against 10 ns per byte. A 150-byte
    /// hint was measured at 8 µs on its target, with flushes and compactions, and 3 µs on its
    /// holder.
    public static let recordCost = 512
    /// Slows comparisons about fourfold under load.
    private static let comparisonCost = 5 * recordCost

    /// Slows key-by-key moves about as much.
    private static let movingCost = 4 * recordCost

    /// The rate is adjusted after an interval with enough samples, or after the maximum.
    private static let intervalNs: UInt64 = 100_000_000
    private static let intervalNsMax: UInt64 = 1_000_000_000
    private static let samplesWanted = 64
    /// A calm interval adds 1/32 of the level, at least `levelStep`: a halving is undone in two
    /// seconds, and full speed takes ten. Slow start is four times as steep.
    private static let levelMax = 1024
    private static let levelStart = 64
    private static let levelStep = 4
    /// A burst is 2 ms of the rate, since timers have 1 ms resolution. Under load `burstMax` (about
    /// 0.5 ms), plus half for arrears, bounds how long clients wait in one pass.
    private static let burstsPerSecond = 500
    private static let burstMax = 32 << 10
    private static let pauseNsMin: UInt64 = 1_000_000
    /// The time between baseline probes; much shorter while the baseline is uncertain.
    private static let probePeriodNs: UInt64 = 60_000_000_000
    private static let probeIntervals = 8
    /// Up to 20 ms of the minimum rate is made up later, at 1.5 times the speed, since timers fire
    /// late on a busy machine.
    private static let arrearsPerSecond = 50

    public var settings: Settings
    private var level = Self.levelStart
    /// The slow-start level. It has no effect above `level`.
    private var ramp = Self.levelStart
    private var commands = LatencyBaseline()
    private var passes = LatencyBaseline()
    private var intervalStartNs: UInt64 = 0
    private var spentInInterval = 0
    /// Negative after a record larger than the grant.
    private var balance = 0
    private var balanceNs: UInt64 = 0
    /// The current pass and what it has spent.
    private var passNs: UInt64 = 0
    private var spentInPass = 0
    /// Whether a grant was denied in this interval.
    private var wasThrottled = false
    /// Client requests from peers in this interval.
    private var peerRequests = 0
    private var probeIntervalsLeft = 0
    /// When there was last almost no background work.
    private var lastQuietNs: UInt64 = 0
    /// Whether the last interval had no client load, local or from peers.
    private var isIdle = false
    /// Whether it had too few local commands to judge by.
    private var hasFewCommands = false

    public init(_ settings: Settings = Settings()) { self.settings = settings }

    /// The allowed fraction of full speed.
    public var share: Double { Double(level) / Double(Self.levelMax) }

    /// Bytes a second that may be spent now.
    public var rate: Int {
        guard probeIntervalsLeft == 0 else { return settings.rateMin }
        return max(settings.rateMin, settings.rateMax / Self.levelMax * min(level, ramp))
    }

    private var levelMin: Int {
        min(Self.levelMax, settings.rateMin / max(1, settings.rateMax / Self.levelMax))
    }

    // MARK: What the shard reports

    /// A client's command was answered `serviceNs` after it came.
    public mutating func noteForeground(serviceNs: UInt64) { commands.note(ns: serviceNs) }

    /// A peer has sent a request on behalf of a client.
    public mutating func notePeerRequest() { peerRequests &+= 1 }

    /// A pass's duration is how long clients' and peers' requests have waited.
    public mutating func notePass(ns: UInt64) { passes.note(ns: ns) }

    /// Adjusts the rate at the end of an interval. Call it every few ms.
    public mutating func tick(nowNs: UInt64) {
        guard intervalStartNs > 0 else { return intervalStartNs = nowNs }
        let elapsedNs = nowNs - min(nowNs, intervalStartNs)
        guard elapsedNs >= Self.intervalNs else { return }
        let isSampled = max(commands.sampleCount, passes.sampleCount) >= Self.samplesWanted
        guard isSampled || elapsedNs >= Self.intervalNsMax else { return }
        let floor = Int(clamping: elapsedNs / 1000) * settings.rateMin / 1_000_000
        let isQuiet = spentInInterval <= floor + floor / 4
        let granted = Int(clamping: elapsedNs / 1000) * rate / 1_000_000
        let isHeldBack = wasThrottled || spentInInterval >= granted - granted / 4
        wasThrottled = false
        // Always judge both, since each learns its own baseline. The first half of a probe still
        // has earlier work in flight.
        let isListening = probeIntervalsLeft > 0 && probeIntervalsLeft <= Self.probeIntervals / 2
        let verdicts = (
            commands.judge(isQuiet: isQuiet, isListening: isListening),
            passes.judge(isQuiet: isQuiet, isListening: isListening)
        )
        intervalStartNs = nowNs
        spentInInterval = 0
        hasFewCommands = verdicts.0 == .idle
        isIdle = hasFewCommands && peerRequests < LatencyBaseline.samplesMin
        peerRequests = 0
        guard !probesBaseline(isQuiet: isQuiet, isIdle: verdicts.0 == .idle, nowNs) else { return }
        switch verdicts {
        case (.disturbed, _): slowDown()
        // Long passes delay nobody on an idle shard.
        case (_, .disturbed) where !isIdle: slowDown()
        case (.idle, _): speedUp(by: level, ramp)
        case (.unsure, _): break
        case (.calm, _): speedUp(by: level / 32, ramp / 8)
        }
        // Work throttled to the minimum rate looks quiet, and would never speed up when idle.
        if isQuiet, !isHeldBack || !isIdle { ramp = Self.levelStart }
    }

    /// Whether background work is paused to measure the baseline.
    private mutating func probesBaseline(isQuiet: Bool, isIdle: Bool, _ nowNs: UInt64) -> Bool {
        if isQuiet || isIdle { lastQuietNs = nowNs }
        if probeIntervalsLeft > 0 {
            probeIntervalsLeft = isIdle ? 0 : probeIntervalsLeft - 1
            return probeIntervalsLeft > 0
        }
        let pauseNs = commands.isSure ? Self.probePeriodNs : Self.probePeriodNs / 30
        guard lastQuietNs == 0 || nowNs - lastQuietNs > pauseNs else { return false }
        probeIntervalsLeft = Self.probeIntervals
        lastQuietNs = nowNs
        commands.forget()
        passes.forget()
        return true
    }

    private mutating func speedUp(by step: Int, _ rampStep: Int) {
        level = min(Self.levelMax, level + max(step, Self.levelStep))
        ramp = min(Self.levelMax, ramp + max(rampStep, Self.levelStep))
    }

    /// Discards the samples, which say nothing about the new rate.
    private mutating func slowDown() {
        // A level below the minimum rate would only delay recovery.
        level = max(min(level, ramp) / 2, levelMin)
        commands.forget()
        passes.forget()
    }

    // MARK: What background work asks

    /// Bytes that background work may spend now; none until the last record is paid for.
    ///
    /// - Parameter nowNs: the same throughout a pass of the loop.
    public mutating func grant(nowNs: UInt64) -> Int {
        let rate = rate
        let burst = max(burst(of: rate), Self.recordCost)
        let elapsedNs = nowNs - min(nowNs, balanceNs)
        // Credit accrues for at most a second.
        let elapsedUs = Int(min(elapsedNs, 1_000_000_000) / 1000)
        let earned = rate * elapsedUs / 1_000_000
        if earned > 0 || balanceNs == 0 {
            let arrears = settings.rateMin / Self.arrearsPerSecond
            balance = min(balance + earned, max(burst, arrears))
            balanceNs = nowNs
        }
        if nowNs != passNs { (passNs, spentInPass) = (nowNs, 0) }
        let limit = balance > burst ? burst + burst / 2 : burst
        let grant = max(0, min(balance, limit - spentInPass))
        if grant == 0 { wasThrottled = true }
        return grant
    }

    private func burst(of rate: Int) -> Int {
        let burst = rate / Self.burstsPerSecond
        // The minimum rate takes precedence over `burstMax`.
        let leastBurst = settings.rateMin / Self.burstsPerSecond
        return isIdle ? burst : min(burst, max(Self.burstMax, leastBurst))
    }

    /// When the next grant is available, at least a timer's resolution from now.
    public func nextGrantNs(nowNs: UInt64) -> UInt64 {
        let lacking = UInt64(max(1, 1 - balance))
        return nowNs + max(Self.pauseNsMin, lacking * 1_000_000_000 / UInt64(max(rate, 1)))
    }

    /// Background work has spent `bytes`, its records' cost included. One record may exceed the
    /// grant.
    public mutating func spend(_ bytes: Int) {
        balance -= bytes
        spentInPass += bytes
        spentInInterval += bytes
    }

    /// Charges for keys compared but not sent, under load only. The minimum rate is meant for
    /// urgent work (hints, empty replicas); anti-entropy at that rate doubles clients' p99.
    mutating func noteCompared(keys: Int) {
        if !isIdle { spend(max(0, keys) * Self.comparisonCost) }
    }

    /// Charges for records moved key by key while all other replicas exist, which is not urgent.
    mutating func noteMoved(records: Int) {
        if !isIdle { spend(records * Self.movingCost) }
    }

    /// Charges for records streamed off the loop. They delay no pass, so an idle shard streams at
    /// full speed at once.
    mutating func noteStreamed(bytes: Int, records: Int) {
        let cost = isIdle ? bytes : bytes + records * Self.recordCost
        spend(cost * rate / max(1, streamRate))
    }

    /// Pass times do not show a stream's CPU and disk use. If all clients are at other nodes, their
    /// p99 is unknown, so streams run at the minimum rate.
    private var streamRate: Int {
        isIdle ? settings.streamRateMax : hasFewCommands ? settings.rateMin : rate
    }

    /// The size of a streamed chunk: about 30 ms of the rate.
    var chunkBytes: Int {
        min(max(streamRate / (isIdle ? 32 : 128), 4 << 10), 512 << 10)
    }

    /// Whether a chunk may be an SST file of this size: on an idle shard, if the rate allows eight
    /// a second.
    func allowsFile(of bytes: Int) -> Bool { isIdle && bytes <= settings.streamRateMax / 8 }

    /// Stretches a pause of unmetered work according to the level, at most sixteenfold.
    public func lengthened(pauseMs: UInt64) -> UInt64 {
        pauseMs * UInt64(Self.levelMax) / UInt64(max(level, Self.levelMax / 16))
    }
}
