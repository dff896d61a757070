import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletTestSupport
import Testing

@testable import MartletAdmin
@testable import MartletLogging
@testable import MartletSettings

/// What admins are told of partitions that move, and how they have them move.
@Suite struct TransferTests {
    private let sink = MemorySink()

    /// Three members hold everything, and a fourth has just joined.
    private func growing() throws -> Topology {
        try Topology.of(3).planning(.join(Topology.description(4)))
    }

    // MARK: Reports

    @Test func `a plan says what each member is to get and to give up`() throws {
        let report = TransferReport(try growing(), at: node(1), reachable: [2, 3, 4].map(node))
        #expect(report.isMoving)
        #expect(report.underWay.isEmpty)
        #expect(report.nodes.map(\.number) == [1, 2, 3, 4])
        #expect(report.nodes.map(\.vnodes) == [64, 64, 64, 0])
        #expect(report.nodes.map(\.vnodesWanted) == [48, 48, 48, 48])
        #expect(report.nodes.map(\.vnodesToGet) == [0, 0, 0, 48])
        #expect(report.nodes.map(\.vnodesToGive) == [16, 16, 16, 0])
        #expect(report.json["left"] == 48)
    }

    @Test func `a partition on its way names who is missing for it`() throws {
        let begun = try growing().movingOn { _ in nil }
        let topology = try #require(begun)
        let report = TransferReport(topology, at: node(1), reachable: [2, 4].map(node))
        #expect(!report.underWay.isEmpty)
        #expect(report.underWay.allSatisfy { $0.to == 4 && $0.stage == .seeding })
        #expect(report.underWay.allSatisfy { $0.waitsFor == [3] })
        #expect(report.nodes.map(\.isReachable) == [true, true, false, true])
        // What is under way is still to be got.
        #expect(report.json["left"] == 48)
    }

    @Test func `when all is where it is to be nothing moves`() throws {
        var topology = try growing()
        let progress = MoveProgress(
            settledEpoch: .max, verified: Array(topology.partitioning.all))
        var left = 48
        while let next = topology.movingOn({ _ in progress }) {
            topology = next
            let report = TransferReport(topology, at: node(1), reachable: [])
            let now = report.nodes.reduce(0) { $0 + $1.vnodesToGet }
            #expect(now <= left)
            left = now
        }
        let report = TransferReport(topology, at: node(1), reachable: [])
        #expect(left == 0)
        #expect(!report.isMoving)
        #expect(report.nodes.map(\.vnodes) == [48, 48, 48, 48])
        #expect(report.nodes.allSatisfy { $0.vnodesToGive == 0 })
    }

    @Test func `who leaves has all to give up`() throws {
        let topology = try growing().applying(
            .leave(Topology.description(2).id), clusterIsEmpty: false)
        let report = TransferReport(topology, at: node(1), reachable: [])
        #expect(report.nodes.map(\.isLeaving) == [false, true, false, false])
        #expect(report.nodes[1].vnodesWanted == 0)
        #expect(report.nodes[1].vnodesToGive == 64)
        #expect(report.nodes[3].vnodesToGet == 64)
    }

    @Test func `a plan tells what it costs, and how long it will take`() throws {
        var measures = PlanReport.Measures(isManual: false, rate: 4)
        (measures.vnodeBytes, measures.vnodeSeconds) = (1000, 0.125)
        let plan = try #require(PlanReport(try growing(), measures, judgesGoal: true)).json
        #expect(plan["changes"]?.elements.map(\.string) == ["node 4 joins"])
        let expected = [
            "moves": 48, "bytes_left": 48_000, "bytes_least": 48_000, "bytes_per_second": 4000,
            "seconds_left": 12, "seconds_least": 6, "zone_violations": 0,
        ]
        for (name, figure) in expected { #expect(plan[name]?.integer == figure, "\(name)") }
    }

    @Test func `every wait names its cause and what ends it`() throws {
        let topology = try #require(try growing().movingOn { _ in nil })
        var known = WaitReport.Circumstances()
        known.rates = ("1mb", "8mb", "1gb")
        func reasons(_ topology: Topology) -> [WaitReport.Reason] {
            WaitReport.all(in: topology, known).map(\.reason)
        }
        #expect(reasons(topology) == [.rateLimit])
        known.obstacles = [.unacknowledged, .corruption].map { MoveObstacle($0, at: node(2)) }
        #expect(reasons(topology) == [.corruption])
        (known.down, known.hasLeader) = ([node(2)], false)
        let pause = TopologyChange.steer(.pause, plan: topology.plan?.number ?? 0)
        let paused = try topology.applying(pause, clusterIsEmpty: false)
        #expect(reasons(paused) == [.paused, .noLeader, .memberDown])
        let remedies = WaitReport.all(in: paused, known).map(\.remedy)
        #expect(remedies[0].contains("'martletctl resume'"))
        #expect(remedies[2].contains("'martletctl forget --plan 2'"))
    }

    @Test func `a decommission says that it waits for the voters`() throws {
        var topology = try Topology.of(3).planning(.leave(Topology.description(3).id))
        var known = WaitReport.Circumstances()
        known.voters = [1, 2, 3].map(node)
        #expect(WaitReport.all(in: topology, known) == [])
        let done = MoveProgress(settledEpoch: .max, verified: Array(topology.partitioning.all))
        while let next = topology.movingOn({ _ in done }), next.member(node(3)) != nil {
            topology = next
        }
        #expect(WaitReport.all(in: topology, known).map(\.reason) == [.voters])
        known.unverified = [node(2)]
        #expect(WaitReport.all(in: topology, known).last?.remedy.contains("/ready") == true)
        known.down = [node(2)]
        let wait = try #require(WaitReport.all(in: topology, known).last)
        #expect(wait.message.hasSuffix("the 2 that remain have no majority without node 2"))
        #expect(wait.remedy.hasPrefix("start it"))
    }

    // MARK: Requests

    @Test(
        arguments: [
            ("leave=3,4", .leave(["3", "4"])), ("node=3&weight=9", .weigh("3", weight: 9)),
            ("node=3&zone=b", .rezone("3", zone: "b")), ("replicas=2", .replicate(n: 2)),
            ("partitions=512", .split(partitions: 512)), ("weight=9", nil), ("node=3", nil),
            ("replicas=two", nil), ("replicas=2&leave=3", nil),
            ("replace=3&by=4", .replace("3", by: "4")), ("replace=3", nil), ("by=4", nil),
            ("unset_keyspace=a", .keyspace(.unsetKeyspace(prefix: [0x61]))), ("keyspace=a", nil),
            (
                "keyspace=a&values=%7B%22n%22:1%7D",
                .keyspace(.setKeyspace(prefix: [0x61], Quorums(), n: .number(1)))
            ),
        ] as [(String, DryRun?)])
    func `a dry run names exactly one change`(query: String, expected: DryRun?) throws {
        let (status, answer) = try ask("GET", "/v1/plan?" + query)
        #expect(status == (expected == nil ? 400 : 200))
        #expect(answer["refusal"]?.string == expected.map { "\($0)" })
    }

    private func ask(
        _ method: String, _ target: String, _ body: String = ""
    ) throws -> (status: Int, answer: JSON) {
        let router = AdminRouter(
            backend: FixedBackend(), configuration: ConfigurationStore(Configuration()),
            log: Log(sink: sink))
        let response = router.respond(
            to: HTTPRequest(
                method: method, target: Array(target.utf8),
                headers: [(name: "Content-Type", value: "application/json")],
                body: Array(body.utf8)))
        return (response.status, try JSON(parsing: response.body))
    }

    @Test func `the report in JSON`() throws {
        let node: JSON = [
            "number": 4, "client_address": "x:1", "leaving": false, "vnodes": 83,
            "vnodes_wanted": 192, "vnodes_to_get": 109, "vnodes_to_give": 0, "reachable": true,
        ]
        let partition: JSON = [
            "partition": 17, "from": 1, "to": 4, "stage": "filling", "waits_for": [3],
        ]
        let expected: JSON = [
            "epoch": 9, "moving": true, "left": 109, "nodes": [node], "under_way": [partition],
            "plan": .null, "waits": .array([]), "dry_run": false, "refusal": .null,
            "warnings": .array([]),
        ]
        let (status, report) = try ask("GET", "/v1/transfers")
        #expect(status == 200)
        #expect(report == expected)
    }

    @Test(
        arguments: [
            ("leave", #"{"nodes": [3, "0c"]}"#, nil),
            ("leave", #"{"nodes": []}"#, "say which nodes"), ("leave", "{}", "say which nodes"),
            ("partitions", #"{"partitions": 512}"#, nil),
            ("partitions", #"{"partitions": 64}"#, "partitions can be split and not merged"),
            ("partitions", #"{"partitions": "many"}"#, #"the body must be {"partitions": …}"#),
            ("replicas", #"{"n": 5}"#, nil),
            ("replicas", #"{"n": 0}"#, "n is 1 to 9"),
            ("weigh", #"{"node": 3, "weight": 200}"#, nil),
            ("weigh", #"{"node": "3", "weight": 200}"#, nil),
            ("weigh", #"{"node": 3, "weight": 0}"#, "a weight is 1 to 10000"),
            ("weigh", #"{"node": 3}"#, #"the body must be {"node": …, "weight": …}"#),
            ("weigh", #"{"weight": 200}"#, #"the body must be {"node": …, "weight": …}"#),
            ("zone", #"{"node": 3, "zone": "b"}"#, nil), ("replace", #"{"node": 3, "by": 4}"#, nil),
            ("replace", #"{"node": 3}"#, #"the body must be {"node": …, "by": …}"#),
            ("commit", "", nil), ("resume", #"{"plan": 9}"#, nil),
            ("abort", #"{"plan": 8}"#, "no such plan to abort"),
            ("pause", #"{"plan": -1}"#, "'plan' must be a number"),
        ] as [(String, String, String?)])
    func `members are changed, and plans given orders`(
        change: String, body: String, refusal: String?
    ) throws {
        let (status, answer) = try ask("POST", "/v1/" + change, body)
        #expect(status == (refusal == nil ? 200 : 400))
        #expect(answer["error"]?.string == refusal)
        if refusal == nil { #expect(answer["epoch"] == 9) }
        #expect(sink.lines.isEmpty == (refusal != nil))
    }

    @Test(arguments: ["leave", "weigh", "forget"])
    func `a body that is not valid JSON is refused`(change: String) throws {
        let (status, answer) = try ask("POST", "/v1/" + change, "{")
        #expect(status == 400)
        #expect(answer["error"]?.string?.hasPrefix("the body is not valid JSON: ") == true)
    }
}
