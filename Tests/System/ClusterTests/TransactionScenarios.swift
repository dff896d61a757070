import MartletRESP
import Testing

extension ClusterScenarios {
    /// `MULTI`, `EXEC`, `DISCARD` and `WATCH`, at nodes that hold the keys and at others.
    @Suite struct TransactionScenarios {}
}

extension ClusterScenarios.TransactionScenarios {
    private static let queued = Reply.simple("QUEUED")

    /// What Redis 7.0 answers to each of these, in their order, on one connection.
    private static let conversation: [(command: [String], reply: Reply)] = [
        (["EXEC"], .error("ERR EXEC without MULTI")),
        (["DISCARD"], .error("ERR DISCARD without MULTI")),
        (["MULTI"], .ok),
        (["MULTI"], .error("ERR MULTI calls can not be nested")),
        (["WATCH", "a"], .error("ERR WATCH inside MULTI is not allowed")),
        (["SET", "a", "1"], queued),
        (["INCR", "a"], queued),
        (["GET", "a"], queued),
        (["EXEC"], .array([.ok, .integer(2), .bulk("2")])),
        (["MULTI"], .ok),
        (["EXEC"], .array([])),
        (["MULTI"], .ok),
        (["SET", "a"], .error("ERR wrong number of arguments for 'set' command")),
        (["SET", "a", "9"], queued),
        (["EXEC"], .error("EXECABORT Transaction discarded because of previous errors.")),
        (["GET", "a"], .bulk("2")),
        (["MULTI"], .ok),
        (
            ["EXEC", "now"],
            .error(
                "EXECABORT Transaction discarded because of: "
                    + "wrong number of arguments for 'exec' command")
        ),
        (["MULTI"], .ok),
        // Redis takes this one, and answers with fewer replies than it announces.
        (["CLIENT", "REPLY", "SKIP"], .error("ERR Command not allowed inside a transaction")),
        (["EXEC"], .error("EXECABORT Transaction discarded because of previous errors.")),
        (["MULTI"], .ok),
        (["SET", "a", "3"], queued),
        (["DISCARD"], .ok),
        (["GET", "a"], .bulk("2")),
        (["MULTI"], .ok),
        (["SET", "text", "x"], queued),
        (["INCR", "text"], queued),
        (["SET", "text", "y", "EX", "soon"], queued),
        (["MSET", "b", "1", "c", "2"], queued),
        (["MGET", "a", "b", "c"], queued),
        (["PING"], queued),
        (["DEL", "a", "b"], queued),
        (["EXISTS", "a", "c"], queued),
        (
            ["EXEC"],
            .array([
                .ok, .error("ERR value is not an integer or out of range"),
                .error("ERR value is not an integer or out of range"), .ok,
                .array([.bulk("2"), .bulk("1"), .bulk("2")]), .simple("PONG"), .integer(2),
                .integer(1),
            ])
        ),
        (["MULTI"], .ok),
        (["RPUSH", "ring", "a", "b"], queued),
        (["RPOPLPUSH", "ring", "ring"], queued),
        (["DEL", "ring"], queued),
        (["EXEC"], .array([.integer(2), .bulk("b"), .integer(1)])),
        (["WATCH", "w", "v"], .ok),
        (["SET", "w", "mine"], .ok),
        (["MULTI"], .ok),
        (["SET", "w", "other"], queued),
        (["EXEC"], .nullArray),
        (["MULTI"], .ok),
        (["GET", "w"], queued),
        (["EXEC"], .array([.bulk("mine")])),
        (["WATCH", "w"], .ok),
        (["SET", "w", "again"], .ok),
        (["UNWATCH"], .ok),
        (["MULTI"], .ok),
        (["GET", "w"], queued),
        (["EXEC"], .array([.bulk("again")])),
    ]

    @Test func `replies are those of Redis, one at a time and in one pipeline`() throws {
        let cluster = try Cluster(nodes: 5)
        for (index, node) in cluster.nodes.enumerated() {
            let connection = try RedisConnection(port: node.port)
            _ = try connection.call("FLUSHALL")
            if index % 2 == 0 {
                for (command, reply) in Self.conversation {
                    #expect(try connection.call(command) == reply, "\(command)")
                }
            } else {
                let replies = try connection.pipeline(Self.conversation.map(\.command))
                for (reply, expected) in zip(replies, Self.conversation) {
                    #expect(reply == expected.reply, "\(expected.command)")
                }
            }
        }
    }

    /// Two keys of one slot are moved together; whoever reads both together sees them equal.
    @Test func `nobody's command comes between those on keys of one slot`() throws {
        let cluster = try Cluster(nodes: 3)
        let port = cluster[0].port
        let results = try concurrently(6) { client in
            let connection = try RedisConnection(port: port)
            var differing = 0
            for round in 0..<60 {
                let value = "\(client).\(round)"
                let replies = try connection.pipeline([
                    ["MULTI"], ["SET", "{t}a", value], ["GET", "{t}a"], ["SET", "{t}b", value],
                    ["MGET", "{t}a", "{t}b"], ["EXEC"],
                ])
                let expected = Reply.array([
                    .ok, .bulk(value), .ok, .array([.bulk(value), .bulk(value)]),
                ])
                if replies.last != expected { differing += 1 }
            }
            return differing
        }
        #expect(results == [0, 0, 0, 0, 0, 0])
    }

    @Test func `a watched key that another node has changed stops EXEC`() throws {
        let cluster = try Cluster(nodes: 5)
        for key in ["k1", "k2", "k3", "k4", "k5", "k6"] {
            let connection = try RedisConnection(port: cluster[0].port)
            #expect(try cluster[1].call("SET", key, "0") == .ok)
            #expect(try connection.call("WATCH", key) == .ok)
            #expect(try cluster[2].call("SET", key, "1") == .ok)
            let commands = [["MULTI"], ["SET", key, "2"], ["EXEC"]]
            #expect(try connection.pipeline(commands).last == .nullArray)
            #expect(try cluster[3].call("GET", key) == .bulk("1"))
            #expect(try connection.call("WATCH", key, "elsewhere") == .ok)
            #expect(try connection.pipeline(commands).last == .array([.ok]))
            #expect(try cluster[4].call("GET", key) == .bulk("2"))
        }
    }

    @Test func `a watched key that expires or is flushed has changed`() throws {
        let node = try Server.alone(["flush": "yes"])
        let client = try node.connect()
        for isFlushed in [false, true] {
            #expect(try client.call("SET", "k", "1", "PX", isFlushed ? "600000" : "300") == .ok)
            #expect(try client.call("WATCH", "k") == .ok)
            if isFlushed { #expect(try node.call("FLUSHALL") == .ok) }
            try wait(for: "the key to go") { try node.call("EXISTS", "k") == .integer(0) }
            #expect(try client.call("MULTI") == .ok)
            #expect(try client.call("INCR", "k") == Self.queued)
            #expect(try client.call("EXEC") == .nullArray)
        }
    }

    @Test func `a flush does not change a watched key that is absent`() throws {
        let node = try Server.alone(["flush": "yes"])
        let client = try node.connect()
        _ = try client.pipeline([["SET", "deleted", "1"], ["DEL", "deleted"]])
        for key in ["deleted", "unknown"] {
            #expect(try client.call("WATCH", key) == .ok)
            #expect(try node.call("FLUSHALL") == .ok)
            #expect(
                try client.pipeline([["MULTI"], ["GET", key], ["EXEC"]]).last == .array([.null]))
        }
    }
}
