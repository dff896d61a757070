internal import MartletEssentials

/// Limits a shard's background work so that it does not raise clients' p99.
///
/// Background work asks for a grant and reports what it spent. The shard reports what clients wait
/// for: its own commands, its passes, and the requests of other nodes. So both the sender and the
/// receiver of background work yield, wherever the clients are connected.
///
/// The rate follows AIMD with slow start (Chiu and Jain, 1989; RFC 5681), with the p99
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
        /// The same two for streams, which run off the loop and restore redundancy.
        public var streamRateMax: Int
        public var streamRateMin: Int

        public init(
            rateMax: Int = 64 << 20, rateMin: Int = 1 << 20, streamRateMax: Int? = nil,
            streamRateMin: Int? = nil
        ) {
            self.streamRateMax = streamRateMax ?? rateMax
            self.streamRateMin = streamRateMin ?? rateMin
            self.rateMax = rateMax
            self.rateMin = rateMin
        }
    }

    /// A record's fixed cost in bytes: about 5 µs per record against 10 ns per byte.
    static let recordCost = 512
    /// The same for one that is read and written together with its neighbours.
    public static let bulkRecordCost = 128

    /// The rate is adjusted after an interval with enough samples, or after the maximum.
    private static let intervalNs: UInt64 = 100_000_000
    private static let intervalNsMax: UInt64 = 1_000_000_000
    private static let samplesWanted = 64
    /// A calm interval adds 1/32 of the level, at least `levelStep`: a halving is undone in two
    /// seconds, and full speed takes ten. Slow start is four times as steep.
    private static let levelMax = 1024
    private static let levelStart = 32
    private static let levelStep = 4
    /// A burst is 2 ms of the rate, since timers have 1 ms resolution. Under load `burstMax`, plus
    /// half for arrears, bounds how long clients wait in one pass. It follows the CPU time that
    /// bursts take on this machine, so that a pass spends less than 0.5 ms.
    private static let burstsPerSecond = 500
    private static let burstSizes = (2 << 10)...(32 << 10)
    private static let burstNsMax: UInt64 = 250_000
    private static let pauseNsMin: UInt64 = 1_000_000
    /// The time between baseline probes; much shorter while the baseline is uncertain.
    private static let probePeriodNs: UInt64 = 60_000_000_000
    private static let probeIntervals = 8
    /// Up to 20 ms of the minimum rate is made up later, at 1.5 times the speed, since timers fire
    /// late on a busy machine.
    private static let arrearsPerSecond = 50
    private static let leaseNs: UInt64 = 1_000_000_000
    /// How much unused time streams make up for: about a chunk's way through both nodes.
    private static let streamArrearsNs: UInt64 = 100_000_000

    public var settings: Settings
    private var level = Self.levelStart
    /// The slow-start level. It has no effect above `level`.
    private var ramp = Self.levelStart
    private var commands = LatencyBaseline()
    private var passes = LatencyBaseline()
    private var transits = LatencyBaseline()
    private var intervalStartNs: UInt64 = 0
    private var spentInInterval = 0
    /// Negative after a record larger than the grant.
    private var balance = 0
    private var balanceNs: UInt64 = 0
    /// The current pass and what it has spent.
    private var passNs: UInt64 = 0
    private var spentInPass = 0
    /// Spent since `noteBackground`.
    private var unreported = 0
    private var burstMax = Self.burstSizes.upperBound
    /// Client requests from peers in this interval.
    private var peerRequests = 0
    private var probeIntervalsLeft = 0
    /// When there was last almost no background work.
    private var lastQuietNs: UInt64 = 0
    /// Whether the last interval had no client load, local or from peers.
    private(set) var isIdle = false
    /// Until then another thread may be working at `rate`.
    private var leasedUntilNs: UInt64 = 0
    /// When all that was streamed is paid for.
    private(set) var streamDueNs: UInt64 = 0

    public init(_ settings: Settings = Settings()) { self.settings = settings }

    /// The allowed fraction of full speed.
    public var share: Double { Double(level) / Double(Self.levelMax) }

    /// Bytes a second that may be spent now.
    public var rate: Int {
        guard probeIntervalsLeft == 0 else { return settings.rateMin }
        return max(settings.rateMin, settings.rateMax / Self.levelMax * min(level, ramp))
    }

    private var levelMin: Int { level(of: settings.rateMin) }

    private func level(of rate: Int) -> Int {
        min(Self.levelMax, rate / max(1, settings.rateMax / Self.levelMax))
    }

    // MARK: What the shard reports

    /// A client's command was answered `serviceNs` after it came.
    public mutating func noteForeground(serviceNs: UInt64) { commands.note(ns: serviceNs) }

    /// A peer has sent a request on behalf of a client.
    public mutating func notePeerRequest() { peerRequests &+= 1 }

    /// See `TransitDelay`.
    public mutating func noteTransit(delayNs: UInt64) { transits.note(ns: delayNs) }

    /// A pass's duration is how long clients' and peers' requests have waited.
    public mutating func notePass(ns: UInt64) { passes.note(ns: ns) }

    /// The CPU time that a pass has spent on timers and background work.
    public mutating func noteBackground(ns: UInt64) {
        let spent = exchange(&unreported, with: 0)
        guard !isIdle, spent >= burstMax / 2 else { return }
        let wanted = ns > Self.burstNsMax ? burstMax * 3 / 4 : burstMax + burstMax / 64
        burstMax = min(max(wanted, Self.burstSizes.lowerBound), Self.burstSizes.upperBound)
    }

    /// Adjusts the rate at the end of an interval. Call it every few ms.
    public mutating func tick(nowNs: UInt64) {
        guard intervalStartNs > 0 else { return intervalStartNs = nowNs }
        let elapsedNs = nowNs - min(nowNs, intervalStartNs)
        guard elapsedNs >= Self.intervalNs else { return }
        let isSampled = max(commands.sampleCount, passes.sampleCount) >= Self.samplesWanted
        guard isSampled || elapsedNs >= Self.intervalNsMax else { return }
        let floor = Int(clamping: elapsedNs / 1000) * settings.rateMin / 1_000_000
        let granted = Int(clamping: elapsedNs / 1000) * rate / 1_000_000
        let spent = max(spentInInterval, intervalStartNs < leasedUntilNs ? granted : 0)
        let isQuiet = spent <= floor + floor / 4
        // Always judge all, since each learns its own baseline. The first half of a probe still
        // has earlier work in flight.
        let isListening = probeIntervalsLeft > 0 && probeIntervalsLeft <= Self.probeIntervals / 2
        let own = commands.judge(isQuiet: isQuiet, isListening: isListening)
        let pass = passes.judge(isQuiet: isQuiet, isListening: isListening)
        let transit = transits.judge(isQuiet: isQuiet, isListening: isListening)
        let wasIdle = isIdle
        isIdle = own == .idle && peerRequests < LatencyBaseline.samplesMin
        (intervalStartNs, spentInInterval, peerRequests) = (nowNs, 0, 0)
        let isSure = own == .idle ? transits.isSure : commands.isSure
        guard !probesBaseline(isQuiet: isQuiet, isSure: isSure, nowNs) else { return }
        guard !isIdle else { return (level, ramp) = (Self.levelMax, Self.levelMax) }
        // Commands show the whole delay, so the transit time matters only where there are none.
        switch (own == .idle ? transit : own, pass) {
        case (.disturbed, _), (_, .disturbed): slowDown()
        case (.unsure, _): break
        case (.calm, _), (.idle, _): speedUp(by: level / 32, ramp / 8)
        }
        // A rate that is not used is not known to be harmless, and halving it would change nothing
        // (RFC 7661). A large record uses the rate until it is paid for.
        let isInDebt = balance < 0 && nextGrantNs(nowNs: balanceNs) > nowNs
        let used = wasIdle ? 0 : max(spent, isInDebt ? granted : 0)
        let usedRate = used * 1000 / Int(clamping: elapsedNs / 1_000_000)
        ramp = min(ramp, max(level(of: usedRate + usedRate / 2), Self.levelStart, levelMin))
    }

    /// Whether background work is paused to measure the baseline.
    private mutating func probesBaseline(isQuiet: Bool, isSure: Bool, _ nowNs: UInt64) -> Bool {
        if isQuiet || isIdle { lastQuietNs = nowNs }
        if probeIntervalsLeft > 0 {
            probeIntervalsLeft = isIdle ? 0 : probeIntervalsLeft - 1
            return probeIntervalsLeft > 0
        }
        let pauseNs = isSure ? Self.probePeriodNs : Self.probePeriodNs / 30
        guard lastQuietNs == 0 || nowNs - lastQuietNs > pauseNs else { return false }
        probeIntervalsLeft = Self.probeIntervals
        lastQuietNs = nowNs
        forgetSamples()
        return true
    }

    private mutating func speedUp(by step: Int, _ rampStep: Int) {
        level = min(Self.levelMax, level + max(step, Self.levelStep))
        ramp = min(Self.levelMax, ramp + max(rampStep, Self.levelStep))
    }

    private mutating func slowDown() {
        // A level below the minimum rate would only delay recovery.
        level = max(min(level, ramp) / 2, levelMin)
        forgetSamples()
    }

    /// They say nothing about a new rate.
    private mutating func forgetSamples() {
        commands.forget()
        passes.forget()
        transits.forget()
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
        return max(0, min(balance, limit - spentInPass))
    }

    /// The rate for a thread that paces itself, such as a backup's. For a second it counts as
    /// spent, so that the delay which it causes does not become the baseline.
    public mutating func leaseRate(nowNs: UInt64) -> Int {
        leasedUntilNs = nowNs + Self.leaseNs
        return rate
    }

    private func burst(of rate: Int) -> Int {
        let burst = rate / Self.burstsPerSecond
        // The minimum rate takes precedence over `burstMax`.
        let leastBurst = settings.rateMin / Self.burstsPerSecond
        return isIdle ? burst : min(burst, max(burstMax, leastBurst))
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
        unreported &+= bytes
        spentInInterval += bytes
    }

    /// Streams have a budget of their own, beside that of `grant`.
    mutating func noteStreamed(bytes: Int, nowNs: UInt64) {
        streamDueNs = max(streamDueNs, nowNs - min(nowNs, Self.streamArrearsNs))
        streamDueNs += UInt64(bytes) * 1_000_000_000 / UInt64(max(1, streamRate))
        spentInInterval += bytes
    }

    /// Streams delay no pass, so an idle shard runs them at full speed at once.
    var streamRate: Int { isIdle ? settings.streamRateMax : max(rate, settings.streamRateMin) }

    /// The size of a streamed chunk: about 30 ms of the rate, or 5 ms beside clients.
    var chunkBytes: Int {
        isIdle
            ? min(max(streamRate / 32, 4 << 10), 1 << 20)
            : min(max(streamRate / 200, 4 << 10), 256 << 10)
    }

    /// Stretches a pause of unmetered work according to the level, at most sixteenfold.
    public func lengthened(pauseMs: UInt64) -> UInt64 {
        pauseMs * UInt64(Self.levelMax) / UInt64(max(level, Self.levelMax / 16))
    }
}
