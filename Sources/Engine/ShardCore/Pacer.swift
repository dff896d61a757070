/// Says how much background work a shard may do, so that clients' p99 stays what it is.
///
/// Background work (delivering and taking in hints, sweeping, counting, streams) asks for a grant
/// and says what it has spent; the shard reports how long foreground work took. The rate is found
/// the way TCP shares a network (Chiu and Jain, 1989; slow start as in RFC 5681), with the
/// foreground's p99 in the place of lost packets, as Dynamo's admission controller has it (section
/// 6.5): full speed when nobody is there to be disturbed, half of it whenever the p99 is well above
/// its quiet level, a little more in each interval that is calm. Work that begins again begins
/// slowly: what the shard bears is only known of what it has borne lately.
///
/// What is quiet can only be heard while little is done. So work that goes on for long pauses now
/// and then, down to the least rate, as BBR drains a network's queues to learn its delay (Cardwell
/// et al., 2016). A node that has just started knows nothing yet, and begins with that.
///
/// Invariant: the rate never falls below `rateMin`, so that healing ends, however busy the
/// foreground is.
/// Confined to its shard.
public struct Pacer: Sendable {
    /// In bytes a second; small records count as `recordCost` bytes.
    public struct Settings: Sendable {
        /// With nobody to disturb.
        public var rateMax: Int
        /// Whatever the foreground does.
        public var rateMin: Int

        public init(rateMax: Int = 64 << 20, rateMin: Int = 1 << 20) {
            self.rateMax = rateMax
            self.rateMin = rateMin
        }
    }

    /// What handling a record costs besides its bytes, in bytes that cost the same: some 5 µs a
    /// record, and 10 ns a byte for copying, checking and writing it. A hint of 150 bytes, with its
    /// share of flushes and compactions, was measured at 8 µs where it is taken in, and at 3 µs
    /// with those who keep it.
    public static let recordCost = 512
    /// See `noteCompared`: it makes a search some four times as slow.
    private static let comparisonCost = 5 * recordCost

    /// See `noteMoved`: the same.
    private static let movingCost = 4 * recordCost

    /// How often the rate is judged, when there are samples enough; at the latest after ten times
    /// that.
    private static let intervalNs: UInt64 = 100_000_000
    private static let intervalNsMax: UInt64 = 1_000_000_000
    /// Fewer in an interval are waited for.
    private static let samplesWanted = 64
    /// Levels: full speed, and where it begins. A calm interval adds a thirty-second of the level,
    /// and at least `levelStep`: what half of it was too much for is tried again after two seconds,
    /// and full speed takes ten. The ramp of work that begins again is four times as steep.
    private static let levelMax = 1024
    private static let levelStart = 64
    private static let levelStep = 4
    /// What may be spent at once: so much of a second's rate, since timers do not go finer than
    /// 1 ms. With clients there, no more than `burstMax`, some 50 small records or half a
    /// millisecond: it is the longest that they wait behind background work of one pass, but for
    /// the half more that arrears allow.
    private static let burstsPerSecond = 500
    private static let burstMax = 32 << 10
    private static let pauseNsMin: UInt64 = 1_000_000
    /// How long work may go on before it pauses to listen: much less while little is known.
    private static let listenNs: UInt64 = 60_000_000_000
    private static let listeningIntervals = 8
    /// Of the least rate, as much is made up for later, half as fast again: on a busy machine a
    /// loop comes back to background work later than its timer says. A fiftieth of a second is
    /// longer than most waits for a processor.
    private static let arrearsPerSecond = 50

    public var settings: Settings
    private var level = Self.levelStart
    /// What work has come to since it began; no limit once above `level`.
    private var ramp = Self.levelStart
    private var commands = QuietLevel()
    private var passes = QuietLevel()
    private var intervalStartNs: UInt64 = 0
    private var spentInInterval = 0
    /// What may be spent now; below zero after a record that was larger than the grant.
    private var balance = 0
    private var balanceNs: UInt64 = 0
    /// What was spent in the pass of this time.
    private var passNs: UInt64 = 0
    private var spentInPass = 0
    /// Whether more was to be done in this interval than was granted.
    private var isHungry = false
    /// What peers have asked for on behalf of their clients since the last interval.
    private var peerRequests = 0
    /// Intervals that are left of a pause to hear what is quiet.
    private var listening = 0
    /// When there was next to no background work for the last time.
    private var lastQuietNs: UInt64 = 0
    /// Whether there was nobody to disturb in the last interval, here or at a peer.
    private var isAlone = false
    /// Whether there were too few commands to go by.
    private var isDeaf = false

    public init(_ settings: Settings = Settings()) { self.settings = settings }

    /// The part of full speed that background work is held to, from 0 to 1.
    public var share: Double { Double(level) / Double(Self.levelMax) }

    /// Bytes a second that may be spent now.
    public var rate: Int {
        guard listening == 0 else { return settings.rateMin }
        return max(settings.rateMin, settings.rateMax / Self.levelMax * min(level, ramp))
    }

    private var levelMin: Int {
        min(Self.levelMax, settings.rateMin / max(1, settings.rateMax / Self.levelMax))
    }

    // MARK: What the shard reports

    /// A client's command was answered `serviceNs` after it came.
    public mutating func noteForeground(serviceNs: UInt64) { commands.note(ns: serviceNs) }

    /// A peer wants something on behalf of a client of its own.
    public mutating func notePeerRequest() { peerRequests &+= 1 }

    /// A pass of the loop took so long: what came meanwhile has waited, clients' and peers' alike.
    public mutating func notePass(ns: UInt64) { passes.note(ns: ns) }

    /// Judges an interval when one is over. To be called every few ms.
    public mutating func tick(nowNs: UInt64) {
        guard intervalStartNs > 0 else { return intervalStartNs = nowNs }
        let elapsedNs = nowNs - min(nowNs, intervalStartNs)
        guard elapsedNs >= Self.intervalNs else { return }
        let isSampled = max(commands.sampleCount, passes.sampleCount) >= Self.samplesWanted
        guard isSampled || elapsedNs >= Self.intervalNsMax else { return }
        let floor = Int(clamping: elapsedNs / 1000) * settings.rateMin / 1_000_000
        let isQuiet = spentInInterval <= floor + floor / 4
        let granted = Int(clamping: elapsedNs / 1000) * rate / 1_000_000
        let isHeldBack = isHungry || spentInInterval >= granted - granted / 4
        isHungry = false
        // Both, always: each learns its own quiet level.
        // At first there is still what was begun before.
        let isListening = listening > 0 && listening <= Self.listeningIntervals / 2
        let verdicts = (
            commands.judge(isQuiet: isQuiet, isListening: isListening),
            passes.judge(isQuiet: isQuiet, isListening: isListening)
        )
        intervalStartNs = nowNs
        spentInInterval = 0
        isDeaf = verdicts.0 == .idle
        isAlone = isDeaf && peerRequests < QuietLevel.samplesMin
        peerRequests = 0
        guard !listens(isQuiet: isQuiet, isAlone: verdicts.0 == .idle, nowNs) else { return }
        switch verdicts {
        case (.disturbed, _): slowDown()
        // Passes that are long by background work alone keep nobody waiting.
        case (_, .disturbed) where !isAlone: slowDown()
        case (.idle, _): speedUp(by: level, ramp)
        case (.unsure, _): break
        case (.calm, _): speedUp(by: level / 32, ramp / 8)
        }
        // Who is held to the least rate does no more than that, and would for ever, with nobody to
        // disturb.
        if isQuiet, !isHeldBack || !isAlone { ramp = Self.levelStart }
    }

    /// Whether background work pauses, to hear how fast commands are without it.
    private mutating func listens(isQuiet: Bool, isAlone: Bool, _ nowNs: UInt64) -> Bool {
        if isQuiet || isAlone { lastQuietNs = nowNs }
        if listening > 0 {
            listening = isAlone ? 0 : listening - 1
            return listening > 0
        }
        let pauseNs = commands.isSure ? Self.listenNs : Self.listenNs / 30
        guard lastQuietNs == 0 || nowNs - lastQuietNs > pauseNs else { return false }
        listening = Self.listeningIntervals
        lastQuietNs = nowNs
        commands.forget()
        passes.forget()
        return true
    }

    private mutating func speedUp(by step: Int, _ rampStep: Int) {
        level = min(Self.levelMax, level + max(step, Self.levelStep))
        ramp = min(Self.levelMax, ramp + max(rampStep, Self.levelStep))
    }

    /// What was measured so far says nothing about the new rate, and is forgotten.
    private mutating func slowDown() {
        // Below the least the level would mean nothing, and take long to come back from.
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
        // A pause longer than a second saves no more up than one.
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
        if grant == 0 { isHungry = true }
        return grant
    }

    private func burst(of rate: Int) -> Int {
        let burst = rate / Self.burstsPerSecond
        // The least is kept up whatever it takes.
        let leastBurst = settings.rateMin / Self.burstsPerSecond
        return isAlone ? burst : min(burst, max(Self.burstMax, leastBurst))
    }

    /// When there will be a grant, if there is none now; not before a timer could tell.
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

    /// So many keys were compared, and had not to be sent. Beside clients that is charged for: the
    /// least rate is made for hints and for empty replicas, which cannot wait. A search for what a
    /// replica has missed can, and at that rate it doubles clients' p99.
    mutating func noteCompared(keys: Int) {
        if !isAlone { spend(max(0, keys) * Self.comparisonCost) }
    }

    /// So many records were sent one by one, to fill a replica beside which all others are there.
    /// That can wait as well.
    mutating func noteMoved(records: Int) {
        if !isAlone { spend(records * Self.movingCost) }
    }

    /// So many records go past the loop, in bulk, to fill a replica or as one. With nobody to
    /// disturb that is at full speed from the start, since it keeps no pass waiting.
    mutating func noteStreamed(bytes: Int, records: Int) {
        let cost = isAlone ? bytes : bytes + records * Self.recordCost
        spend(cost * rate / max(1, streamRate))
    }

    /// Passes tell nothing of what streams take from processors and disks. So where all clients are
    /// at other nodes, whose p99 is not known here, they go at the least rate.
    private var streamRate: Int { isAlone ? settings.rateMax : isDeaf ? settings.rateMin : rate }

    /// Bytes of such records that are sent at once: what some 30 ms allow.
    var chunkBytes: Int {
        min(max(streamRate / (isAlone ? 32 : 128), 4 << 10), 512 << 10)
    }

    /// A pause of work that is not paid by the byte, lengthened as the level demands: at most
    /// sixteenfold.
    public func lengthened(pauseMs: UInt64) -> UInt64 {
        pauseMs * UInt64(Self.levelMax) / UInt64(max(level, Self.levelMax / 16))
    }
}
