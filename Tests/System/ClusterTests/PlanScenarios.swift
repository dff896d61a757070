import Foundation
import MartletEssentials
import MartletHistories
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Admins change a cluster that holds data, while clients read and write.
    @Suite struct PlanScenarios {}
}

extension ClusterScenarios.PlanScenarios {
    /// Two admins at the same moment, each at a member of their own.
    private func atOnce(
        _ one: (Server, [String]), _ other: (Server, [String])
    ) throws -> [Run] {
        let admins = [one, other].map { $0.martletctl($1) }
        return try concurrently(2) { try admins[$0]() }
    }

    /// Waits until all members know the same plan, and returns it.
    private func commonPlan(_ cluster: Cluster) throws -> JSON {
        try cluster.waitUntilReady()
        let plans = try cluster.nodes.map { try #require(try $0.report("transfers")["plan"]) }
        for field in ["number", "state", "changes"] {
            #expect(plans.allSatisfy { $0[field] == plans[0][field] }, "\(plans.map(\.text))")
        }
        return plans[0]
    }

    private func weights(in ring: JSON) -> [Int?] {
        ring["nodes"]?.elements.map { $0["weight"]?.integer } ?? []
    }

    @Test func `two admins stage, commit, pause and abort one plan, and no request fails`() throws {
        let cluster = try Cluster(nodes: 3, ["rebalance": "manual"])
        let load = Load(on: cluster.nodes, Load.Plan(seed: 21))
        try load.waitFor(more: 300)
        let late = try cluster.add()
        let seen = try #require(try late.info("epoch"))
        #expect(try late.martletctl("status").output.contains("joining, 0 %"))
        #expect(try cluster[1].martletctl("zone", "2", "b").isSuccess)
        let plan = try cluster[1].martletctl("plan").output
        for part in ["is staged", "node 4 joins", "to 'b'", "Minimum to copy"] {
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
        try cluster.waitForRest()
        let record = later.stop()
        #expect(record.troubles.isEmpty)
        #expect(try cluster.defects(in: record, later.plan, .eventual, after: .reads) == [])
        #expect(try cluster.defects(in: away, load.plan, .eventual, after: .reads) == [])
    }

    @Test func `of two admins at once each is told what became of the order`() throws {
        let cluster = try Cluster(nodes: 3, ["rebalance": "manual"])
        try cluster[0].call("SET", "key", "1")
        try cluster[0].order("leave", "1")
        // Either may go, but not both.
        let leaves = try atOnce((cluster[1], ["leave", "2"]), (cluster[2], ["leave", "3"]))
        #expect(leaves.count(where: \.isSuccess) == 1)
        #expect(leaves.contains { $0.errors.contains("store the data") })
        _ = try commonPlan(cluster)
        for node in cluster.nodes {
            let leaving = try node.report("transfers")["nodes"]?.elements.map { $0["leaving"] }
            #expect(leaving == [true] + leaves.map { .bool($0.isSuccess) })
        }
        try cluster[1].order("abort")
        try cluster.waitForRest()

        // Who commits by number begins nothing that the other has added meanwhile.
        try cluster.add(["weight": "20"])
        let seen = try #require(try commonPlan(cluster)["number"]?.integer)
        let runs = try atOnce(
            (cluster[1], ["commit", "\(seen)"]), (cluster[2], ["weigh", "1", "105"]))
        #expect(runs[0].isSuccess || runs[0].errors.contains("not \(seen)"), "\(runs[0].errors)")
        #expect(runs[1].isSuccess, "\(runs[1].errors)")
        #expect(try commonPlan(cluster)["state"] == "staged")

        // Both are made, one after the other.
        let both = try atOnce(
            (cluster[0], ["weigh", "2", "95"]), (cluster[3], ["weigh", "2", "110"]))
        #expect(both.map(\.errors) == ["", ""])
        _ = try commonPlan(cluster)
        try cluster[0].order("commit")
        let weights = weights(in: try cluster.waitForRest())
        #expect([[105, 95, 100, 20], [105, 110, 100, 20]].contains(weights))
        #expect(try cluster[3].call("GET", "key") == .bulk("1"))
    }

    @Test func `pause stops the copying, also of a plan that is made during another`() throws {
        let cluster = try Cluster(nodes: 3, Cluster.slowCopying)
        let ballast = try Ballast(bytes: 16 << 20, at: cluster[0])
        let load = Load(on: cluster.nodes, Load.Plan(clients: 2, seed: 26, pauseUs: 5_000))
        let late = try cluster.add()
        try wait(for: "copying to begin", every: 20_000) {
            try cluster.copiedBytes() > 16 * Ballast.valueSize
        }
        #expect(try cluster[1].order("pause").contains("is paused"))
        let first = try commonPlan(cluster)
        #expect(try cluster[2].order("weigh", "4", "50").contains("is paused"))
        #expect(try cluster[0].martletctl("commit").errors.contains("run 'martletctl resume'"))
        #expect(try commonPlan(cluster)["number"] != first["number"])

        // What was on its way arrives first. 700 answers take seconds, in which megabytes would.
        var (before, meanwhile) = (0, 0)
        try wait(for: "the copying to stand still", within: .seconds(60)) {
            before = try cluster.copiedBytes()
            try load.waitFor(more: 700)
            meanwhile = try cluster.copiedBytes() - before
            return meanwhile < 16 * Ballast.valueSize
        }
        let stages = try late.report("transfers")["under_way"]?.elements.map { $0["stage"] }
        #expect(stages?.contains("seeding") == true)

        try cluster.copyAtFullSpeed()
        try cluster[0].order("resume")
        #expect(weights(in: try cluster.waitForRest()) == [100, 100, 100, 50])
        let after = try cluster.copiedBytes() - before
        print("Copied before the pause \(before) bytes, in it \(meanwhile), after it \(after)")
        #expect(after > 2 << 20)
        let record = load.stop()
        #expect(record.troubles.map(\.description) == [])
        #expect(try cluster.defects(in: record, load.plan, .regular, after: .reads) == [])
        #expect(try ballast.missing(at: late) == [])
    }

    @Test func `an admin in a minority is told so, and what the majority has made holds`() throws {
        let network = try Network.make(nodes: 3)
        let cluster = try Cluster(nodes: 3, on: network)
        try cluster[0].call("SET", "key", "1")
        // The worst case: who is cut off still takes itself for the leader.
        var leader = -1
        try wait(for: "a leader") {
            leader = Int(try cluster[0].metric("martlet_consensus_leader")) - 1
            return leader >= 0
        }
        let other = cluster[(leader + 1) % 3]
        try network.apply(.split([leader], cluster.others([leader])))
        let admin = cluster[leader].martletctl(["weigh", "2", "301"])
        let alone = Background { Result { try admin() } }
        try wait(for: "the majority to make a change", within: .seconds(60)) {
            try other.martletctl("weigh", "1", "99").isSuccess
        }
        let answer = try alone.join().get()
        #expect(answer.ending == .exited(1))
        let isOpen = answer.errors.contains("may still be made")
        #expect(isOpen || answer.errors.contains("majority"), "\(answer.errors)")
        #expect(weights(in: try cluster[leader].report("ring")) == [100, 100, 100])
        try network.heal()
        let weights = weights(in: try cluster.waitForRest())
        #expect(weights == [99, 100, 100] || isOpen && weights == [99, 301, 100])
    }

    @Test func `a dead member is replaced through cuts, a pause and a crash`() throws {
        let network = try Network.make(nodes: 4)
        let cluster = try Cluster(nodes: 3, ["request-timeout-ms": "1000"], on: network)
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
        try cluster.waitForRest()
        #expect(try heir.info("partitions_held") == "64")
        try cluster[2].launch()
        #expect(try cluster.awaitEnd(2) == .exited(1))
        #expect(try cluster.defects(of: load, .eventual, after: .reads) == [])
    }
}
