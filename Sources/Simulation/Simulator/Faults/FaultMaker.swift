internal import MartletEngine
internal import MartletEssentials
internal import MartletRESP

/// Makes things go wrong in a cluster, and right again after a while.
///
/// Most faults last: each one that is made is also planned to end. `endFaults` ends them all.
final class FaultMaker: Workload {
    /// What ends a fault.
    private enum End {
        case heal(Int, Int)
        case clear(Network.Way)
        /// Delivers what was held back on the way, all at once.
        case release(Network.Way)
        case resume(Int)
        case start(Int)
        case quicken(Int)
        case relax(Int)
        case profile
        case space(Int)
        case releaseDisk(Int)
        case speedUpFetches(Int)
        /// An admin's flush through this node, by a clock that is so many ms off.
        case flush(Int, skewMs: Int64)
        /// Cuts and heals in turn, so many times more.
        case flap(Int, Int, Int)
    }

    /// New work is let in for a second although it waits too long; faults that are to be seen by
    /// that go on for longer, up to this, in ms.
    private static let lagMsMax = 6000
    /// Longer than anybody waits for anything, in ms.
    private static let stallMsMax = 4000
    private static let flushesMax = 3

    private let scene: Scene
    private var cluster: Cluster { scene.cluster }
    private let plan: Plan
    private var random: SeededRandom
    private var ends = Schedule<End>()
    private(set) var made = Tally()
    private var admins: Administration
    /// Faults that wait for the moment at which they matter most.
    private var ambushes: Ambushes
    private var flushes = 0
    private var backups: Backups

    init(_ scene: Scene, _ plan: Plan, _ random: inout SeededRandom) {
        self.scene = scene
        self.plan = plan
        self.random = SeededRandom(seed: random.next())
        admins = Administration(scene.cluster, &self.random)
        ambushes = Ambushes(scene, &self.random)
        backups = Backups(scene.cluster, seed: ~plan.options.seed)
    }

    /// One step of the run: ends what is due, and perhaps makes something new.
    func step(makesFaults: Bool = true) {
        if plan.faults.contains(.diskPutBack) { backups.step() }
        while let dueNs = ends.nextNs, dueNs <= cluster.timeNs, let end = ends.popFirst() {
            carryOut(end)
        }
        if let node = ambushes.damageRecord() {
            note(.corruption, node)
            // A process that starts reads what its disk has, not what it remembers.
            if random.oneIn(3) {
                cluster.crash(node, losesPower: false)
                plan(.start(node), upToMs: 20)
            }
        }
        if ambushes.takeBlackout() {
            note(.blackout, drawNode())
            losePowerEverywhere()
        }
        guard makesFaults, !plan.faults.isEmpty, random.oneIn(plan.faultOneIn) else { return }
        make(random.pick(plan.faults))
    }

    func endFaults() {
        // Ending a stall may answer a read, which must not start another fault.
        ambushes.end()
        endAll()
        readDamagedAnew()
    }

    /// Ends all faults that last. Damaged records stay, and so do faults that wait for their
    /// moment.
    func endAll() {
        while let end = ends.popFirst() {
            switch end {
            case .flap(let one, let other, _): heal(one, other)
            case .flush: break
            default: carryOut(end)
            }
        }
        for index in 1...cluster.nodes.count {
            cluster[index].fuse = nil
            cluster.endStalls(index)
            cluster.start(index)
            skew(index, 0)
        }
        scene.lastResumeNs = cluster.timeNs
    }

    /// Restores a node when its backups are likely to predate purges and moves. It may start well
    /// before the others, so that no peer can report what it has missed.
    func restoreAfterLull() {
        guard plan.faults.contains(.diskPutBack), random.oneIn(2) else { return }
        let node = backups.victim ?? drawNode()
        guard carryOut(.diskPutBack, node) else { return }
        note(.diskPutBack, node)
        guard random.oneIn(2) else { return }
        for other in cluster.members where other.isRunning && !other.isPaused {
            cluster.stop(other.index)
            plan(.start(other.index), upToMs: Self.stallMsMax)
        }
    }

    /// A client was answered.
    func noteAnswer(_ number: UInt64, _ reply: Reply) {
        guard let fault = ambushes.isSprung(by: number, reply) else { return }
        let node = cluster.clients[number].node
        note(fault, node)
        if fault == .isolationAfterRead {
            _ = cut(.isolation, node)
        } else {
            losePowerEverywhere()
        }
    }

    // MARK: Making

    private func make(_ fault: Fault) {
        let node = drawNode()
        if carryOut(fault, node) { note(fault, node) }
    }

    private func note(_ fault: Fault, _ node: Int) {
        made.add(fault.name)
        cluster.mix(UInt64(fault.rawValue))
        let isStall = fault == .loopStall || fault == .processStall
        let length = isStall ? cluster[node].stall.map { " for \($0.ns / 1_000_000) ms" } : nil
        cluster.trace.note(.faults, cluster[node].name, fault.name + (length ?? ""))
    }

    /// Returns false if it could not happen here.
    private func carryOut(_ fault: Fault, _ node: Int) -> Bool {
        switch fault {
        case .cut, .oneWayCut, .isolation, .split, .flapping, .reconnect, .linkCut, .burstAfterCut:
            cut(fault, node)
        case .loss, .duplication, .delay, .stragglers: changeProfile(fault)
        case .blackout where plan.hasDurableIntents: ambushes.planBlackout()
        case .loopStall, .processStall: stall(node, isOfProcess: fault == .processStall)
        case .pause, .longPause, .crash, .crashInPass, .powerLoss, .powerLossInPass, .blackout,
            .stop,
            .longAbsence, .wipedNode, .otherLoops, .diskPutBack, .copiedDisks, .catchingUp:
            end(fault, node)
        case .diskError, .slowDisk, .nearlyFull, .hungDisk: harmDisk(fault, node)
        case .corruption: ambushes.planDamage()
        case .blackoutAfterRead, .isolationAfterRead: ambushes.waitForRead(fault)
        case .flush: flush(node)
        case .flushAtReturn: flushAtReturn(of: node)
        case .busyLoops: keepBusy(node)
        case .addressChange: admins.moveMember(rivals: 1)
        case .addressSwap: admins.exchangeAddresses()
        case .rivalAdmins: admins.moveMember(rivals: 2)
        case .exchangedAddresses: start(admins.rotateNodes())
        case .takenAddress: start(admins.takeAddress())
        case .clockSkew: skew(node, Int64.random(in: -500...500, using: &random))
        case .clockLost: loseClock(node)
        case .clockJump:
            skew(
                node,
                Int64.random(in: -Int64(Plan.skewMsMax)...Int64(Plan.skewMsMax), using: &random))
        }
    }

    /// Nodes that have ended start again, not all at once.
    private func start(_ nodes: [Int]) -> Bool {
        for node in nodes { plan(.start(node), upToMs: 600) }
        return !nodes.isEmpty
    }

    private func cut(_ fault: Fault, _ node: Int) -> Bool {
        guard let other = drawOther(than: node) else { return false }
        switch fault {
        case .oneWayCut:
            let way = Network.Way(from: node, to: other)
            guard cluster.network.rules[way] == nil else { return false }
            cluster.network.rules[way] = .lose
            plan(.clear(way), upToMs: 800)
        case .isolation:
            for peer in 1...cluster.nodes.count where peer != node { part(node, peer) }
        case .split:
            for one in 1...cluster.nodes.count where one % 2 == 0 {
                for peer in 1...cluster.nodes.count where peer % 2 == 1 { part(one, peer) }
            }
        case .flapping:
            ends.plan(.flap(node, other, 8), atNs: cluster.timeNs)
        case .reconnect: cluster.mail.reconnect(node, other)
        case .linkCut:
            // Nothing is refused, and the failure detector still hears both ends through others.
            for peer in [other, drawOther(than: node) ?? other] {
                cluster.mail.cut(node, peer, refuses: false)
                plan(.heal(node, peer), upToMs: Self.stallMsMax)
            }
        case .burstAfterCut: return holdTraffic(of: node)
        default: part(node, other)
        }
        return true
    }

    /// A cut that drops packets closes no connection, and TCP delivers everything once it heals.
    private func holdTraffic(of node: Int) -> Bool {
        let ways = (1...cluster.nodes.count).filter { $0 != node }.flatMap {
            [Network.Way(from: node, to: $0), Network.Way(from: $0, to: node)]
        }
        guard cluster.network.held.isEmpty, ways.allSatisfy({ cluster.network.rules[$0] == nil })
        else { return false }
        let ns = UInt64(Plan.holdMsMax >> random.pick([0, 0, 1, 4])) * 1_000_000
        cluster.slowestMessageNs = max(cluster.slowestMessageNs, ns)
        for way in ways {
            cluster.network.rules[way] = .hold
            ends.plan(.release(way), atNs: cluster.timeNs + ns)
        }
        return true
    }

    private func part(_ one: Int, _ other: Int) {
        cluster.mail.cut(one, other)
        plan(.heal(one, other), upToMs: 1000)
    }

    private func changeProfile(_ fault: Fault) -> Bool {
        switch fault {
        case .loss: cluster.profile.lossOneIn = Int.random(in: 5...50, using: &random)
        case .duplication: cluster.profile.duplicateOneIn = Int.random(in: 2...20, using: &random)
        case .stragglers: cluster.profile.stragglerOneIn = Int.random(in: 5...50, using: &random)
        default: cluster.profile.messageMs = Int.random(in: 20...200, using: &random)
        }
        plan(.profile, upToMs: 600)
        return true
    }

    private func end(_ fault: Fault, _ node: Int) -> Bool {
        guard cluster[node].isRunning, !cluster[node].isPaused else { return false }
        switch fault {
        // A restored voter waits for the answers of all others.
        case .diskPutBack where !scene.losses.mayRestore,
            .copiedDisks where !scene.losses.mayRestore:
            return false
        case .copiedDisks
        where scene.losses.isUnverifiedAfterPurge(backups.victim.map { [$0] } ?? []):
            return false
        case .diskPutBack
        where made[Fault.copiedDisks.name] > 0
            && scene.losses.isUnverifiedAfterPurge(cluster.members.map(\.index)):
            return false
        case .pause, .longPause:
            cluster.pause(node)
            plan(.resume(node), upToMs: fault == .pause ? 800 : Self.stallMsMax)
            return true
        case .otherLoops:
            cluster.stop(node)
            cluster[node].shards = Int.random(in: 1...3, using: &random)
        case .crash: cluster.crash(node, losesPower: false)
        case .powerLoss: cluster.crash(node, losesPower: true)
        case .crashInPass, .powerLossInPass:
            cluster[node].fuse = Machine.Fuse(
                steps: Int.random(in: 0...30, using: &random),
                losesPower: fault == .powerLossInPass)
        case .blackout: losePowerEverywhere()
        case .longAbsence:
            cluster.crash(node, losesPower: random.oneIn(2))
            // Back when everything is healed.
            return true
        case .wipedNode:
            guard let voter = admins.startWiped(node) else { return false }
            plan(.start(voter), upToMs: 600)
            return true
        case .diskPutBack: return putBackDisk(node)
        case .copiedDisks:
            for index in 1...cluster.nodes.count {
                cluster.stop(index)
                cluster.putBack(index, to: cluster[index].disk)
                plan(.start(index), upToMs: 300)
            }
            return true
        case .catchingUp:
            // It misses more than journals keep, and then copies slowly.
            cluster.drainAndStop(node)
            cluster[node].fetchDelayMs = UInt64.random(in: 5...40, using: &random)
            let backNs = cluster.timeNs + random.durationNs(upToMs: 800) + 400_000_000
            ends.plan(.start(node), atNs: backNs)
            ends.plan(.speedUpFetches(node), atNs: backNs + UInt64(Self.stallMsMax) * 1_000_000)
            return true
        case .stop where plan.drains: cluster.drainAndStop(node)
        default: cluster.stop(node)
        }
        plan(.start(node), upToMs: 600)
        return true
    }

    private func losePowerEverywhere() {
        // The others then serve without the driver of some transactions.
        let latecomer = plan.workloads != nil && random.oneIn(2) ? drawNode() : nil
        for index in 1...cluster.nodes.count {
            cluster.crash(index, losesPower: true)
            plan(.start(index), upToMs: index == latecomer ? Self.stallMsMax : 300)
        }
    }

    /// An admin drops all data; not so often that none is left to look at.
    private func flush(_ node: Int) -> Bool {
        guard cluster[node].isRunning, !cluster[node].isPaused, flushes < Self.flushesMax else {
            return false
        }
        flushes += 1
        cluster.governance.flush(at: node)
        return true
    }

    /// Hints are handed over both ways when an admin drops all data, and who sends them may not
    /// have heard of it yet.
    private func flushAtReturn(of node: Int) -> Bool {
        guard flushes < Self.flushesMax, let admin = drawOther(than: node) else { return false }
        for peer in 1...cluster.nodes.count where peer != node { cluster.mail.cut(node, peer) }
        let backNs = cluster.timeNs + random.durationNs(upToMs: 400) + 100_000_000
        for peer in 1...cluster.nodes.count where peer != node {
            ends.plan(.heal(node, peer), atNs: backNs)
        }
        let skewMs = Int64.random(in: -500...500, using: &random)
        ends.plan(
            .flush(admin, skewMs: skewMs), atNs: backNs + random.durationNs(upToMs: 60))
        return true
    }

    private func putBackDisk(_ drawn: Int) -> Bool {
        guard let node = backups.restore(drawn, mayWipe: !plan.isRaftOnly) else { return false }
        plan(.start(node), upToMs: 600)
        return true
    }

    /// A loop stands still between any two parts of its work, for as long as it takes to be
    /// scheduled again or for much longer; or its whole process does.
    private func stall(_ node: Int, isOfProcess: Bool) -> Bool {
        guard cluster[node].isRunning, !cluster[node].isPaused, cluster[node].stall == nil else {
            return false
        }
        if plan.spec.needs.contains(.stalls) { return stallCoordinator(node) }
        let ms = Self.stallMsMax >> Int.random(in: 0...11, using: &random)
        cluster[node].stall = Machine.Stall(
            steps: Int.random(in: 0...60, using: &random),
            ns: random.durationNs(upToMs: ms) + 1_000_000, isOfProcess: isOfProcess)
        return true
    }

    /// One node at a time stalls during a request, for longer than others wait for its lock.
    private func stallCoordinator(_ node: Int) -> Bool {
        guard !cluster.nodes.contains(where: { $0.isPaused || $0.stall != nil }),
            cluster[node].process?.shards.contains(where: \.plane.isCoordinating) == true
        else { return false }
        let timeoutNs = UInt64(plan.options.consistency.timeoutMs) * 1_000_000
        cluster[node].stall = Machine.Stall(
            steps: Int.random(in: 0...30, using: &random),
            ns: UInt64.random(in: timeoutNs / 2...timeoutNs, using: &random), isOfProcess: true)
        return true
    }

    private func harmDisk(_ fault: Fault, _ node: Int) -> Bool {
        guard cluster[node].isRunning else { return false }
        switch fault {
        case .diskError:
            // The next write or sync fails, and the process ends rather than trust the disk.
            cluster[node].isDiskFailing = true
            plan(.start(node), upToMs: 800)
        case .slowDisk:
            guard cluster[node].diskSlowness == 1 else { return false }
            cluster[node].diskSlowness = Int.random(in: 2...20, using: &random)
            plan(.quicken(node), upToMs: random.oneIn(3) ? Self.lagMsMax : 1000)
        case .hungDisk:
            guard !exchange(&cluster[node].isDiskHeld, with: true) else { return false }
            plan(.releaseDisk(node), upToMs: random.oneIn(3) ? Self.lagMsMax : 1000)
        case .nearlyFull:
            // Replicas fill at the same rate, so often all but one are full together.
            let others = cluster.members.map(\.index).filter { $0 != node }
            for index in cluster.options.announcesSpace && random.oneIn(2) ? others : [node] {
                setFull(index, sinceNs: cluster[index].fullSinceNs ?? cluster.timeNs)
                plan(.space(index), upToMs: 800)
            }
        default: return false
        }
        return true
    }

    private func setFull(_ node: Int, sinceNs: UInt64?) {
        cluster[node].fullSinceNs = sinceNs
        for index in 1...cluster.nodes.count { cluster.announceSpace(to: index) }
    }

    /// Something else takes the machine's processors.
    private func keepBusy(_ node: Int) -> Bool {
        guard cluster[node].passMsMin == 0 else { return false }
        cluster[node].passMsMin = max(
            plan.options.waitMsMax, Int.random(in: 5...60, using: &random))
        // A node sheds load only after a second of slow passes.
        if plan.options.waitMsMax > 0, random.oneIn(2) { cluster.wait(ms: 1100) }
        plan(.relax(node), upToMs: random.oneIn(4) ? 1000 : Self.lagMsMax)
        return true
    }

    /// A machine has lost the time. Most others have it.
    private func loseClock(_ node: Int) -> Bool {
        let bound = plan.options.driftMsMax
        let wrong = cluster.nodes.count { $0.index != node && $0.skewMs.magnitude > bound }
        guard 2 * (wrong + 1) < cluster.nodes.count else { return false }
        return skew(node, drawLoss())
    }

    /// By an hour, a month or three years; seldom back, since clocks begin here at 0.
    private func drawLoss() -> Int64 {
        if random.oneIn(4) { return -Int64.random(in: 100_000...900_000, using: &random) }
        let hours = random.pick([1, 24 * 30, 24 * 365 * 3])
        return Int64(hours) * Int64.random(in: 3_000_000...3_600_000, using: &random)
    }

    @discardableResult
    private func skew(_ node: Int, _ ms: Int64) -> Bool {
        guard cluster[node].skewMs != ms else { return false }
        cluster[node].skewMs = ms
        if plan.hidesSkew { cluster[node].hiddenSkewMs = ms }
        return true
    }

    // MARK: Ending

    private func plan(_ end: End, upToMs ms: Int) {
        let delayNs = random.durationNs(upToMs: ms) + 1_000_000
        ends.plan(end, atNs: cluster.timeNs + delayNs)
    }

    private func heal(_ one: Int, _ other: Int) { cluster.mail.heal(one, other) }

    private func carryOut(_ end: End) {
        switch end {
        case .heal(let one, let other): heal(one, other)
        case .clear(let way): cluster.network.rules[way] = nil
        case .release(let way):
            cluster.network.rules[way] = nil
            cluster.mail.deliverHeld(way)
        case .resume(let node):
            cluster.resume(node)
            scene.lastResumeNs = cluster.timeNs
        case .start(let node):
            cluster[node].isDiskFailing = false
            cluster.start(node)
            scene.lastResumeNs = cluster.timeNs
        case .quicken(let node):
            cluster[node].diskSlowness = 1
            scene.lastResumeNs = cluster.timeNs
        case .relax(let node):
            cluster[node].passMsMin = 0
            scene.lastResumeNs = cluster.timeNs
        case .profile: cluster.profile = plan.options.profile
        case .space(let node): setFull(node, sinceNs: nil)
        case .releaseDisk(let node):
            cluster.releaseDisk(node)
            scene.lastResumeNs = cluster.timeNs
        case .speedUpFetches(let node): cluster[node].fetchDelayMs = 0
        case .flush(let node, let skewMs):
            skew(node, skewMs)
            if flush(node) { note(.flush, node) }
        case .flap(let one, let other, let times):
            if times.isMultiple(of: 2) {
                cluster.mail.cut(one, other)
            } else {
                heal(one, other)
            }
            guard times > 1 else { return heal(one, other) }
            ends.plan(
                .flap(one, other, times - 1),
                atNs: cluster.timeNs + random.durationNs(upToMs: 60) + 1_000_000)
        }
    }

    /// What a process remembers hides what its disk has lost. It starts anew, and has to get it
    /// back from others.
    private func readDamagedAnew() {
        for index in 1...cluster.nodes.count where cluster[index].disk.hasDamagedRecords {
            cluster.stop(index)
            cluster.start(index)
        }
    }

    // MARK: Drawing

    private func drawNode() -> Int { Int.random(in: 1...cluster.nodes.count, using: &random) }

    private func drawOther(than node: Int) -> Int? {
        guard cluster.nodes.count > 1 else { return nil }
        let other = Int.random(in: 1..<cluster.nodes.count, using: &random)
        return other >= node ? other + 1 : other
    }

    func report(to exercise: inout Exercise) { exercise.faults.add(made) }
}
