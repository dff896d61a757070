import MartletRESP
import Testing

extension ClusterScenarios {
    @Suite struct ReplicationScenarios {}
}

extension ClusterScenarios.ReplicationScenarios {
    @Test func `what is written at one node is read at the others`() throws {
        let cluster = try Cluster(nodes: 3)
        for (index, node) in cluster.nodes.enumerated() {
            #expect(try node.call("SET", "key \(index)", "from \(node.name)") == .ok)
        }
        for node in cluster.nodes {
            for index in 0..<3 {
                let value = try node.call("GET", "key \(index)")
                #expect(value == .bulk("from node \(index + 1)"))
            }
        }
        #expect(try cluster[0].call("DEL", "key 0") == .integer(1))
        #expect(try cluster[1].call("GET", "key 0") == .null)
        #expect(try cluster[2].call("EXISTS", "key 0", "key 1", "key 2") == .integer(2))
    }

    @Test func `reads and writes go on while one of three nodes is dead`() throws {
        let cluster = try Cluster(nodes: 3)
        let keys = (0..<50).map { "key \($0)" }
        for key in keys { #expect(try cluster[0].call("SET", key, "before") == .ok) }
        cluster[2].kill()
        for (index, key) in keys.enumerated() {
            let node = cluster[index % 2]
            #expect(try node.call("GET", key) == .bulk("before"))
            #expect(try node.call("SET", key, "after") == .ok)
        }
        try cluster[2].start()
        // At once: a quorum read sees every write, whatever this node itself has missed.
        for key in keys { #expect(try cluster[2].call("GET", key) == .bulk("after")) }
        try cluster.waitUntilReady()
        // The reads have repaired it, so that its copies alone are enough now.
        #expect(try cluster[2].call("CONSISTENCY", "R", "1").isError == false)
        for key in keys { #expect(try cluster[2].call("GET", key) == .bulk("after")) }
    }

    @Test func `too few nodes are told at once, with the number that answered`() throws {
        let cluster = try Cluster(nodes: 3)
        #expect(try cluster[0].call("SET", "key", "1") == .ok)
        cluster[1].kill()
        cluster[2].kill()
        // A write that is under way when the connections close may end before its own copy counts.
        #expect(try cluster[0].call("GET", "key").isError)
        try cluster[0].waitUntilRejectedAtOnce(
            ["SET", "key", "2"], ["GET", "key"], with: "NOQUORUM 1 of 2 replicas")
        // Its message changes once the others are declared dead.
        try cluster[0].waitUntilRejectedAtOnce(["INCR", "count"], with: "NOQUORUM")
        try cluster[1].start()
        try wait(for: "writes to go on") { try cluster[0].call("SET", "key", "3") == .ok }
        var read = Reply.null
        try wait(for: "the links in the other direction") {
            read = try cluster[1].call("GET", "key")
            return !read.isError
        }
        #expect(read == .bulk("3"))
    }

    @Test func `a node that stands still does not stop the others`() throws {
        let cluster = try Cluster(nodes: 3)
        cluster[2].pause()
        defer { cluster[2].resume() }
        try waitUntilPrompt("requests beside the paused node", count: 100) { index throws in
            #expect(try cluster[index % 2].call("SET", "key \(index)", "1") == .ok)
            #expect(try cluster[(index + 1) % 2].call("GET", "key \(index)") == .bulk("1"))
        }
        cluster[2].resume()
        for index in 0..<100 {
            #expect(try cluster[2].call("GET", "key \(index)") == .bulk("1"))
        }
    }
}
