internal import MartletAdmin
internal import MartletBuild
internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletPlatform
internal import MartletRESP
internal import MartletSettings
internal import MartletStorage

/// Drives the node's `ControlPlane` on the first shard's loop: stores what was agreed on and
/// topologies, tells the shards, answers joiners, and looks whether the node holds data.
///
/// Confined to its loop.
final class ControlShell {
    private unowned let host: any ControlHost
    private let services: any ControlServices
    private var plane: ControlPlane
    private var queue = ControlQueue()
    private var waits = WaitWatch()
    /// The connection on which each node was heard last: the way to one whose address changed.
    private var lastLinks: [NodeNumber: LinkID] = [:]
    private var random = SeededRandom.fromSystem()
    private var waiting: [Proposal] = []
    private var isStopped = false
    private var promisedEpoch: UInt64?
    /// Whether a change of this node's addresses is proposed.
    private var isMoving = false
    private var timer: Timer?
    private let facts: NodeFacts
    private let modes: ModeSurvey
    private let regionNaming = RegionNaming()
    let statistics: StatisticsExchange
    let detector: DetectorShell
    let clock: ClockShell

    /// A change that somebody here wants and waits for.
    private struct Proposal {
        let id: ProposalID
        let deadlineNs: UInt64
        var isOwnLeave = false
        let done: (String?) -> Void
    }

    /// The deciding node answers within seconds, a flush that members do not confirm included. An
    /// answer that is lost on the way would else be awaited for ever.
    private static let proposalNsMax: UInt64 = 15_000_000_000
    /// Time for the admin port to send its replies before a node that has left stops.
    private static let lastReplyMs: UInt64 = 1000
    /// How long a node waits before it tells its addresses again.
    private static let moveAgainMs: UInt64 = 2000
    /// While the disk has no room for a topology, it is looked again after so long.
    private static let fullPauseMs: UInt64 = 1000
    /// While a disk does not write, other nodes are heard until so many effects wait for it. By
    /// then they have given up on this one.
    private static let backlogMax = 10_000

    init(
        _ host: any ControlHost, _ services: any ControlServices, topology: Topology,
        consensus: RaftStored, promise: Preparation?
    ) {
        self.host = host
        self.services = services
        facts = NodeFacts(storage: services.storage)
        plane = ControlPlane(
            id: services.nodeID, topology: topology, consensus: consensus, promise: promise,
            seed: random.next())
        statistics = StatisticsExchange(host, services)
        modes = ModeSurvey(host, services)
        detector = DetectorShell(host, services, seed: random.next())
        clock = ClockShell(host, services, topology)
        plane.driftMsMax = UInt64(host.configuration.clockDriftMsMax)
        plane.settleNs = host.configuration.settleNs
        plane.quorums = host.configuration.quorums
        plane.build = NodeBuild(
            commit: Build.commit, directoryLevel: services.directoryLevelAtStart)
        if topology.featureLevel < .highest {
            services.log.info(
                "the upgrade is not finalized: see 'martletctl upgrade status'",
                ["feature_level": .integer(Int(topology.featureLevel.rawValue))])
        }
        let timer = Timer(loop: host.loop) { [unowned self] in tick() }
        timer.set(afterMs: ControlPlane.tickMs, repeatingEveryMs: ControlPlane.tickMs)
        self.timer = timer
        // One that decides alone is to do so before somebody asks.
        host.loop.after(ms: 0) { [weak self] in
            self?.tick()
            self?.tellAddresses()
        }
    }

    var consensus: ConsensusStatus { plane.consensusStatus(now: host.loop.now) }

    func build(of node: NodeNumber) -> NodeBuild? { plane.build(of: node) }

    /// Proposes a change; `done` gets nil when it is made, or the reason why not.
    func propose(_ change: TopologyChange, done: @escaping (String?) -> Void) {
        let id = ProposalID(rawValue: random.next())
        let deadlineNs = host.loop.now.monotonicNs + Self.proposalNsMax
        let leaves = host.topology.member(host.number).map {
            [TopologyChange.leave($0.id), .region(.remove($0.region))]
        }
        let isOwnLeave = leaves?.contains(change) ?? false
        waiting.append(
            Proposal(id: id, deadlineNs: deadlineNs, isOwnLeave: isOwnLeave, done: done))
        apply(.proposed(id, change))
    }

    /// Tells the cluster where this node is, whenever it is written down elsewhere: again and
    /// again, also when nobody can decide at first.
    private func tellAddresses() {
        guard !isStopped, !isMoving, let member = plane.topology?.member(id: services.nodeID),
            member.description.addresses != services.addresses.own
        else { return }
        isMoving = true
        propose(.updateAddresses(member.id, services.addresses.own)) { [weak self] reason in
            guard let self else { return }
            if let reason {
                services.log.warn(
                    "failed to update this node's addresses in the topology",
                    ["reason": .text(reason)])
            }
            host.loop.after(ms: reason == nil ? 0 : Self.moveAgainMs) { [weak self] in
                self?.isMoving = false
                self?.tellAddresses()
            }
        }
    }

    /// This node has a connection to the member.
    func linkOpened(to node: NodeNumber, levels: ClosedRange<FeatureLevel>) {
        apply(.connected(to: node, levels: levels))
        send(ControlMessage.addresses(services.addresses.notices(for: node)).encoded(), to: node)
        detector.apply(.linkOpened(node))
        clock.apply(.linkOpened(node))
        modes.linkOpened(to: node)
        waits.repeatSoon()
    }

    private func noteAddresses(_ notices: [AddressNotice], from node: NodeNumber, _ link: LinkID) {
        let (found, passedOn) = services.addresses.heard(notices, from: node)
        for node in found { services.look(for: node) }
        if link.rawValue != 0 {
            // It has just come: what it may not know, and cannot ask elsewhere if it reaches only
            // this node.
            let answer = ControlMessage.addresses(services.addresses.notices(for: node))
            services.answer(link, control: answer.encoded())
        }
        guard !passedOn.isEmpty else { return }
        let bytes = ControlMessage.addresses(passedOn).encoded()
        for member in host.topology.members
        where member.number != node && member.number != host.number {
            send(bytes, to: member.number)
        }
    }

    /// Goes on without `lost`, for which an admin answers; `done` gets nil, or why not.
    func recover(without lost: [NodeNumber], done: @escaping (String?) -> Void) {
        let id = ProposalID(rawValue: random.next())
        let deadlineNs = host.loop.now.monotonicNs + Self.proposalNsMax
        waiting.append(Proposal(id: id, deadlineNs: deadlineNs, done: done))
        apply(.recoveryWanted(id, lost: lost))
    }

    func receive(_ bytes: [UInt8], from node: NodeNumber?, link: LinkID) {
        let message: ControlMessage
        do {
            message = try ControlMessage(decoding: bytes)
        } catch {
            return services.log.warn(
                "a control message cannot be decoded",
                ["node": .integer(Int(node?.rawValue ?? 0)), "reason": .text(error.reason)])
        }
        // Probes count: a node that moved may have nothing else to say, as when it does not yet
        // know who decides.
        if let node, link.rawValue != 0 { lastLinks[node] = link }
        if case .detector(let message) = message {
            if let node { detector.receive(message, from: node, link) }
        } else if case .statistics(let message) = message {
            if let node { statistics.receive(message, from: node, link) }
        } else if case .clock(let message) = message {
            if let node { clock.apply(.received(message, from: node), on: link) }
        } else if case .addresses(let notices) = message {
            if let node { noteAddresses(notices, from: node, link) }
        } else if case .obstacles(let obstacles) = message {
            guard let node else { return answerAsWitness(link) }
            waits.receive(obstacles, from: node, nowNs: host.loop.now.monotonicNs)
        } else if let node {
            guard queue.count < Self.backlogMax else { return }
            apply(.received(message, from: node))
        } else {
            apply(.joinRequested(message, link: link))
        }
    }

    /// Answers `JoinClient.Wish.witness`.
    private func answerAsWitness(_ link: LinkID) {
        let own = services.moveObstacles(host.topology, as: host.number)
        let isProvisional = services.founding.doubt != nil
        guard isProvisional || own.contains(where: { $0.cause == .unverified }) else {
            return apply(.joinRequested(.fetch, link: link))
        }
        let reason = isProvisional ? FoundingCheck.refusal : "node \(host.number) is unverified"
        let refusal = ControlMessage.refused(
            ProposalID(rawValue: 0), reason: reason, isFinal: false)
        services.answer(link, control: refusal.encoded())
    }

    /// A seed has sent this topology while the node was starting.
    func receive(_ topology: Topology) {
        guard let sender = topology.members.first(where: { $0.id != services.nodeID }) else {
            return
        }
        apply(.received(.topology(topology), from: sender.number))
    }

    /// This node's disk is an earlier state of it.
    func doubt() { apply(.doubted) }

    func configure(_ configuration: Configuration) {
        let boundMs = UInt64(configuration.clockDriftMsMax)
        plane.driftMsMax = boundMs
        plane.settleNs = configuration.settleNs
        plane.quorums = configuration.quorums
        clock.apply(.boundChanged(ms: boundMs))
    }

    func heard(epoch: UInt64, from node: NodeNumber) { apply(.heard(epoch: epoch, from: node)) }

    /// Asks another voter to lead, if this node does. Returns whether a successor is still to be
    /// expected; to be repeated until then, since none may have caught up yet.
    func transferLeadership() -> Bool {
        apply(.leaving)
        let status = consensus
        return status.votersHeard > 1 && (status.leader ?? host.number) == host.number
    }

    /// Nothing is decided or adopted any more: the shards are about to go.
    func stop() {
        apply(.leaving)
        timer?.close()
        detector.stop()
        clock.stop()
        isStopped = true
        let abandoned = waiting
        waiting = []
        for proposal in abandoned { proposal.done("the node is stopping") }
    }

    private func tick() {
        let nowNs = host.loop.now.monotonicNs
        for proposal in waiting where proposal.deadlineNs <= nowNs {
            finish(proposal.id, "the Raft leader did not respond: the change may still be made")
        }
        apply(.ticked)
        guard !isStopped else { return }
        waits.tick(plane, host, services)
        modes.tick(statistics)
        regionNaming.tick(host, services.log, propose: propose)
    }

    private func apply(_ event: ControlPlane.Event) {
        guard !isStopped else { return }
        var produced: [ControlPlane.Effect] = []
        plane.apply(event, now: host.now, into: &produced)
        queue.append(produced)
        carryOut()
    }

    private func carryOut() {
        while !isStopped, let effect = queue.next() { carryOut(effect) }
    }

    private func carryOut(_ effect: ControlPlane.Effect) {
        switch effect {
        case .send(let node, let message):
            // A lost message is sent again by the machines.
            send(message.encoded(), to: node)
        case .answer(let link, let message):
            services.answer(link, control: message.encoded())
        case .persist(let write): store(write)
        case .raiseDirectory(let level): raiseDirectory(to: level)
        case .rollBack: rollBack()
        case .store(let topology): store(topology)
        case .adopt(let topology): adopt(topology)
        case .holdWrites(let areHeld):
            services.tellShards(.writesHeld(areHeld))
        case .promise(let preparation): store(promise: preparation)
        case .inspect(let preparation): inspect(preparation)
        case .gather(let node): gather(for: node)
        case .accepted(let id): finish(id, nil)
        case .refused(let id, let reason): finish(id, reason)
        case .report(let text):
            services.log.error("topology conflict", ["reason": .text(text)])
        case .diverged(let reason): services.fail(reason)
        case .observed(let observation): log(observation)
        }
    }

    /// On our connection, or, where there is none, on one that the node has opened: its address may
    /// have changed, and the change is what this message is about.
    private func send(_ bytes: [UInt8], to node: NodeNumber) {
        if host.isControlReady(node) {
            host.sendControl(bytes, to: node)
        } else if let link = lastLinks[node] {
            services.answer(link, control: bytes)
        }
    }

    private func log(_ observation: ControlPlane.Observation) {
        switch observation {
        case .led(let term):
            services.log.info("this node is now the Raft leader", ["term": .integer(Int(term))])
        case .followed(let term):
            services.log.info(
                "this node is no longer the Raft leader", ["term": .integer(Int(term))])
        case .applied: break
        }
    }

    private func finish(_ id: ProposalID, _ reason: String?) {
        guard let index = waiting.firstIndex(where: { $0.id == id }) else { return }
        waiting.remove(at: index).done(reason)
    }

    // MARK: What is stored

    private func store(_ write: RaftWrite) {
        let facts = facts
        store("the Raft state", { () throws(StorageError) in try facts.store(write) }) {
            $0.queue.persisted()
            $0.carryOut()
        }
    }

    private func store(_ topology: Topology) {
        let facts = facts
        store("the topology", { () throws(StorageError) in try facts.store(topology) }) {
            $0.queue.followed()
            $0.carryOut()
        }
    }

    private func raiseDirectory(to level: FeatureLevel) {
        let facts = facts
        store(
            "the format version", { () throws(StorageError) in try facts.raiseDirectory(to: level) }
        ) {
            $0.services.log.info(
                "the data directory is upgraded: earlier releases can no longer open it",
                ["feature_level": .integer(Int(level.rawValue))])
            $0.queue.persisted()
            $0.carryOut()
        }
    }

    private func rollBack() {
        let services = services
        store("the unverified partitions", { () throws(StorageError) in try services.rollBack() }) {
            $0.queue.followed()
            $0.carryOut()
        }
    }

    private func store(promise: Preparation?) {
        promisedEpoch = promise?.epoch
        let facts = facts
        store("a promise", { () throws(StorageError) in try facts.store(promise: promise) }) {
            $0.queue.followed()
            $0.carryOut()
        }
    }

    /// Writes on a worker, again and again as long as the disk has no room, then goes on with
    /// `done`.
    private func store(
        _ what: String, _ write: @escaping @Sendable () throws(StorageError) -> Void,
        done: @escaping @Sendable (ControlShell) -> Void
    ) {
        let services = services
        let confined = Confined(self, to: host.loop)
        let loop = host.index
        let isAccepted = services.workers.submit {
            do throws(StorageError) {
                try write()
                services.run(on: loop) { done(confined.value) }
            } catch {
                guard case .full = error else { services.fail(error.description) }
                services.log.error("the disk is full", ["for": .text(what)])
                services.run(on: loop) { confined.value.storeLater(what, write, done: done) }
            }
        }
        if !isAccepted { storeLater(what, write, done: done) }
    }

    private func storeLater(
        _ what: String, _ write: @escaping @Sendable () throws(StorageError) -> Void,
        done: @escaping @Sendable (ControlShell) -> Void
    ) {
        guard !isStopped else { return }
        host.loop.after(ms: Self.fullPauseMs) { [weak self] in
            guard let self, !isStopped else { return }
            store(what, write, done: done)
        }
    }

    // MARK: Adopting

    /// No more effects are carried out, so waiting proposals are answered here.
    private func exitAfterLeaving() {
        services.log.info("this node has left its cluster and is exiting", [:])
        guard !waiting.isEmpty else { return services.requestStop() }
        for proposal in exchange(&waiting, with: []) {
            proposal.done(proposal.isOwnLeave ? nil : "the node has left its cluster")
        }
        host.loop.after(ms: Self.lastReplyMs, services.requestStop)
    }

    /// Hands the topology to all shards and goes on when each serves by it.
    private func adopt(_ topology: Topology) {
        if let reason = topology.reasonToEnd(of: host.number) {
            // An empty cluster removes a leaving member in one step, which the member has promised.
            let hasLeft =
                host.topology.member(host.number)?.isLeaving == true
                || promisedEpoch == topology.epoch
            guard hasLeft else { services.fail(reason) }
            return exitAfterLeaving()
        }
        clock.prepare(for: topology)
        logChanges(to: topology)
        services.events.record(from: host.topology, to: topology)
        services.log.info(
            "topology adopted",
            [
                "epoch": .integer(Int(topology.epoch)),
                "members": .integer(topology.members.count),
            ])
        let count = CountDown(services.shardCount) { [unowned self] in
            queue.followed()
            tellAddresses()
            carryOut()
        }
        let confined = Confined(count, to: host.loop)
        let (services, loop) = (services, host.index)
        services.adopt(topology) {
            services.run(on: loop) { confined.value.countDown() }
        }
    }

    private func logChanges(to topology: Topology) {
        let before = host.topology
        for member in topology.members where before.member(member.number) == nil {
            services.log.info(
                "a member has joined",
                [
                    "node": .integer(Int(member.number.rawValue)), "id": .describing(member.id),
                    "address": .text(member.peerAddress), "zone": .text(member.zone),
                    "weight": .integer(member.weight), "region": .text(member.region),
                ])
        }
        for member in topology.members
        where member.isLost && before.member(member.number)?.isLost == false {
            services.log.warn(
                "a member is declared lost: the cluster continues without it",
                ["node": .integer(Int(member.number.rawValue)), "id": .describing(member.id)])
        }
        for member in before.members where topology.member(member.number) == nil {
            services.log.info(
                "a member has left",
                ["node": .integer(Int(member.number.rawValue)), "id": .describing(member.id)])
        }
        if let plan = topology.plan, plan != before.plan {
            services.log.info(
                plan.isAborted ? "the plan was aborted" : "a rebalance is planned",
                [
                    "plan": .integer(Int(clamping: plan.number)), "state": .text("\(plan.state)"),
                    "vnodes": .integer(plan.moves),
                ])
        }
        if topology.partitioning != before.partitioning {
            services.log.info(
                "partitions were split", ["partitions": .integer(topology.partitioning.count)])
        }
        if topology.featureLevel > before.featureLevel {
            services.log.info(
                "the upgrade is finalized",
                ["feature_level": .integer(Int(topology.featureLevel.rawValue))])
        }
        for region in topology.regions.all where before.regions[region.name] != region {
            services.log.info(
                "a region has changed",
                ["region": .text(region.name), "state": .text(region.state.name)])
        }
        if topology.n != before.n {
            services.log.info("the replication factor has changed", ["n": .integer(topology.n)])
        }
        if topology.flushStamp > before.flushStamp {
            services.log.warn("all data in the cluster was flushed", [:])
        }
    }

    /// Asks all loops how far they are with moving partitions.
    private func gather(for node: NodeNumber) {
        let confined = Confined(self, to: host.loop)
        services.gatherMoveProgress(origin: host.index) {
            confined.value.apply(.gathered($0, for: node))
        }
    }

    /// Looks for a record. Where there is none, it looks again until no write was under way before.
    private func inspect(_ preparation: Preparation) {
        let confined = Confined(self, to: host.loop)
        services.gatherOccupancy(origin: host.index) {
            confined.value.look(preparation, after: $0)
        }
    }

    private func look(_ preparation: Preparation, after occupancy: Occupancy) {
        guard !isStopped else { return }
        let services = services
        let facts = facts
        let confined = Confined(self, to: host.loop)
        let loop = host.index
        // Unheard, the deciding node asks again.
        _ = services.workers.submit {
            let isEmpty: Bool
            do throws(StorageError) {
                isEmpty = try !facts.holdsData() && occupancy != .locked
            } catch {
                services.log.error("the data cannot be read", ["reason": .describing(error)])
                isEmpty = false
            }
            services.run(on: loop) {
                confined.value.noteLook(preparation, isEmpty: isEmpty, after: occupancy)
            }
        }
    }

    private func noteLook(_ preparation: Preparation, isEmpty: Bool, after occupancy: Occupancy) {
        guard isEmpty, occupancy == .writing else {
            return apply(.inspected(preparation, isEmpty: isEmpty))
        }
        guard !isStopped else { return }
        host.loop.after(ms: 10) { [weak self] in self?.inspect(preparation) }
    }
}

extension Configuration {
    fileprivate var settleNs: UInt64? {
        rebalance == .auto ? UInt64(rebalanceSettleMs) * 1_000_000 : nil
    }
}

extension Topology {
    /// Why whoever has this number must not serve; nil if it may. It has stored the topology, so
    /// that its next start says the same.
    func reasonToEnd(of number: NodeNumber) -> String? {
        let what: String
        switch standing(of: number) {
        case .member: return nil
        case .lost: what = "was declared lost by its cluster"
        case .removed, .unknown: what = "was removed from its cluster"
        }
        return "this node (number \(number)) \(what), at epoch \(epoch): it no longer serves "
            + "requests; start it with an empty data-dir to join as a new member"
    }
}

/// Calls back when it was counted down to nothing.
private final class CountDown {
    private var left: Int
    private let done: () -> Void

    init(_ count: Int, done: @escaping () -> Void) {
        left = count
        self.done = done
    }

    func countDown() {
        left -= 1
        if left == 0 { done() }
    }
}
