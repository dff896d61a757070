internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership

/// An operator who upgrades and downgrades nodes and tries to finalize, at any moment of a run.
final class Upgrades: Workload {
    /// What the operator did, in the summary.
    enum Action: String, CaseIterable {
        case upgrade = "a node is upgraded"
        case downgrade = "a node is downgraded"
        case finalize = "finalization is requested"
    }

    private static let seedOneIn: UInt64 = 11
    private static let actionOneIn = 8
    private static let askAgainMs: UInt64 = 500
    /// How long the healed cluster may take to finalize, in ms.
    private static let finalizingMsMax: UInt64 = 30_000

    private let scene: Scene
    private var random: SeededRandom
    /// How often an upgraded node is downgraded when its turn comes. Where that is rare, the
    /// cluster is finalized early, and the faults meet the higher level.
    private let downgradeOneIn: Int
    /// The machines whose first build has been drawn.
    private var machinesKnown: Int
    private(set) var made = Tally()
    private var cluster: Cluster { scene.cluster }

    /// The builds that the nodes of a run start with; nil for a run without upgrades.
    static func firstBuilds(of seed: UInt64, nodes: Int) -> [FeatureLevel]? {
        guard seed.isMultiple(of: seedOneIn) else { return nil }
        var random = SeededRandom(seed: seed &* 13)
        return (0..<nodes).map { _ in random.oneIn(3) ? .highest : .lowest }
    }

    init?(_ scene: Scene) {
        guard scene.cluster.options.builds != nil else { return nil }
        self.scene = scene
        random = SeededRandom(seed: scene.cluster.options.seed &* 17)
        downgradeOneIn = random.oneIn(2) ? 2 : 8
        machinesKnown = scene.cluster.nodes.count
    }

    func step(makesFaults: Bool) {
        for machine in cluster.nodes.dropFirst(machinesKnown) where random.oneIn(2) {
            install(.lowest, on: machine)
        }
        machinesKnown = cluster.nodes.count
        guard random.oneIn(Self.actionOneIn),
            let machine = cluster.members.filter({ !$0.isPaused }).randomElement(using: &random)
        else { return }
        if machine.highestLevel < .highest {
            install(.highest, on: machine)
        } else if random.oneIn(downgradeOneIn) {
            install(.lowest, on: machine)
        } else if machine.isRunning {
            finalize(at: machine)
        }
    }

    /// Upgrades the remaining nodes.
    func endFaults() {
        for machine in cluster.members where machine.highestLevel < .highest {
            install(.highest, on: machine)
        }
    }

    /// A cluster whose members are all upgraded and running must finalize.
    func finish() {
        for _ in 0..<Self.finalizingMsMax / Self.askAgainMs {
            let lagging = cluster.members.first {
                $0.process?.control.topology?.featureLevel == .lowest
            }
            guard let lagging else { return }
            finalize(at: lagging)
            cluster.wait(ms: Self.askAgainMs)
        }
        scene.fail(.availability, "the upgrade cannot be finalized")
    }

    private func install(_ level: FeatureLevel, on machine: Machine) {
        // The previous release refuses a raised directory, so the operator cannot go back.
        guard machine.disk.facts.directoryLevel <= level else { return }
        made.add((level == .highest ? Action.upgrade : .downgrade).rawValue)
        cluster.install(level, on: machine.index)
    }

    private func finalize(at machine: Machine) {
        made.add(Action.finalize.rawValue)
        cluster.governance.propose(.finalize(.highest), at: machine.index)
    }

    func report(to exercise: inout Exercise) { exercise.faults.add(made) }
}
