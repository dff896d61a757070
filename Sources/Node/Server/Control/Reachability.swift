internal import MartletAdmin
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSettings
internal import Synchronization

/// What every loop last told of itself: that it runs, by which topology, and whom it is connected
/// to; and what the failure detector says of the members.
///
/// So the admin port can say whether the node serves without asking a loop, which may be what is
/// wrong. A member counts as reachable when all loops are connected to it, since each sends its own
/// shard's requests, and it is not dead. Any thread.
final class Reachability: Sendable {
    /// A loop tells once a second; one that is silent for so long does not serve.
    static let silenceNsMax: UInt64 = 5_000_000_000

    struct Loop: Sendable {
        var heardNs: UInt64
        /// Since when it is not known by what the other members serve; nil when it is. Commands
        /// wait for that, a round trip as a rule: see `Standing`.
        var uninformedNs: UInt64?
        /// Ascending.
        var connected: [NodeNumber]
        var isDiskStalled = false
        var catchUp = CatchUpStatus()
        var bestPeerRank: ServingRank?
    }

    struct State: Sendable {
        /// Nil for loops that have not begun to serve.
        var loops: [Loop?]
        var isDiskStalled: Bool { loops.contains { $0?.isDiskStalled == true } }
        /// Also while a loop has yet to start.
        var isCatchingUp: Bool { loops.contains { $0?.catchUp.isCatchingUp ?? true } }
        var uncomparedSinceStart: Int {
            loops.reduce(0) { $0 + ($1?.catchUp.uncomparedSinceStart ?? 0) }
        }
        var topology: Topology
        var moves = MoveMeter()
        /// What members report as holding the plan back.
        var moveObstacles: [MoveObstacle] = []
        var hasLeader = true
        var voters: [NodeNumber] = []
        var isStopping = false
        /// Whether clients are let in: the last step of a start.
        var takesClients = false
        /// When data was last found that the disk gives damaged, or not at all; nil for never, and
        /// after a whole walk over the records that has found none.
        var damageNs: UInt64?
        /// Why nothing is served, whoever can be reached.
        var obstacle: String?
        /// The members that operators were told to be reachable, ascending.
        var announced: [NodeNumber] = []

        /// What is wrong with this node's clock.
        var clockDefect: String?
        /// Whether it has yet to be compared with the other members', as after a start.
        var awaitsClock = false
        /// When each member that is missing was lost. Looked up and never iterated.
        var lostNs: [NodeNumber: UInt64] = [:]
        /// Why members that are running cannot be connected to. Looked up and never iterated.
        var refusals: [NodeNumber: String] = [:]
        /// Nodes with another `consistency-mode`, former members included.
        var otherModes: Set<NodeNumber> = []

        /// Whom the failure detector does not take for alive. Looked up and never iterated.
        var verdicts: [NodeNumber: Liveness] = [:]

        func liveness(of node: NodeNumber) -> Liveness { verdicts[node] ?? .alive }

        /// The members that requests are sent to, ascending.
        var reachable: [NodeNumber] {
            let first = loops.first.flatMap { $0 }?.connected ?? []
            return first.filter { node in
                liveness(of: node) != .dead
                    && loops.allSatisfy { $0?.connected.contains(node) ?? false }
            }
        }
    }

    /// What has changed for operators.
    struct Change {
        var found: [NodeNumber] = []
        /// Those of `found` that had been lost.
        var returned: [NodeNumber] = []
        var lost: [NodeNumber] = []
    }

    private let state: Mutex<State>

    private let founding: Founding?

    init(shards: Int, topology: Topology, founding: Founding? = nil) {
        self.founding = founding
        state = Mutex(State(loops: [Loop?](repeating: nil, count: shards), topology: topology))
    }

    var current: State {
        var current = state.withLock { $0 }
        current.obstacle = founding?.obstacle ?? founding?.doubt
        return current
    }

    /// Takes note of what the loop of shard `index` tells, and returns what that changes.
    func note(_ index: Int, _ report: Loop, _ topology: Topology) -> Change {
        state.withLock { state in
            var loop = report
            if let ns = report.uninformedNs {
                loop.uninformedNs = state.loops[index]?.uninformedNs ?? ns
            }
            // In a list of its own: others may still read the one that they were given. Counting
            // references orders that as well, but ThreadSanitizer does not see it.
            var loops = state.loops
            loops[index] = loop
            state.loops = loops
            if topology.epoch > state.topology.epoch { state.topology = topology }
            state.moves.note(state.topology, nowNs: report.heardNs)
            let reachable = state.reachable
            let before = state.announced
            state.announced = reachable
            var change = Change(
                found: reachable.filter { !before.contains($0) },
                lost: before.filter { !reachable.contains($0) })
            change.returned = change.found.filter { state.lostNs.removeValue(forKey: $0) != nil }
            for node in change.lost { state.lostNs[node] = report.heardNs }
            return change
        }
    }

    func judge(_ node: NodeNumber, _ liveness: Liveness) {
        state.withLock { $0.verdicts[node] = liveness == .alive ? nil : liveness }
    }

    /// For how long the loop that is silent longest has been; 0 while some have not begun.
    func longestSilenceNs(nowNs: UInt64) -> UInt64 {
        state.withLock { state in
            let silences = state.loops.compactMap { $0 }.map { nowNs - min(nowNs, $0.heardNs) }
            return silences.count == state.loops.count ? silences.max() ?? 0 : 0
        }
    }

    /// The disk has given something damaged, or not at all.
    func noteDamage(nowNs: UInt64) {
        state.withLock { state in
            state.damageNs = max(state.damageNs ?? 0, nowNs)
        }
    }

    /// All corruption that was met before `startNs` is gone.
    func noteWhole(since startNs: UInt64) {
        state.withLock { state in
            if let damageNs = state.damageNs, damageNs < startNs { state.damageNs = nil }
        }
    }

    func note(_ obstacles: [MoveObstacle], hasLeader: Bool, voters: [NodeNumber]) {
        state.withLock {
            ($0.moveObstacles, $0.hasLeader, $0.voters) = (obstacles, hasLeader, voters)
        }
    }

    func note(_ node: NodeNumber, refusal: String?) {
        state.withLock { $0.refusals[node] = refusal }
    }

    func note(_ node: NodeNumber, hasOtherMode: Bool) {
        state.withLock { state in
            state.otherModes.remove(node)
            if hasOtherMode { state.otherModes.insert(node) }
        }
    }

    func judgeClock(_ judgement: ClockJudgement) {
        state.withLock { state in
            state.clockDefect = judgement.isWrong ? judgement.defect : nil
            state.awaitsClock = judgement == .unknown
        }
    }

    func beginTakingClients() { state.withLock { $0.takesClients = true } }

    /// From now on the node serves nobody new.
    func stop() { state.withLock { $0.isStopping = true } }
}

extension Reachability.State {
    /// The members that cannot be reached, without the lost ones.
    func absentees(besides own: NodeNumber, nowNs: UInt64) -> [Absentee] {
        let down = down(besides: own)
        return topology.activeMembers.map(\.number).filter(down.contains).map { node in
            var absentee = Absentee(node)
            absentee.isDead = liveness(of: node) == .dead
            absentee.seconds = lostNs[node].map { Int((nowNs - min(nowNs, $0)) / 1_000_000_000) }
            absentee.refusal = refusals[node]
            return absentee
        }
    }

    /// How many of so many replicas requests need, reads or writes.
    func quorumNeeded(_ configuration: Configuration, of replicas: Int) -> Int {
        var quorums = configuration.consistency(n: replicas)
        if topology.regions.areSeveral, replicas > topology.n {
            quorums = quorums.spanning(replicas, eachRegionHaving: topology.n)
        }
        quorums = quorums.bounded(by: replicas)
        return max(quorums.r, quorums.w, quorums.pr, quorums.pw)
    }

    /// Of the keys of no keyspace: one that has a single replica keeps no node from being ready.
    ///
    /// - Parameter node: only those in this node's home region; nil for all.
    private func primaries(of partition: PartitionID, near node: NodeNumber?) -> [NodeNumber] {
        node.map { topology.localReplicas(of: partition, for: $0) }
            ?? Array(topology.holding(of: partition).replicas(of: []).primaries)
    }

    /// How many replicas requests need where there are fewest.
    func quorumNeeded(_ configuration: Configuration, near node: NodeNumber? = nil) -> Int {
        let fewest = topology.partitioning.all.lazy.map {
            self.primaries(of: $0, near: node).count
        }.min()
        return quorumNeeded(configuration, of: fewest ?? 1)
    }

    /// Partitions of which too few replicas can be reached for a read or a write.
    func unavailablePartitions(_ configuration: Configuration, own: NodeNumber) -> Int {
        let needed = (0...topology.placement.replicaCount).map {
            quorumNeeded(configuration, of: $0)
        }
        let present = reachable
        let isLocal = topology.regions.areSeveral && topology.regions.defaultScope == .local
        return topology.partitioning.all.count { partition in
            let replicas = primaries(of: partition, near: isLocal ? own : nil)
            return replicas.count { $0 == own || present.contains($0) } < needed[replicas.count]
        }
    }
}
