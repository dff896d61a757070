public import MartletEssentials
public import MartletMembership
public import MartletPlacement

/// Finds the problems of a cluster in what one node knows. Does no I/O and reads no clock.
public struct Diagnosis: Sendable {
    /// Writes that are this old and not yet in another region are a backlog, not latency.
    private static let regionLagSecondsMax = 60.0

    private let topology: Topology
    private let node: NodeNumber
    private let statistics: StatisticsReport

    public var absentees: [Absentee] = []
    /// The reachable members that miss probes, and those that answer requests late.
    public var suspected: [NodeNumber] = []
    public var lagging: [NodeNumber] = []
    /// The reachable members that cannot take every write, and why.
    public var unfit: [(node: NodeNumber, condition: String)] = []
    public var views: [StatusReport.View] = []
    public var waits: [WaitReport] = []
    public var hasLeader = true
    public var voters: [NodeNumber] = []
    /// Those of keys whose keyspace sets none.
    public var quorums = Quorums()

    /// - Parameter statistics: of `node`, and of the other members if they were asked.
    public init(_ topology: Topology, at node: NodeNumber, _ statistics: StatisticsReport) {
        self.topology = topology
        self.node = node
        self.statistics = statistics
    }

    /// The most severe first.
    public var problems: [Problem] {
        let own = MemberSymptoms.problems(of: reports, in: topology)
        let all =
            availability + regions + absence + network + plan + layout + own + releases + migration
            + passwords
        return Problem.Kind.allCases.flatMap { kind in all.filter { $0.kind == kind } }
    }

    private var reports: [(node: NodeNumber, json: JSON)] {
        statistics.nodes.compactMap { number, json in
            json.map { (NodeNumber(rawValue: UInt16(number)), $0) }
        }
    }

    private var absent: [NodeNumber] { absentees.map(\.node) }

    private var reachable: [NodeNumber] {
        let absent = Set(absent)
        return topology.activeMembers.map(\.number).filter { !absent.contains($0) }
    }

    private var availability: [Problem] {
        let partitions = topology.partitioning.count
        let down = Set(absent + topology.members.filter(\.isLost).map(\.number))
        let remedy = "bring back the members that are unreachable, or replace those that are lost"
        var problems: [Problem] = []
        // Each member counts for the default settings itself: it knows its region and its r and w.
        let counts = reports.map { ($0.node, $0.json["partitions_unavailable"]?.integer ?? 0) }
        if let (viewer, count) = counts.max(by: { $0.1 < $1.1 }), count > 0 {
            problems.append(
                Problem(
                    .unavailable,
                    "\(count) of \(partitions) partitions lack a quorum as seen from node "
                        + "\(viewer), so requests for their keys can fail", remedy: remedy))
        }
        for shortage in topology.shortages(down: down, quorums: quorums) {
            if shortage.withoutQuorum > 0, !shortage.hasDefaults, !topology.regions.areSeveral {
                problems.append(
                    Problem(
                        .unavailable,
                        "\(shortage.withoutQuorum) of \(partitions) partitions lack a quorum for "
                            + shortage.keys, remedy: remedy))
            }
            guard shortage.withOneCopy > 0 else { continue }
            problems.append(
                Problem(
                    .lastCopy,
                    "in \(shortage.withOneCopy) of \(partitions) partitions, \(shortage.keys) have "
                        + "only one reachable copy", remedy: "stop no other node, and " + remedy))
        }
        return problems
    }

    private var regions: [Problem] {
        let rows = RegionReport(topology, at: node, reachable: reachable, statistics).rows
        return rows.compactMap { row in
            if row.reachable == 0, !row.members.isEmpty {
                return Problem(
                    .region, nodes: row.members,
                    "region \(row.name) is unreachable, but may only be cut off and still serve",
                    remedy: "check the WAN; if the region is permanently lost, 'martletctl region "
                        + "forget --plan \(row.name)' shows what removing it would lose")
            }
            guard let lag = row.flow?.lagSeconds, lag > Self.regionLagSecondsMax else { return nil }
            return Problem(
                .regionLag, nodes: row.members,
                "region \(row.name) is \(Figures.span(seconds: Int(min(lag, 1e12)))) behind",
                remedy: "check the nodes of region \(row.name), the WAN and 'wan-rate-max'")
        }
    }

    private var absence: [Problem] {
        func kind(_ absentee: Absentee) -> Problem.Kind {
            absentee.refusal != nil ? .refused : absentee.isDead ? .down : .unreachable
        }
        return absentees.grouped(by: kind).map { group in
            let (kind, nodes) = (kind(group[0]), group.map(\.node))
            let state = kind == .down ? "down" : "unreachable from node \(node)"
            let remedy =
                kind == .unreachable
                ? "check the process, and the network between the peer ports" : group.remedy
            return Problem(kind, nodes: nodes, "\(nodes.are) \(state)", remedy: remedy)
        }
    }

    private var network: [Problem] {
        var problems = unfit.grouped(by: \.condition).map { group in
            let nodes = group.map(\.node)
            return Problem(
                .unfit, nodes: nodes, "\(nodes.are) \(group[0].condition)",
                remedy: "do not stop another node meanwhile: quorums depend on the others")
        }
        if !suspected.isEmpty {
            problems.append(
                Problem(
                    .suspect, nodes: suspected, "\(suspected.are) not responding to probes",
                    remedy: "look there for a pause, an overload or a network fault"))
        }
        if !lagging.isEmpty {
            problems.append(
                Problem(
                    .lagging, nodes: lagging,
                    "\(lagging.are) not responding to the requests of node \(node) in time",
                    remedy: "check the CPU, the disk and the network there"))
        }
        let disputed = reachable.filter { member in
            views.contains { $0.sees?.contains { $0 == (Int(member.rawValue), "dead") } == true }
        }
        if !disputed.isEmpty {
            problems.append(
                Problem(
                    .views, nodes: disputed, "\(disputed.are) up from here, but down for others",
                    remedy: "check the network: 'martletctl status' shows who sees whom"))
        }
        guard !hasLeader else { return problems }
        return problems + [
            Problem(
                .leader, "the cluster has no leader, so its topology cannot change",
                remedy: "connect a majority of the voters (\(voters.named)), or see 'martletctl "
                    + "help recover' if they are permanently lost")
        ]
    }

    private var plan: [Problem] {
        waits.filter(\.isBlocking).map { wait in
            let kind: Problem.Kind =
                wait.reason == .memberLost ? .lost : wait.reason == .staged ? .staged : .plan
            return Problem(
                kind, nodes: wait.node.map { [$0] } ?? [],
                (kind == .plan ? "rebalancing is waiting: " : "") + wait.message,
                remedy: wait.remedy)
        }
    }

    private var layout: [Problem] {
        var problems: [Problem] = []
        let count = topology.activeMembers.count(where: topology.storesData)
        if count < topology.nMax {
            problems.append(
                Problem(
                    .replicas,
                    "keys have only \(count) of their \(topology.nMax) replicas, because the "
                        + "cluster has too few members",
                    remedy: "add nodes; if this is intended, lower n with 'martletctl replicas' "
                        + "or in the keyspaces"))
        }
        guard !topology.isMoving, topology.members.allSatisfy(\.isStaying) else { return problems }
        let violations = topology.figures(
            of: topology.placement, over: topology.capacities, previous: nil
        ).map(\.zoneViolations).reduce(0, +)
        guard violations > 0 else { return problems }
        return problems + [
            Problem(
                .zones,
                "the replicas of \(Figures.plural(violations, "partition")) span fewer zones than "
                    + "they could",
                remedy: "give the zones equal total weights; 'martletctl ring' shows them")
        ]
    }

    private var passwords: [Problem] {
        let others = reports.filter { $0.json["same_password"] == false }.map(\.node)
        guard !others.isEmpty else { return [] }
        return [
            Problem(
                .password, nodes: others,
                "'password' differs between node \(node) and \(others.named)",
                remedy: "give every node the same one, with 'martletctl config set' and in its "
                    + "configuration")
        ]
    }

    private var migration: [Problem] {
        guard topology.isFollowing else { return [] }
        return [
            Problem(
                .following, "the cluster follows a Redis, and refuses the writes of clients",
                remedy:
                    "end the migration with 'martlet-dump cutover', or abandon it with "
                    + "DFOLLOW STOP and FLUSHALL"
            )
        ]
    }

    private var releases: [Problem] {
        var problems: [Problem] = []
        if topology.featureLevel < .highest {
            problems.append(
                Problem(
                    .upgrade, "the upgrade is not finalized",
                    remedy: "upgrade every node, and then run 'martletctl upgrade finalize'"))
        }
        if topology.atomicity == .available {
            let first = topology.featureLevel < .sixth ? "finalize the upgrade, and " : ""
            problems.append(
                Problem(
                    .settings,
                    "without a majority, transactions and conditional writes go on, and can conflict",
                    remedy: "to refuse them, \(first)run: martletctl keyspace set '' "
                        + "atomicity=majority"))
        }
        func build(_ json: JSON) -> String {
            "\(json["version"]?.string ?? "?") (\(json["commit"]?.string ?? "?"))"
        }
        let builds = reports.grouped { build($0.json) }
        if builds.count > 1 {
            let list = builds.map { "\(build($0[0].json)) on \($0.map(\.node).named)" }
            problems.append(
                Problem(
                    .builds, "nodes run different builds: " + list.joined(separator: "; "),
                    remedy: "finish the upgrade, or roll it back"))
        }
        let missing = statistics.nodes.filter { $0.statistics == nil }.map(\.number)
        let silent = reachable.filter { missing.contains(Int($0.rawValue)) }
        guard !silent.isEmpty else { return problems }
        return problems + [
            Problem(
                .silent, nodes: silent,
                "\(silent.named) sent no statistics in time, so this list may be incomplete",
                remedy: "run 'martletctl status' there")
        ]
    }
}
