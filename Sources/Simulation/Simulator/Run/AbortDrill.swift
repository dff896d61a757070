internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// The last part of some runs: a member dies at some stage of a plan, which is then aborted.
///
/// While the member is still down, every write must succeed that the replicas from before the plan
/// could take without it, unless its partition had finished moving. When the member is back, every
/// acknowledged write must be there, whatever its quorum was.
final class AbortDrill {
    private static let probeCount = 24
    private static let stageMsMax = 10_000
    /// For an election, the leader missing the member, and a few steps.
    private static let abortMsMax = 30_000
    private static let restMsMax = 120_000

    private let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private var random: SeededRandom
    /// Each is written once, with its own name as the value.
    private var acknowledged: [ObjectKey] = []
    private var serial = 0
    private(set) var made = Tally()

    init(_ scene: Scene, seed: UInt64) {
        self.scene = scene
        random = SeededRandom(seed: seed)
    }

    func run() {
        guard let before = newest, !before.isMoving, cluster.members.count >= 3,
            cluster.members.allSatisfy({ $0.isRunning && $0.disk.gaps.isEmpty })
        else { return }
        for _ in 0..<Self.probeCount { write(tag: Int.random(in: 0..<1000, using: &random), .all) }
        let victim = beginPlan(before)
        guard reachStage() else { return finish() }
        cluster.crash(victim, losesPower: false)
        for _ in 0..<Int.random(in: 0...4, using: &random) {
            cluster.wait(ms: UInt64.random(in: 0...600, using: &random))
            write(tag: Int.random(in: 0..<1000, using: &random), .one)
        }
        if let aborted = abort() { checkAvailability(before, aborted, without: victim) }
        retireDeparted()
        if !cluster[victim].isRetired { cluster.start(victim) }
        finish()
    }

    // MARK: The plan

    /// Proposes a change, and returns the node that is to die.
    private func beginPlan(_ before: Topology) -> Int {
        let members = cluster.members.map(\.index)
        let (admin, victim) = (members[0], members.randomElement(using: &random) ?? members[0])
        let id = cluster[members.randomElement(using: &random) ?? admin].description.id
        let grown = before.n + 1
        switch Int.random(in: 0..<5, using: &random) {
        case 0: cluster.governance.propose(.leave(id), at: admin)
        case 1: cluster.governance.propose(.weigh(id, weight: 400), at: admin)
        case 2:
            let n = grown <= members.count && random.oneIn(2) ? grown : max(before.n - 1, 1)
            cluster.governance.propose(.replicate(n: n), at: admin)
        default:
            cluster.addNode()
            let joiner = cluster.nodes.count
            cluster.governance.join(joiner, at: admin)
            if wait(msMax: Self.stageMsMax, until: { cluster[joiner].isRunning }) {
                return random.oneIn(4) ? victim : joiner
            }
            cluster[joiner].isRetired = true
        }
        return victim
    }

    private func reachStage() -> Bool {
        let stages: [Transfer.Stage] = [.announced, .filling, .serving, .serving]
        let stage = stages.randomElement(using: &random)
        guard wait(msMax: 1000, until: { newest?.plan != nil }) else { return false }
        func isReached() -> Bool { newest?.transfers.contains { $0.stage == stage } ?? false }
        _ = wait(msMax: Self.stageMsMax) {
            if newest?.plan?.state == .staged { steer(.commit) }
            return isReached() || newest?.plan == nil
        }
        return isReached()
    }

    /// Returns the first topology of the aborted plan; nil if the plan has finished first.
    private func abort() -> Topology? {
        for _ in 0..<Self.abortMsMax / 1000 {
            steer(.abort)
            if wait(msMax: 1000, until: { newest?.plan?.isAborted != false }) {
                return newest?.plan == nil ? nil : newest
            }
        }
        scene.fail(.abortRestores, "the abort is not accepted")
        return nil
    }

    private func steer(_ order: MovePlan.Order) {
        guard let plan = newest?.plan, let admin = drawServing() else { return }
        cluster.governance.propose(.steer(order, plan: plan.number), at: admin)
        cluster.wait(ms: order == .commit ? 100 : 0)
    }

    // MARK: Checks

    private func checkAvailability(_ before: Topology, _ aborted: Topology, without victim: Int) {
        made.add("abort with a member down")
        _ = wait(msMax: Self.abortMsMax) {
            newest?.transfers.contains(where: \.isJoint) != true
        }
        cluster.wait(ms: 500)
        retireDeparted()
        for tag in 0..<Self.probeCount {
            let key = ObjectKey(Array("{\(tag)}".utf8))
            let original = before.replicas(of: key).primaries
            guard original.sorted() == aborted.replicas(of: key).former.sorted() else { continue }
            let live = original.count { Int($0.rawValue) != victim }
            for quorum in [Quorum.quorum, .all] where live >= quorum.count(of: original.count) ?? 0
            {
                made.add("writes after an abort")
                // Partitions that do not involve the victim may be moving back.
                guard !(0..<3).contains(where: { _ in write(tag: tag, quorum) }) else { continue }
                return scene.fail(
                    .abortRestores,
                    "{\(tag)} takes no write at \(quorum.text) without node \(victim), as it did")
            }
        }
    }

    private func finish() {
        let isAtRest = wait(msMax: Self.restMsMax) {
            retireDeparted()
            if newest?.plan?.state == .staged { steer(.commit) }
            return newest?.isMoving == false && !cluster.mayChange
                && cluster.mail.areAllInReach && !cluster.members.contains(where: \.disk.hasHints)
        }
        guard isAtRest else {
            let left = newest?.transfers.prefix(4).map { "\($0)" } ?? []
            return scene.fail(.movesEnd, "after an abort: \(left.joined(separator: "; "))")
        }
        _ = wait(msMax: Self.stageMsMax) { cluster.governance.areClocksSound }
        cluster.wait(ms: 2000)
        for key in acknowledged where scene.findings.isEmpty {
            let reply = call([Array("GET".utf8), key.bytes], .all)
            guard reply != .bulk(key.bytes) else { continue }
            scene.fail(
                .nothingLost, "\(Text.show(key.bytes)) after an abort: \(String(describing: reply))"
            )
        }
    }

    // MARK: The cluster

    private var newest: Topology? {
        cluster.nodes.compactMap { $0.disk.facts.topology }.max { $0.epoch < $1.epoch }
    }

    private func retireDeparted() {
        guard let topology = newest else { return }
        cluster.follow(topology)
        for node in cluster.members where topology.member(id: node.description.id) == nil {
            cluster.crash(node.index, losesPower: false)
            cluster[node.index].isRetired = true
        }
    }

    private func drawServing() -> Int? {
        let topology = newest
        return cluster.members.filter {
            cluster.isServing($0.index) && topology?.member($0.number)?.isStaying == true
        }.randomElement(using: &random)?.index
    }

    private func wait(msMax: Int, until isDone: () -> Bool) -> Bool {
        for _ in 0..<msMax / 20 where !cluster.isBroken {
            if isDone() { return true }
            cluster.wait(ms: 20)
        }
        return isDone()
    }

    /// Writes a new key with this hash tag. Returns whether that was acknowledged.
    @discardableResult
    private func write(tag: Int, _ quorum: Quorum) -> Bool {
        serial += 1
        let key = Array("{\(tag)}abort:\(serial)".utf8)
        guard call([Array("SET".utf8), key, key], quorum) == .ok else { return false }
        acknowledged.append(ObjectKey(key))
        return true
    }

    /// Only primaries count towards the quorum.
    private func call(_ words: [[UInt8]], _ quorum: Quorum) -> Reply? {
        guard let node = drawServing() else { return nil }
        var wanted = ConsistencyOverride(exactly: Consistency(r: 1, w: 1, timeoutMs: 1000))
        for name in [Quorums.Name.r, .w, .pr, .pw] { wanted.quorums[name] = quorum }
        let number = cluster.submit(words, at: node, wanted)
        _ = wait(msMax: 2000) { cluster.clients[number].reply != nil }
        return cluster.clients[number].reply
    }
}

extension Holding.Replicas {
    /// The primaries from before the transfer, if there is one.
    fileprivate var former: [NodeNumber] {
        guard let transfer, transfer.stage == .serving else { return Array(primaries) }
        return primaries.filter { $0 != transfer.newcomer } + [transfer.leaver].compactMap(\.self)
    }
}
