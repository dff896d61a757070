import MartletRESP
import Testing

extension ClusterScenarios {
    /// Equal keys, options and neighboring commands do not weaken a transaction.
    @Suite struct IsolationScenarios {}
}

extension RedisConnection {
    /// Pipelines commands that are separated by semicolons, and returns the last reply.
    @discardableResult
    func last(of lines: String) throws -> Reply {
        let commands = lines.split(separator: "; ").map {
            $0.split(separator: " ").map(String.init)
        }
        return try #require(try pipeline(commands).last)
    }
}

extension ClusterScenarios.IsolationScenarios {
    @Test func `racing clients lose no write, in ordered and in linearizable mode`() throws {
        let cluster = try Cluster(nodes: 3, ["request-timeout-ms": "5000"])
        try cluster.setMode("set", "strict:", "mode=linearizable")
        for prefix in ["", "strict:"] {
            try storeOntoSources(cluster.ports, prefix)
            try raceWithTokens(cluster.ports, prefix)
            try watchBesideOtherCommands(cluster.ports, prefix + "sum")
        }
    }

    private func storeOntoSources(_ ports: [UInt16], _ prefix: String) throws {
        let cases = [
            ("ZADD $ 1 #", "ZUNIONSTORE $ 1 $ WEIGHTS 0.5", "ZCARD $"),
            ("ZADD $ 1 #", "ZRANGESTORE $ $ 0 -1", "ZCARD $"),
            ("RPUSH $ #", "SORT $ STORE $", "LLEN $"),
            ("RPUSH $ #", "SORT $ BY weight* STORE $", "LLEN $"),
            ("SADD $ #", "SUNIONSTORE $ $", "SCARD $"),
            ("SETBIT $ # 1", "BITOP OR $ $", "BITCOUNT $"),
        ]
        for (index, (add, store, count)) in cases.enumerated() {
            let key = "\(prefix)store\(index)"
            _ = try concurrently(2) { client in
                let connection = try RedisConnection(port: ports[client])
                for member in 0..<25 {
                    let line = client == 0 ? add.replacing("#", with: "\(member)") : store
                    let reply = try connection.last(of: line.replacing("$", with: key))
                    if reply.isError { throw Failure("\(line): \(reply)") }
                }
            }
            let reader = try RedisConnection(port: ports[2])
            #expect(
                try reader.last(of: count.replacing("$", with: key)) == .integer(25), "\(store)")
        }
    }

    private func raceWithTokens(_ ports: [UInt16], _ prefix: String) throws {
        let cases = [
            ("SADD $ m", "SMOVE $ $# m"), ("SET $ v", "RENAME $ $#"), ("DEL $", "MSETNX $ v $# v"),
        ]
        for round in 0..<12 {
            let (key, (setup, race)) = ("\(prefix)once\(round).", cases[round % 3])
            try RedisConnection(port: ports[0]).last(of: setup.replacing("$", with: key))
            let replies = try concurrently(3) { client in
                let line = "DCALL ONCE $# UNTIL 4102444800000 DO \(race)"
                    .replacing("$", with: key).replacing("#", with: "\(client)")
                let connection = try RedisConnection(port: ports[client])
                return [try connection.last(of: line), try connection.last(of: line)]
            }
            #expect(replies.count { [.ok, .integer(1)].contains($0[0]) } == 1, "\(race)")
            #expect(replies.allSatisfy { $0[0] == $0[1] })
        }
    }

    private func watchBesideOtherCommands(_ ports: [UInt16], _ key: String) throws {
        let others = [
            "CLIENT SETNAME x", "INFO server", "WAIT 0 0", "DBSIZE", "SCRIPT LOAD return",
            "CONSISTENCY W 2",
        ]
        _ = try concurrently(3) { client in
            let connection = try RedisConnection(port: ports[client])
            for other in others + others {
                var reply = Reply.nullArray
                while reply == .nullArray {
                    let text = try connection.last(of: "WATCH \(key); GET \(key)").text
                    let next = (text.flatMap { Int($0) } ?? 0) + 1
                    reply = try connection.last(of: "MULTI; \(other); SET \(key) \(next); EXEC")
                }
            }
        }
        #expect(try RedisConnection(port: ports[0]).call("GET", key) == .bulk("36"))
    }

    @Test func `commands without keys reply as of their place in a block`() throws {
        let node = try Server.alone(["flush": "yes"])
        let client = try node.connect()
        let block = "MULTI; SET a 1; DBSIZE; KEYS *; MSET b 1 c 1; DBSIZE; DEL a; DBSIZE; EXEC"
        let expected: [Reply] = [
            .ok, .integer(1), .array([.bulk("a")]), .ok, .integer(3), .integer(1), .integer(2),
        ]
        #expect(try client.last(of: block) == .array(expected))
        let discarded = "WATCH b; SET b 2; MULTI; CLIENT SETNAME x; SET b 3; EXEC"
        #expect(try client.last(of: discarded) == .nullArray)
        #expect(try client.call("CLIENT", "GETNAME") == .null)
        #expect(try node.metric("martlet_non_atomic_commands_total") == 0)
        let flush = "MULTI; SET a 1; FLUSHDB; SET d 1; EXEC; KEYS *"
        #expect(try client.last(of: flush) == .array([.bulk("d")]))
        try wait(for: "the count") { try node.metric("martlet_non_atomic_commands_total") == 1 }
    }

    @Test func `a script's error says whether it has had an effect`() throws {
        let node = try Server.alone()
        #expect(try node.call("SET", "text", "x") == .ok)
        let failures = [
            "redis.call('lpush', 'text', 1)", "error('no')",
            "return redis.error_reply('NOSCRIPT x')",
            "return redis.pcall('incr', 'text')",
        ]
        let calls: [(String, ErrorOutcome)] = [
            ("'incr', 'n'", .done), ("'publish', 'c', 'm'", .done), ("'get', 'n'", .notDone),
            ("'setnx', 'text', 1", .notDone),
        ]
        for (call, outcome) in calls {
            for failure in failures {
                let reply = try node.call("EVAL", "redis.call(\(call)) \(failure)", "0")
                #expect(reply.errorLine?.outcome == outcome, "\(call): \(reply)")
            }
        }
        let forged = "redis.call('incr', 'n') return {err = 'MINE x [outcome=not-done]'}"
        #expect(try node.call("EVAL", forged, "0").errorLine?.outcome == .done)
        #expect(try node.call("GET", "n") == .bulk("5"))
    }
}
