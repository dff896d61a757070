import MartletEssentials
import MartletHistories
import MartletRESP
import Testing

extension ClusterScenarios {
    /// The number of partitions, and that of replicas, change while clients read and write.
    @Suite struct ReshapeScenarios {}
}

extension ClusterScenarios.ReshapeScenarios {
    private func hints(_ cluster: Cluster) throws -> Double {
        try cluster.running.reduce(0) { try $0 + $1.metric("martlet_hints") }
    }

    /// Waits for the end of what was ordered, and looks at what all members say of it.
    private func expectShape(_ cluster: Cluster, partitions: Int, n: Int) throws {
        let ring = try cluster.waitForRest()
        #expect(ring["table"]?.elements.map(\.elements.count) == (0..<partitions).map { _ in n })
        for node in cluster.nodes {
            for report in [ring, try #require(try node.report("status")["cluster"])] {
                #expect(report["partitions"]?.integer == partitions)
                #expect(report["n"]?.integer == n)
            }
        }
        #expect(try cluster.partitionsHeld().reduce(0, +) == partitions * n)
    }

    private func expectExactScan(of ballast: Ballast, at node: Server) throws {
        #expect(try node.scan(count: 200, match: "ballast:*").sorted() == ballast.keys.sorted())
    }

    /// Past a dead member, for which hints wait that were written in the former partitions.
    private func doubleWithoutOne(_ cluster: Cluster, _ ballast: Ballast, _ load: Load) throws {
        try wait(for: "hints for the dead one") { try hints(cluster) > 0 }
        // A scan that has begun before goes on after.
        let first = try cluster[0].call("SCAN", "0", "COUNT", "100", "MATCH", "ballast:*").items
        try cluster[0].order("partitions", "128")
        try wait(for: "those that run to know") {
            try cluster.running.allSatisfy { try $0.report("ring")["partitions"] == 128 }
        }
        let cursor = try #require(first?[0].text)
        let keys =
            try (first?[1].items?.compactMap(\.text) ?? [])
            + cluster[0].scan(count: 200, match: "ballast:*", from: cursor)
        #expect(keys.sorted() == ballast.keys.sorted())
        try load.waitFor(more: 300)
        try cluster[3].start()
        try cluster.waitUntilReady()
        try wait(for: "all hints to be handed over", within: .seconds(60)) {
            try hints(cluster) == 0
        }
    }

    @Test func `keyspaces get an n of their own, and no request fails`() throws {
        let cluster = try Cluster(nodes: 4)
        let ballast = try Ballast(bytes: 2 << 20, at: cluster[0])
        let load = Load(on: cluster.running, Load.Plan(clients: 4, seed: 26, pauseUs: 5_000))
        for (prefix, n) in [("ballast:", 1), ("register:", 4), ("counter:", 2)] {
            try cluster[0].order("keyspace", "set", prefix, "n=\(n)")
            try expectExactScan(of: ballast, at: cluster[1])
        }
        try cluster.waitForRest()
        let shed = try cluster.nodes.map { try $0.metric("martlet_moves_keys_shed_total") }
        #expect(Int(shed.reduce(0, +)) >= 2 * ballast.keys.count)
        #expect(try cluster[0].report("status")["cluster"]?["n_max"] == 4)

        // The only replica of some keys goes.
        try cluster[0].order("keyspace", "set", "register:", "n=DEFAULT")
        try cluster[0].order("weigh", "2", "10")
        try expectExactScan(of: ballast, at: cluster[2])
        try cluster.waitForRest()

        let record = load.stop()
        #expect(record.troubles.map(\.description) == [])
        #expect(try cluster.defects(in: record, load.plan, .eventual, after: .hints) == [])
        #expect(try ballast.missing(at: cluster[3]) == [])
        let count = Int64(try cluster[3].scan(count: 500).count)
        try wait(for: "each key to be counted once", within: .seconds(60)) {
            try cluster[1].call("DBSIZE") == .integer(count)
        }

        cluster[3].kill()
        try wait(for: "who would forget it to be told of the keys with n = 1") {
            try cluster[0].martletctl("forget", "--plan", "4").output.contains("keys are lost")
        }
        try wait(for: "the loss to be noticed") {
            try cluster[0].report("transfers")["nodes"]?.elements.last?["reachable"] == false
        }
        let refused = try cluster[0].martletctl("keyspace", "set", "register:", "n=1")
        #expect(refused.errors.contains("node 4 cannot be reached"), "\(refused)")
    }

    @Test func `partitions double and n goes up and down, and no request fails`() throws {
        let cluster = try Cluster(nodes: 4, Cluster.slowCopying)
        let ballast = try Ballast(bytes: 8 << 20, at: cluster[0])
        // Before the load: what is in flight at a node that is killed may fail.
        cluster[3].kill()
        try wait(for: "it to be missed") {
            try cluster.running.allSatisfy { try $0.info("members_connected") == "2" }
        }
        let load = Load(on: cluster.running, Load.Plan(clients: 4, seed: 25, pauseUs: 5_000))
        try doubleWithoutOne(cluster, ballast, load)
        try expectShape(cluster, partitions: 128, n: 3)

        let late = try cluster.add()
        try wait(for: "copying to begin", within: .seconds(60)) {
            try late.report("transfers")["under_way"]?.elements.isEmpty == false
        }
        try cluster[1].order("partitions", "256")
        try expectExactScan(of: ballast, at: late)
        try cluster.copyAtFullSpeed()
        try expectShape(cluster, partitions: 256, n: 3)

        for n in [4, 3] {
            try cluster[2].order("replicas", "\(n)")
            try expectExactScan(of: ballast, at: cluster[3])
            try expectShape(cluster, partitions: 256, n: n)
        }

        let epoch = try cluster[0].info("epoch")
        try cluster[0].order("partitions", "256")
        for count in ["128", "384"] {
            #expect(try cluster[0].martletctl("partitions", count).ending == .exited(1))
        }
        #expect(try cluster[0].info("epoch") == epoch)

        let record = load.stop()
        #expect(record.troubles.map(\.description) == [])
        #expect(try cluster.defects(in: record, load.plan, .eventual, after: .hints) == [])
        #expect(try ballast.missing(at: late) == [])
        let count = Int64(try late.scan(count: 500).count)
        for node in cluster.nodes {
            try wait(for: "each key to be counted once", within: .seconds(60)) {
                try node.call("DBSIZE") == .integer(count)
            }
        }
    }
}
