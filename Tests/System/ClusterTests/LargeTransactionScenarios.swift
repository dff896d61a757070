import MartletRESP
import Testing

extension ClusterScenarios {
    /// Transactions at production size, and through planned work.
    @Suite struct LargeTransactionScenarios {}
}

extension ClusterScenarios.LargeTransactionScenarios {
    @Test func `a transaction of 100,000 keys is atomic, declared or not`() throws {
        let cluster = try Cluster(nodes: 3, ["wal-sync": "1000"])
        let client = try cluster.nodes[0].connect(timeout: .seconds(120))
        let keys = (0..<100_000).map { "k\($0)" }
        let drain = """
            local count = 0
            for key in function() return redis.call('lpop', KEYS[1]) or nil end do
                count = count + redis.call('del', key)
            end
            return count
            """
        // As django-cacheops invalidates.
        let invalidate = """
            local keys, count = redis.call('smembers', KEYS[1]), 0
            for i = 1, #keys, 1000 do
                count = count + redis.call('del', unpack(keys, i, math.min(i + 999, #keys)))
            end
            return count
            """
        let replies = try client.pipeline([
            ["MSET"] + keys.flatMap { [$0, "v"] }, ["WATCH"] + keys.prefix(10_000), ["MULTI"],
            ["RPUSH", "jobs"] + keys.prefix(20_000), ["EXEC"], ["EVAL", drain, "1", "jobs"],
        ])
        #expect(replies.suffix(2) == [.array([.integer(20_000)]), .integer(20_000)])
        let invalidated = try client.pipeline([
            ["SADD", "queries"] + keys.suffix(50_000), ["EVAL", invalidate, "1", "queries"],
        ])
        #expect(invalidated == [.integer(50_000), .integer(50_000)])
        #expect(try cluster.nodes[0].metric("martlet_non_atomic_commands_total") == 0)
    }

    @Test func `a list of 30 MB is renamed`() throws {
        let cluster = try Cluster(nodes: 3, ["wal-sync": "1000"])
        let client = try cluster.nodes[0].connect(timeout: .seconds(60))
        let push =
            ["RPUSH", "a"] + Array(repeating: String(repeating: "x", count: 1000), count: 500)
        for _ in 0..<60 { _ = try client.pipeline([push]) }
        #expect(try client.call("RENAME", "a", "b") == .ok)
        #expect(try client.call("LLEN", "b") == .integer(30_000))
    }

    @Test func `a leaving node finishes its script first`() throws {
        let cluster = try Cluster(nodes: 4, ["wal-sync": "1000", "request-timeout-ms": "5000"])
        let port = cluster.ports[0]
        let script = """
            local ending = redis.call('time')[1] + 2
            while redis.call('time')[1] + 0 < ending do redis.call('get', 'a') end
            return redis.call('incr', 'a')
            """
        #expect(try RedisConnection(port: port).call("SET", "a", "0") == .ok)
        let worker = Background {
            Result { () -> [Reply] in
                let client = try RedisConnection(port: port)
                var replies: [Reply] = []
                while replies.last?.isError != true {
                    replies.append(try client.call("EVAL", script, "0"))
                }
                return replies
            }
        }
        try cluster.leave(0)
        let replies = try worker.join().get()
        #expect(replies.last?.errorLine?.code == "CLUSTERDOWN")
        #expect(
            try RedisConnection(port: cluster.ports[1]).call("INCR", "a")
                == .integer(Int64(replies.count)))
    }

    @Test func `restarts and the leave of the first replica keep commands exclusive`() throws {
        let cluster = try Cluster(nodes: 4, ["wal-sync": "1000", "request-timeout-ms": "5000"])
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
