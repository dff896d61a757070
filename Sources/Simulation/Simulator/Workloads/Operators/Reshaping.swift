internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// Members that join, leave and change their weights while clients write and everything else goes
/// wrong.
final class Reshaping: Workload {
    /// Whoever has heard no answer asks again after so long, in ms.
    private static let askAgainMs: UInt64 = 1500
    /// How long the healed cluster may take for one step of a move, in ms, and how long a hint may
    /// hold moves up. Less than hints are kept, so that a stuck hint is found before it expires.
    private static let stepMsMax = 45_000
    /// How long all steps together may take, in ms. Each queued change adds steps, and a step may
    /// need several anti-entropy exchanges with each replica.
    private static let movesMsMax = 180_000
    /// One step in so many wants something new.
    private static let wishOneIn = 12
    /// Runs take longer with each doubling, and the third shows nothing new.
    private static let partitionsMax = 256

    /// What admins want, in the summary.
    enum Wish: String, CaseIterable {
        case join = "a node joins"
        case leave = "a member leaves"
        case weigh = "weight changed"
        case lose = "a member is lost for good"
        case rezone = "zone changed"
        case pause = "a plan is paused"
        case abort = "a plan is aborted"
        case split = "partitions are split"
        case replicate = "n changed"
    }

    private let cluster: Cluster
    private let scene: Scene
    private var random: SeededRandom
    private var joinsLeft: Int
    private var leavesLeft: Int
    /// What admins may want in this run.
    private let wishes: [Wish]
    /// Whether they may lower n to one.
    private let lowersToOne: Bool
    /// The node that has asked to be let in.
    private var newcomer: Int?
    private var joinRequests = 0
    /// Members that are to go.
    private var leavers: [Int] = []
    /// A member that never comes back, with all that it had: the cluster is to forget it.
    private var lost: Int?
    private var askAgainNs: UInt64 = 0
    private(set) var made = Tally()

    init(_ scene: Scene, wishes: [Wish]?, _ random: inout SeededRandom) {
        self.scene = scene
        cluster = scene.cluster
        self.random = SeededRandom(seed: random.next())
        joinsLeft = Int.random(in: 1...3, using: &self.random)
        leavesLeft = min(cluster.options.nodes - 1, Int.random(in: 0...2, using: &self.random))
        lowersToOne = self.random.oneIn(3)
        // Without a list of its own a run has all wishes, but other values of n only now and then.
        self.wishes =
            wishes ?? Wish.allCases.filter { [lowersToOne] in $0 != .replicate || lowersToOne }
    }

    /// Pursues what was wanted so far.
    func follow() {
        noteTopology()
        if cluster.timeNs >= askAgainNs { askAgain() }
    }

    func stepHealthy() { step(makesFaults: false) }

    func step(makesFaults: Bool) {
        follow()
        if random.oneIn(Self.wishOneIn) { letPlanRun() }
        if random.oneIn(Self.wishOneIn), !wishes.isEmpty { request(random.pick(wishes)) }
    }

    func request(_ wish: Wish) {
        switch wish {
        case .join where joinsLeft > 0 && newcomer == nil:
            joinsLeft -= 1
            cluster.addNode()
            newcomer = cluster.nodes.count
            made.add(Wish.join.rawValue)
            askAgain()
        case .leave where leavesLeft > 0:
            leavesLeft -= 1
            // None that came later: what they have asked twice might let them in again.
            let staying = cluster.members.map(\.index).filter {
                !leavers.contains($0) && $0 <= cluster.options.nodes
            }
            guard staying.count > 2 || staying.count == 2 && scene.losses.allowSingleCopies(),
                let leaver = staying.filter(canBeSpared).randomElement(using: &random)
            else { return }
            leavers.append(leaver)
            made.add(Wish.leave.rawValue)
            askAgain()
        case .lose where lost == nil && mayLose:
            guard let member = drawRunning(), !leavers.contains(member), canBeSpared(member) else {
                return
            }
            lost = member
            made.add(Wish.lose.rawValue)
            lose(member)
        case .weigh:
            guard let member = drawRunning() else { return }
            let weight = Int.random(in: 50...200, using: &random)
            propose(.weigh(cluster[member].description.id, weight: weight), for: .weigh)
        case .rezone:
            guard let member = drawRunning() else { return }
            propose(.rezone(cluster[member].description.id, zone: "other"), for: .rezone)
        case .split where cluster.partitioning.count < Self.partitionsMax:
            propose(.split(partitions: 2 * cluster.partitioning.count), for: .split)
        case .replicate:
            let least = lowersToOne ? 1 : min(2, cluster.options.n)
            let n = max(least, (newest?.n ?? 1) + (random.oneIn(2) ? 1 : -1))
            guard n <= cluster.options.n + 2, n > 1 || scene.losses.allowSingleCopies() else {
                return
            }
            propose(.replicate(n: n), for: .replicate)
        case .pause: if steer(.pause) { made.add(Wish.pause.rawValue) }
        case .abort:
            guard let newest, !newest.members.contains(where: newest.isJoining) || mayUndoJoins()
            else { return }
            guard newest.plan?.formerN != 1 || scene.losses.allowSingleCopies() else { return }
            if steer(.abort) { made.add(Wish.abort.rawValue) }
        default: break
        }
    }

    private func canBeSpared(_ member: Int) -> Bool {
        cluster.regionCanSpare(member, departing: leavers)
    }

    /// The member ends, and never comes back. What nobody else has is lost with it, and its hints.
    private func lose(_ member: Int) {
        cluster.crash(member, losesPower: false)
        cluster[member].isRetired = true
        let disk = cluster[member].disk
        scene.losses.isMemberLost = true
        scene.damage.noteLostMember(member, keys: disk.keys, atNs: cluster.timeNs)
        let alone = disk.keys.filter { key in
            !cluster.members.contains { $0.disk.records[key] == disk.records[key] }
        }
        for key in alone + disk.hintsThatDiffer(from: Disk()) {
            cluster.observer?(.damaged(node: member, key, .putBack))
        }
        for key in disk.keys { scene.noteErasure(of: key) }
    }

    private func propose(_ change: TopologyChange, for wish: Wish) {
        guard let admin = drawRunning() else { return }
        made.add(wish.rawValue)
        cluster.governance.propose(change, at: admin)
    }

    /// Returns whether there is a plan, and somebody to ask.
    private func steer(_ order: MovePlan.Order) -> Bool {
        guard let plan = newest?.plan, let admin = drawRunning() else { return false }
        cluster.governance.propose(.steer(order, plan: plan.number), at: admin)
        return true
    }

    private func letPlanRun() {
        let state = newest?.plan?.state
        if state == .paused { _ = steer(.resume) }
        if state == .staged, cluster.options.control.settleNs == nil { _ = steer(.commit) }
    }

    /// A join request that is still in flight would admit its node again, under a new number. The
    /// simulator cannot follow that.
    private func mayUndoJoins() -> Bool {
        newcomer == nil && lost == nil
            && joinRequests == cluster.nodes.count - cluster.options.nodes
            && cluster.slowestMessageNs < Self.askAgainMs * 1_000_000 / 4
            && (cluster.options.nodes > 1 || scene.losses.allowSingleCopies())
    }

    /// Whether no write is acknowledged that only one member has.
    private var mayLose: Bool {
        let options = cluster.options
        return options.acknowledgesDurable && options.consistency.w > 1 && newcomer == nil
            && leavers.allSatisfy { cluster[$0].isRetired } && scene.losses.mayLoseMember
    }

    private func askAgain() {
        askAgainNs = cluster.timeNs + Self.askAgainMs * 1_000_000
        if let newcomer, let member = drawRunning() {
            joinRequests += 1
            cluster.governance.join(newcomer, at: member)
        }
        if let lost, let admin = drawRunning() {
            let id = cluster[lost].description.id
            let heir = newest.flatMap { $0.members.last(where: $0.isJoining) }
            let change = heir.map { TopologyChange.replace(id, by: $0.id) }
            cluster.governance.propose(
                random.oneIn(2) ? change ?? .forget([id]) : .forget([id]), at: admin)
        }
        letPlanRun()
        for leaver in leavers where !cluster[leaver].isRetired {
            guard let admin = drawRunning() else { continue }
            cluster.governance.propose(.leave(cluster[leaver].description.id), at: admin)
        }
    }

    /// Processes end whose nodes are members no more.
    private func noteTopology() {
        if let newcomer, cluster[newcomer].disk.facts.topology != nil { self.newcomer = nil }
        guard let topology = newest else { return }
        cluster.follow(topology)
        scene.losses.isMemberLost = isKnown(lost)
        for node in cluster.members
        where (leavers.contains(node.index) || node.index > cluster.options.nodes)
            && node.disk.facts.topology != nil && topology.member(id: node.description.id) == nil
        {
            node.isRetired = true
            cluster.crash(node.index, losesPower: false)
        }
    }

    private func isKnown(_ lost: Int?) -> Bool {
        lost.map { newest?.member(id: cluster[$0].description.id) != nil } ?? false
    }

    private var newest: Topology? { cluster.newestTopology }

    private func drawRunning() -> Int? { cluster.activeNodes.randomElement(using: &random) }

    /// Everything that was asked for comes about.
    func finishChanges() {
        var waitedMs = 0
        var lastStep = (epoch: newest?.epoch, atMs: 0)
        while newcomer != nil || leavers.contains(where: { !cluster[$0].isRetired })
            || isKnown(lost) || newest?.isMoving ?? true || cluster.mayChange
        {
            if newest?.epoch != lastStep.epoch { lastStep = (newest?.epoch, waitedMs) }
            let isHintStuck =
                waitedMs == Self.stepMsMax && cluster.members.contains(where: \.disk.hasHints)
            guard waitedMs < min(lastStep.atMs + Self.stepMsMax, Self.movesMsMax), !isHintStuck
            else {
                let left = newest.map { topology in
                    topology.transfers.prefix(4).map { "\($0)" }.joined(separator: "; ")
                }
                return scene.fail(
                    .movesEnd, "joining \(newcomer ?? 0), leaving \(leavers): \(left ?? "")")
            }
            cluster.wait(ms: 50)
            waitedMs += 50
            follow()
        }
        noteTopology()
    }

    func report(to exercise: inout Exercise) { exercise.faults.add(made) }
}
