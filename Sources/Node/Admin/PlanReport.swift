internal import MartletEssentials
public import MartletMembership
internal import MartletPlacement

/// What a plan is for, what it costs, and how far it is. Part of `TransferReport`.
public struct PlanReport: Sendable {
    /// What the asked node knows beside the topology.
    public struct Measures: Sendable {
        /// Whether a staged plan waits for an admin.
        public var isManual: Bool
        /// Vnodes that have arrived, a second.
        public var rate: Double?
        /// What one takes on the disk, and how long one node takes to get it at full speed. Nil
        /// where the asked node holds none.
        public var vnodeBytes: Int?
        public var vnodeSeconds: Double?

        public init(isManual: Bool, rate: Double? = nil) {
            self.isManual = isManual
            self.rate = rate
        }
    }

    private let plan: MovePlan
    private let measures: Measures
    private(set) var changes: [String]
    private let left: Int
    private let isTiered: Bool
    /// One for each region.
    private let figures: [PlacementFigures]?

    /// Nil without a plan.
    ///
    /// - Parameter judgesGoal: whether to hold it against the best that there can be.
    public init?(_ topology: Topology, _ measures: Measures, judgesGoal: Bool = false) {
        guard let plan = topology.plan, let goal = topology.goal else { return nil }
        self.plan = plan
        self.measures = measures
        left = topology.movesLeft
        isTiered = topology.isTiered || plan.formerKeyspaces != nil
        changes = topology.regions.all.filter { $0.state != .serving }.map {
            "region \($0.name) is \($0.state == .joining ? "added" : "removed")"
        }
        changes += topology.members.filter(topology.storesData).flatMap { member in
            Self.changes(of: member, plan).map { "node \(member.number) \($0)" }
        }
        if let former = plan.formerN { changes.append("n changes from \(former) to \(topology.n)") }
        changes += plan.formerKeyspaces.map { Self.changes(since: $0, topology) } ?? []
        let wanted = topology.nMax * topology.regions.all.count { $0.state != .leaving }
        if goal.replicaCount < wanted {
            changes.append("keys will have \(goal.replicaCount) of their \(wanted) replicas")
        }
        let capacities = topology.capacities
        figures =
            judgesGoal && !capacities.isEmpty
            ? topology.figures(of: goal, over: capacities, previous: topology.placement) : nil
    }

    private static func changes(since former: Keyspaces, _ topology: Topology) -> [String] {
        let removed = former.prefixes.filter { topology.keyspaces[$0] == nil }
        return (topology.keyspaces.prefixes + removed).compactMap { prefix in
            let before = former.policy(of: prefix)?.n ?? topology.plan?.formerN ?? topology.n
            let after = topology.n(of: prefix)
            let name = String(decoding: prefix, as: UTF8.self)
            return before == after ? nil : "n of '\(name)' changes from \(before) to \(after)"
        }
    }

    private static func changes(of member: Member, _ plan: MovePlan) -> [String] {
        guard member.isStaying else { return [member.isLost ? "is removed" : "leaves"] }
        guard let before = plan.origin.first(where: { $0.node == member.number }) else {
            return plan.isAborted ? [] : ["joins"]
        }
        var changes: [String] = []
        if before.weight != member.weight {
            changes.append("changes weight from \(before.weight) to \(member.weight)")
        }
        if before.zone != member.zone {
            changes.append("moves from zone '\(before.zone)' to '\(member.zone)'")
        }
        return changes
    }

    private var obstacle: String? {
        switch plan.state {
        case .running: nil
        case .paused: "waiting for 'martletctl resume'"
        case .staged where measures.isManual: "waiting for 'martletctl commit'"
        case .staged: "waiting briefly for further changes ('rebalance-settle-ms')"
        }
    }

    /// Scripted against: names may be added, never changed.
    ///
    ///     {"number", "state", "aborted", "obstacle", "changes": [text], "moves", "moves_left",
    ///      "bytes_left", "bytes_per_second", "seconds_left",
    ///      "moves_least", "bytes_least", "seconds_least", "zone_violations"}
    ///
    /// `state` is `staged`, `running` or `paused`. Moves are vnodes to copy. Bytes are estimated
    /// by what the asked node stores; `seconds_left` by the rate so far; `seconds_least` by
    /// `background-rate-max`. The last line is told by `/v1/plan` only. What is not known is null.
    var json: JSON {
        func bytes(_ vnodes: Double?) -> JSON {
            product(vnodes, measures.vnodeBytes.map { Double($0) })
        }
        // Those of whole partitions are all that it knows of.
        let least = isTiered ? nil : figures?.compactMap(\.movesMin).reduce(0, +)
        let busiest = figures?.flatMap(\.nodes).map { Double($0.moves) }.max()
        let violations = figures?.map(\.zoneViolations).reduce(0, +)
        return [
            "number": .exact(plan.number),
            "state": .string("\(plan.state)"),
            "aborted": .bool(plan.isAborted),
            "obstacle": obstacle.map(JSON.string) ?? .null,
            "changes": .array(changes.map(JSON.string)),
            "moves": .integer(max(plan.moves, left)),
            "moves_left": .integer(left),
            "bytes_left": bytes(Double(left)),
            "bytes_per_second": bytes(measures.rate),
            "seconds_left": product(Double(left), measures.rate.map { 1 / $0 }),
            "moves_least": least.map(JSON.integer) ?? .null,
            "bytes_least": bytes(least.map { Double($0) }),
            "seconds_least": product(busiest, measures.vnodeSeconds),
            "zone_violations": violations.map(JSON.integer) ?? .null,
        ]
    }

    private func product(_ one: Double?, _ other: Double?) -> JSON {
        guard let one, let other else { return .null }
        return Int(exactly: (one * other).rounded(.up)).map(JSON.integer) ?? .null
    }
}
