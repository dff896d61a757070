import MartletCommands
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import MartletSessions
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Transactions that share a driver behave as if each had run alone.
@Suite struct GroupCommitTests {
    @Test(arguments: [1, 3, 5])
    func `a pipeline takes effect in order, in few commits`(nodes: Int) throws {
        let test = try SessionCluster(nodes: nodes)
        let forms = [
            "[GET k#, RPUSH log #]", "MULTI; SET k# 1; RPUSH log #; EXEC",
            "[GET k#, GET x, GET y, RPUSH log #]",
        ]
        let text = (1...30).map { forms[$0 % 3].replacing("#", with: "\($0)") }.joined(
            separator: "; ")
        #expect(
            try test.ask("RPUSH log 0; \(text); LRANGE log 0 -1").strings
                == (0...30).map(String.init))
        #expect(try test.statistics().transactionGroups < 20)
        #expect(
            try test.ask("SET a 0; MSET a 1 b 1; MSET a 2 c 2; DEL b; MSET c 3 d 3; MGET a b c")
                .strings == ["2", "3"])
    }

    @Test func `a script that is aborted takes no other with it, and delays none`() throws {
        let test = try SessionCluster { $0.profile = FaultProfile() }
        let calls = try ["[INCR a]", "[INCR b, SLEEP 6000]", "[INCR c]"].map { try test.send($0) }
        test.cluster.wait(ms: 200)
        #expect(calls.map(\.openCount) == [0, 1, 0])
        #expect(try test.replies(calls[1])[0].errorLine?.message.contains("time limit") == true)
        #expect(try test.ask("MGET a b c") == .array([.bulk("1"), .null, .bulk("1")]))
    }

    @Test(arguments: [true, false])
    func `long scripts wait for their turn beyond the time limit`(shareKey: Bool) throws {
        let test = try SessionCluster()
        let calls = try (0..<24).map { try test.send("[INCR k\(shareKey ? 0 : $0), SLEEP 500]") }
        for call in calls { #expect(try !test.replies(call)[0].isError) }
        #expect(try test.ask("GET k0") == .bulk(shareKey ? "24" : "1"))
    }

    @Test(arguments: ["[INCR k]", "MULTI; INCR k; INCR j; EXEC", "INCR k"])
    func `every node gets its turns at a contended key`(text: String) throws {
        let test = try SessionCluster(nodes: 5)
        let clients = try (0..<20).map { try test.send(text, at: 1 + $0 % 5) }
        var turns = [Int](repeating: 0, count: 5)
        for _ in 0..<3000 {
            test.cluster.wait(ms: 1)
            for client in clients where client.openCount == 0 {
                #expect(client.answered.last?.reply.isError == false)
                turns[client.node - 1] += 1
                try test.send(text, on: client)
            }
        }
        #expect(turns.allSatisfy { 12 * $0 > turns.reduce(0, +) }, "\(turns)")
    }

    @Test(arguments: [ConsistencyMode.ordered, .linearizable])
    func `commands through any node wait for a long script`(mode: ConsistencyMode) throws {
        let test = try SessionCluster(nodes: 5) { $0.comparesTrees = true }
        test.setKeyspace("k", mode: mode)
        try test.send("[INCR k, SLEEP 2500]")
        test.cluster.wait(ms: 200)
        let calls = try (1...5).flatMap { node in
            try ["INCR k; INCR k", "GET k", "[INCR k]"].map { try test.send($0, at: node) }
        }
        for call in calls { #expect(try test.replies(call).filter(\.isError) == []) }
        #expect(try test.ask("GET k") == .bulk("16"))
    }

    @Test func `a script locks each undeclared key once, however long that takes`() throws {
        let test = try SessionCluster()
        let calls = (0..<1000).map { "INCR k\($0)" }.joined(separator: ", ")
        #expect(try test.ask("[\(calls)]") == .array(Array(repeating: .integer(1), count: 1000)))
        #expect(try test.plane(1).counters.branches == 1000)
    }

    @Test func `a block of 1,025 keys does not deadlock with a script`() throws {
        let test = try SessionCluster()
        let script = try test.send("[INCR k999, SLEEP 200, INCR k0]", at: 2)
        test.cluster.wait(ms: 20)
        let block = (0...1024).map { "INCR k\($0)" }.joined(separator: "; ")
        #expect(try !test.ask("MULTI; \(block); EXEC").isError)
        #expect(try !test.replies(script)[0].isError)
        #expect(try test.ask("MGET k0 k999 k1024").strings == ["2", "2", "1"])
        #expect(try !test.cluster.hasLockTimeouts && test.statistics().fallbacks.isEmpty)
    }

    @Test func `a transaction keeps its locks while it waits beyond its lease`() throws {
        let test = try SessionCluster()
        try test.send("[INCR z, SLEEP 4800]", at: 2)
        test.cluster.wait(ms: 50)
        #expect(
            try test.ask("MSET " + (0..<4200).map { "k\($0) 1" }.joined(separator: " ") + " z 5")
                == .ok)
        #expect(!test.cluster.hasLockTimeouts)
        #expect(try test.statistics().fallbacks.isEmpty)
    }
}
