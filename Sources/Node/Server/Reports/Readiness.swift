internal import MartletAdmin
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletPlatform
internal import MartletSettings
internal import MartletStorage
internal import Synchronization

/// Whether it makes sense to send this node requests: everything that would make it useless to
/// those who do, in one place. What /ready and /serving answer.
///
/// Members are counted, not the replicas of each key: while some partitions lack a quorum, the node
/// still serves the others, and taking it out of service would help nobody. For the same reason a
/// node needs only its home region if any keys are local.
struct Readiness {
    var state: Reachability.State
    var configuration: Configuration
    var space = SpaceState.ample
    /// See `NodeServices.spaceFigures`.
    var spaceFigures = ""
    /// Partitions that are not served because they are unverified.
    var gaps = 0
    /// Those of them that wait for an operator.
    var undecided = 0
    /// This node; nil where it does not matter.
    var node: NodeNumber?
    /// How many clients are connected, and may be.
    var clients = 0
    var clientsMax = Int.max

    /// Loops tell once a second whether they know by what the others serve.
    static let uninformedNsMax: UInt64 = 1_500_000_000

    static let undecidedReason =
        "cannot determine whether some keys in this directory were deleted: the other "
        + "replicas cannot read them. Repair or restore one of those, or discard this "
        + "node's copy by starting it with an empty data-dir and '--recover yes'"

    /// Why requests cannot be served; nil when they can. The first that applies: what comes later
    /// may follow from it.
    ///
    /// - Parameter keepsFittest: whether to overlook this node's condition unless a peer's is
    ///   better. A condition that all nodes share must not leave a load balancer without any.
    func obstacle(nowNs: UInt64, keepsFittest: Bool = false) -> String? {
        if state.isStopping { return "the node is stopping" }
        return state.obstacle ?? loopObstacle(nowNs: nowNs) ?? state.clockDefect
            ?? quorumObstacle(nowNs: nowNs)
            ?? (state.awaitsClock ? ClockJudgement.unknown.defect : nil)
            ?? (keepsFittest && isAmongFittest ? nil : fitnessObstacle) ?? clientObstacle
    }

    /// Peers do not know of corrupt data here, so it does not count: they may all have some.
    private var isAmongFittest: Bool {
        let own = ServingRank(
            isStalled: state.isDiskStalled,
            isCatchingUp: undecided + gaps + state.uncomparedSinceStart > 0,
            lacksSpace: space != .ample)
        return own <= state.loops[0]?.bestPeerRank ?? .stalled
    }

    private func loopObstacle(nowNs: UInt64) -> String? {
        for (index, loop) in state.loops.enumerated() {
            guard let loop else { return "shard \(index) has not started yet" }
            let silenceNs = nowNs - min(nowNs, loop.heardNs)
            if silenceNs > Reachability.silenceNsMax {
                return "shard \(index) has been unresponsive for \(silenceNs / 1_000_000_000) s"
            }
        }
        return nil
    }

    private func quorumObstacle(nowNs: UInt64) -> String? {
        let topology = state.topology
        let near = topology.hasLocalKeys ? node : nil
        let home = near.map { topology.homeRegion(of: $0).name }
        let holders = topology.members.filter { member in
            topology.storesData(member) && (home == nil || member.region == home)
        }
        let needed = state.quorumNeeded(configuration, near: near)
        let reachable = Set(state.reachable)
        let present =
            (node == nil ? 1 : 0)
            + holders.count { $0.number == node || reachable.contains($0.number) }
        guard present >= needed else {
            let members = "members" + (home.map { " of region \($0)" } ?? "")
            return "\(present) of \(holders.count) \(members) can be reached, "
                + "requests need \(needed)"
                + (Self.absence(state, as: node).map { "; " + $0 } ?? "")
        }
        let isInformed = state.loops.allSatisfy { loop in
            guard let sinceNs = loop?.uninformedNs else { return true }
            return nowNs < sinceNs + Self.uninformedNsMax
        }
        return isInformed ? nil : "waiting for a majority to confirm the topology epoch"
    }

    private var fitnessObstacle: String? {
        let fitness = Fitness(
            isStalled: state.isDiskStalled, lacksSpace: space != .ample,
            isCatchingUp: missingData != nil)
        return switch fitness {
        case .serving, .unreachable: nil
        case .catchingUp: missingData
        case .noSpace where space == .exhausted:
            "the disk is full: nothing is written until space is freed" + spaceFigures
        case .noSpace:
            "the disk is nearly full: new values are refused until space is freed, or "
                + "'disk-floor' is lowered with 'martletctl config set'" + spaceFigures
        case .stalled: "the disk is stalled: writes do not complete"
        }
    }

    /// A node that falls behind after its start stays ready and forwards. Otherwise one burst of
    /// writes could take all nodes out of a load balancer.
    private var missingData: String? {
        guard undecided == 0 else { return Self.undecidedReason }
        guard gaps == 0 else { return Self.unverified(gaps, state, as: node) }
        guard state.damageNs == nil else {
            return "data on this disk is corrupt: other replicas serve the affected keys"
        }
        guard case let count = state.uncomparedSinceStart, count > 0 else { return nil }
        return "the node is catching up: \(count) partitions have yet to be compared with another "
            + "replica; 'martletctl repair' shows the progress"
    }

    /// What unverified partitions are waiting for, and how to end the wait.
    static func unverified(
        _ count: Int, _ state: Reachability.State, as node: NodeNumber?
    ) -> String {
        let text = "\(count) partitions are unverified until compared with their other replicas"
        return text + "; " + (absence(state, as: node) ?? "'martletctl repair' shows the progress")
    }

    private static func absence(_ state: Reachability.State, as node: NodeNumber?) -> String? {
        guard let node else { return nil }
        let absent = state.absentees(besides: node, nowNs: 0)
        guard !absent.isEmpty else { return nil }
        let hasMajority =
            2 * absent.count { $0.refusal == nil } < state.topology.activeMembers.count
        return "waiting for \(absent.map(\.node).named): \(absent.remedy)"
            + (hasMajority ? "" : " (without a majority, see 'martletctl help recover' first)")
    }

    private var clientObstacle: String? {
        guard state.takesClients else {
            return "the node is starting: it does not accept clients yet"
        }
        guard clients >= clientsMax else { return nil }
        return "\(clients) clients are connected, which is the limit ('maxclients')"
    }
}

extension Topology {
    fileprivate var hasLocalKeys: Bool {
        regions.areSeveral && ([[]] + keyspaces.prefixes).contains { scope(of: $0) == .local }
    }
}

extension NodeServices {
    /// Why this node serves nobody now; nil when it does. Does not wait.
    var unreadiness: String? { readiness.obstacle(nowNs: SystemClock.monotonicNs()) }

    /// Why a load balancer should send clients elsewhere; nil if it should not.
    var reasonToAvoid: String? {
        readiness.obstacle(nowNs: SystemClock.monotonicNs(), keepsFittest: true)
    }

    /// The end of a message about a full disk.
    var spaceFigures: String {
        let (free, floor) = storage.spaceBytes
        let text = "; writes stop below \(floor) bytes (\(floor >> 20) MiB) of free space, and "
        return text
            + (storage.spaceState == .ample
                ? "too few of the key's replicas have that" : "this node has \(free >> 20) MiB")
    }

    private var readiness: Readiness {
        Readiness(
            state: reachability.current, configuration: configuration.current,
            space: storage.spaceState, spaceFigures: spaceFigures,
            gaps: gaps.load(ordering: .relaxed),
            undecided: undecidedPartitions.load(ordering: .relaxed),
            node: reachability.current.topology.member(id: nodeID)?.number,
            clients: clients.count, clientsMax: descriptors.clientsMax
        )
    }
}
