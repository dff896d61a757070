import MartletEssentials
import MartletRESP
import Testing

extension ClusterScenarios {
    /// Hashes, sets, sorted sets, lists and HyperLogLogs in real nodes.
    @Suite struct CollectionScenarios {}
}

extension ClusterScenarios.CollectionScenarios {
    private func write(_ element: String, at node: Server) throws {
        let replies = try node.connect().pipeline([
            ["HSET", "hash", element, "1"], ["SADD", "set", element],
            ["ZADD", "zset", "1", element], ["RPUSH", "list", element], ["PFADD", "hll", element],
        ])
        #expect(!replies.contains { $0.isError }, "\(replies)")
    }

    /// - Parameter r: the read quorum.
    private func expectState(at node: Server, r: String) throws {
        let replies = try node.connect().pipeline([
            ["CONSISTENCY", "R", r], ["HKEYS", "hash"], ["SMEMBERS", "set"],
            ["ZRANGE", "zset", "0", "-1"], ["LRANGE", "list", "0", "-1"], ["PFCOUNT", "hll"],
        ])
        let both = Reply.array([.bulk("a"), .bulk("b")])
        #expect(replies.dropFirst() == [both, .array([.bulk("b")]), both, both, .integer(2)])
    }

    @Test func `a node that is no replica streams a large reply`() throws {
        let cluster = try Cluster(nodes: 2, ["n": "1", "r": "1", "w": "1"])
        let elements = (0..<3000).map { String(repeating: "x", count: 200) + "\($0)" }
        _ = try cluster[0].connect().pipeline([["RPUSH", "list"] + elements])
        for index in 0..<2 {
            let replies = try cluster[index].connect().pipeline([["LRANGE", "list", "0", "-1"]])
            #expect(replies == [.array(elements.map { .bulk($0) })])
        }
    }

    @Test func `collections outlive a node's absence, a restart, a join and a restore`() throws {
        let cluster = try Cluster(nodes: 3)
        try write("a", at: cluster[0])
        #expect(try cluster[2].stop() == .exited(0))
        try write("b", at: cluster[1])
        #expect(try cluster[0].call("SREM", "set", "a") == .integer(1))
        try cluster[2].start()
        try cluster.waitUntilReady()
        // Unlike a read, `explain` repairs nothing.
        for key in ["hash", "set", "zset", "list", "hll"] {
            try wait(for: "the replicas of \(key) to agree") {
                let body = try cluster[0].get("/v1/explain?key=\(key)").body
                let replicas = try JSON(parsing: Array(body.utf8))["replicas"]?.elements ?? []
                return replicas.count == 3
                    && replicas.allSatisfy {
                        $0["digest"] == replicas[0]["digest"]
                            && $0["type"] == .string(key == "hll" ? "string" : key)
                    }
            }
        }
        try expectState(at: cluster[2], r: "ONE")

        let joined = try cluster.add()
        try cluster.waitForRest()
        try expectState(at: joined, r: "ALL")
        var (cursor, found) = (Array("0".utf8), [Reply]())
        repeat {
            let scan = [Array("SCAN".utf8), cursor, Array("TYPE".utf8), Array("zset".utf8)]
            guard case .array(let page) = try joined.call(scan), case .bulk(let next) = page[0],
                case .array(let keys) = page[1]
            else { throw Failure("SCAN has failed") }
            (cursor, found) = (next, found + keys)
        } while cursor != Array("0".utf8)
        #expect(found == [.bulk("zset")])
        #expect(try joined.call("DGET", "hash").isError("WRONGTYPE"))
        #expect(try joined.call("DPUT", "hash", "", "x").isError("WRONGTYPE"))

        let folder = try TemporaryFolder()
        try joined.order("backup", folder.path("all"))
        for node in cluster.nodes { node.kill() }
        try expectState(at: Cluster(nodes: 1, ["restore": folder.path("all")])[0], r: "ALL")
    }

    @Test func `Redis' encoding settings are accepted and change nothing`() throws {
        let node = try Server.alone()
        let name = "zset-max-ziplist-entries"
        #expect(try node.call("CONFIG", "SET", name, "0", "list-compress-depth", "1") == .ok)
        #expect(try node.call("CONFIG", "GET", name) == .array([.bulk(name), .bulk("128")]))
        #expect(try node.call("CONFIG", "SET", name, "many").isError)
    }

    @Test func `RESTORE refuses an idle time, which it would not keep`() throws {
        let node = try Server.alone()
        #expect(
            try node.call("RESTORE", "k", "0", "x", "IDLETIME", "9").text?.contains("IDLETIME")
                == true)
    }

    @Test func `CLIENT LIST shows a long command name`() throws {
        let node = try Server.alone()
        let client = try node.connect()
        #expect(try client.call("ZREMRANGEBYSCORE", "k", "0", "1") == .integer(0))
        guard case .bulk(let list) = try node.call("CLIENT", "LIST") else {
            throw Failure("there is no list")
        }
        #expect(String(decoding: list, as: UTF8.self).contains(" cmd=zremrangebyscore "))
        #expect(try client.call("PING") == .simple("PONG"))
    }
}
