internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import MartletSettings
internal import Synchronization

/// This node as a Redis Sentinel: exchanges `SentinelReport`s with its peers, and announces a new
/// master. May be used from any loop.
final class Sentinel: Sendable {
    private struct State {
        var gossip = SentinelGossip()
        var announced: ClusterView.ShownMember?
        /// The preference under which `announced` was last checked. Nil until the first report,
        /// which tells a restarted node of past failovers.
        var preference: SentinelReport.Preference?
    }

    private let state = Mutex(State())

    init(_ configuration: Configuration) {
        guard let bound = configuration.sentinelListen else { return }
        state.withLock { $0.gossip.own.address = configuration.sentinelAdvertise ?? bound }
    }

    var gossip: SentinelGossip { state.withLock { $0.gossip } }

    func master(_ desk: ClientDesk) -> SentinelMaster { SentinelMaster(desk, gossip) }

    /// The reachable members that choose among the same nodes.
    func peers(_ desk: ClientDesk) -> [NodeNumber] {
        let (host, topology) = (desk.host, desk.host.topology)
        let home = topology.homeRegion(of: host.number).name
        return topology.members.filter {
            $0.number != host.number && host.canReach($0.number)
                && topology.homeRegion(of: $0.number).name == home
        }.map(\.number)
    }

    /// Called on every loop.
    ///
    /// - Parameter isPaused: whether an unreachable member is stalled, and so serves no client.
    func secondPassed(
        _ desk: ClientDesk, _ node: NodeServices, isFirstLoop: Bool, isPaused: (NodeNumber) -> Bool
    ) {
        let master = master(desk)
        // If a majority lacks the quorum too, as with `w all`, clients have no better node.
        let hasToLeave = master.isCutOff && !master.reachesMajority(counting: isPaused)
        desk.noteCut(reachableCount: hasToLeave ? master.reachableCount : nil)
        guard isFirstLoop else { return }
        update(desk, node)
        let reachable = peers(desk)
        let outdated = state.withLock { $0.gossip.outdated(among: reachable) }
        send(to: outdated, desk, node) { _ in }
    }

    /// Responds to a peer's report.
    func serve(
        _ report: SentinelReport, from peer: NodeNumber, _ desk: ClientDesk, _ node: NodeServices
    ) -> Reply {
        receive(report, from: peer, desk, node)
        return gossip.own.reply
    }

    /// Has the peers answer `ROLE` as replicas. A client waits for this, and Predis gives a
    /// sentinel 100 ms, so a stalled peer is not awaited.
    func prepareListing(_ desk: ClientDesk, _ node: NodeServices, done: @escaping () -> Void) {
        guard gossip.isListingDue(nowNs: SystemClock.monotonicNs()) else { return done() }
        update(desk, node)
        send(to: peers(desk), listsReplicas: true, timeoutMs: 40, desk, node) { [self] _ in
            state.withLock { $0.gossip.noteListing(nowNs: SystemClock.monotonicNs()) }
            done()
        }
    }

    /// Has the peers name another master, if this node is theirs and is about to stop.
    func stepDown(
        timeoutMs: Int, _ desk: ClientDesk, _ node: NodeServices, done: @escaping () -> Void
    ) {
        let (own, before) = (desk.host.number, gossip)
        update(desk, node)
        guard before.own.master == own || before.isNamedByPeer(own) else { return done() }
        send(to: peers(desk), timeoutMs: timeoutMs, desk, node) { _ in done() }
    }

    /// Moves the master to the next fit member, on all reachable nodes.
    func failOver(_ desk: ClientDesk, _ node: NodeServices, done: @escaping (Reply) -> Void) {
        // The first round fetches the latest preference, and finds nodes that would not follow.
        send(to: peers(desk), desk, node) { [self] unconfirmed in
            if let peer = unconfirmed.first {
                let reason = "node \(peer) does not respond, or runs a release without failover"
                return done(.error("ERR", .notDone, reason))
            }
            let master = master(desk)
            guard !master.isCutOff, let successor = master.successor else {
                return done(.error("NOGOODSLAVE", .notDone, "No suitable replica to promote"))
            }
            state.withLock {
                let epoch = $0.gossip.own.preference.epoch + 1
                $0.gossip.own.preference = .init(epoch: epoch, first: successor)
            }
            update(desk, node)
            send(to: peers(desk), desk, node) { unconfirmed in
                guard let peer = unconfirmed.first else { return done(.ok) }
                done(.error("ERR", .partlyDone, "node \(peer) has not confirmed the failover yet"))
            }
        }
    }

    /// `done` gets the peers that have not responded with a report.
    private func send(
        to peers: [NodeNumber], listsReplicas: Bool = false, timeoutMs: Int? = nil,
        _ desk: ClientDesk, _ node: NodeServices, done: @escaping ([NodeNumber]) -> Void
    ) {
        guard !peers.isEmpty else { return done([]) }
        let own = gossip.own
        var request = own
        request.listsReplicas = listsReplicas
        let timeoutMs = UInt64(timeoutMs ?? desk.configuration.requestTimeoutMs)
        var (missing, unconfirmed) = (peers.count, [NodeNumber]())
        for peer in peers {
            desk.ask(peer, request.words, timeoutMs: timeoutMs) { [self] reply in
                let report = reply.flatMap(SentinelReport.init(reply:))
                if reply != nil {
                    state.withLock { $0.gossip.noteDelivered(own, to: peer) }
                    receive(report, from: peer, desk, node)
                }
                if report == nil { unconfirmed.append(peer) }
                missing -= 1
                if missing == 0 { done(unconfirmed) }
            }
        }
    }

    private func receive(
        _ report: SentinelReport?, from peer: NodeNumber, _ desk: ClientDesk, _ node: NodeServices
    ) {
        state.withLock { state in
            state.gossip.receive(report, from: peer, nowNs: SystemClock.monotonicNs())
            if report != nil, state.preference == nil {
                state.preference = state.gossip.own.preference
            }
        }
        update(desk, node)
    }

    /// Notes which master this node names, and publishes `+switch-master` if that has changed.
    func update(_ desk: ClientDesk, _ node: NodeServices) {
        let gossip = gossip
        let (preference, master) = (gossip.own.preference, SentinelMaster(desk, gossip))
        // Some clients follow any sentinel's message, and would move to a node that is cut off.
        let number = master.isCutOff || desk.configuration.isClusterMode ? nil : master.current
        let change: (old: ClusterView.ShownMember, new: ClusterView.ShownMember, isFailover: Bool)?
        let isKnown = state.withLock { $0.announced?.number == number }
        let new = isKnown ? nil : Self.show(number, desk, node)
        change = state.withLock { state in
            // Another loop has received a newer one meanwhile.
            guard state.gossip.own.preference == preference else { return nil }
            state.gossip.own.master = number
            let isFailover = state.preference ?? preference != preference
            if isFailover { state.preference = preference }
            guard let new, let old = exchange(&state.announced, with: new), old.number != number
            else { return nil }
            return (old, new, isFailover)
        }
        guard let (old, new, isFailover) = change else { return }
        let name = node.configuration.current.sentinelName
        desk.announce(
            "\(name) \(old.host) \(old.port) \(new.host) \(new.port)", on: "+switch-master")
        guard isFailover, old.isOwn else { return }
        node.log.info("Sentinel failover: closing clients", ["master": .describing(new.number)])
        for loop in 0..<node.shardCount { node.onDesk(loop) { $0.closeForFailover() } }
    }

    private static func show(_ number: NodeNumber?, _ desk: ClientDesk, _ node: NodeServices)
        -> ClusterView.ShownMember?
    {
        guard let number else { return nil }
        let view = ClusterView(
            node.addresses.current(desk.host.topology), own: desk.host.number, ownHost: "127.0.0.1",
            isReachable: desk.host.canReach)
        return view.nodes.first { $0.number == number }
    }
}
