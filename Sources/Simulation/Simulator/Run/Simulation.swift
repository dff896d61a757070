internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// One run of a `Plan`. The same plan gives the same run, to the last byte of every message.
///
/// The workloads run in a healthy cluster, and then while faults come and go. `Recovery` follows.
/// The checkers observe throughout, and the first broken rule ends the run.
final class Simulation {
    private static let lullMs = 3000
    private static let lullSteps = 50

    let plan: Plan
    let scene: Scene
    private var cluster: Cluster { scene.cluster }
    /// Faults, then clients, then operators.
    private let workloads: [any Workload]
    private let faults: FaultMaker
    private let raftFaults: RaftFaults?
    private let roundFaults: RoundFaults?
    private let clients: KeyClients
    private let keyspaces: KeyspaceAdmins
    private let reshaping: Reshaping?
    private let sessions: SessionWorkloads?
    private let regions: RegionRun?
    private let recovery: Recovery
    private let checkers: [any Checker]
    /// The kinds of faults and actions that happened before the recovery.
    private var happened: Set<String> = []
    private var faultsNs: Range<UInt64> = 0..<0

    init(_ plan: Plan) throws {
        var random = plan.random
        let scene = Scene(try Cluster(plan.options))
        (self.plan, self.scene) = (plan, scene)
        let hasKeys = !plan.hasOnlySessions && !plan.isRaftOnly
        clients = KeyClients(scene, plan, &random)
        faults = FaultMaker(scene, plan, &random)
        keyspaces = KeyspaceAdmins(scene, plan.keyspaces)
        let scanner = Scanner(scene, &random)
        sessions = plan.workloads.map {
            SessionWorkloads(scene, $0, GroupChecker(scene, plan), seed: random.next())
        }
        reshaping = plan.movesPartitions ? Reshaping(scene, wishes: plan.wishes, &random) : nil
        regions = RegionRun(scene, plan.regions)
        raftFaults = plan.raftFaults.map { RaftFaults(scene, $0, &random) }
        let hasDecisions = plan.workloads?.features.contains(.transfers) == true
        roundFaults =
            plan.aimsAtRounds
            ? RoundFaults(scene, hasDecisions: hasDecisions, seed: random.next()) : nil
        scene.random = random
        let all: [(any Workload)?] = [
            faults, raftFaults, roundFaults, hasKeys ? keyspaces : nil, clients,
            hasKeys ? Renewals(scene.cluster, plan.spec) : nil,
            sessions,
            plan.hasScans ? scanner : nil, reshaping, Upgrades(scene), regions,
        ]
        workloads = all.compactMap(\.self)
        recovery = Recovery(scene: scene, plan: plan, workloads: workloads, scanner: scanner)
        checkers =
            (hasKeys ? Self.makeKeyCheckers() : []) + Self.makeClusterCheckers(plan)
            + (regions?.makeCheckers() ?? [])
        cluster.observer = { [unowned self] in observe($0) }
    }

    private static func makeKeyCheckers() -> [any Checker] {
        let general: [any Checker] = [
            AcknowledgementChecker(), DurabilityChecker(), ConvergenceChecker(), ReadChecker(),
            CausalityChecker(), RemovalChecker(), MonotonicReadChecker(), CounterChecker(),
            ExpiryChecker(), ContextChecker(), HandoffChecker(), RefusalChecker(), OrderChecker(),
            ForwardingChecker(), ClockChecker(),
            ActorChecker(), FallbackChecker(), StampChecker(), ScanChecker(), RepairChecker(),
            PurgeChecker(), LeftoverChecker(), CountChecker(), RootChecker(), TrafficChecker(),
            MoveChecker(), WatermarkChecker(), RenewalChecker(), RetirementChecker(),
        ]
        return general + (CollectionKey.types + [.string]).map { CollectionChecker($0) }
    }

    private static func makeClusterCheckers(_ plan: Plan) -> [any Checker] {
        [
            DotChecker(), BoundChecker(plan), LivenessChecker(), TopologyChecker(), ChangeChecker(),
            FenceChecker(), FlushChecker(), PlainChecker(), EffectOrderChecker(), TreeChecker(),
            LevelChecker(), IndexChecker(), ContactChecker(), ExpiryIndexChecker(),
        ]
    }

    func run() {
        for workload in workloads { workload.setUp() }
        let firstEpoch = cluster.epochs.newestEpoch
        let phases =
            [runHealthy, { self.runWithFaults(sinceEpoch: firstEpoch) }, endFaults]
            + (plan.isRaftOnly ? [checkAgreement] : [recovery.run, check])
        for phase in phases {
            phase()
            if scene.isBroken { return }
        }
    }

    // MARK: Phases

    private func runHealthy() {
        if plan.workloads?.isRoomy == true, scene.random.oneIn(2) {
            for node in cluster.nodes {
                node.skewMs = Int64.random(in: -500...500, using: &scene.random)
            }
        }
        if plan.startsUnverified {
            cluster.stop(1)
            cluster.putBack(1, to: cluster[1].disk)
            cluster.start(1)
            cluster.wait(ms: 100)
            // It refuses commands until it knows the cluster's time, which no checker excuses here.
            cluster.wait(msMax: Recovery.clocksMs, stepMs: 1) {
                cluster[1].process?.shards.allSatisfy { $0.plane.clockJudgement == .sound } ?? true
            }
        }
        // Nothing that the setup has done excuses a result.
        cluster.outages = Outages()
        cutRegionsOnce()
        for _ in 0..<plan.healthySteps where !scene.isBroken { healthyStep() }
        var crashes = SingleCrashes(mayCopyDirectory: cluster.options.n >= 3)
        var left = plan.crashSteps
        while left > 0 || crashes.isNodeDown, !scene.isBroken {
            crashes.step(cluster, mayCrash: left > 0, &scene.random)
            healthyStep()
            left -= 1
        }
    }

    private func runWithFaults(sinceEpoch epoch: UInt64) {
        let startNs = cluster.timeNs
        for number in 0..<plan.steps where !scene.isBroken {
            if plan.lulls.contains(number) { lull() }
            if plan.reshapesWhenEmpty, number == plan.steps / 3 { reshapeWhenEmpty() }
            step(
                makesFaults: !plan.quietSteps.contains { $0.contains(number) },
                msMax: plan.stepMsMax)
        }
        faultsNs = startNs..<cluster.timeNs
        happened = reports.happened(in: cluster, sinceEpoch: epoch)
    }

    private func endFaults() {
        for workload in workloads { workload.endFaults() }
        cluster.mail.tellOfUnknownPlaces()
        cluster.profile = FaultProfile(messageMs: min(plan.options.profile.messageMs, 5))
        // An unlock that overtakes its lock, which TCP rules out, would fail `checkLockTimeouts`.
        cluster.profile.keepsOrder = plan.workloads?.isRoomy == true
    }

    private func checkAgreement() {
        raftFaults?.awaitAgreement()
        for workload in workloads where !scene.isBroken { workload.finish() }
        recovery.awaitEmptyQueues()
        if !scene.isBroken { observe(.healed) }
    }

    private func check() {
        observe(.healed)
        scene.health.sample(cluster, scene.damage)
        checkLockTimeouts()
        for workload in workloads where !scene.isBroken { workload.check() }
        if !scene.isBroken, !plan.hasOnlySessions { recovery.checkPurge() }
    }

    // MARK: Steps

    /// Sessions on local keys count as healthy while only the WAN fails.
    private func cutRegionsOnce() {
        // A backup holds the writes of all regions.
        sessions?.makesBackups = false
        defer { sessions?.makesBackups = true }
        let hasCut = regions?.cutOnce {
            sessions?.stepHealthy()
            scene.health.sample(cluster, scene.damage)
        }
        if hasCut == true { recovery.reconnects() }
    }

    private func healthyStep() {
        for workload in workloads { workload.stepHealthy() }
        cluster.wait(ms: UInt64.random(in: 0...UInt64(plan.stepMsMax), using: &scene.random))
        scene.health.sample(cluster, scene.damage)
        checkLockTimeouts()
    }

    private func step(makesFaults: Bool, msMax: Int) {
        for workload in workloads { workload.step(makesFaults: makesFaults) }
        endStep(msMax: msMax)
    }

    private func endStep(msMax: Int) {
        scene.health.sample(cluster, scene.damage)
        cluster.wait(ms: UInt64.random(in: 0...UInt64(msMax), using: &scene.random))
    }

    /// Clients and operators continue more slowly, without new faults, for long enough to purge.
    private func lull() {
        if !scene.random.oneIn(4) { faults.endAll() }
        let restMs = cluster.options.purgeRestMs
        let ms = restMs < Recovery.purgingMsMax ? Self.lullMs + restMs : Self.lullMs
        cluster.sweepAll()
        for _ in 0..<Self.lullSteps where !scene.isBroken {
            step(makesFaults: false, msMax: 2 * ms / Self.lullSteps)
        }
        if !scene.isBroken { faults.restoreAfterLull() }
    }

    /// Nodes join and leave under faults after a flush, when partitions change hands at once.
    private func reshapeWhenEmpty() {
        faults.endAll()
        raftFaults?.endFaults()
        roundFaults?.endFaults()
        clients.endFaults()
        scene.flushWithoutOneMember()
        guard scene.emptyCluster() else { return }
        for wish in [Reshaping.Wish.join, .leave] {
            reshaping?.request(wish)
            for _ in 0..<Self.lullSteps where !scene.isBroken {
                faults.step(makesFaults: true)
                keyspaces.step(makesFaults: true)
                reshaping?.follow()
                clients.readOnly()
                endStep(msMax: plan.stepMsMax)
            }
        }
    }

    /// Nothing hangs in a roomy run, so only a deadlock or a move makes a round give up its lock.
    private func checkLockTimeouts() {
        if plan.workloads?.isRoomy == true, !plan.changesTopology, cluster.hasLockTimeouts {
            scene.fail(.locksInTime, "a lock has timed out")
        }
    }

    // MARK: Results

    private func observe(_ observation: Observation) {
        scene.record(observation)
        switch observation {
        case .hintsEvicted(let node, let positions):
            for key in scene.history.keys + groups.flatMap(\.objectKeys)
            where positions.contains(key.position) {
                observe(.damaged(node: node, key, .eviction))
            }
        case .sending(let envelope): roundFaults?.noteSending(envelope)
        case .trapped(let node, let trap, let target):
            raftFaults?.spring(trap, at: node, target)
        default: break
        }
        for checker in checkers { checker.observe(observation, in: scene) }
        if case .answered(let number, let reply) = observation { faults.noteAnswer(number, reply) }
    }

    var groups: [KeyGroup] { sessions?.groups ?? [] }

    private var reports: Exercise {
        var exercise = Exercise()
        for workload in workloads { workload.report(to: &exercise) }
        exercise.requests.add(recovery.scanner.requests)
        return exercise
    }

    /// What this run has tested.
    var exercise: Exercise {
        var exercise = reports
        for checker in checkers { exercise.checks.add(checker.name, checker.cases) }
        exercise.pairs = Pairs(happened: happened)
        let groups = groups.filter { $0.calls.contains { faultsNs.contains($0.startNs) } }
        exercise.coverage = Coverage(groups, happened: happened)
        exercise.count(scene)
        return exercise
    }
}
