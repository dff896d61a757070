import Foundation
import MartletEssentials
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Policies of keys by their prefixes, as admins set them.
    @Suite struct KeyspaceScenarios {}
}

extension ClusterScenarios.KeyspaceScenarios {
    private func prefixes(_ node: Server) throws -> [String] {
        let list = try node.martletctl("--json", "keyspace", "list")
        guard list.isSuccess else { throw Failure(list.errors) }
        let keyspaces = try JSON(parsing: Array(list.output.utf8))["keyspaces"]?.elements ?? []
        return keyspaces.compactMap { $0["prefix"]?.string }
    }

    private func waitFor(_ wanted: [String], at nodes: [Server]) throws {
        for node in nodes {
            try wait(for: "\(node.name) to follow") { try prefixes(node) == wanted }
        }
    }

    @Test func `a nested keyspace inherits the mode, and shares a quota`() throws {
        let node = try Server.alone()
        try node.order("keyspace", "set", "lock:", "mode=linearizable")
        try node.order("keyspace", "set", "lock:mail:", "size-max=1mb")
        #expect(try node.order("explain", "lock:mail:1").contains("mode = linearizable"))
        try node.order("keyspace", "set", "tenant:", "size-max=1kb")
        try node.order("keyspace", "set", "tenant:a:", "r=1")
        try node.order("keyspace", "set", "tenant:free:", "size-max=none")
        let value = String(repeating: "v", count: 2000)
        try wait(for: "the quota to be full", within: .seconds(20)) {
            try node.call("SET", "tenant:a:1", value).isError("OOM")
        }
        #expect(try node.call("SET", "tenant:free:1", value) == .ok)
    }

    @Test func `a client's quorum is met or refused, and WAIT counts only real replicas`() throws {
        let cluster = try Cluster(nodes: 1)
        #expect(try cluster[0].call("SET", "key", "1") == .ok)
        #expect(try cluster[0].call("WAIT", "1", "0") == .integer(0))
        for _ in 0..<2 { try cluster.add() }
        try cluster.waitForRest()
        try cluster[0].order("keyspace", "set", "two:", "n=2")
        try cluster.waitForRest()
        let client = try cluster[0].connect()
        for command in [
            "CONSISTENCY W 5", "DCALL W 4 DO SET key 2", "DCALL PW 4 DO MSET a 1 b 2",
            "DGET key R 4", "DCALL DW 3 DO MSET key 2 two:1 2", "DCALL R 3 DO GET two:1",
        ] {
            let reply = try client.call(command.split(separator: " ").map(String.init))
            #expect(reply.errorLine?.message.contains("has only") == true, "\(command): \(reply)")
        }
        #expect(try client.call("GET", "key") == .bulk("1"))
        #expect(try !client.call("CONSISTENCY", "W", "3").isError)
        #expect(try client.call("SET", "key", "2") == .ok)
        #expect(try client.call("WAIT", "2", "0") == .integer(2))
        #expect(try client.call("SET", "two:1", "1").isError("ERR"))
        #expect(try client.call("GET", "two:1") == .null)
        #expect(try client.call("DCALL", "W", "1", "DO", "SET", "key", "3") == .ok)
        #expect(try client.call("WAIT", "2", "0") == .integer(0))
    }

    @Test func `with two of three nodes dead a keyspace of r = w = 1 goes on, and no other key`()
        throws
    {
        let cluster = try Cluster(nodes: 3)
        try wait(for: "a keyspace") {
            let set = try cluster[1].martletctl("keyspace", "set", "cache:", "r=1", "w=1")
            // On a busy machine there may be no leader for longer than a change waits for one.
            guard set.isSuccess else { return false }
            #expect(
                set.output
                    == "Keyspace 'cache:': r = 1, w = 1; other values follow each node's settings\n"
            )
            return true
        }
        try waitFor(["cache:"], at: cluster.nodes)
        #expect(try cluster[0].call("MSET", "cache:0", "1", "key", "1") == .ok)
        for node in cluster.nodes[1...] { node.kill() }
        try cluster[0].waitUntilRejectedAtOnce(
            ["SET", "key", "2"], ["GET", "key"], ["MSET", "cache:0", "2", "key", "2"],
            with: "NOQUORUM")
        try waitUntilPrompt("requests in the keyspace", count: 20) { index throws in
            #expect(try cluster[0].call("SET", "cache:\(index)", "alone") == .ok)
            let values = try cluster[0].call("MGET", "cache:0", "cache:\(index)", "cache:20")
            #expect(values == .array([.bulk("alone"), .bulk("alone"), .null]))
        }
        for node in cluster.nodes[1...] { try node.start() }
        try cluster.waitUntilReady()
        for node in cluster.nodes {
            #expect(try prefixes(node) == ["cache:"])
            #expect(
                try node.call("DGET", "cache:7", "R", "ALL").siblings?.values == ["alone"])
        }
    }

    @Test func `a minority refuses, and what was made survives the end of all nodes`() throws {
        let cluster = try Cluster(nodes: 3)
        try wait(for: "a keyspace") {
            try cluster[0].martletctl("keyspace", "set", "a:", "w=ALL").isSuccess
        }
        try waitFor(["a:"], at: cluster.nodes)
        for node in cluster.nodes[..<2] { node.kill() }
        let refusal = try cluster[2].martletctl("keyspace", "set", "b:", "r=1")
        #expect(refusal.ending == .exited(1))
        let reason = "no majority of the voters can be reached: 1 of 3; the topology cannot change"
        #expect(refusal.errors.contains(reason))
        #expect(try prefixes(cluster[2]) == ["a:"])
        cluster[2].kill()
        for node in cluster.nodes { try node.start() }
        try cluster.waitUntilReady()
        for node in cluster.nodes { #expect(try prefixes(node) == ["a:"]) }
        let explained = try cluster[1].martletctl("explain", "a:1").output
        let policy = "r = 2, w = 3, pr = 0, pw = 0, dw = 0, mode = ordered"
        #expect(explained.contains("\nKeyspace 'a:': \(policy)\n"))
        // There may be no leader yet.
        try wait(for: "it to be unset") {
            try cluster[1].martletctl("keyspace", "unset", "a:").isSuccess
        }
        try waitFor([], at: cluster.nodes)
    }

    @Test func `what admins set at all nodes at once is all made, one after the other`() throws {
        let cluster = try Cluster(nodes: 3)
        let before = try cluster[0].metric("martlet_topology_epoch")
        let admins = try cluster.nodes.map { node in
            try node.launchMartletctl("keyspace", "set", "of \(node.name):", "r=1")
        }
        for (node, admin) in zip(cluster.nodes, admins) where try admin.wait() != .exited(0) {
            // As above. What is made already changes nothing when it is asked for again.
            try wait(for: "the keyspace of \(node.name)") {
                try node.martletctl("keyspace", "set", "of \(node.name):", "r=1").isSuccess
            }
        }
        try waitFor(cluster.nodes.map { "of \($0.name):" }, at: cluster.nodes)
        for node in cluster.nodes {
            #expect(try node.metric("martlet_topology_epoch") == before + 3)
        }
    }
}
