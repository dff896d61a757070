import MartletRESP
import Synchronization
import Testing

extension ClusterScenarios {
    /// Clients of different nodes that race on the same keys.
    @Suite struct OrderedModeScenarios {}
}

extension ClusterScenarios.OrderedModeScenarios {
    private static let clients = 6

    /// Sends the same commands through every node at once, in pipelines of ten.
    ///
    /// - Parameter begun: called by each client after its first pipeline.
    private func race(
        _ ports: [UInt16], _ commands: [[String]], begun: @escaping @Sendable () -> Void = {}
    ) throws -> [[Reply]] {
        try concurrently(Self.clients) { client in
            let connection = try RedisConnection(port: ports[client % ports.count])
            return try stride(from: 0, to: commands.count, by: 10).flatMap { start in
                defer { if start == 0 { begun() } }
                return try connection.pipeline(Array(commands[start...].prefix(10)))
            }
        }
    }

    /// Returns the result of the first round in which no lock has timed out. That takes a stall of
    /// a second, which a busy machine may have.
    private func withoutStall<Result>(_ cluster: Cluster, _ round: (Int) throws -> Result) throws
        -> Result
    {
        func timeouts() throws -> Double {
            try cluster.running.reduce(0) { try $0 + $1.metric("martlet_lock_timeouts_total") }
        }
        for attempt in 0..<4 {
            let (before, result) = (try timeouts(), try round(attempt))
            if try timeouts() == before { return result }
        }
        throw Failure("locks have timed out in every round")
    }

    private func expectDistinct(_ replies: [[Reply]], upTo count: Int) {
        let numbers = replies.joined().compactMap {
            if case .integer(let n) = $0 { n } else { nil }
        }
        #expect(numbers.sorted() == Array(1...Int64(count)))
    }

    @Test(arguments: [3, 5])
    func `one SET NX wins, INCR replies differ, and an element is popped once`(nodes: Int) throws {
        let cluster = try Cluster(nodes: nodes)
        let (claims, counts, pops) = try withoutStall(cluster) { round in
            let elements = (0..<300).map { Array("\($0)".utf8) }
            _ = try cluster[0].call([Array("RPUSH".utf8), Array("queue\(round)".utf8)] + elements)
            return (
                try race(
                    cluster.ports, (0..<300).map { ["SET", "lock\(round).\($0)", "1", "NX"] }),
                try race(cluster.ports, Array(repeating: ["INCR", "count\(round)"], count: 100)),
                try race(cluster.ports, Array(repeating: ["LPOP", "queue\(round)"], count: 50))
            )
        }
        #expect((0..<300).allSatisfy { key in claims.count { $0[key] == .ok } == 1 })
        expectDistinct(counts, upTo: 600)
        #expect(Set(pops.joined().map { "\($0)" }).count == 300)
    }

    @Test func `one MSETNX of a single key wins`() throws {
        let cluster = try Cluster(nodes: 3)
        let claims = try withoutStall(cluster) { round in
            try race(cluster.ports, (0..<100).map { ["MSETNX", "lock\(round).\($0)", "1"] })
        }
        #expect((0..<100).allSatisfy { key in claims.count { $0[key] == .integer(1) } == 1 })
    }

    @Test func `transactions that copy a watched key between two databases do not deadlock`() throws
    {
        let cluster = try Cluster(nodes: 3)
        let ports = cluster.ports
        let replies = try withoutStall(cluster) { round in
            let key = "copied\(round)"
            return try concurrently(2) { database in
                let connection = try RedisConnection(port: ports[database + 1])
                _ = try connection.pipeline([["SELECT", "\(database)"], ["SET", key, "v"]])
                let copy = ["COPY", key, key, "DB", "\(1 - database)", "REPLACE"]
                return try (0..<30).flatMap { _ in
                    try connection.pipeline([["WATCH", key], ["MULTI"], copy, ["EXEC"]])
                }
            }
        }
        #expect(replies.joined().contains(.array([.integer(1)])))
    }

    /// Also beside commands on no key and on other slots.
    @Test(arguments: [[], [["PING"], ["INCR", "attempts"]]])
    func `WATCH misses no write through another node`(others: [[String]]) throws {
        let cluster = try Cluster(nodes: 3)
        let ports = cluster.ports
        let total = try withoutStall(cluster) { round in
            let key = "sum\(round)"
            _ = try cluster[0].call("SET", key, "0")
            _ = try concurrently(Self.clients) { client in
                let connection = try RedisConnection(port: ports[client % ports.count])
                var added = 0
                while added < 15 {
                    guard
                        case .bulk(let bytes) = try connection.pipeline([
                            ["WATCH", key], ["GET", key],
                        ])[1],
                        let value = Int(String(decoding: bytes, as: UTF8.self))
                    else { throw Failure("no number") }
                    let commands = [["MULTI"]] + others + [["SET", key, "\(value + 1)"], ["EXEC"]]
                    if case .array(let replies) = try connection.pipeline(commands).last {
                        #expect(replies.count == others.count + 1 && replies.last == .ok)
                        added += 1
                    }
                }
            }
            return try cluster[1].call("GET", key)
        }
        #expect(total == .bulk("90"))
    }

    @Test func `replies stay distinct while a node joins and the first one leaves`() throws {
        let cluster = try Cluster(nodes: 3)
        let ports = Array(cluster.ports.dropFirst())
        let commands = (0..<200).map { ["INCR", "count\($0 % 20)"] }
        var replies = try race(ports, commands)
        try cluster.add()
        try wait(for: "the join", within: .seconds(120)) {
            replies += try race(ports, commands)
            return try !cluster[1].isMoving()
        }
        let leaving = try cluster[1].launchMartletctl("leave", "1")
        try wait(for: "the leave", within: .seconds(120)) {
            replies += try race(ports, commands)
            return try cluster[1].metric("martlet_members") == 3
        }
        _ = try leaving.wait(within: .seconds(60))
        for key in 0..<20 {
            let own = replies.map { all in stride(from: key, to: 200, by: 20).map { all[$0] } }
            let stalls = try cluster.nodes.dropFirst().map {
                try $0.metric("martlet_lock_timeouts_total")
            }
            #expect(try cluster[1].call("GET", "count\(key)") == .bulk("\(10 * own.count)"))
            if stalls.allSatisfy({ $0 == 0 }) { expectDistinct(own, upTo: 10 * own.count) }
        }
    }

    @Test(arguments: [true, false])
    func `no command fails when the first replica dies or hangs`(isKilled: Bool) throws {
        let cluster = try Cluster(nodes: 3)
        let ports = Array(cluster.ports.dropFirst())
        let commands = (0..<500).map { ["INCR", "count\($0 % 5)"] }
        let begunCount = Mutex(0)
        let load = Background {
            Result { try race(ports, commands) { begunCount.withLock { $0 += 1 } } }
        }
        // A key's first writes take no locks. If two collide, only the third replica can decide.
        try wait(for: "both nodes to write every key") {
            begunCount.withLock { $0 == Self.clients }
        }
        if isKilled { cluster[0].kill() } else { cluster[0].pause() }
        let replies = try load.join().get().joined()
        #expect(replies.allSatisfy { if case .integer = $0 { true } else { false } })
        #expect(try cluster[2].call("GET", "count0") == .bulk("600"))
    }

    @Test func `a keyspace in available mode takes no locks`() throws {
        let cluster = try Cluster(nodes: 3)
        try wait(for: "the keyspace") {
            try cluster[0].martletctl("keyspace", "set", "fast:", "mode=available").isSuccess
        }
        #expect(try cluster[0].martletctl("explain", "fast:a").output.contains("mode = available"))
        _ = try cluster[0].call("LPOP", "fast:a")
        #expect(try cluster[0].metric("martlet_lock_rounds_total") == 0)
        _ = try cluster[0].call("LPOP", "a")
        #expect(try cluster[0].metric("martlet_lock_rounds_total") > 0)
        let refused = try cluster[0].martletctl("keyspace", "set", "fast:", "mode=quick")
        #expect(
            refused.errors.contains("'mode' must be ordered, available, linearizable or DEFAULT"))
    }
}
