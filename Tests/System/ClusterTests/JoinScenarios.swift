import Foundation
import MartletRESP
import Testing

extension ClusterScenarios {
    @Suite struct JoinScenarios {}
}

extension ClusterScenarios.JoinScenarios {
    @Test func `while the cluster is empty nodes join, and all see the new placement`() throws {
        let cluster = try Cluster(nodes: 1)
        var held: [[String?]] = []
        for count in 2...4 {
            try cluster.add()
            try cluster.waitUntilReady()
            for node in cluster.nodes {
                #expect(try node.info("members") == "\(count)")
                #expect(try node.info("members_connected") == "\(count - 1)")
            }
            held.append(try cluster.nodes.map { try $0.info("partitions_held") })
        }
        // 64 partitions of three replicas: two or three nodes hold all, four hold a share.
        #expect(held == [["64", "64"], ["64", "64", "64"], ["48", "48", "48", "48"]])
        #expect(try cluster[3].call("SET", "key", "1") == .ok)
        for node in cluster.nodes { #expect(try node.call("GET", "key") == .bulk("1")) }
    }

    @Test func `nodes that start together find each other`() throws {
        let nodes = try (1...3).map { try Server("node \($0)") }
        for node in nodes[1...] { node.seeds = [nodes[0].peerAddress] }
        // The seed comes last: whoever asks before keeps asking.
        for node in nodes.reversed() { try node.launch() }
        for node in nodes { try node.waitUntilServing() }
        try wait(for: "three members everywhere") {
            try nodes.allSatisfy { try $0.info("members_connected") == "2" }
        }
        #expect(try nodes[2].call("SET", "key", "1") == .ok)
        #expect(try nodes[0].call("GET", "key") == .bulk("1"))
    }

    @Test func `an idle cluster fills a node with SST files, which survive a crash`() throws {
        let cluster = try Cluster(nodes: 1)
        let ballast = try Ballast(bytes: 4 << 20, at: cluster[0])
        // A shard is idle after a whole second without commands.
        usleep(2_200_000)
        let late = try cluster.add()
        try cluster.waitForRest()
        #expect(try late.metric("martlet_moves_files_streamed_total") > 0)
        #expect(try cluster[0].metric("martlet_anti_entropy_bytes_repaired_total") == 0)
        late.kill()
        try late.start()
        try cluster.waitUntilReady()
        #expect(try ballast.missing(at: late) == [])
        #expect(try late.metric("martlet_read_repairs_total") == 0)
    }

    @Test func `a node joins a cluster that holds data, and gets its share of it`() throws {
        let cluster = try Cluster(nodes: 3)
        let keys = (0..<200).map { "key:\($0)" }
        for key in keys { #expect(try cluster[0].call("SET", key, "old") == .ok) }
        let late = try cluster.add()
        // Nobody waits for what is moved.
        for key in keys {
            #expect(try late.call("GET", key) == .bulk("old"))
            #expect(try cluster[1].call("SET", key, "new") == .ok)
        }
        try wait(for: "all to hold as much", within: .seconds(120)) {
            try cluster.nodes.allSatisfy { try $0.info("partitions_held") == "48" }
        }
        for node in cluster.nodes {
            #expect(try node.info("members") == "4")
            for key in keys { #expect(try node.call("GET", key) == .bulk("new")) }
            try wait(for: "each key to be counted once") {
                try node.call("DBSIZE") == .integer(Int64(keys.count))
            }
        }
    }

    @Test(arguments: [false, true])
    func `a joining node replaces the only member`(hasData: Bool) throws {
        let cluster = try Cluster(nodes: 1, ["rebalance": "manual"])
        let old = cluster[0]
        if hasData { #expect(try old.call("SET", "key", "1") == .ok) }
        let late = try cluster.add()
        if !hasData { try cluster.waitForVoters(2) }
        try old.order("leave", "1")
        if hasData { try old.order("commit") }
        #expect(try cluster.awaitEnd(0) == .exited(0), "\(old.log)")
        try cluster.waitForRest()
        #expect(try late.call("EXISTS", "key") == .integer(hasData ? 1 : 0))
    }

    @Test func `a member leaves while clients write, and its process ends in order`() throws {
        let cluster = try Cluster(nodes: 4)
        let keys = (0..<200).map { "key:\($0)" }
        for key in keys { #expect(try cluster[0].call("SET", key, "old") == .ok) }
        let leaver = cluster[3]
        let run = try Run(
            Server.program + "ctl", ["--admin", cluster[0].place.admin.text, "leave", "4"])
        #expect(run.isSuccess, "\(run.errors)")
        for key in keys { #expect(try cluster[1].call("SET", key, "new") == .ok) }
        try wait(for: "it to have gone", within: .seconds(120)) { !leaver.isRunning }
        #expect(leaver.process?.poll() == .exited(0), "\(leaver.log)")
        #expect(!leaver.log.contains("level=error"))
        for node in cluster.nodes where node.isRunning {
            #expect(try node.info("members") == "3")
            for key in keys { #expect(try node.call("GET", key) == .bulk("new")) }
            #expect(!node.log.contains("has reconnected"))
        }
        // Started again, it says why it does not serve.
        try leaver.launch()
        try wait(for: "it to end") { !leaver.isRunning }
        #expect(leaver.log.contains("was removed from its cluster"))
    }

    @Test func `a member that starts with join again stays what it is`() throws {
        let cluster = try Cluster(nodes: 3)
        let before = try cluster[2].info("node_id")
        #expect(try cluster[0].call("SET", "key", "1") == .ok)
        try cluster[2].restart()
        try cluster.waitUntilReady()
        #expect(try cluster[2].info("node_id") == before)
        #expect(try cluster[0].info("members") == "3")
        #expect(try cluster[2].call("GET", "key") == .bulk("1"))
    }

    @Test func `a node that comes back at other addresses is found again`() throws {
        let cluster = try Cluster(nodes: 3)
        #expect(try cluster[0].call("SET", "key", "1") == .ok)
        try cluster[2].stop()
        cluster[2].move()
        try cluster[2].start()
        try cluster.waitUntilReady()
        try waitForAddresses(of: [cluster[2]], in: cluster)
        cluster[0].kill()
        #expect(try cluster[2].call("GET", "key") == .bulk("1"))
        #expect(try cluster[1].call("SET", "key", "2") == .ok)
    }

    /// Members can reach each other sooner than all know where clients find them.
    private func waitForAddresses(of moved: [Server], in cluster: Cluster) throws {
        for node in cluster.nodes {
            try wait(for: "\(node.name) to name all addresses") {
                let nodes = try node.call("CLUSTER", "NODES").text ?? ""
                return moved.allSatisfy { nodes.contains("127.0.0.1:\($0.port)") }
            }
        }
    }

    @Test func `a node that moves before it was told who decides is found again`() throws {
        let cluster = try Cluster(nodes: 2)
        // Stopped at once, it knows the founder as the only voter, and has nothing to ask it.
        let late = try cluster.add()
        try late.stop()
        late.move()
        try late.start()
        try cluster.waitUntilReady()
        try waitForAddresses(of: [late], in: cluster)
    }

    @Test func `members that have all moved find each other where join says`() throws {
        let cluster = try Cluster(nodes: 3)
        #expect(try cluster[0].call("SET", "key", "1") == .ok)
        for node in cluster.nodes { try node.stop() }
        for node in cluster.nodes { node.move() }
        // The first is told of nobody, as a founder is.
        for node in cluster.nodes[1...] { node.seeds = [cluster[0].peerAddress] }
        for node in cluster.nodes { try node.start() }
        try cluster.waitUntilReady()
        #expect(try cluster[2].call("GET", "key") == .bulk("1"))
        try waitForAddresses(of: cluster.nodes, in: cluster)
    }

    @Test func `who does not know the cluster's secret does not get in`() throws {
        let cluster = try Cluster(nodes: 2, ["cluster-secret": "right"])
        for secret in ["wrong", ""] {
            let stranger = try Server("stranger", settings: ["cluster-secret": secret])
            stranger.seeds = [cluster[0].peerAddress]
            try stranger.launch()
            #expect(try stranger.process?.wait() == .exited(1))
            #expect(stranger.log.contains("cluster-secret"))
        }
        #expect(try cluster[0].info("members") == "2")
        // A member whose secret was changed behind its back stays outside.
        try cluster[1].stop()
        cluster[1].settings["cluster-secret"] = "wrong"
        cluster[1].settings["request-timeout-ms"] = "500"
        try cluster[1].start()
        // At first it waits for what the others serve by, and says so.
        try wait(for: "a refusal for want of replicas") {
            try cluster[1].call("SET", "key", "1").isError("NOQUORUM")
        }
        try wait(for: "a word about the secret") { cluster[1].log.contains("secret") }
    }
}
