import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// No request waits for a lock whose holder is waiting for that request.
@Suite struct SelfDeadlockTests {
    /// The replies, which must arrive well before any timeout.
    private func promptReplies(
        _ test: SessionCluster, _ connection: ClientConnection, withinMs: Int = 700
    ) throws -> [Reply] {
        for _ in 0..<withinMs where connection.openCount > 0 { test.cluster.wait(ms: 1) }
        try #require(connection.openCount == 0)
        return try test.replies(connection)
    }

    // MARK: Scans in scripts

    @Test(arguments: [
        ("KEYS l:*", Reply.array([.bulk("l:a")])), ("RANDOMKEY", .bulk("l:a")),
        ("SCAN 0 COUNT 1000 TYPE string", .array([.bulk("0"), .array([.bulk("l:a")])])),
    ])
    func `a script scans the linearizable key that it holds`(scan: String, expected: Reply) throws {
        let test = try SessionCluster()
        test.setKeyspace("l:", mode: .linearizable)
        try test.ask("SET l:a 1")
        let script = try test.send("[INCR l:a, \(scan)]")
        #expect(try promptReplies(test, script) == [.array([.integer(2), expected])])
    }

    @Test func `a script counts keys while it holds a linearizable one`() throws {
        let test = try SessionCluster()
        test.setKeyspace("l:", mode: .linearizable)
        try test.ask("SET l:a 1")
        #expect(try !promptReplies(test, test.send("[INCR l:a, DBSIZE]"))[0].isError)
    }

    @Test func `two scripts scan each other's keys`() throws {
        let test = try SessionCluster()
        test.setKeyspace("l:", mode: .linearizable)
        try test.ask("SET l:a 1; SET l:b 1")
        let scripts = [
            try test.send("[INCR l:a, KEYS l:b*]", at: 1),
            try test.send("[INCR l:b, KEYS l:a*]", at: 2),
        ]
        for (script, other) in zip(scripts, ["l:b", "l:a"]) {
            #expect(
                try promptReplies(test, script) == [.array([.integer(2), .array([.bulk(other)])])])
        }
    }

    @Test func `a script's scan omits a linearizable key that was just deleted`() throws {
        let test = try SessionCluster()
        test.setKeyspace("l:", mode: .linearizable)
        try test.ask("SET l:a 1; SET l:b 1; DEL l:b")
        let script = try test.send("MULTI; [INCR l:a, KEYS l:*]; GET l:a; EXEC")
        #expect(
            try promptReplies(test, script).last
                == .array([.array([.integer(2), .array([.bulk("l:a")])]), .bulk("2")]))
    }

    // MARK: Held writes

    /// The key would otherwise stay locked for the whole lease.
    @Test func `a node that holds writes lets its transaction end at another node`() throws {
        let test = try SessionCluster(nodes: 4)
        let replicas = test.replicas("k")
        let driver = try #require((1...4).first { !replicas.contains($0) })
        let script = try test.send("[GET k, SLEEP 100, GET k]", at: driver)
        test.cluster.wait(ms: 50)
        test.cluster.post(.writesHeld(true), to: driver, shard: 0)
        #expect(try promptReplies(test, script) == [.array([.null, .ok, .null])])
        #expect(try promptReplies(test, test.send("INCR k", at: replicas[0])) == [.integer(1)])
    }

    @Test(arguments: [ConsistencyMode.ordered, .linearizable])
    func `a transaction's locks count as data when a node is asked whether it is empty`(
        mode: ConsistencyMode
    ) throws {
        let test = try SessionCluster()
        test.setKeyspace("k", mode: mode)
        let script = try test.send("[GET k1, GET k2, SLEEP 300, GET k1]")
        test.cluster.wait(ms: 150)
        #expect(try (1...3).map { try test.plane($0).occupancy }.max() == .locked)
        _ = try test.replies(script)
        test.cluster.wait(ms: 1000)
        #expect(try (1...3).map { try test.plane($0).occupancy }.max() == .idle)
    }

    // MARK: Blocks on available keys

    private func availableCluster(nodes: Int) throws -> SessionCluster {
        let test = try SessionCluster(nodes: nodes)
        test.setKeyspace("{v}", mode: .available)
        return test
    }

    @Test(arguments: [1, 3])
    func `a block waits for the script that has its key`(nodes: Int) throws {
        let test = try availableCluster(nodes: nodes)
        let script = try test.send("[INCR {v}a, SLEEP 100, INCR {v}a]")
        test.cluster.wait(ms: 50)
        let block = try test.send("MULTI; INCR {v}a; INCR {v}a; EXEC")
        #expect(try promptReplies(test, script) == [.array([.integer(1), .ok, .integer(2)])])
        #expect(try promptReplies(test, block).last == .array([.integer(3), .integer(4)]))
    }

    @Test(arguments: [1, 3], ["{v}b", "{v}c"])
    func `a script locks more keys of the slot while a block waits for it`(nodes: Int, key: String)
        throws
    {
        let test = try availableCluster(nodes: nodes)
        let script = try test.send("[INCR {v}a, SLEEP 100, INCR \(key)]")
        test.cluster.wait(ms: 50)
        let block = try test.send("MULTI; INCR {v}b; INCR {v}a; EXEC")
        #expect(try promptReplies(test, script) == [.array([.integer(1), .ok, .integer(1)])])
        #expect(
            try promptReplies(test, block).last
                == .array([.integer(key == "{v}b" ? 2 : 1), .integer(2)]))
    }

    @Test(arguments: [1, 3])
    func `blocks and scripts that contend for a slot stay isolated`(nodes: Int) throws {
        let test = try availableCluster(nodes: nodes)
        let requests = [
            "[INCR {v}a, INCR {v}b]", "[INCR {v}b, INCR {v}a]", "MULTI; INCR {v}a; INCR {v}b; EXEC",
            "MULTI; INCR {v}b; INCR {v}a; EXEC",
        ]
        let clients = try requests.map { _ in try test.send("PING") }
        var counts = requests.map { _ in 0 }
        for _ in 0..<3000 {
            test.cluster.wait(ms: 1)
            for (index, client) in clients.enumerated() where client.openCount == 0 {
                try test.send(requests[index], on: client)
                counts[index] += 1
            }
        }
        for reply in try clients.flatMap({ try promptReplies(test, $0) }) {
            #expect(!reply.isError)
            if case .array(let pair) = reply { #expect(pair[0] == pair[1] && !pair[0].isError) }
        }
        #expect(counts.allSatisfy { $0 >= 5 }, "\(counts)")
        #expect(try test.ask("GET {v}a") == .bulk("\(counts.reduce(0, +))"))
    }
}
