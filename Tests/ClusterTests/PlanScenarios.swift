import Foundation
import Histories
import RESP
import Testing

extension ClusterScenarios {
    /// Admins change a cluster that holds data, while clients read and write.
    @Suite struct PlanScenarios {}
}

extension ClusterScenarios.PlanScenarios {
    private func waitForRest(_ cluster: Cluster) throws {
        try wait(for: "nothing to move", within: .seconds(180), every: 100_000) {
            try cluster.nodes.filter(\.isRunning).allSatisfy {
                try $0.martletctl("transfers").output.hasPrefix("Nothing moves")
            }
        }
    }

    @Test func `two admins stage, commit, pause and abort one plan, and no request fails`() throws {
        let cluster = try Cluster.voting(3, ["rebalance": "manual"])
        let load = Load(on: cluster.nodes, Load.Plan(seed: 21))
        try load.waitFor(more: 300)
        let late = try cluster.add()
        let seen = try #require(try late.info("epoch"))
        #expect(try late.martletctl("status").output.contains("joining, 0 %"))
        #expect(try cluster[1].martletctl("zone", "2", "b").isSuccess)
        let plan = try cluster[1].martletctl("plan").output
        for part in ["is staged", "node 4 joins", "to 'b'", "The least possible"] {
            #expect(plan.contains(part), "\(plan)")
        }
        #expect(try cluster[0].martletctl("commit", seen).errors.contains("not \(seen)"))
        #expect(try late.info("partitions_held") == "0")
        // No partition arrives while one of its replicas is away.
        try cluster[2].stop()
        let away = load.stop()
        #expect(try cluster[1].martletctl("commit").isSuccess)
        try wait(for: "partitions to set out") {
            try cluster[0].martletctl("transfers").output.contains("node 3 cannot be reached")
        }
        #expect(try cluster[0].martletctl("pause").output.contains("is paused"))
        try cluster[2].start()
        try cluster.waitUntilReady()
        let later = Load(on: Array(cluster.nodes[..<3]), Load.Plan(seed: 22))
        try later.waitFor(more: 300)
        #expect(try late.info("partitions_held") == "0")
        #expect(try cluster[1].martletctl("abort").isSuccess)
        #expect(try cluster.awaitEnd(3) == .exited(0))
        try waitForRest(cluster)
        let record = later.stop()
        #expect(record.troubles.isEmpty)
        #expect(try cluster.defects(in: record, later.plan, .eventual, after: .reads) == [])
        #expect(try cluster.defects(in: away, load.plan, .eventual, after: .reads) == [])
    }

    @Test func `an admin in a minority is told that the leader may have the change`() throws {
        let cluster = try Cluster.voting(3)
        try cluster[0].call("SET", "key", "1")
        for node in cluster.nodes[..<2] { node.pause() }
        let answer = try cluster[2].martletctl("weigh", "2", "301").errors
        #expect(answer.contains("majority") || answer.contains("may still be made"), "\(answer)")
        for node in cluster.nodes[..<2] { node.resume() }
        try wait(for: "another change") { try cluster[2].martletctl("weigh", "1", "99").isSuccess }
        let isMade = try cluster[2].martletctl("status").output.contains(" 301 ")
        #expect(!isMade || answer.contains("may still be made"), "\(answer)")
    }

    @Test func `a dead member is replaced through cuts, a pause and a crash`() throws {
        let network = try Network.make(nodes: 4)
        let cluster = try Cluster(nodes: 3, ["request-timeout-ms": "1000"], on: network)
        try cluster.waitForVoters(3)
        let load = Load(on: Array(cluster.nodes[..<2]), Load.Plan(seed: 23))
        try load.waitFor(more: 300)
        cluster[2].kill()
        let heir = try cluster.add()
        try wait(for: "it to be replaced") { try heir.martletctl("replace", "3", "4").isSuccess }
        try network.apply(.cut(from: [0], to: [3]))
        try load.waitFor(more: 100)
        try network.heal()
        heir.pause()
        try load.waitFor(more: 100)
        heir.kill()
        try heir.start()
        try waitForRest(cluster)
        #expect(try heir.info("partitions_held") == "64")
        try cluster[2].launch()
        #expect(try cluster.awaitEnd(2) == .exited(1))
        #expect(try cluster.defects(of: load, .eventual, after: .reads) == [])
    }
}
