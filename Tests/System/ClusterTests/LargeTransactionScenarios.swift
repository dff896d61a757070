import MartletRESP
import Testing

extension ClusterScenarios {
    /// Transactions at production size, and through planned work.
    @Suite struct LargeTransactionScenarios {}
}

extension ClusterScenarios.LargeTransactionScenarios {
    @Test func `a transaction of 100,000 keys is atomic, declared or not`() throws {
        let cluster = try Cluster.voting(3, ["wal-sync": "1000"])
        let client = try cluster.nodes[0].connect(timeout: .seconds(120))
        let keys = (0..<100_000).map { "k\($0)" }
        let drain = """
            local count = 0
            for key in function() return redis.call('lpop', KEYS[1]) or nil end do
                count = count + redis.call('del', key)
            end
            return count
            """
        let replies = try client.pipeline([
            ["MSET"] + keys.flatMap { [$0, "v"] }, ["WATCH"] + keys.prefix(10_000), ["MULTI"],
            ["RPUSH", "jobs"] + keys.prefix(20_000), ["EXEC"], ["EVAL", drain, "1", "jobs"],
        ])
        #expect(replies.suffix(2) == [.array([.integer(20_000)]), .integer(20_000)])
        #expect(try cluster.nodes[0].metric("martlet_non_atomic_commands_total") == 0)
    }

    @Test func `restarts and the leave of the arbiter keep commands exclusive`() throws {
        let cluster = try Cluster.voting(4, ["wal-sync": "1000", "request-timeout-ms": "5000"])
        let ports = Array(cluster.ports[1...])
        let workers = Background {
            Result {
                try concurrently(6) { index in
                    let client = try RedisConnection(port: ports[index % 3])
                    var replies: [Reply] = []
                    while try client.call("EXISTS", "stop") == .integer(0) {
                        replies += try ["INCR a", "MULTI; INCR b; DECR c; EXEC"].map(client.last)
                    }
                    return replies
                }
            }
        }
        for _ in 0..<2 {
            try cluster[0].restart()
            try cluster.waitUntilReady()
        }
        try cluster.leave(0)
        #expect(try RedisConnection(port: ports[0]).call("SET", "stop", "1") == .ok)
        let replies = try workers.join().get().joined()
        #expect(replies.filter(\.isError) == [])
        #expect(!replies.isEmpty && Set(replies.map { "\($0)" }).count == replies.count)
    }
}
