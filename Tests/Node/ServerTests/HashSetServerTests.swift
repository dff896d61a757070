import MartletRESP
import MartletTestSupport
import Testing

extension ProcessTests {
    /// Hashes, sets, HyperLogLogs and `SORT` through real nodes, which forward some requests.
    @Suite struct HashSetServerTests {
        private static let script = """
            HSET h a 1 b 2;HMSET h c x;HSETNX h a 9;HGET h a;HMGET h a z;HEXISTS h b;HSTRLEN h c;\
            HINCRBY h a 4;HINCRBYFLOAT h b 0.5;HINCRBY h c 1;HLEN h;HKEYS h;HVALS h;HGETALL h;\
            HDEL h b c z;HRANDFIELD h;HRANDFIELD h -2 WITHVALUES;HSCAN h 0;GET h;\
            SADD s 1 2 3 4;SADD t 3 4 5;SREM s 4 9;SCARD s;SISMEMBER s 1;SMISMEMBER s 1 9;\
            SMEMBERS s;SSCAN s 0 MATCH 2;SINTER s t;SUNION s none;SDIFF s t;SINTERCARD 2 s t;\
            SINTER s h;SUNIONSTORE u s t;SDIFFSTORE v u s;SINTERSTORE h s t;SMOVE s t 1;SMEMBERS t;\
            SRANDMEMBER h -2;SPOP h;SPOP h 2;EXISTS h;\
            PFADD p a b c;PFADD q c d;PFCOUNT p q;PFMERGE r p q;GET r;PFCOUNT r;PFADD s a;\
            APPEND q tail;PFCOUNT q;\
            MSET w1 3 w2 2 w3 1;HSET o1 f one;SORT u DESC LIMIT 1 3;SORT u BY w* GET # GET o*->f;\
            SORT_RO u ALPHA;SORT u STORE l;SORT l BY nosort DESC;\
            MULTI;SORT u BY w* GET w*;SADD u 7;EXEC;MULTI;SADD {x}a 1;SMOVE {x}a {x}b 1;\
            SUNIONSTORE {x}c {x}a {x}b;SORT {x}c;EXEC;\
            DEL h s t u v p q r o1 l {x}b {x}c
            """

        @Test(arguments: [1, 3])
        func `replies are those of Redis in both protocols`(nodeCount: Int) throws {
            guard let redis = try TestServer.redis() else { return }
            let servers = try start(nodeCount)
            for version in ["2", "3"] {
                for server in servers {
                    let (ours, theirs) = (try server.client(), try redis.client())
                    for client in [ours, theirs] { try client.run("HELLO", version) }
                    for line in Self.script.split(separator: ";") {
                        let words = line.split(separator: " ").map(String.init)
                        #expect(try ours.run(words) == theirs.run(words), "RESP\(version): \(line)")
                    }
                }
            }
            let clients = try servers.map { try $0.client() }
            try clients[0].run("HSETEX", "e", "PXAT", "4000000000000", "FIELDS", "1", "f", "v")
            for client in clients {
                let times = try client.run("HPEXPIRETIME", "e", "FIELDS", "1", "f")
                #expect(times == .array([.integer(4_000_000_000_000)]))
            }
            withExtendedLifetime(redis) {}
            withExtendedLifetime(servers) {}
        }

        private func start(_ count: Int) throws -> [TestServer] {
            let settings = ["--n", "2", "--partitions", "64", "--wal-sync", "1000"]
            var servers = [try TestServer.martlet(settings)]
            for _ in 1..<count {
                servers.append(
                    try TestServer.martlet(settings + ["--join", servers[0].peerAddress]))
            }
            for server in servers {
                let client = try server.client()
                try #require(
                    try eventually {
                        let nodes = try client.run("CLUSTER", "NODES").text ?? ""
                        return nodes.split(separator: "\n").count == count
                            && !nodes.contains("disconnected")
                    })
            }
            return servers
        }
    }
}
