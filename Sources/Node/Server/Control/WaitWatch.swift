internal import MartletAdmin
internal import MartletControlPlane
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlatform
internal import MartletSettings
internal import MartletStorage

/// Exchanges with the other members what holds a plan back, publishes that for reports, and logs
/// the waits that last. It also passes on to the shards what members announce of their fitness.
///
/// Confined to the control loop.
struct WaitWatch {
    private static let periodNs: UInt64 = 1_000_000_000
    /// Obstacles are sent when they change, and repeated while there are any.
    private static let repeatNs: UInt64 = 10_000_000_000
    private static let expiryNs: UInt64 = 25_000_000_000
    /// A shorter wait is not worth a warning.
    private static let quietNs: UInt64 = 3_000_000_000
    private static let logPeriodNs: UInt64 = 60_000_000_000

    private struct Subject: Hashable {
        let reason: WaitReport.Reason
        let node: NodeNumber?
    }

    private var nextLookNs: UInt64 = 0
    private var own: [MoveObstacle] = []
    private var nextSendNs: UInt64 = 0
    private var space = SpaceState.ample
    private var isCatchingUp = false
    private var fullPeers = FullPeers()
    private var catchingUp: [NodeNumber] = []
    /// By sender. Looked up and never iterated.
    private var received: [NodeNumber: (obstacles: [MoveObstacle], untilNs: UInt64)] = [:]
    /// When each of the present waits is logged next. Looked up and never iterated.
    private var logNs: [Subject: UInt64] = [:]

    mutating func receive(_ obstacles: [MoveObstacle], from node: NodeNumber, nowNs: UInt64) {
        received[node] = (obstacles, nowNs + Self.expiryNs)
        nextLookNs = 0
    }

    /// A member has connected, and may know nothing yet, or the obstacles of an earlier run.
    mutating func repeatSoon() { (nextSendNs, nextLookNs) = (0, 0) }

    mutating func tick(
        _ plane: ControlPlane, _ host: any ControlHost, _ services: any ControlServices
    ) {
        let now = host.loop.now
        let nowNs = now.monotonicNs
        let condition = (services.storage.spaceState, services.reachability.current.isCatchingUp)
        guard nowNs >= nextLookNs || (space, isCatchingUp) != condition else { return }
        (space, isCatchingUp) = condition
        nextLookNs = nowNs + Self.periodNs
        let topology = host.topology
        send(services.moveObstacles(topology, as: host.number) + plane.obstacles, host, nowNs)
        received = received.filter { $0.value.untilNs > nowNs }
        var all = own
        for obstacle in topology.members.flatMap({ received[$0.number]?.obstacles ?? [] })
        where !all.contains(obstacle) {
            all.append(obstacle)
        }
        noteFullPeers(in: all.filter { $0.node != host.number }, services)
        noteCatchingUp(in: all, services)
        all.removeAll { $0.cause == .diskExhausted || $0.cause == .catchingUp }
        let consensus = plane.consensusStatus(now: now)
        services.reachability.note(
            all, hasLeader: consensus.leader != nil, voters: consensus.voters)
        let waits = services.reachability.current.waits(host.configuration, as: host.number)
        log(waits.filter(\.isBlocking), services.log, nowNs)
    }

    private mutating func noteFullPeers(
        in obstacles: [MoveObstacle], _ services: any ControlServices
    ) {
        let found = FullPeers(
            low: obstacles.filter { $0.cause == .diskFloor }.map(\.node),
            exhausted: obstacles.filter { $0.cause == .diskExhausted }.map(\.node))
        guard found != fullPeers else { return }
        fullPeers = found
        services.tellShards(.fullPeersChanged(found))
    }

    private mutating func noteCatchingUp(
        in obstacles: [MoveObstacle], _ services: any ControlServices
    ) {
        let found = obstacles.filter { $0.cause == .catchingUp || $0.cause == .unverified }
            .map(\.node)
        guard found != catchingUp else { return }
        catchingUp = found
        services.tellShards(.catchingUpChanged(found))
    }

    private mutating func send(_ found: [MoveObstacle], _ host: any ControlHost, _ nowNs: UInt64) {

        let hasNewLink = nextSendNs == 0
        guard hasNewLink || found != own || !found.isEmpty && nowNs >= nextSendNs else { return }
        (own, nextSendNs) = (found, nowNs + Self.repeatNs)
        let bytes = ControlMessage.obstacles(found).encoded()
        for member in host.topology.activeMembers where member.number != host.number {
            host.sendControl(bytes, to: member.number)
        }
    }

    private mutating func log(_ waits: [WaitReport], _ log: Log, _ nowNs: UInt64) {
        let earlier = logNs
        logNs = [:]
        for wait in waits {
            let subject = Subject(reason: wait.reason, node: wait.node)
            let dueNs = earlier[subject] ?? nowNs + Self.quietNs
            logNs[subject] = nowNs < dueNs ? dueNs : nowNs + Self.logPeriodNs
            guard nowNs >= dueNs else { continue }
            log.warn(
                "a topology change is waiting",
                ["reason": .text(wait.message), "remedy": .text(wait.remedy)])
        }
    }
}

extension MoveObstacle {
    /// Whether its member is up, but cannot count in write quorums or in read quorums.
    var impairsQuorums: Bool { cause == .diskFloor || cause == .unverified }
}

extension Reachability.State {
    /// The members that requests are not sent to, lost ones included.
    func down(besides own: NodeNumber) -> Set<NodeNumber> {
        Set(topology.members.map(\.number)).subtracting(reachable + [own])
    }

    /// What the topology's plan is waiting for.
    func waits(_ configuration: Configuration, as own: NodeNumber) -> [WaitReport] {
        guard topology.isMoving else { return WaitReport.all(in: topology, .init()) }
        func shown(_ name: String) -> String { Setting.named(name)?.shown(in: configuration) ?? "" }
        var known = WaitReport.Circumstances()
        known.down = down(besides: own)
        let awaited = topology.awaitedMembers
        known.obstacles = moveObstacles.filter { !$0.impairsQuorums || awaited.contains($0.node) }
        known.refusing = absentees(besides: own, nowNs: 0).filter { $0.refusal != nil }
        (known.hasLeader, known.voters) = (hasLeader, voters)
        known.unverified = moveObstacles.filter { $0.cause == .unverified }.map(\.node)
        known.isManual = configuration.rebalance == .manual
        known.quorums = configuration.quorums
        known.rates = (
            shown("stream-rate-min"), shown("background-rate-max"),
            configuration.shownIdleStreamRate
        )
        return WaitReport.all(in: topology, known)
    }
}
