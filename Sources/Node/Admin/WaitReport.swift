public import MartletEssentials
public import MartletMembership
public import MartletPlacement

/// One thing that a topology change is waiting for, and what ends the wait. Part of
/// `TransferReport` and `StatusReport`.
public struct WaitReport: Hashable, Sendable {
    /// What the asked node knows besides the topology.
    public struct Circumstances: Sendable {
        /// The members that it cannot reach. Looked up and never iterated.
        public var down: Set<NodeNumber> = []
        /// Those of them that are running.
        public var refusing: [Absentee] = []
        /// As members have reported them.
        public var obstacles: [MoveObstacle] = []
        public var hasLeader = true
        public var voters: [NodeNumber] = []
        /// The members whose data is unverified. Their votes do not count either.
        public var unverified: [NodeNumber] = []
        /// Whether a staged plan waits for an operator.
        public var isManual = false
        /// The quorums of keys whose keyspace sets none.
        public var quorums = Quorums()
        /// The least rate of streams, the highest background rate, and the rate of idle streams,
        /// as the settings show them.
        public var rates: (min: String, max: String, idle: String)?

        public init() {}
    }

    /// Scripted against: names may be added, never changed.
    public enum Reason: String, Sendable {
        case paused, staged, quorum, clock, corruption, unreadable, unverified, unacknowledged
        case comparing, hints, voters
        case noLeader = "no_leader"
        case memberDown = "member_down"
        case memberLost = "member_lost"
        case diskFloor = "disk_floor"
        case rateLimit = "rate_limit"
    }

    public let reason: Reason
    /// The member that it concerns, if it is one.
    public let node: NodeNumber?
    public let message: String
    public let remedy: String

    /// False for what only takes time.
    public var isBlocking: Bool { reason != .rateLimit && reason != .comparing }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"reason", "node", "blocking", "message", "remedy"}
    var json: JSON {
        [
            "reason": .string(reason.rawValue),
            "node": node.map { JSON.integer(Int($0.rawValue)) } ?? .null,
            "blocking": .bool(isBlocking),
            "message": .string(message),
            "remedy": .string(remedy),
        ]
    }
}

extension WaitReport {
    /// Everything that is being waited for. Empty for a cluster at rest.
    public static func all(in topology: Topology, _ known: Circumstances) -> [WaitReport] {
        guard topology.isMoving else {
            return lost(topology.members.filter(\.isLost).map(\.number))
        }
        var waits = [operatorWait(topology, known)].compactMap(\.self)
        if !known.hasLeader { waits.append(noLeader) }
        waits += topology.awaitedMembers.filter(known.down.contains).map {
            down($0, topology, known)
        }
        if let loss = topology.quorumLossAtGoal(down: known.down, quorums: known.quorums) {
            waits.append(
                WaitReport(
                    reason: .quorum, node: nil, message: loss.message, remedy: loss.remedy))
        }
        let obstacles = known.obstacles.filter { !known.down.contains($0.node) }
        waits += obstacles.filter { !isExplained($0, by: obstacles) }.map { wait($0, topology) }
        if let wait = voterWait(topology, known, isAlone: waits.isEmpty) { waits.append(wait) }
        let isCopying = topology.transfers.contains { $0.stage == .seeding || $0.stage == .filling }
        if let rates = known.rates, isCopying, !waits.contains(where: \.isBlocking) {
            waits.append(rateLimit(rates))
        }
        return waits
    }

    /// The leader sees only that a member is late; the member may know why.
    private static func isExplained(_ obstacle: MoveObstacle, by all: [MoveObstacle]) -> Bool {
        let symptoms: [MoveObstacle.Cause] = [.unacknowledged, .comparing]
        return symptoms.contains(obstacle.cause)
            && all.contains { $0.node == obstacle.node && !symptoms.contains($0.cause) }
    }

    private static func operatorWait(_ topology: Topology, _ known: Circumstances) -> WaitReport? {
        guard let plan = topology.plan else { return nil }
        if plan.state == .paused {
            return WaitReport(
                reason: .paused, node: nil, message: "plan \(plan.number) is paused",
                remedy: "run 'martletctl resume'" + orAbort(topology))
        }
        guard plan.state == .staged, known.isManual else { return nil }
        return WaitReport(
            reason: .staged, node: nil, message: "plan \(plan.number) is staged",
            remedy: "run 'martletctl commit'" + orAbort(topology))
    }

    /// A voter is removed only if a majority of the remaining voters confirms that.
    ///
    /// - Parameter isAlone: whether nothing else is being waited for.
    private static func voterWait(
        _ topology: Topology, _ known: Circumstances, isAlone: Bool
    ) -> WaitReport? {
        let leaving = known.voters.filter { topology.member($0)?.isLeaving == true }
        guard !leaving.isEmpty else { return nil }
        let remaining = known.voters.filter { !leaving.contains($0) }
        let missing = remaining.filter { known.down.contains($0) || known.unverified.contains($0) }
        let subject = "the decommission of \(leaving.named) waits for the Raft voters"
        guard missing.isEmpty || 2 * missing.count < remaining.count else {
            let absent = missing.filter(known.down.contains)
            return WaitReport(
                reason: .voters, node: missing[0],
                message: "\(subject): the \(remaining.count) that remain have no majority without "
                    + missing.named,
                remedy: (absent.isEmpty
                    ? "wait until /ready answers 200 there" : remedy(for: absent, known))
                    + orAbort(topology))
        }
        guard isAlone, topology.movesLeft == 0,
            !topology.placement.members.contains(where: leaving.contains)
        else { return nil }
        return WaitReport(
            reason: .voters, node: nil, message: "\(subject) to confirm it",
            remedy: "if this lasts, check that the remaining members are up and reach each other"
                + orAbort(topology))
    }

    private static func remedy(for down: [NodeNumber], _ known: Circumstances) -> String {
        down.map { node in known.refusing.first { $0.node == node } ?? Absentee(node) }.remedy
    }

    private static func orAbort(_ topology: Topology) -> String {
        topology.plan?.isAborted == false ? "; 'martletctl abort' reverts the plan" : ""
    }

    private static let noLeader = WaitReport(
        reason: .noLeader, node: nil, message: "the cluster has no leader to advance the plan",
        remedy: "start a majority of the voters, or see 'martletctl help recover' if they are lost")

    /// They are forgotten together, so that no replica is assigned to another of them.
    private static func lost(_ nodes: [NodeNumber]) -> [WaitReport] {
        let numbers = nodes.map(\.description).joined(separator: " ")
        return nodes.map {
            WaitReport(
                reason: .memberLost, node: $0,
                message: "node \($0) is lost, and its replicas have not been replaced",
                remedy: "run 'martletctl forget --plan \(numbers)', and then without --plan")
        }
    }

    private static func down(
        _ node: NodeNumber, _ topology: Topology, _ known: Circumstances
    ) -> WaitReport {
        var message = "node \(node) cannot be reached"
        if topology.member(node)?.isLeaving == true {
            let held = topology.partitioning.all.count {
                topology.placement.place(of: node, in: $0) != nil
            }
            message +=
                held > 0
                ? ", and may have the only copy of writes at w = 1 in \(held) partitions"
                : ", and must confirm that it has no hints left before it leaves"
        }
        return WaitReport(
            reason: .memberDown, node: node, message: message,
            remedy: remedy(for: [node], known) + orAbort(topology))
    }

    private static func rateLimit(_ rates: (min: String, max: String, idle: String)) -> WaitReport {
        WaitReport(
            reason: .rateLimit, node: nil,
            message:
                "streaming is limited to \(rates.idle) per second per node, and while clients are "
                + "served to "
                + "the background rate of up to \(rates.max), or else \(rates.min)",
            remedy: "raise 'stream-rate-max', 'stream-rate-min' or 'background-rate-max' "
                + "on each node with 'martletctl config set'")
    }

    private static func wait(_ obstacle: MoveObstacle, _ topology: Topology) -> WaitReport {
        let node = obstacle.node
        func report(_ reason: Reason, _ message: String, _ remedy: String) -> WaitReport {
            WaitReport(
                reason: reason, node: node, message: "node \(node) \(message)", remedy: remedy)
        }
        let abort = orAbort(topology)
        return switch obstacle.cause {
        case .diskFloor, .diskExhausted:
            report(
                .diskFloor, "has less free disk space than 'disk-floor', and accepts no data",
                "free space there, or lower it with 'martletctl config set disk-floor SIZE'" + abort
            )
        case .clock:
            report(.clock, "has a wrong clock, and accepts no partitions", "set its clock" + abort)
        case .corruption:
            report(
                .corruption, "has a corrupt SST file that affects keys with no other replica",
                "restart it once with '--recover yes'" + abort)
        case .unreadable:
            report(.unreadable, "cannot read a partition", "check its log and its disk" + abort)
        case .unverified:
            report(
                .unverified, "has unverified partitions, which it neither serves nor streams",
                topology.plan?.state == .paused
                    ? "run 'martletctl resume'"
                    : "keep all their replicas running; 'martletctl repair' there shows progress")
        case .unacknowledged:
            report(
                .unacknowledged,
                "has not acknowledged the current step: it is stalled, or is reading data of which "
                    + "it has the last copy",
                "check its log, and restart it if it is stalled" + abort)
        case .comparing, .catchingUp:
            report(
                .comparing, "is comparing partitions with their other replicas",
                "'martletctl repair' there shows progress; if there is none, look for corrupt "
                    + "records or keys that are written constantly")
        case .hints:
            report(
                .hints, "must deliver its hints before it leaves",
                "start the members that 'martletctl hints' lists there, or forget them")
        }
    }
}
