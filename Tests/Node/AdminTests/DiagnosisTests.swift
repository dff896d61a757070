import MartletEssentials
import MartletMembership
import MartletPlacement
import Testing

@testable import MartletAdmin

/// The list of problems that the status, the dashboard and the alerts show.
@Suite struct DiagnosisTests {
    /// As node 1 sees it. The members that `statistics` leaves out were not asked.
    private func diagnosis(
        _ topology: Topology, dead: [Int] = [], _ statistics: JSON?...
    ) -> Diagnosis {
        let nodes = statistics.enumerated().map { (number: $0.offset + 1, statistics: $0.element) }
        var diagnosis = Diagnosis(topology, at: node(1), StatisticsReport(nodes: nodes))
        diagnosis.absentees = dead.map {
            var absentee = Absentee(node($0))
            absentee.isDead = true
            return absentee
        }
        return diagnosis
    }

    @Test func `a healthy cluster has no problem`() throws {
        let healthy: JSON = [
            "version": "1", "commit": "a", "unreadiness": .null, "clock_defect": .null,
            "uptime_ms": 5000, "partitions_unavailable": 0,
            "disk": ["state": "ample", "size_bytes": 100, "free_bytes": 50, "floor_bytes": 5],
            "repair": ["age_seconds": 4000, "period_seconds": 3600],
            "backups": ["age_seconds": .null, "period_seconds": 60],
            "certificate_seconds_left": ["node": 9_000_000],
        ]
        #expect(diagnosis(try .of(3), healthy, healthy, healthy).problems == [])
    }

    @Test func `partitions without a quorum come first, with the members that are down`() throws {
        let problems = diagnosis(try .of(5), dead: [4, 5], ["partitions_unavailable": 19]).problems
        #expect(problems.map(\.kind) == [.unavailable, .down, .lastCopy])
        #expect(problems.allSatisfy { $0.kind.severity == .critical })
        #expect(problems[0].message.hasPrefix("19 of 64 partitions lack a quorum"))
        #expect(problems[1].message == "nodes 4, 5 are down")
        #expect(problems[1].remedy.contains("'martletctl forget --plan 4 5'"))
    }

    @Test func `a cluster that follows a Redis says that it is read-only`() throws {
        let topology = try Topology.of(3).planning(.startFollowing(Array("a1".utf8)))
        #expect(diagnosis(topology).problems.map(\.kind) == [.following])
    }

    @Test func `a keyspace can lack a quorum that other keys have`() throws {
        var quorums = Quorums()
        quorums.w = .all
        let topology = try Topology.of(3).planning(.setKeyspace(prefix: [0x61], quorums))
        #expect(
            diagnosis(topology, dead: [3]).problems.map(\.message)
                == ["64 of 64 partitions lack a quorum for the keys of 'a'", "node 3 is down"])
    }

    @Test func `too few members for the replication factor are a warning`() throws {
        let problem = try #require(diagnosis(try .of(1)).problems.first)
        #expect(problem.message.hasPrefix("keys have only 1 of their 3 replicas"))
        #expect(problem.kind.severity == .warning)
        #expect(diagnosis(try .of(1, n: 1)).problems == [])
    }

    @Test func `nobody is advised to forget a member that is running`() throws {
        var diagnosis = diagnosis(try .of(4), dead: [4])
        diagnosis.absentees[0].refusal = "its 'cluster-secret' differs"
        let problems = diagnosis.problems
        #expect(problems.map(\.kind) == [.refused])
        #expect(problems[0].remedy.contains("'cluster-secret'"))
        #expect(!problems[0].remedy.contains("forget"))
    }

    @Test(
        arguments: [
            (.unready, ["unreadiness": "stalled"]),
            (.clock, ["unreadiness": "late", "clock_defect": "late"]),
            (.disk, ["unreadiness": "full", "disk": ["state": "low", "free_bytes": 0]]),
            (.diskFilling, ["disk": ["size_bytes": 100, "free_bytes": 9]]),
            (.diskFilling, ["disk": ["size_bytes": 100, "free_bytes": 50, "floor_bytes": 30]]),
            (.corruption, ["disk": ["corrupt": true]]), (.logs, ["logs": ["stuck": [7]]]),
            (.atomicity, ["recent": ["atomicity_fallbacks": ["too_large"]]]),
            (.errors, ["recent": ["errors": ["NOQUORUM"]]]), (.overload, ["shedding_load": true]),
            (.hintsOld, ["hints": ["oldest_seconds": 3601]]),
            (.hintsDropped, ["hints": ["dirty_partitions": 1]]),
            (.repair, ["repair": ["age_seconds": 3601, "period_seconds": 300]]),
            (.tombstones, ["tombstones": ["age_seconds": 86_401]]),
            (.backup, ["uptime_ms": 200_000, "backups": ["period_seconds": 60]]),
            (.certificate, ["certificate_seconds_left": ["ca": 2_000_000]]),
            (.certificateExpiry, ["certificate_seconds_left": ["node": -1]]),
            (.settings, ["warnings": ["r + w is 2"]]),
        ] as [(Problem.Kind, JSON)])
    func `members with the same symptom share one problem`(kind: Problem.Kind, json: JSON) throws {
        let problems = diagnosis(try .of(3), [:], json, json).problems
        #expect(problems.map(\.kind) == [kind])
        #expect(problems.first?.nodes == [node(2), node(3)])
        #expect(problems.first?.message.contains("nodes 2, 3") == true)
    }

    @Test func `what the node itself observes is listed by severity`() throws {
        let topology = try Topology.of(4).planning(.leave(Topology.description(4).id))
        var diagnosis = diagnosis(topology, ["version": "1"], ["version": "2"], nil)
        var known = WaitReport.Circumstances()
        known.obstacles = [MoveObstacle(.diskFloor, at: node(2))]
        diagnosis.waits = WaitReport.all(in: topology, known)
        diagnosis.absentees = [Absentee(node(4))]
        (diagnosis.suspected, diagnosis.lagging) = ([node(2)], [node(3)])
        diagnosis.unfit = [(node(2), "catching up")]
        diagnosis.views = [StatusReport.View(node: 2, sees: [(3, "dead"), (4, "dead")])]
        diagnosis.hasLeader = false
        #expect(
            diagnosis.problems.map(\.kind) == [
                .unreachable, .suspect, .views, .leader, .plan, .unfit, .lagging, .builds, .silent,
            ])
        let severities = Problem.Kind.allCases.map(\.severity)
        #expect(severities == severities.sorted())
    }

    @Test func `problems with one remedy are one series`() throws {
        let problems = diagnosis(try .of(3), ["unreadiness": "a"], ["unreadiness": "b"]).problems
        let labels: KeyValuePairs = [
            "kind": "unready", "severity": "critical", "remedy": problems[0].remedy,
        ]
        #expect(Metric.problems(problems).samples == [MetricSample(2, labels)])
    }

    @Test func `a member that was just seen may not be lost`() {
        var absentee = Absentee(node(3))
        #expect(absentee.doubt == nil)
        absentee.seconds = 6
        #expect(absentee.doubt?.hasPrefix("node 3 was still reachable 6 s ago") == true)
        absentee.seconds = 86_400
        #expect(absentee.doubt == nil)
    }
}
