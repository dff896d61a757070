internal import MartletCommands
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletJobs
internal import MartletMembership
internal import MartletPlacement
internal import MartletSearch

/// The feature level, the modes and the workloads of a run.
extension Plan {
    /// One run in eleven upgrades from the previous release, and one in twelve has `available` as
    /// its default mode. The others run what a new cluster does.
    mutating func drawFeatures(_ random: inout SeededRandom) {
        options.mode = .ordered
        options.builds = Upgrades.firstBuilds(of: options.seed, nodes: options.nodes)
        options.featureLevel = options.builds == nil ? .highest : .lowest
        guard !isRaftOnly else { return }
        if random.oneIn(12) { options.mode = .available }
        if random.oneIn(3) { options.atomicity = .available }
        options.announcesSpace = !random.oneIn(3)
        hasCollections = random.oneIn(3)
        guard !random.oneIn(4) else { return }
        addWorkloads(&random)
        workloads?.features += Feature.extras.filter { _ in random.oneIn(3) }
        drains = !random.oneIn(4)
    }

    /// From a generator of its own. Runs with other injected bugs keep their recorded seeds.
    mutating func drawConsumer() {
        var apart = SeededRandom(seed: options.seed ^ 0x6368_616E_6765_73)
        if spec.isFullMix {
            workloads?.followsChanges = apart.oneIn(spec.isLong ? 2 : 4)
            workloads?.mayTrimChanges = true
        }
        if spec.needs.contains(.changes) { workloads?.followsChanges = true }
    }

    /// From a generator of its own, too.
    mutating func drawSearches() {
        var apart = SeededRandom(seed: options.seed ^ 0x7365_6172_6368)
        if spec.isFullMix, apart.oneIn(2) { workloads?.features.append(.searches) }
        options.queries.pageCountMax = apart.pick([1, 3, 1000])
        options.queries.postingsMax = apart.pick([2, 1000, 1000])
        options.queries.scannedMax = apart.pick([0, 1000])
        options.queries.chunkCostMax = apart.pick([1, 500, .max])
        options.queries.passCountMax = apart.pick([2, 1000, 1000])
    }

    private mutating func addWorkloads(_ random: inout SeededRandom) {
        workloads = SessionPlan(&random)
        workloads?.isStrict = random.oneIn(2)
        options.keyEventClasses = [.keyeventChannel, .expired, .evicted]
        // A transaction takes several round trips, and waits for others.
        options.consistency.timeoutMs = 1000
        options.profile.messageMs = min(options.profile.messageMs, 10)
        options.profile.keepsOrder = true
        healthySteps = Int.random(in: 0...200, using: &random)
        if random.oneIn(8) { options.bounds.bulkKeys = Int.random(in: 1...2, using: &random) }
        options.jobs.pageRecordsMax = random.oneIn(2) ? 2 : 100
        options.jobRecordNs = random.oneIn(2) ? 100_000 : 2_000_000
    }

    /// The same workloads in a small cluster without other clients, to find an injected bug sooner.
    mutating func keepToSessions(_ random: inout SeededRandom) {
        (options.mode, options.announcesSpace) = (.ordered, true)
        addWorkloads(&random)
        (stringClients, pipelines, hasScans) = (0, nil, false)
        hasOnlySessions = true
        workloads?.clients = 8
    }

    /// One ordered queue in a cluster without tight bounds, and no faults but these.
    mutating func keepToBacklog(_ triggers: [Fault]) {
        workloads?.features = [.backlogs]
        workloads?.modes = [.ordered]
        workloads?.isStrict = false
        (faults, faultOneIn, healthySteps, steps, stepMsMax) = (triggers, 60, 20, 500, 20)
        (options.inFlightMax, options.parkedMax, options.mailboxMax) = (65_536, 65_536, 65_536)
        (options.bounds, options.waitMsMax) = (ClusterOptions.Bounds(), 0)
        options.cacheBytesMax = 1 << 20
    }

    /// Draws a run that spends its time on races, on linearizable keys or on jobs.
    mutating func emphasize(_ random: inout SeededRandom) {
        let needs = spec.needs
        options = ClusterOptions(seed: options.seed, hasDetectors: true, comparesTrees: true)
        keepToSessions(&random)
        options.drawRoomy(&random)
        (reshapesWhenEmpty, movesPartitions) = (false, random.oneIn(2))
        wishes = Reshaping.Wish.allCases + [.join, .leave]
        stepMsMax = 2 * options.profile.messageMs + 4
        let pool =
            Feature.mains.filter { ![.jobs, .leases, .caches].contains($0) } + [
                .registers, .transfers,
            ]
        let features =
            spec.features
            ?? (needs.contains(.jobs) ? [.jobs] : Array(pool.shuffled(using: &random).prefix(2)))
        workloads?.features = needs.contains(.searches) ? [.searches] : features
        if needs.contains(.racingWrites) { workloads?.modes = [.available] }
        workloads?.hasFastJobs = needs.contains(.fastJobs)
        if needs.contains(.races) {
            drawRaces(mayCrash: !needs.contains(.oneReplica), &random)
        } else if needs.contains(.stalls) {
            drawStalls(&random)
        } else if needs.contains(.rounds) {
            drawRounds(&random)
        } else {
            drawFailures(&random)
        }
        options.provide(needs)
        options.consistency = options.consistency.among(options.n)
        keyspaces = KeyspacePlan(seed: options.seed, replicas: min(options.n, options.nodes))
    }

    /// Partitions move, nodes crash one at a time, or at most one node is unverified.
    private mutating func drawRaces(mayCrash: Bool, _ random: inout SeededRandom) {
        (healthySteps, steps, faults) = (400, 0, [])
        workloads?.modes = [.ordered]
        workloads?.isRoomy = true
        wishes?.removeAll { $0 == .lose }
        guard mayCrash, !movesPartitions else { return }
        guard random.oneIn(2) else {
            startsUnverified = min(options.nodes, options.n) >= 3
            return
        }
        (healthySteps, crashSteps) = (20, 700)
        (options.nodes, options.n) = random.oneIn(5) ? (1, 1) : (max(options.nodes, 3), 3)
    }

    private mutating func drawStalls(_ random: inout SeededRandom) {
        (options.nodes, options.n, options.shards) = (random.pick([3, 3, 4]), 3, 1)
        (options.profile.messageMs, options.consistency.timeoutMs) = (10, 1000)
        workloads?.features = [random.pick([.counters, .counters, .counters, .queues])]
        workloads?.modes = [.ordered]
        (faults, faultOneIn, movesPartitions) = ([.processStall], 10, false)
        (healthySteps, steps, stepMsMax) = (0, 600, 60)
    }

    private mutating func drawRounds(_ random: inout SeededRandom) {
        (options.nodes, options.n, options.shards) = (random.pick([3, 3, 3, 3, 5]), 3, 1)
        (options.consistency.timeoutMs, options.bounds.bulkKeys) = (
            1000, nil
        )
        if random.oneIn(2) { options.atomicity = .available }
        workloads?.features =
            spec.features ?? [random.pick([.transfers, .transfers, .claims, .queues])]
        workloads?.modes = [.ordered]
        workloads?.hasPipelines = false
        workloads?.hasBlocks = options.atomicity != .available
        (faults, movesPartitions, aimsAtRounds) = ([], false, true)
        (healthySteps, steps, stepMsMax) = (0, 3600, 60)
    }

    private mutating func drawFailures(_ random: inout SeededRandom) {
        if spec.needs.contains(.logs) {
            hidesSkew = true
            workloads?.modes = [.linearizable]
            if random.oneIn(6) { return drawHealthyLogs(&random) }
        }
        if spec.needs.contains(.atomicity) {
            options.acknowledgesDurable = true
            workloads?.features = spec.features ?? [.transfers, .pairs]
            workloads?.modes = [.ordered]
            workloads?.isStrict = true
        }
        if !random.oneIn(4) {
            (options.nodes, options.n) = (max(options.nodes, 3), max(options.n, 3))
        }
        // Keys with the same replicas are nearly always written in the same batch.
        if spec.needs.contains(.spareNodes) { (options.nodes, options.n) = (6, 3) }
        let pool: [Fault] = [
            .crash, .powerLoss, .blackout, .pause, .cut, .isolation, .oneWayCut, .clockJump,
            .diskPutBack, .corruption, .loss, .duplication,
        ]
        faults = pool.filter { _ in random.oneIn(3) } + spec.faults + spec.faults
        (healthySteps, steps, faultOneIn) = (0, 400, Int.random(in: 8...40, using: &random))
        options.consistency.timeoutMs = 1000
        options.profile.keepsOrder = !random.oneIn(3)
    }

    private mutating func drawHealthyLogs(_ random: inout SeededRandom) {
        (healthySteps, steps, faults) = (300, 0, [])
        wishes?.removeAll { $0 == .lose }
        workloads?.isRoomy = true
        // Only linearizable keys have fencing tokens, and a mode change delays waiters.
        guard random.oneIn(2) else { return }
        workloads?.features.removeAll { $0 == .locks || $0 == .waiters }
        workloads?.modes = [.ordered]
        workloads?.changesModes = true
    }
}

extension ClusterOptions {
    /// Draws a small cluster in which no queue is tight and no timeout short.
    mutating func drawRoomy(_ random: inout SeededRandom) {
        func draw<Value>(_ values: Value...) -> Value {
            random.pick(values)
        }
        (mode, confirmsEpoch, control.settleNs) = (.ordered, true, 0)
        (nodes, n, shards) = (draw(2, 3, 3, 3, 4, 5, 6), draw(1, 2, 3, 3, 3, 3, 5), draw(1, 1, 2))
        acknowledgesDurable = draw(true, true, false)
        (cacheBytesMax, purgeRestMs) = (draw(800, 1 << 20), draw(300, 60_000))
        bounds = Bounds(inlineCells: draw(1, nil))
        profile = FaultProfile(
            messageMs: draw(1, 3, 10), passMs: draw(0, 1, 3), loadMs: draw(0, 3),
            syncMs: draw(0, 3, 20), keepsOrder: true)
        var quorums = Quorums()
        (quorums.r, quorums.w) = (.quorum, .quorum)
        consistency = Consistency(r: 1, w: 1, timeoutMs: 4000).replaced(by: quorums)
    }
}
