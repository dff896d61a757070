internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement

/// What a seed draws before anything happens: the cluster, its clients, and what may go wrong.
struct Plan {
    /// Clocks are wrong by no more than this, in ms; within the drift that stamps may have, mostly.
    static let skewMsMax = 2000
    /// The longest `Fault.burstAfterCut`: enough for its two sides to declare each other dead.
    static let holdMsMax = 6000

    /// Bounds of what is under way that some runs reach.
    private static let boundTight = 4

    let spec: RunSpec
    /// Where the run continues drawing.
    var random = SeededRandom(seed: 0)
    var options = Cluster.Options()
    var keyspaces: KeyspacePlan
    var stringClients: Int
    var keysPerKind: Int
    /// A key's number is the lowest of so many draws and one more.
    var keySkew: Int
    var steps: Int
    /// The longest time between two steps, in ms.
    var stepMsMax: Int
    /// The steps that a lull precedes: a few seconds without new faults. Topology changes and
    /// purges need that long, and later faults then meet them half done, or their results.
    var lulls: [Int] = []
    /// Steps without a new fault. Only `Shrinker` sets these.
    var quietSteps: [Range<Int>] = []
    var faults: [Fault]
    /// One step in so many brings a fault.
    var faultOneIn: Int
    /// Whether the cluster is emptied during the faults, and members then join and leave.
    var reshapesWhenEmpty: Bool
    /// Clients that send many commands at once; nil for none.
    var pipelines: PipelinePlan?
    /// Whether members come and go meanwhile.
    var movesPartitions = false
    /// What admins may want then; nil for the usual.
    var wishes: [Reshaping.Wish]?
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
    /// Whether the first node is unverified when the clients begin.
    var startsUnverified = false
    /// Whether a clock's error also escapes the cluster clock.
    var hidesSkew = false
    /// Whether the sessions' workloads are the only clients.
    var hasOnlySessions = false
    /// Whether the fault `stop` drains the node first, as it does unless `drain-timeout-ms` is 0.
    var drains = false
    /// Whether the run tests Raft alone, without data.
    var isRaftOnly = false
    /// Faults that are aimed at leaders and voters; nil for none.
    var raftFaults: RaftFaultPlan?
    /// Whether it has `RoundFaults`.
    var aimsAtRounds = false
    /// Nil for a run in one region.
    var regions: RegionPlan?

    init(seed: UInt64, _ wanted: RunSpec) {
        var random = SeededRandom(seed: seed)
        let spec = wanted.resolved(seed: seed)
        if RunKind(of: seed).isAboutLog, !spec.hasEmphasis, !spec.forcesRegions,
            !spec.needs.contains(.regions)
        {
            self.init(raftOf: seed, spec, random: &random)
        } else {
            self.init(dataOf: seed, spec, random: &random)
        }
        if spec.isFullMix {
            drawFeatures(&random)
        } else if spec.hasEmphasis {
            emphasize(&random)
        } else if spec.needs.contains(.sessions) {
            keepToSessions(&random)
            if let features = spec.features { workloads?.features = features }
        } else {
            hasCollections = spec.needs.contains(.collections)
            // Locks would hide many bugs that need concurrent writes.
            options.mode = .available
        }
        if spec.needs.contains(.previousLevel) {
            (options.builds, options.featureLevel) = (nil, .lowest)
        }
        if !spec.isLong { shorten(&random) }
        if spec.needs.contains(.backlogs) { keepToBacklog(spec.faults) }
        if workloads?.features.contains(.backlogs) == true {
            (options.bounds.inlineCells, options.bounds.stepBytes) = (4, 64)
        }
        drawRegions()
        drawConsumer()
        drawSearches()
        if spec.needs.contains(.availableAtomicity) { options.atomicity = .available }
        if spec.needs.contains(.emptyCluster) { reshapesWhenEmpty = true }
        if reshapesWhenEmpty {
            if !movesPartitions { (movesPartitions, wishes) = (true, []) }
            options.driftMsMax = 1000
        }
        drawLongOutages(seed)
        self.random = random
    }

    /// False if the run is at feature level 5 for some time, where an abandoned write can come
    /// back.
    var usesBallots: Bool { options.isAtHighestLevel }

    var hasPagedStrings: Bool {
        spec.isFullMix && usesBallots && options.valueSizeMax >= SparseString.denseSizeMax
    }

    /// Cuts that end in a burst, and the stall wait. Drawn apart.
    private mutating func drawLongOutages(_ seed: UInt64) {
        var apart = SeededRandom(seed: seed ^ 0x7374_616C_6C73)
        if spec.isFullMix, !isRaftOnly {
            if apart.oneIn(5) { faults.append(.burstAfterCut) }
            options.consistency.stallMs = apart.pick([0, 0, 1000, 15_000])
        }
        if spec.isFullMix, workloads != nil, apart.oneIn(3) {
            aimsAtRounds = true
        }
        guard faults.contains(.burstAfterCut) || aimsAtRounds else { return }
        // Otherwise every link counts as faulty all the time.
        options.profile.keepsOrder = true
        options.purgeRestMs = max(options.purgeRestMs, Self.holdMsMax + 1000)
    }

    private init(dataOf seed: UInt64, _ spec: RunSpec, random: inout SeededRandom) {
        self.spec = spec
        options.seed = seed
        options.hasDetectors = true
        options.nodes = random.pick(
            spec.isLong
                ? [1, 2, 3, 3, 3, 3, 4, 4, 5, 5, 6, 7, 8, 9] : [1, 2, 3, 3, 3, 3, 3, 3, 4, 4, 4, 5])
        options.n = random.pick([1, 2, 3, 3, 3, 3, 3, 4, 5])
        options.zones = random.pick([0, 0, 2, 3])
        options.partitions = random.pick([64, 64, 64, 128])
        options.shards = random.pick([1, 1, 2, 3])
        options.acknowledgesDurable = !random.oneIn(3)
        options.cacheBytesMax = random.pick([800, 16_000, 1 << 20])
        options.contextActorsMax = random.pick([50, 50, 50, 50, 50, 5])
        options.provide(spec.needs)
        options.confirmsEpoch = true
        options.hintBytesMax = random.pick([1 << 20, 1 << 20, 1 << 20, 1500])
        options.hintAgeMsMax = random.pick([60_000, 60_000, 60_000, 1000])
        options.driftMsMax = random.pick([60_000, 60_000, 1000])
        if random.oneIn(8) { options.inFlightMax = random.pick([Self.boundTight, 2]) }
        if random.oneIn(8) { options.parkedMax = random.pick([Self.boundTight, 2]) }
        options.waitMsMax = random.pick([0, 10, 20, 50])
        options.profile = FaultProfile()
        options.profile.messageMs = random.pick([0, 2, 10, 30])
        options.profile.passMs = random.pick([0, 1, 5])
        options.profile.loadMs = random.pick([0, 0, 5])
        options.profile.syncMs = random.pick([0, 3, 30])
        let replicas = min(options.n, options.nodes)
        let majority = replicas / 2 + 1
        let timeoutMs = random.pick([60, 100, 300]) as UInt32
        keyspaces = KeyspacePlan(seed: seed, replicas: replicas)
        var consistency: Consistency
        let kindOfQuorums = Int.random(in: 0..<6, using: &random)
        let needed: [(need: Need, kind: Int)] = [
            (.fallbacks, 0), (.writesToAll, 1), (.primaryQuorums, 2), (.quorums, 4),
        ]
        switch needed.first(where: { spec.needs.contains($0.need) })?.kind ?? kindOfQuorums {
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
        if spec.needs.contains(.longTimeouts) { consistency.timeoutMs = 1200 }
        options.consistency = consistency
        stringClients = Int.random(in: 2...8, using: &random)
        keysPerKind = Int.random(in: 1...6, using: &random)
        keySkew = random.pick([0, 1, 1, 2])
        steps = random.pick([150, 250, 250, 400])
        stepMsMax = random.pick([5, 10, 20])
        faults = Self.drawFaults(RunKind(of: seed), &random)
        let count = max(2, faults.count / 2)
        for trigger in spec.faults { faults += [Fault](repeating: trigger, count: count) }
        faultOneIn = random.pick([4, 8, 15, 40])
        reshapesWhenEmpty = spec.isFullMix && random.oneIn(4)
        options.valueSizeMax = random.pick([16 << 20, 1000, 4096])
        if random.oneIn(8) { options.mailboxMax = random.pick([20, 100]) }
        drawBounds(&random)
        drawApart(seed)
        suit(RunKind(of: seed), &random)
        // An injected bug shows sooner in a run that has only what its kind and its needs ask for.
        if spec.isFullMix { drawMix(seed) }
        if spec.needs.contains(.focus) { focus(on: spec.faults, &random) }
        if spec.needs.contains(.lull) { lulls = [steps / 2] }
        if spec.needs.contains(.quickPurges) { options.purgeRestMs = 100 }
        if spec.needs.contains(.longRun) { (steps, stepMsMax, faultOneIn) = (800, 20, 60) }
        if spec.needs.contains(.pauses) {
            (wishes, keysPerKind, keySkew) = ([.join, .pause, .pause], 12, 0)
        }
        if spec.needs.contains(.contests) { keepToContests() }
        if movesPartitions { drawMoves(seed, spec.needs) }
    }

    /// How partitions are copied, and whether keyspaces have an n of their own. Drawn apart.
    private mutating func drawMoves(_ seed: UInt64, _ needs: [Need]) {
        var apart = SeededRandom(seed: seed &* 3)
        let bytes = [0, 1, 200, nil].randomElement(using: &apart) ?? nil
        options.bounds.streamBytes =
            needs.contains(.noStreaming) ? 0 : needs.contains(.streaming) ? 1 : bytes
        guard needs.contains(.tiers) || needs.isEmpty && apart.oneIn(4) else { return }
        let least = apart.oneIn(2) ? 2 : 1
        keyspaces.allowReplicas(
            least...max(least, min(options.nodes, options.n + 2)),
            isTight: needs.contains(.tightQuorums) || needs.isEmpty && seed % 3 == 0)
        reshapesWhenEmpty = false
    }

    private mutating func suit(_ kind: RunKind, _ random: inout SeededRandom) {
        hasScans = kind == .flushes || kind == .moves
        if kind == .moves {
            (movesPartitions, reshapesWhenEmpty) = (true, false)
            let waitsNs: [UInt64?] = [0, 0, 300_000_000, nil]
            options.control.settleNs = random.pick(waitsNs)
        }
        if kind == .pipelines {
            pipelines = PipelinePlan(&random)
        }
    }

    /// See `Need.focus`.
    private mutating func focus(on triggers: [Fault], _ random: inout SeededRandom) {
        faults = triggers + triggers + faults.shuffled(using: &random).prefix(1)
        faultOneIn = min(faultOneIn, 15)
        (stringClients, keysPerKind, reshapesWhenEmpty) = (8, min(keysPerKind, 2), false)
    }

    /// Nobody else does anything, and all that matters is how many contests there are.
    private mutating func keepToContests() {
        stringClients = 0
        pipelines?.clients = 0
        steps *= 4
        reshapesWhenEmpty = false
    }

    private mutating func drawBounds(_ random: inout SeededRandom) {
        if random.oneIn(12) { options.bounds.writeBytes = random.pick([300, 2000]) }
        if random.oneIn(12) { options.bounds.parkedBytes = random.pick([20, 500]) }
        if random.oneIn(12) { options.bounds.lingering = random.pick([0, 3]) }
        if random.oneIn(12) { options.bounds.siblings = random.pick([2, 8]) }
        if random.oneIn(12) { options.bounds.tokenExceptions = random.pick([0, 3]) }
    }

    /// Bounds on passes, trees and collections, and rare faults, from a generator of their own.
    private mutating func drawApart(_ seed: UInt64) {
        var apart = SeededRandom(seed: ~seed)
        if apart.oneIn(6) {
            options.bounds.heavyWork = apart.pick([1, 400, 3000])
        }
        if apart.oneIn(6) { options.bounds.endings = apart.pick([1, 3]) }
        if apart.oneIn(5) { faults.append(.isolationAfterRead) }
        if RunKind(of: seed) == .flushes, apart.oneIn(2) { faults.append(.flushAtReturn) }
        drawPurgeRest(&apart)
        // Who knows more of a key cannot be told, as after many writes.
        if apart.oneIn(2) { options.bounds.guessesWildly = true }
        if apart.oneIn(3) { options.bounds.refinesTrees = true }
        options.bounds.inlineCells = apart.pick([1, 1, 2, 4, 32])
        if options.bounds.inlineCells == 2 { options.bounds.loopBytes = 256 }
        if apart.oneIn(2) { options.bounds.streamsRefills = true }
        options.bounds.locatesKeys = apart.oneIn(2)
        options.bounds.expiryGraceMs = apart.pick([0, 50, 50, 700])
        if apart.oneIn(8) { options.bounds.ingestionMs = 100 }
    }

    mutating func drawPurgeRest(_ random: inout SeededRandom) {
        if random.oneIn(2) {
            options.purgeRestMs = random.pick([600, 1500])
        }
        // Longer than any message is on its way.
        if faults.contains(.stragglers) { options.purgeRestMs = max(options.purgeRestMs, 4000) }
    }

    /// The faults of a hunt for an injected bug; `drawMix` replaces them in other runs.
    private static func drawFaults(_ kind: RunKind, _ random: inout SeededRandom) -> [Fault] {
        let often = Int.random(in: 2...6, using: &random)
        let drawnApart = [
            Fault.isolationAfterRead, .flushAtReturn, .linkCut, .hungDisk, .catchingUp,
            .burstAfterCut,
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

    }

    /// Of the ordered keys of its sessions.
    var atomicity: Keyspace.Atomicity {
        if workloads?.isStrict == true { return .strict }
        return options.featureLevel < .sixth ? .available : options.atomicity
    }

    /// For people, in the order in which it matters.
    var text: String {
        let wal = options.acknowledgesDurable ? "always" : "relaxed"
        let names = (faults.map(\.name) + (raftFaults?.faults.map(\.name) ?? []))
            .joined(separator: ", ")
        if isRaftOnly {
            return "agreement: nodes \(options.nodes), zones \(options.zones), "
                + "voters \(options.voters)\(options.startsFormed ? " and more" : ""); "
                + "faults: \(names)"
        }
        let mode = ", \(options.mode.rawValue), atomicity \(atomicity)"
        return "nodes \(options.nodes), n \(options.n), zones \(options.zones), "
            + "Q \(options.partitions), shards \(options.shards), wal-sync \(wal), "
            + "r \(options.consistency.r), w \(options.consistency.w), "
            + "pr \(options.consistency.pr), pw \(options.consistency.pw), "
            + "keyspaces \(keyspaces.text), actors \(options.contextActorsMax), "
            + "string clients \(stringClients), pipelines \(pipelines?.clients ?? 0)"
            + "\(hasCollections ? ", collections" : "")"
            + (workloads.map {
                ", workloads \($0.features.map(\.rawValue)) \($0.modes.map(\.rawValue))"
            } ?? "")
            + ", level \(options.featureLevel)\(mode); faults: \(names)" + regionsText
    }
}
