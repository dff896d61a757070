import MartletRESP
import Testing

extension ClusterScenarios {
    /// A job queue on nodes that are below `disk-floor`.
    @Suite struct DrainFullClusterScenarios {}
}

extension ClusterScenarios.DrainFullClusterScenarios {
    @Test func `a node learns that its peers are full, and loses no job`() throws {
        let cluster = try Cluster(nodes: 3)
        let node = cluster[0]
        #expect(try node.call("RPUSH", "q", "a", "b", "c", "d") == .integer(4))
        for index in 1...2 { try cluster[index].call("CONFIG", "SET", "disk-floor", "1024gb") }
        // The same slot, so that it is the same shard.
        try wait(for: "the others to refuse") {
            try node.call("SET", "{q}x", "1").isError("DISKFULL")
        }
        // Only then does it ask them to use their reserve.
        try wait(for: "the first node to know") {
            try node.call("EXPIRE", "q", "999") == .integer(1)
        }
        #expect(try node.call("RPUSH", "q", "e").isError("DISKFULL"))
        #expect(try node.call("BLPOP", "q", "0") == .array([.bulk("q"), .bulk("a")]))
        #expect(try node.call("LMOVE", "q", "active", "LEFT", "RIGHT") == .bulk("b"))
        let script = "return redis.call('RPUSH', KEYS[2], redis.call('LPOP', KEYS[1]))"
        #expect(try node.call("EVAL", script, "2", "q", "active") == .integer(2))
        #expect(try node.call("LRANGE", "q", "0", "-1") == .array([.bulk("d")]))
        #expect(try node.call("DEL", "q", "active") == .integer(2))
        try cluster[1].call("CONFIG", "SET", "disk-floor", "16mb")
        try wait(for: "writes to resume") { try node.call("SET", "{q}x", "2") == .ok }
    }
}
