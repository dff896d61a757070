internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// One run of clients on a cluster that is made to suffer, all drawn from one seed.
///
/// First safety: anything may go wrong, while clients go on. Then everything is healed, and within
/// a bound of virtual time everybody must have been answered, every queue be empty, and all
/// replicas hold the same. The same seed gives the same run, to the last byte of every message.
final class Simulation {
    let plan: Plan
    let scene: Scene
    let checkers: [any Checker]
    /// Those that go on in the second part, where data is flushed and members change.
    private let lateCheckers: [any Checker]
    private var secondPart: SecondPart?
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    private var workload: Workload
    private let faults: FaultMaker
    private var keyspaces: KeyspaceAdmins
    private let pipelines: Pipelines?
    private let scanner: Scanner
    private let workloads: SessionWorkloads?
    private var groupChecker: GroupChecker
    private var renewals: Renewals?
    private var collections: CollectionClients?
    private let reshaping: Reshaping?
    private let upgrades: Upgrades?
    private let regions: RegionRun?
    /// What happens instead in runs about agreement.
    private let storm: Storm?
    /// Faults aimed at the log in runs about data.
    private let aimed: Storm?
    private(set) var requests = Tally()
    /// The kinds of faults and actions that happened before the faults were ended.
    private var happened: Set<String> = []
    private var faultsNs: Range<UInt64> = 0..<0
    /// A client that has waited so long gives up; what it asked for may happen all the same.
    private static let patienceNs: UInt64 = 1_500_000_000
    /// How long after healing somebody may still be missed by anybody, in ms: suspicions of a cut
    /// are refuted within a period or two of the failure detector, and the dead are greeted.
    private static let reunionMsMax = 30_000
    /// How long the members' common clock may take to follow clocks that were set right, in ms.
    private static let clocksMs = 12_000
    /// How long after the last lag a loop may keep new work away, in ms.
    private static let calmMs = 1500
    /// How long the healed cluster may take to come to rest, in ms.
    private static let restMsMax = 20_000
    /// How long replicas may take to find out that they hold the same, in ms.
    private static let comparingMsMax = 60_000
    private static let purgingMsMax = 30_000
    /// How long a restored single node listens for other members before it serves, in ms.
    private static let listeningMs: UInt64 = 2100
    private static let lullMs = 3000
    private static let lullSteps = 50

    init(seed: UInt64, _ mistake: Mistake = .none, forcesRegions: Bool = false) throws {
        var random = SeededRandom(seed: seed)
        let plan = Plan(seed: seed, mistake, forcesRegions: forcesRegions, random: &random)
        self.plan = plan
        scene = Scene(try Cluster(plan.options))
        workload = Workload(plan, random: &random)
        faults = FaultMaker(scene, plan, &random)
        keyspaces = KeyspaceAdmins(scene, plan.keyspaces)
        pipelines = plan.pipelines.map { [scene] in Pipelines(scene, $0, &random) }
        scanner = Scanner(scene, &random)
        workloads = plan.workloads.map { [scene] in SessionWorkloads(scene, $0, seed: random.next())
        }
        groupChecker = GroupChecker(scene, plan)
        renewals = plan.hasOnlySessions ? nil : Renewals(scene.cluster, mistake)
        collections = plan.hasCollections ? CollectionClients(scene.cluster) : nil
        reshaping = plan.movesPartitions ? Reshaping(scene, wishes: plan.wishes, &random) : nil
        upgrades = Upgrades(scene)
        regions = RegionRun(scene, plan.regions)
        storm = plan.storm.map { [scene] in
            Storm(scene, $0, FaultMaker(scene, plan, &random), &random)
        }
        aimed = plan.aimedFaults.map { [scene, faults] in Storm(scene, $0, faults, &random) }
        self.random = random
        let general: [any Checker] = [
            AcknowledgementChecker(), DurabilityChecker(), ConvergenceChecker(), ReadChecker(),
            CausalityChecker(), RemovalChecker(), MonotonicReadChecker(), CounterChecker(),
            ExpiryChecker(), ContextChecker(), HandoffChecker(), RefusalChecker(), OrderChecker(),
            GivenUpChecker(), ClockChecker(),
            MemoryChecker(), StandInChecker(), StampChecker(), ScanChecker(), RepairChecker(),
            PurgeChecker(), LeftoverChecker(), CountChecker(), RootChecker(), TrafficChecker(),
            MoveChecker(), WatermarkChecker(), RenewalChecker(), RetirementChecker(),
        ]
        checkers =
            plan.hasOnlySessions
            ? [] : general + CollectionClients.types.map { CollectionChecker($0) }
        let late: [any Checker] = [
            DotChecker(), BoundChecker(), LivenessChecker(), TopologyChecker(), ChangeChecker(),
            FenceChecker(), FlushChecker(), PlainChecker(), TurnChecker(), TreeChecker(),
            LevelChecker(),
        ]
        lateCheckers = late + (regions?.makeCheckers() ?? [])
        cluster.observer = { [unowned self] in observe($0) }
    }

    /// Runs to the end, or to the first broken rule.
    func run() {
        if let storm { return run(storm) }
        if !plan.hasOnlySessions { keyspaces.setUp() }
        workloads?.setUp()
        renewals?.provoke()
        let firstEpoch = cluster.reigns.newestEpoch
        if plan.workloads?.isRoomy == true, random.oneIn(2) {
            for node in cluster.nodes { node.skewMs = Int64.random(in: -500...500, using: &random) }
        }
        if plan.startsUnverified {
            cluster.stop(1)
            cluster.putBack(1, to: cluster[1].disk)
            cluster.start(1)
            cluster.wait(ms: 100)
            // It refuses commands until it knows the cluster's time, which no checker excuses here.
            cluster.wait(msMax: UInt64(Self.clocksMs), stepMs: 1) {
                cluster[1].process?.shards.allSatisfy { $0.plane.clockJudgement == .sound } ?? true
            }
        }
        cutRegionsOnce()
        for _ in 0..<plan.healthySteps where !isBroken { healthyStep() }
        crashOneAtATime()
        let firstFaultNs = cluster.timeNs
        for number in 0..<plan.steps {
            if plan.lulls.contains(number) { lull() }
            step(makesFaults: true, msMax: plan.stepMsMax)
            guard !isBroken else { return }
        }
        faultsNs = firstFaultNs..<cluster.timeNs
        noteHappened(sinceEpoch: firstEpoch)
        heal()
        if !isBroken { observe(.healed) }
        if !isBroken { checkWorkloads() }
        if !isBroken { regions?.check() }
        if !isBroken, !plan.hasOnlySessions, purges() { _ = compares() }
        if !isBroken, plan.hasSecondPart { goOn() }
        takeDriverViolations()
    }

    /// Sessions on local keys count as healthy while only the WAN fails.
    private func cutRegionsOnce() {
        // A backup holds the writes of all regions.
        workloads?.makesBackups = false
        defer { workloads?.makesBackups = true }
        let hasCut = regions?.cutOnce {
            workloads?.step(mayDisconnect: false)
            scene.health.sample(cluster, scene.damage, hasFaults: false)
        }
        if hasCut == true { _ = reunites() }
    }

    /// Sessions and planned changes of the topology, without faults.
    private func healthyStep(hasCrashes: Bool = false) {
        workloads?.step(mayDisconnect: false)
        reshaping?.step()
        regions?.stepHealthy()
        cluster.wait(ms: UInt64.random(in: 0...UInt64(plan.stepMsMax), using: &random))
        scene.health.sample(cluster, scene.damage, hasFaults: false, hasCrashes: hasCrashes)
        checkLockTimeouts()
    }

    private func crashOneAtATime() {
        var crashes = SingleCrashes(mayCopyDirectory: cluster.options.n >= 3)
        var left = plan.crashSteps
        while left > 0 || crashes.isNodeDown, !isBroken {
            crashes.step(cluster, mayCrash: left > 0, &random)
            healthyStep(hasCrashes: true)
            left -= 1
        }
    }

    /// Nothing hangs in a roomy run, so only a deadlock or a move makes a round give up its lock.
    private func checkLockTimeouts() {
        if plan.workloads?.isRoomy == true, !plan.changesTopology, cluster.hasLockTimeouts {
            scene.fail(.locksInTime, "a lock has timed out")
        }
    }

    private func checkWorkloads() {
        scene.health.sample(cluster, scene.damage, hasFaults: plan.steps > 0)
        checkLockTimeouts()
        workloads?.check(with: &groupChecker)
    }

    private func step(makesFaults: Bool, msMax: Int) {
        if let aimed {
            aimed.step(makesFaults: makesFaults)
        } else {
            faults.step(makesFaults: makesFaults)
        }
        if !plan.hasOnlySessions { keyspaces.step() }
        for index in workload.sessions.indices { step(index) }
        pipelines?.step()
        renewals?.step()
        collections?.step()
        workloads?.step(mayDisconnect: true)
        if plan.hasScans { scanner.step() }
        reshaping?.step()
        upgrades?.step()
        regions?.step(makesFaults: makesFaults)
        scene.health.sample(cluster, scene.damage, hasFaults: true)
        cluster.wait(ms: UInt64.random(in: 0...UInt64(msMax), using: &random))
    }

    /// Clients and admins go on at a slower pace, without new faults, for long enough to purge.
    private func lull() {
        if !random.oneIn(4) { faults.endAll() }
        let restMs = cluster.options.purgeRestMs
        let ms = restMs < Self.purgingMsMax ? Self.lullMs + restMs : Self.lullMs
        for index in 1...cluster.nodes.count { cluster.sweep(index) }
        for _ in 0..<Self.lullSteps where !isBroken {
            step(makesFaults: false, msMax: 2 * ms / Self.lullSteps)
        }
        if !isBroken { faults.restoreAfterLull() }
    }

    private func run(_ storm: Storm) {
        for _ in 0..<plan.steps {
            storm.step()
            upgrades?.step()
            cluster.wait(ms: UInt64.random(in: 0...UInt64(plan.stepMsMax), using: &random))
            guard !isBroken else { return }
        }
        noteHappened(sinceEpoch: 0)
        upgrades?.upgradeAll()
        storm.settle()
        if !isBroken { upgrades?.finish() }
        if !isBroken { observe(.changed) }
        takeDriverViolations()
    }

    /// Counts what took effect, not what was requested: a change counts once a node has adopted it.
    private func noteHappened(sinceEpoch epoch: UInt64) {
        happened = Set(((storm ?? aimed)?.made ?? faults.made).rows.map(\.name))
        happened.remove(Fault.flush.name)
        let topologies = cluster.reigns.topologies(fromEpoch: epoch)
        for (earlier, later) in zip(topologies, topologies.dropFirst()) {
            happened.formUnion(later.actions(since: earlier))
        }
        let counts = [
            Reshaping.Wish.lose.rawValue: reshaping?.made[Reshaping.Wish.lose.rawValue] ?? 0,
            Activity.purge.rawValue: counters.count { $0.tombstonesPurged > 0 },
            Activity.expiry.rawValue: counters.count { $0.expirations > 0 },
            Activity.scan.rawValue: scanner.requests["SCAN"] + scanner.requests["KEYS"],
            Activity.export.rawValue: scanner.requests["export"],
            Activity.pipelines.rawValue: pipelines?.requests["in pipelines"] ?? 0,
            Activity.rollingUpgrade.rawValue: upgrades?.made.rows.count ?? 0,
        ]
        happened.formUnion(counts.filter { $0.value > 0 }.keys)
    }

    /// Those of all shards, in all incarnations.
    private var counters: [ShardCounters] {
        cluster.pastCounters
            + cluster.nodes.flatMap { $0.process?.shards.map(\.plane.counters) ?? [] }
    }

    private func goOn() {
        let part = SecondPart(scene, plan, keyspaces, &random)
        secondPart = part
        part.run()
        if !isBroken { observe(.changed) }
    }

    private var isBroken: Bool {
        takeDriverViolations()
        return !scene.findings.isEmpty
    }

    private func takeDriverViolations() {
        for text in cluster.violations { scene.fail(.wellFormedProtocol, text) }
        cluster.violations = []
        for (promise, text) in cluster.agreement.takeViolations() {
            scene.fail(promise.rule, text)
        }
    }

    private func observe(_ observation: Observation) {
        switch observation {
        case .submitted(let number): scene.history.note(number, cluster.clients[number])
        case .answered(let number, let reply):
            scene.history.settle(number, reply, atNs: cluster.timeNs)
        case .damaged(let node, let key, let cause):
            scene.noteDamage(of: key, on: node, cause)
        case .hintsEvicted(let node, let positions):
            for key in scene.history.keys + (workloads?.groups.flatMap(\.objectKeys) ?? [])
            where positions.contains(key.position) {
                observe(.damaged(node: node, key, .eviction))
            }
        case .usedFallback(let key, let hasCoordinated):
            scene.fallbacks.note(key, atNs: cluster.timeNs)
            if hasCoordinated { scene.standIns.note(key, atNs: cluster.timeNs) }
        case .flushed(let node, _, let stamp, let hasServed):
            scene.flushes.note(stamp, by: node, hasServed: hasServed, atNs: cluster.timeNs)
        case .ended(let node):
            scene.endsNs.append(cluster.timeNs)
            scene.flushes.noteEnd(of: node, atNs: cluster.timeNs)
        case .resumed: scene.lastResumeNs = cluster.timeNs
        case .trapped(let node, let trap, let target):
            (storm ?? aimed)?.spring(trap, at: node, target)
        default: break
        }
        if secondPart == nil, storm == nil {
            for checker in checkers { checker.observe(observation, in: scene) }
        }
        for checker in lateCheckers { checker.observe(observation, in: scene) }
        if case .answered(let number, let reply) = observation, secondPart == nil {
            faults.noteAnswer(number, reply)
        }
    }

    // MARK: Clients

    private func step(_ index: Int) {
        if let open = workload.sessions[index].open {
            let request = cluster.clients[open]
            guard
                request.reply != nil || request.isLost
                    || cluster.timeNs > request.atNs + Self.patienceNs
            else { return }
            settle(index, open)
        }
        if random.oneIn(6) {
            workload.move(index, to: Int.random(in: 1...cluster.nodes.count, using: &random))
        }
        let node = cluster.node(for: .singleKeys, drawn: workload.sessions[index].node)
        guard random.oneIn(2), cluster.isServing(node) else { return }
        let words = workload.drawCommand(index, &random)
        let wanted = workload.drawWishes(&random)
        let number = cluster.submit(words, at: node, wanted)
        workload.open(index, number)
    }

    private func settle(_ index: Int, _ number: UInt64) {
        let request = cluster.clients[number]
        workload.settle(index, request.words[1], request.reply)
        let name = String(decoding: request.words[0], as: UTF8.self)
        requests.add(name)
        if request.isUnderKeyspace { requests.add("under a keyspace") }
        switch request.reply {
        case nil: requests.add("of unknown outcome")
        case .error(let text): requests.add("answered \(text.prefix { $0 != " " })")
        default: requests.add("answered")
        }
    }

    // MARK: Healing

    private func heal() {
        aimed?.calm()
        faults.healAll()
        upgrades?.upgradeAll()
        cluster.mail.tellOfUnknownPlaces()
        pipelines?.finish()
        scene.lastResumeNs = cluster.timeNs
        cluster.weather = Weather(messageMs: min(plan.options.weather.messageMs, 5))
        // An unlock that overtakes its lock, which TCP rules out, would fail `checkLockTimeouts`.
        cluster.weather.keepsOrder = plan.workloads?.isRoomy == true
        regions?.heal()
        reshaping?.finish()
        regions?.finish()
        guard !isBroken, reunites() else { return }
        upgrades?.finish()
        workloads?.finish()
        guard !isBroken else { return }
        // All deadlines pass, by every clock, and no loop takes itself for overloaded any more.
        let errorMs = min(Int(cluster.clockErrors.spreadMs), Self.clocksMs)
        let deadlinesMs = errorMs + Workload.lifeMsMax
        cluster.wait(ms: UInt64(max(deadlinesMs, Self.calmMs)))
        if isUnverifiedAlone { cluster.wait(ms: Self.listeningMs) }
        guard comesToRest() else { return }
        for index in workload.sessions.indices {
            if let open = workload.sessions[index].open { settle(index, open) }
        }
        // A write may have been answered this very moment, and be on its way to the others.
        cluster.wait(ms: 100)
        guard drains() else { return }
        scene.isSettled = true
        observe(.drained)
        guard compares() else { return }
        workloads?.readAll()
        readEverything()
        // Repairing a corrupt copy adds an event, and reads carry none to other regions.
        if regions != nil, !isBroken, !compares() { return }
        scanner.finish()
        for index in 1...cluster.nodes.count { cluster.sweep(index) }
        cluster.wait(ms: 500)
        // A shard that had no room for a key's load leaves it to a later sweep.
        for _ in 0..<Self.sweepsMax where cluster.sweepExpired() { cluster.wait(ms: 50) }
        // A fetch whose request was lost pins its entry until it times out.
        for _ in 0..<Self.restMsMax / 100 where hasLeftovers { cluster.wait(ms: 100) }
        if comesToRest() { scanner.countKeys() }
    }

    private static let sweepsMax = 20

    private var hasLeftovers: Bool {
        cluster.members.flatMap { $0.process?.shards ?? [] }.contains {
            !$0.plane.leftovers.isEmpty
        }
    }

    private func reunites() -> Bool {
        var waitedMs = 0
        while !areAllAlive || !cluster.mail.areAllInReach || !cluster.governance.areClocksSound {
            guard waitedMs < Self.reunionMsMax else {
                scene.fail(.everybodyIsSeen, "not all are judged alive")
                return false
            }
            cluster.wait(ms: 50)
            waitedMs += 50
        }
        return true
    }

    private func comesToRest() -> Bool {
        var waitedMs = 0
        while cluster.clients.openCount + (pipelines?.openCount ?? 0) > 0 || !areAllAlive
            || cluster.mayChange || cluster.hasTransactions
        {
            guard waitedMs < Self.restMsMax else {
                let count = cluster.clients.openCount
                let opinion = areAllAlive ? "all are judged alive" : "not all are judged alive"
                let changes = cluster.mayChange ? ", and so are changes" : ""
                scene.fail(
                    .comesToRest, "\(count) requests are still open\(changes), \(opinion)")
                return false
            }
            cluster.wait(ms: 50)
            waitedMs += 50
        }
        return true
    }

    private var isUnverifiedAlone: Bool {
        cluster.members.count == 1 && !cluster.members[0].disk.gaps.isEmpty
    }

    /// Whether every node has seen that nobody is away any more.
    private var areAllAlive: Bool {
        cluster.members.allSatisfy { node in
            guard let detector = node.process?.detector else { return false }
            return cluster.members.allSatisfy {
                $0.index == node.index || detector.liveness(of: $0.number) == .alive
            }
        }
    }

    /// Every hint finds its way, now that every way is open.
    private func drains() -> Bool {
        var waitedMs = 0
        while cluster.members.contains(where: { $0.disk.hasHints }) {
            guard waitedMs < Self.restMsMax else {
                let names = cluster.members.filter(\.disk.hasHints).map(\.name)
                scene.fail(.hintsDelivered, "\(names.joined(separator: ", ")) still keep hints")
                return false
            }
            cluster.wait(ms: 50)
            waitedMs += 50
        }
        return true
    }

    /// All tombstones go, now that nobody is away. Returns whether that is so.
    private func purges() -> Bool {
        guard cluster.options.comparesTrees, cluster.options.purgeRestMs < Self.purgingMsMax else {
            return false
        }
        guard !scene.mayPrune else {
            scene.shares.noteExcuse(.contextPruned, .tombstonesGo, count: 1)
            return false
        }
        // A restored single node purges nothing until an operator confirms that it is alone.
        guard !isUnverifiedAlone else { return false }
        // A purge waits until the clock has passed the timestamps, which a flush moves ahead.
        let aheadMs = cluster.members.flatMap { node in
            (node.process?.shards ?? []).map(\.plane.maintenanceStatus.stampsAheadMs)
        }
        var waitedMs = -Int(aheadMs.max() ?? 0)
        while let left = cluster.members.first(where: \.disk.hasTombstones) {
            guard waitedMs < Self.purgingMsMax else {
                let obstacles = cluster.members.flatMap { node in
                    (node.process?.shards ?? []).flatMap(\.plane.maintenanceStatus.heldBack)
                }
                let reasons = obstacles.prefix(4).joined(separator: "; ")
                scene.fail(.tombstonesGo, "\(left.name) has some left: \(reasons)")
                return false
            }
            for index in 1...cluster.nodes.count { cluster.sweep(index) }
            // A tombstone that its leader lacks needs anti-entropy, and restarts reset its period.
            if (0..<100).contains(waitedMs - Self.purgingMsMax / 2) { hurryRepair() }
            cluster.wait(ms: 100)
            waitedMs += 100
        }
        return true
    }

    /// Every two replicas of a partition find out that they hold the same.
    private func compares() -> Bool {
        guard cluster.options.comparesTrees else { return true }
        guard compareOnce() else { return false }
        // Who takes in what it had purged adds an event of its own, which others hear of later.
        guard RepairChecker.look(scene).defects.isEmpty || compareOnce() else { return false }
        observe(.compared)
        return true
    }

    private func hurryRepair() {
        let periodNs: UInt64 = 1_000_000_000
        for node in cluster.members {
            for shard in 0..<cluster.shardCount(node.index) {
                cluster.post(
                    .maintenanceSettingsChanged(
                        periodNs: periodNs, scrubNs: 2_000_000_000,
                        purgeRestNs: UInt64(cluster.options.purgeRestMs) * 1_000_000),
                    to: node.index, shard: shard)
            }
        }
    }

    private func compareOnce() -> Bool {
        let sinceNs = cluster.members.map { cluster.now($0.index).monotonicNs }
        hurryRepair()
        var waitedMs = 0
        while !zip(cluster.members, sinceNs).allSatisfy({ node, sinceNs in
            node.process?.shards.allSatisfy {
                $0.plane.maintenanceStatus.hasCompared(sinceNs: sinceNs)
            }
                ?? false
        }) {
            guard waitedMs < Self.comparingMsMax else {
                // Contexts that are cut may go on differing until the next write.
                let left = zip(cluster.members, sinceNs).flatMap { node, sinceNs in
                    (node.process?.shards ?? []).flatMap { shard in
                        shard.plane.maintenanceStatus.uncompared(sinceNs: sinceNs).map {
                            "\(node.name): \($0)"
                        }
                    }
                }
                guard !scene.mayPrune else {
                    scene.shares.noteExcuse(.contextPruned, .replicasCompare, count: left.count)
                    return true
                }
                observe(.compared)
                scene.fail(
                    .replicasCompare,
                    "\(left.count) still differ: \(left.prefix(4).joined(separator: "; "))")
                return false
            }
            cluster.wait(ms: 50)
            waitedMs += 50
        }
        return true
    }

    private var allReplicas: ConsistencyOverride {
        ConsistencyOverride(
            exactly: Consistency(
                r: max(plan.options.n, cluster.placement.replicaCount), w: 1, timeoutMs: 5000))
    }

    /// A read at ALL merges what the replicas hold and repairs them. One is made of each key, by
    /// one node: another one might read a merge that was never repaired.
    private func readEverything() {
        let nodes = cluster.members.map(\.index)
        for key in scene.history.keys {
            let one = nodes[Int.random(in: 0..<nodes.count, using: &random)]
            // Where contexts are cut, what was replaced may come back as a sibling when replicas
            // meet: then it takes more than one read.
            // A read of a local key repairs only its own region.
            let others = (cluster.options.regions?.sizes.indices ?? 0..<0)
                .filter { $0 != cluster.region(of: one) }
                .compactMap { cluster.members(in: $0).first?.index }
            for node in scene.mayPrune ? nodes : [one] + others {
                check([cluster.submit(Self.read(key, by: "DGET"), at: node, allReplicas)])
            }
            guard !isBroken else { return }
        }
        cluster.wait(ms: 200)
        let groups = plan.isTight ? nodes.map { [$0] } : [nodes]
        for key in scene.history.keys {
            for group in groups {
                check(group.map { cluster.submit(Self.read(key, by: "GET"), at: $0) })
            }
            guard !isBroken else { return }
        }
    }

    /// - Parameter command: for a string.
    private static func read(_ key: ObjectKey, by command: String) -> [[UInt8]] {
        [
            Array((CollectionKey(key) == nil && RegionKey(key) == nil ? command : "DUMP").utf8),
            key.bytes,
        ]
    }

    /// With nothing wrong any more, everything must succeed. Only the command that discovers a lost
    /// page fails, and starts the repair.
    private func check(_ numbers: [UInt64], mayDiscoverLoss: Bool = true) {
        cluster.wait(ms: 20)
        guard comesToRest() else { return }
        for number in numbers {
            let request = cluster.clients[number]
            guard case .error(let text) = request.reply else { continue }
            if mayDiscoverLoss, case let key = ObjectKey(request.words[1]),
                CollectionKey(key) != nil, scene.damage.isCorrupted(key, on: request.node),
                text.hasPrefix("NOQUORUM this replica's copy cannot be read")
            {
                cluster.wait(ms: 200)
                let retry = cluster.submit(request.words, at: request.node, allReplicas)
                check([retry], mayDiscoverLoss: false)
                continue
            }
            scene.fail(.everythingWorksAgain, "\(Text.show(request.words[1])): \(text)")
        }
    }

    // MARK: Afterwards

    /// What this run has put to the test.
    var exercise: Exercise {
        var exercise = Exercise()
        exercise.faults = (storm ?? aimed)?.made ?? faults.made
        exercise.pairs = Pairs(happened: happened)
        if let secondPart { exercise.faults.add(secondPart.made) }
        if let reshaping { exercise.faults.add(reshaping.made) }
        if let upgrades { exercise.faults.add(upgrades.made) }
        exercise.requests = requests
        regions?.report(to: &exercise)
        if let pipelines { exercise.requests.add(pipelines.requests) }
        if let collections { exercise.requests.add(collections.requests) }
        exercise.requests.add(scanner.requests)
        exercise.requests.add("changes of keyspaces", keyspaces.changes)
        for counters in counters {
            for child in Mirror(reflecting: counters).children {
                guard let name = child.label, let count = child.value as? UInt64 else { continue }
                exercise.engine.add(ShardCounters.reportedNames[name] ?? name, Int(count))
            }
        }
        for checker in checkers + lateCheckers { exercise.checks.add(checker.name, checker.cases) }
        exercise.checks.add(groupChecker.cases)
        exercise.checks.add("linearizable", groupChecker.ordered)
        exercise.requests.add("acknowledged in sessions", groupChecker.acknowledged)
        exercise.requests.add("of these, found strictly serializable", groupChecker.ordered)
        exercise.coverage = Coverage(
            workloads?.groups.filter { $0.calls.contains { faultsNs.contains($0.startNs) } } ?? [],
            happened: happened)
        exercise.excuses = scene.shares.excuses
        if storm == nil, scene.findings.isEmpty { countJudged(&exercise) }
        for promise in Agreement.Promise.allCases {
            exercise.checks.add(promise.rule.rawValue, cluster.agreement.cases(of: promise))
        }
        exercise.engine.add("elections", cluster.electionCount)
        exercise.agreement = cluster.agreement.occasions.tally
        return exercise
    }

    private func countJudged(_ exercise: inout Exercise) {
        exercise.judged = scene.shares.judgements
        for operation in scene.history.operations where operation.isAcknowledged {
            exercise.acknowledged += 1
            if scene.shares.isJudged(operation.number) {
                exercise.acknowledgedAndJudged += 1
            } else {
                exercise.excuses.add("nobody: \(operation.name)")
            }
        }
    }
}

extension ShardCounters {
    /// The JSON fields of counters whose properties have other names.
    fileprivate static let reportedNames = [
        "fallbackCommands": "standIns", "fallbackWrites": "standInWrites",
        "keysCleanedUp": "keysShed", "recordsRepaired": "recordsHealed",
        "treeRequests": "treeQuestions",
    ]
}
