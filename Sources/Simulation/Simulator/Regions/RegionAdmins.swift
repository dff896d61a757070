internal import MartletCausality
internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// Operators who add, remove or forget the last region, abort that, and change scopes.
final class RegionAdmins {
    /// What has taken effect, in the summary.
    private enum Action: String {
        case add = "a region is added"
        case remove = "a region is removed"
        case lose = "a region is lost for good"
        case abort = "a region's plan is aborted"
        case scope = "a scope is changed"
    }

    private static let askAgainNs: UInt64 = 1_500_000_000
    private static let beginOneIn = 25
    private static let abortOneIn = 20
    private static let scopeOneIn = 30
    /// How long an operator takes to forget a lost region.
    private static let forgetMsMax = 2000

    private let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private let plan: RegionPlan
    private let layout: RegionLayout
    private var random: SeededRandom
    private var hasBegun = false
    /// What is asked for until the topology shows it.
    private var wanted: TopologyChange?
    private var askNs: UInt64 = 0
    private var mayAbort: Bool
    private var seen: Topology?
    private(set) var made = Tally()

    private var name: String { RegionLayout.name(layout.last) }

    init(_ scene: Scene, _ plan: RegionPlan, _ layout: RegionLayout, seed: UInt64) {
        (self.scene, self.plan, self.layout) = (scene, plan, layout)
        (random, mayAbort) = (SeededRandom(seed: seed), plan.aborts)
        // A region that remains alone may have the only copy.
        if cluster.options.n == 1 { _ = scene.losses.allowSingleCopies() }
    }

    /// Whether all that was asked for has come about.
    var isSettled: Bool {
        guard wanted == nil, let seen, !cluster.mayChange else { return false }
        return !seen.isMoving && seen.regions.scopeChange == nil && !scene.losses.isRegionLost
    }

    /// - Parameter mayLose: whether faults are allowed now.
    func step(mayLose: Bool) {
        follow()
        if plan.changesScopes, random.oneIn(Self.scopeOneIn) { propose(drawScopeChange()) }
        if !hasBegun, random.oneIn(Self.beginOneIn) { begin(mayLose: mayLose) }
        if mayAbort, random.oneIn(Self.abortOneIn) { abort() }
    }

    /// Pursues what was wanted so far, and ends the processes of former members.
    func follow() {
        guard let topology = cluster.newestTopology else { return }
        if topology.epoch != seen?.epoch { note(topology) }
        guard cluster.timeNs >= askNs else { return }
        askNs = cluster.timeNs + Self.askAgainNs
        if let wanted { propose(wanted) }
        guard let running = topology.plan, running.state != .running else { return }
        propose(.steer(running.state == .paused ? .resume : .commit, plan: running.number))
    }

    private func note(_ topology: Topology) {
        if let seen {
            for action in actions(from: seen, to: topology) { made.add(action.rawValue) }
        }
        seen = topology
        cluster.follow(topology)
        let isMember = topology.members.contains { $0.region == name }
        if !isMember {
            scene.losses.isRegionLost = false
            for node in cluster.members(in: layout.last) { retire(node) }
        } else if topology.regions[name]?.state != .leaving {
            // Some members may have left before the region's removal was aborted.
            for node in cluster.members(in: layout.last)
            where node.index <= cluster.options.nodes && topology.member(node.number) == nil {
                retire(node)
            }
        }
        if plan.fate == .added ? topology.regions[name]?.state == .serving : !isMember {
            wanted = nil
        }
    }

    private func actions(from earlier: Topology, to later: Topology) -> [Action] {
        var actions: [Action] =
            switch (earlier.regions[name]?.state, later.regions[name]?.state) {
            case (.joining, .leaving), (.leaving, .joining): [.abort]
            case (.joining, .serving) where plan.fate == .added: [.add]
            case (.leaving, nil) where plan.fate == .removed: [.remove]
            default: []
            }
        if earlier.regions.scopeChange != nil, later.regions.scopeChange == nil {
            actions.append(.scope)
        }
        return actions
    }

    private func begin(mayLose: Bool) {
        switch plan.fate {
        case .stays: break
        case .added: (wanted, askNs) = (layout.adding(layout.last), 0)
        case .removed: (wanted, askNs) = (.region(.remove(name)), 0)
        case .lost:
            guard mayLose, let seen, !seen.isMoving, canSurviveLoss else { return }
            lose(cluster.members(in: layout.last), seen)
        }
        hasBegun = true
    }

    /// An abort also takes back joins and changes of n, which only `Reshaping` can follow.
    private func abort() {
        guard let running = seen?.plan, !running.isAborted, running.formerN == nil,
            cluster.nodes.count == cluster.options.nodes, plan.fate != .lost,
            let state = seen?.regions[name]?.state, state != .serving
        else { return }
        (mayAbort, askNs) = (false, cluster.timeNs + Self.askAgainNs)
        propose(.steer(.abort, plan: running.number))
        if random.oneIn(2) { wanted = nil }
    }

    /// Local keys need all their sessions in one region, so theirs stay global if sessions roam.
    private func drawScopeChange() -> TopologyChange {
        let scope: Scope = random.oneIn(2) ? .local : .global
        if !layout.roams(.sessions), !layout.hasRegionKeys || random.oneIn(4) {
            return .region(.setDefaultScope(scope))
        }
        guard random.oneIn(2), let kind = StringKey.allCases.randomElement(using: &random)
        else {
            let key = ObjectKey(RegionKey.changing.prefix)
            return .setKeyspace(
                prefix: key.bytes, Quorums(),
                scope: .scope(seen?.isLocal(key) == true ? .global : .local))
        }
        var quorums = Quorums()
        if random.oneIn(2) { quorums.w = .each }
        return .setKeyspace(prefix: [kind.rawValue], quorums, scope: .scope(scope))
    }

    private func propose(_ change: TopologyChange) {
        let running = cluster.nodes.filter { $0.isRunning && !$0.isPaused }
        guard let admin = running.randomElement(using: &random) else { return }
        cluster.governance.propose(change, at: admin.index)
    }

    // MARK: Losing a region

    /// Whether the other regions have a readable copy of every key, and a majority of every
    /// electorate that one of their members knows. Without that an operator must run `recover`.
    private var canSurviveLoss: Bool {
        let survivors = cluster.members.filter { cluster.region(of: $0.index) != layout.last }
        guard scene.losses.mayLoseMember, !scene.losses.isMemberLost,
            survivors.allSatisfy(\.isRunning), !cluster.mayChange
        else { return false }
        return cluster.members.compactMap { cluster.governance.status(of: $0.index)?.voters }
            .allSatisfy { voters in
                2 * survivors.count { voters.contains($0.number) } > voters.count
            }
    }

    private func lose(_ nodes: [Machine], _ topology: Topology) {
        made.add(Action.lose.rawValue)
        cluster.trace.note(.faults, name, Action.lose.rawValue)
        for node in nodes { retire(node) }
        (scene.losses.isRegionLost, scene.losses.hasLostRegion) = (true, true)
        let hadMajority = topology.partitioning.all.contains { partition in
            let row = topology.placement.replicas(of: partition)
            return 2 * nodes.count { row.contains($0.number) } > row.count
        }
        scene.damage.noteLostRegion(name, nodes, hadMajority: hadMajority, atNs: cluster.timeNs)
        for node in nodes {
            // `RegionChecker` knows by itself which writes of its keys may go with a region.
            for key in node.disk.keys.filter({ isAhead(node, of: $0) })
                + node.disk.hintsThatDiffer(from: Disk()) where RegionKey(key) == nil
            {
                cluster.observer?(.damaged(node: node.index, key, .putBack))
            }
            for key in node.disk.keys { scene.noteErasure(of: key) }
        }
        wanted = .forget(nodes.map(\.description.id))
        askNs = cluster.timeNs + random.durationNs(upToMs: Self.forgetMsMax)
    }

    /// Whether the node has a write of the key that no surviving replica has.
    private func isAhead(_ node: Machine, of key: ObjectKey) -> Bool {
        var surviving = CausalContext()
        for index in cluster.replicas(of: key) where !cluster[index].isRetired {
            if let object = cluster.known(key, by: index) { surviving.merge(object.context) }
        }
        return cluster.known(key, by: node.index).map { !surviving.includes($0.context) } ?? false
    }

    private func retire(_ node: Machine) {
        cluster.crash(node.index, losesPower: false)
        node.isRetired = true
    }
}
