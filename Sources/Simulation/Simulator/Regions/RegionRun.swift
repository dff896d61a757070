internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// What a run with regions has besides: their faults, operators, clients and checkers.
final class RegionRun: Workload {
    /// How long the healed cluster may take for one step of a plan, and for all.
    private static let stepMsMax: UInt64 = 45_000
    private static let settlingMsMax: UInt64 = 240_000
    /// Longer than a write to another region waits before it becomes a hint.
    private static let deliveryMsMax: UInt64 = 10_000
    /// The final reads and scans have time limits that are meant for a LAN.
    private static let finalDelayMs = 1

    private let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private let plan: RegionPlan
    private let layout: RegionLayout
    private var random: SeededRandom
    private let faults: RegionFaults
    private let admins: RegionAdmins
    private let clients: RegionClients?
    private let transactions: LocalTransactions?
    private let hotKey: HotKey?
    private var cases = Tally()

    init?(_ scene: Scene, _ plan: RegionPlan?) {
        guard let plan, let layout = scene.cluster.options.regions else { return nil }
        (self.scene, self.plan, self.layout) = (scene, plan, layout)
        var random = SeededRandom(seed: scene.cluster.options.seed &* 19)
        faults = RegionFaults(scene.cluster, layout, plan.faults, seed: random.next())
        admins = RegionAdmins(scene, plan, layout, seed: random.next())
        clients =
            layout.hasRegionKeys
            ? RegionClients(
                scene.cluster, layout, usesNumbers: plan.usesNumbers, seed: random.next()) : nil
        transactions =
            layout.hasRegionKeys ? LocalTransactions(scene, layout, seed: random.next()) : nil
        hotKey = plan.hasHotKey ? HotKey(scene) : nil
        self.random = random
    }

    func makeCheckers() -> [any Checker] {
        [DecisionChecker(), RemoteWritesChecker()] + (clients == nil ? [] : [RegionChecker()])
    }

    /// See `CutPhase`. Returns whether the run has one.
    ///
    /// - Parameter stepSessions: called only if the sessions' ordered keys do not need the WAN.
    func cutOnce(stepSessions: () -> Void) -> Bool {
        guard plan.hasCutPhase, let clients else { return false }
        let areLocal = layout.defaultScope == .local && layout.sessionWrites != .each
        let phase = CutPhase(scene: scene, layout: layout, faults: faults, clients: clients)
        cases.add(
            Rule.localKeysServed.rawValue, phase.run(&random) { if areLocal { stepSessions() } })
        return true
    }

    /// A step without faults.
    func stepHealthy() { admins.step(mayLose: false) }

    func step(makesFaults: Bool) {
        faults.step(makesFaults: makesFaults)
        admins.step(mayLose: makesFaults)
        clients?.step()
        transactions?.step()
    }

    /// Ends the faults. Operators and the hot key go on by themselves until `finishChanges`.
    func endFaults() {
        faults.end()
        if hotKey != nil { cluster.wideArea?.delayMs = HotKey.delayMs }
        cluster.onTick = { [unowned self] in
            admins.follow()
            hotKey?.tick()
        }
    }

    /// Moves, changes of scope, verification and tombstone GC end, and all writes are delivered.
    func finishChanges() {
        defer { cluster.onTick = nil }
        guard scene.findings.isEmpty, settle() else { return }
        if hotKey?.checkPurge() == true { cases.add("purge beside a hot key") }
        cluster.onTick = nil
        cluster.wideArea?.delayMs = min(layout.delayMs, Self.finalDelayMs)
        // A step whose message was lost waits for this long in addition.
        let stallMs = UInt64(cluster.options.consistency.stallMs)
        let isDelivered = cluster.wait(msMax: Self.deliveryMsMax + stallMs, stepMs: 50) {
            transactions?.isBusy != true
                && shards.allSatisfy { $0.plane.lingeringRemoteWrites == 0 }
        }
        if !isDelivered { scene.fail(.comesToRest, "a write between regions has not ended") }
    }

    private var shards: [Process.Shard] { cluster.shards }

    private func settle() -> Bool {
        let endNs = cluster.timeNs + Self.settlingMsMax * 1_000_000
        func isSettled() -> Bool {
            admins.isSettled && shards.allSatisfy { $0.plane.readUnverifiedCount() == 0 }
        }
        while !isSettled() {
            let epoch = cluster.epochs.newestEpoch
            let hasMoved = cluster.wait(msMax: Self.stepMsMax, stepMs: 50) {
                isSettled() || cluster.epochs.newestEpoch != epoch
            }
            guard hasMoved, cluster.timeNs < endNs else {
                if !cluster.isBroken { scene.fail(.movesEnd, unfinished) }
                return false
            }
        }
        return true
    }

    private var unfinished: String {
        guard let topology = cluster.epochs.newest else { return "no topology" }
        let unverified = cluster.members.filter {
            $0.process?.shards.contains { $0.plane.readUnverifiedCount() > 0 } ?? false
        }
        return "regions \(topology.regions.all.map(\.state.name)), "
            + "scope change \(topology.regions.scopeChange?.stage.name ?? "none"), "
            + "unverified \(unverified.map(\.name)), "
            + "hints at \(cluster.members.filter(\.disk.hasHints).map(\.name)), "
            + (cluster.mayChange ? "Raft is not at rest, " : "")
            + "transfers \(topology.transfers.prefix(2))"
    }

    /// Call once the replicas are equal.
    func check() {
        transactions?.check()
        hotKey?.checkSum()
    }

    func report(to exercise: inout Exercise) {
        exercise.faults.add(faults.made)
        exercise.faults.add(admins.made)
        exercise.requests.add("runs with regions")
        exercise.checks.add(cases)
        exercise.count(transactions?.groups ?? [])
        if let transactions { exercise.checks.add("local transactions atomic", transactions.cases) }
    }
}
