internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// What a seed draws before anything happens: the cluster, its clients, and what may go wrong.
struct Plan {
    /// Clocks are wrong by no more than this, in ms; within the drift that stamps may have, mostly.
    static let skewMsMax = 2000

    /// Bounds of what is under way that some runs reach.
    private static let boundTight = 4

    var options = Cluster.Options()
    var keyspaces: KeyspacePlan
    var sessions: Int
    var keysPerKind: Int
    /// Zipf's exponent, in tenths: 0 asks for all keys alike.
    var skewTenths: Int
    var steps: Int
    /// The longest time between two steps, in ms.
    var stepMsMax: Int
    /// The steps that a lull precedes: a few seconds without new faults. Topology changes and
    /// purges need that long, and later faults then meet them half done, or their results.
    var lulls: [Int] = []
    var faults: [Fault]
    /// One step in so many brings a fault.
    var faultOneIn: Int
    /// Whether the run goes on with a flush and changes of the members.
    var hasSecondPart: Bool
    /// Clients that send many commands at once; nil for none.
    var pipelines: PipelinePlan?
    /// Whether members come and go meanwhile.
    var movesPartitions = false
    /// What admins may want then; nil for the usual.
    var wishes: [Reshaping.Wish]?
    /// Whether an admin flushes right after each crash.
    var flushesAfterCrashes = false
    /// Whether a client scans and exports.
    var hasScans = false
    /// Whether there are clients of collections.
    var hasCollections = false
    /// Clients of transactions, scripts and blocking commands; nil for none.
    var workloads: SessionPlan?
    /// Steps before the first fault, in which `ordered` mode has to behave like one Redis.
    var healthySteps = 0
    /// The steps after those, in which one node at a time crashes.
    var crashSteps = 0
    /// Whether the first node, the arbiter of its keys, is unverified when the clients begin.
    var startsUnverified = false
    /// Whether a clock's error also escapes the cluster clock.
    var hidesSkew = false
    /// Whether the sessions' workloads are the only clients.
    var hasOnlySessions = false
    /// Whether the fault `stop` drains the node first, as it does unless `drain-timeout-ms` is 0.
    var drains = false
    /// What a run about agreement does besides; nil for one about data.
    var storm: StormPlan?
    /// Faults of a run about data that are aimed at the log; nil for none.
    var aimedFaults: StormPlan?
    /// Nil for a run in one region.
    var regions: RegionPlan?

    init(seed: UInt64, _ mistake: Mistake, forcesRegions: Bool = false, random: inout SeededRandom)
    {
        let emphasis = mistake.needs.intersection(.emphases)
        if RunKind(of: seed).isAboutLog, emphasis.isEmpty, !forcesRegions,
            !mistake.needs.contains(.regions)
        {
            self.init(stormOf: seed, mistake, random: &random)
        } else {
            self.init(dataOf: seed, mistake, random: &random)
        }
        if case .none = mistake {
            drawFeatures(&random)
        } else if !emphasis.isEmpty {
            emphasize(mistake, &random)
        } else if mistake.needs.contains(.sessions) {
            keepToSessions(&random)
            if let features = mistake.features { workloads?.features = features }
        } else {
            hasCollections = mistake.needs.contains(.collections)
            // Locks would hide many bugs that need concurrent writes.
            options.mode = .available
        }
        if mistake.needs.contains(.backlogs) { keepToBacklog(mistake.triggers) }
        if workloads?.features.contains(.backlogs) == true {
            (options.bounds.inlineCells, options.bounds.stepBytes) = (4, 64)
        }
        drawRegions(mistake, isForced: forcesRegions)
        drawConsumer(mistake)
        if hasCollections { options.featureLevel = .highest }
        pipelines?.usesSeveralKeys = options.mode == .available
    }

    private init(dataOf seed: UInt64, _ mistake: Mistake, random: inout SeededRandom) {
        func draw<Value>(_ values: [Value], _ random: inout SeededRandom) -> Value {
            values[Int.random(in: 0..<values.count, using: &random)]
        }
        options.seed = seed
        options.hasDetectors = true
        options.nodes = draw([1, 2, 3, 3, 3, 3, 4, 4, 5, 5, 6, 7, 8, 9], &random)
        options.n = draw([1, 2, 3, 3, 3, 3, 3, 4, 5], &random)
        options.zones = draw([0, 0, 2, 3], &random)
        options.partitions = draw([64, 64, 64, 128], &random)
        options.shards = draw([1, 1, 2, 3], &random)
        options.acknowledgesDurable = !random.oneIn(3)
        options.cacheBytesMax = draw([800, 16_000, 1 << 20], &random)
        options.contextActorsMax = draw([50, 50, 50, 50, 50, 5], &random)
        options.provide(mistake.needs)
        options.confirmsEpoch = true
        options.hintBytesMax = draw([1 << 20, 1 << 20, 1 << 20, 1500], &random)
        options.hintAgeMsMax = draw([60_000, 60_000, 60_000, 1000], &random)
        options.driftMsMax = draw([60_000, 60_000, 1000], &random)
        if random.oneIn(8) { options.inFlightMax = draw([Self.boundTight, 2], &random) }
        if random.oneIn(8) { options.parkedMax = draw([Self.boundTight, 2], &random) }
        options.waitMsMax = draw([0, 10, 20, 50], &random)
        options.weather = Weather()
        options.weather.messageMs = draw([0, 2, 10, 30], &random)
        options.weather.passMs = draw([0, 1, 5], &random)
        options.weather.loadMs = draw([0, 0, 5], &random)
        options.weather.syncMs = draw([0, 3, 30], &random)
        let replicas = min(options.n, options.nodes)
        let majority = replicas / 2 + 1
        let timeoutMs = draw([60, 100, 300], &random) as UInt32
        keyspaces = KeyspacePlan(seed: seed, replicas: replicas)
        var consistency: Consistency
        let kindOfQuorums = Int.random(in: 0..<6, using: &random)
        switch mistake.needs.kindOfQuorums ?? kindOfQuorums {
        case 0: consistency = Consistency(r: 1, w: 1, timeoutMs: timeoutMs)
        case 1: consistency = Consistency(r: 1, w: replicas, timeoutMs: timeoutMs)
        case 2, 3:
            consistency = Consistency(
                r: majority, w: majority, pr: majority, pw: majority, timeoutMs: timeoutMs)
        default: consistency = Consistency(r: majority, w: majority, timeoutMs: timeoutMs)
        }
        if consistency.r == majority, consistency.w == majority {
            // As servers have them: they follow the number of replicas.
            var words = Quorums()
            (words.r, words.w) = (.quorum, .quorum)
            consistency = consistency.replaced(by: words).among(replicas)
        }
        if mistake.needs.contains(.patience) { consistency.timeoutMs = 1200 }
        options.consistency = consistency
        sessions = Int.random(in: 2...8, using: &random)
        keysPerKind = Int.random(in: 1...6, using: &random)
        skewTenths = draw([0, 8, 10, 15], &random)
        steps = draw([150, 250, 250, 400], &random)
        stepMsMax = draw([5, 10, 20], &random)
        faults = Self.drawFaults(RunKind(of: seed), &random)
        let count = max(2, faults.count / 2)
        for trigger in mistake.triggers { faults += [Fault](repeating: trigger, count: count) }
        faultOneIn = draw([4, 8, 15, 40], &random)
        hasSecondPart = random.oneIn(4)
        options.valueSizeMax = draw([16 << 20, 1000, 4096], &random)
        if random.oneIn(8) { options.mailboxMax = draw([20, 100], &random) }
        drawBounds(&random)
        drawApart(seed)
        suit(RunKind(of: seed), &random)
        // An injected bug shows sooner in a run that has only what its kind and its needs ask for.
        if case .none = mistake { drawMix(seed) }
        if mistake.needs.contains(.focus) { focus(on: mistake.triggers, &random) }
        if mistake.needs.contains(.lull) { lulls = [steps / 2] }
        if mistake.needs.contains(.quickPurges) { options.purgeRestMs = 100 }
        if mistake.needs.contains(.longRun) { (steps, stepMsMax, faultOneIn) = (800, 20, 60) }
        if mistake.needs.contains(.pauses) {
            (wishes, keysPerKind, skewTenths) = ([.join, .pause, .pause], 12, 0)
        }
        if mistake.needs.contains(.missedFlushes) {
            (flushesAfterCrashes, steps) = (true, 400)
            (options.driftMsMax, options.weather.messageMs) = (1000, 30)
        }
        if mistake.needs.contains(.contests) { keepToContests() }
        if movesPartitions { drawMoves(seed, mistake.needs) }
    }

    /// How partitions are copied, and whether keyspaces have an n of their own. Drawn apart.
    private mutating func drawMoves(_ seed: UInt64, _ needs: Mistake.Needs) {
        var apart = SeededRandom(seed: seed &* 3)
        let bytes = [0, 1, 200, nil].randomElement(using: &apart) ?? nil
        options.bounds.streamBytes =
            needs.contains(.noSeeds) ? 0 : needs.contains(.seeds) ? 1 : bytes
        guard needs.contains(.tiers) || needs.isEmpty && apart.oneIn(4) else { return }
        let least = apart.oneIn(2) ? 2 : 1
        keyspaces.allowReplicas(
            least...max(least, min(options.nodes, options.n + 2)),
            isTight: needs.contains(.tightQuorums) || needs.isEmpty && seed % 3 == 0)
        hasSecondPart = false
    }

    private mutating func suit(_ kind: RunKind, _ random: inout SeededRandom) {
        hasScans = kind == .flushes || kind == .moves
        if kind == .moves {
            (movesPartitions, hasSecondPart) = (true, false)
            let waitsNs: [UInt64?] = [0, 0, 300_000_000, nil]
            options.control.settleNs = waitsNs[Int.random(in: waitsNs.indices, using: &random)]
        }
        if kind == .pipelines {
            pipelines = PipelinePlan(
                &random, valueSizeMax: options.valueSizeMax, siblingKeys: keysPerKind)
        }
    }

    /// See `Mistake.Needs.focus`.
    private mutating func focus(on triggers: [Fault], _ random: inout SeededRandom) {
        faults = triggers + triggers + faults.shuffled(using: &random).prefix(1)
        faultOneIn = min(faultOneIn, 15)
        (sessions, keysPerKind, hasSecondPart) = (8, min(keysPerKind, 2), false)
    }

    /// Nobody else does anything, and all that matters is how many contests there are.
    private mutating func keepToContests() {
        sessions = 0
        pipelines?.clients = 0
        steps *= 4
        hasSecondPart = false
    }

    private mutating func drawBounds(_ random: inout SeededRandom) {
        func draw(_ values: [Int], _ random: inout SeededRandom) -> Int {
            values[Int.random(in: 0..<values.count, using: &random)]
        }
        if random.oneIn(12) { options.bounds.writeBytes = draw([300, 2000], &random) }
        if random.oneIn(12) { options.bounds.parkedBytes = draw([20, 500], &random) }
        if random.oneIn(12) { options.bounds.lingering = draw([0, 3], &random) }
        if random.oneIn(12) { options.bounds.siblings = draw([2, 8], &random) }
        if random.oneIn(12) { options.bounds.tokenExceptions = draw([0, 3], &random) }
    }

    /// Bounds on passes, trees and collections, and rare faults, from a generator of their own.
    private mutating func drawApart(_ seed: UInt64) {
        var apart = SeededRandom(seed: ~seed)
        if apart.oneIn(6) {
            options.bounds.heavyWork = [1, 400, 3000].randomElement(using: &apart)
        }
        if apart.oneIn(6) { options.bounds.endings = [1, 3].randomElement(using: &apart) }
        if apart.oneIn(5) { faults.append(.isolationAfterRead) }
        if RunKind(of: seed) == .flushes, apart.oneIn(2) { faults.append(.flushAtReturn) }
        drawPurgeRest(&apart)
        // Who knows more of a key cannot be told, as after many writes.
        if apart.oneIn(2) { options.bounds.guessesWildly = true }
        if apart.oneIn(3) { options.bounds.refinesTrees = true }
        options.bounds.inlineCells = [1, 1, 2, 4, 32].randomElement(using: &apart)
        if options.bounds.inlineCells == 2 { options.bounds.loopBytes = 256 }
    }

    mutating func drawPurgeRest(_ random: inout SeededRandom) {
        if random.oneIn(2) {
            options.purgeRestMs = [600, 1500].randomElement(using: &random) ?? 600
        }
        // Longer than any message is on its way.
        if faults.contains(.stragglers) { options.purgeRestMs = max(options.purgeRestMs, 4000) }
    }

    /// The faults of a hunt for an injected bug; `drawMix` replaces them in other runs.
    private static func drawFaults(_ kind: RunKind, _ random: inout SeededRandom) -> [Fault] {
        let often = Int.random(in: 2...6, using: &random)
        let drawnApart = [
            Fault.isolationAfterRead, .flushAtReturn, .linkCut, .hungDisk, .catchingUp,
        ]
        var faults = Fault.allCases.filter { !drawnApart.contains($0) && random.oneIn(often) }
        // That is about votes and the log.
        faults.removeAll { $0 == .copiedDisks }
        if kind == .moves {
            let apart: [Fault] = [.flush, .blackoutAfterRead, .wipedNode, .diskPutBack]
            return faults.filter { !apart.contains($0) }
        }
        guard kind == .flushes else {
            return faults.filter { $0 != .flush && $0 != .blackoutAfterRead }
        }
        // Those that no other kind has.
        for fault in [Fault.blackoutAfterRead, .flush] where !faults.contains(fault) {
            faults.append(fault)
        }
        return faults.filter { $0 != .wipedNode }
    }

    /// Whether so little may be under way that requests must come one after the other to succeed.
    var isTight: Bool {
        min(options.inFlightMax, options.parkedMax) <= Self.boundTight
            || options.bounds.writeBytes != nil || options.bounds.parkedBytes != nil
            || options.mailboxMax < 1000
    }

    /// Whether there are transactions with intents, which a power loss must not tear.
    var hasDurableIntents: Bool {
        workloads?.modes.contains(.ordered) == true && options.acknowledgesDurable
            && options.featureLevel >= .intents
    }

    /// For people, in the order in which it matters.
    var text: String {
        let wal = options.acknowledgesDurable ? "always" : "relaxed"
        let names = (faults.map(\.name) + ((storm ?? aimedFaults)?.faults.map(\.name) ?? []))
            .joined(separator: ", ")
        if storm != nil {
            return "agreement: nodes \(options.nodes), zones \(options.zones), "
                + "voters \(options.voters)\(options.startsFormed ? " and more" : ""); "
                + "faults: \(names)"
        }
        let mode = options.featureLevel >= .orderedMode ? ", " + options.mode.rawValue : ""
        return "nodes \(options.nodes), n \(options.n), zones \(options.zones), "
            + "Q \(options.partitions), shards \(options.shards), wal-sync \(wal), "
            + "r \(options.consistency.r), w \(options.consistency.w), "
            + "pr \(options.consistency.pr), pw \(options.consistency.pw), "
            + "keyspaces \(keyspaces.text), actors \(options.contextActorsMax), "
            + "sessions \(sessions), pipelines \(pipelines?.clients ?? 0)"
            + "\(hasCollections ? ", collections" : "")"
            + (workloads.map {
                ", workloads \($0.features.map(\.rawValue)) \($0.modes.map(\.rawValue))"
            } ?? "")
            + ", level \(options.featureLevel)\(mode); faults: \(names)" + regionsText
    }
}
