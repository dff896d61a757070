import MartletMembership
import MartletObjects
import MartletPeerProtocol
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// One connection's commands on different keys.
@Suite struct PipelineOrderTests {
    private func stage(nodes: Int = 3) throws -> StagedCluster {
        let stage = try StagedCluster(nodes: nodes)
        try stage.send("MSET a 0 b 0 c 0 d 0", at: 1)
        for _ in 0..<20 {
            stage.cluster.wait(ms: 100)
            try stage.send("MGET a b c d", at: 1)
        }
        return stage
    }
    private func roundTrips(of text: String, _ stage: StagedCluster) throws -> Int {
        stage.hold(from: stage.nodes, to: stage.nodes)
        defer { stage.releaseAll() }
        let client = try stage.send(text, at: 1)
        var steps = 0
        while client.openCount > 0, steps < 40 {
            stage.step()
            steps += 1
        }
        return steps / 2
    }
    @Test(arguments: [
        ("SET a 1; INCR a; GET a; SET a 2", 3), ("GET a; GET b; EXISTS c; GET d", 1),
        ("SET a 1; SET b 1", 2),
        ("SET a 1; INCR b; GET c; DEL d; SET a 2", 2),
        ("CLIENT PIPELINE-ORDER KEY; SET a 1; SET b 1; SET c 1", 1),
        ("CONSISTENCY R 1; SET a 1; SET b 1; SET c 1", 1),
    ])
    func `a burst takes few round trips`(text: String, most: Int) throws {
        #expect(try 1...most ~= roundTrips(of: text, stage()))
    }
    /// A transaction of node 2 has the first key, and the second command must wait with the first.
    @Test(
        arguments: [
            "SET b 1", "SET b 1; SET c 1", "MSET b 1 c 1", "MULTI; SET b 1; EXEC", "GETSET b 1",
            "DCALL W 2 DO SET b 1", "PING; INCR b",
        ], [true, false])
    func `a command does not overtake one that waits for its key`(rest: String, isOrdered: Bool)
        throws
    {
        let stage = try stage()
        try stage.sendUntilProposed("MSET a 5 d 5", at: 2)
        let client = try stage.send(
            "CLIENT PIPELINE-ORDER \(isOrdered ? "CONNECTION" : "KEY"); INCR a; \(rest)", at: 1)
        let early = stage.cluster.held(ObjectKey(Array("b".utf8)), by: 1)?.fingerprint
        stage.releaseAll()
        #expect(try stage.test.replies(client)[1] == .integer(6))
        stage.cluster.wait(ms: 10)
        let hasOvertaken =
            early == stage.cluster.held(ObjectKey(Array("b".utf8)), by: 1)?.fingerprint
        #expect(hasOvertaken == (!isOrdered && !rest.hasPrefix("M")))
    }
    @Test func `a read behind one that waits sees what was written meanwhile`() throws {
        let stage = try stage()
        try stage.sendUntilProposed("MSET a 5 d 5", at: 2)
        let client = try stage.send("GET c; GET a; GET b", at: 1)
        try stage.send("SET b 7", at: 3)
        stage.releaseAll()
        #expect(try stage.test.replies(client).map(\.summary) == ["0", "5", "7"])
    }
    @Test(arguments: ["", "SET d 1; "])
    func `what a client has sent runs although it has gone`(more: String) throws {
        let stage = try stage()
        let (client, _) = try stage.sendUntilProposed(
            "SET a 1; LPOP list; \(more)SET b 1; GET a; SET c 1", at: 1)
        client.close()
        stage.cluster.wait(ms: 1)
        stage.releaseAll()
        stage.cluster.wait(ms: 100)
        #expect(try stage.test.ask("MGET a b c", at: 2).strings == ["1", "1", "1"])
    }
    @Test(arguments: [false, true])
    func `a node that was paused keeps no branch of a burst`(isCached: Bool) throws {
        let stage = try stage(nodes: 5)
        let keys = stage.test.keys { !$0.contains(1) && $0.contains(5) }.prefix(20)
        let sets = keys.map { "SET \($0) 1" }.joined(separator: "; ")

        if isCached { try stage.test.ask(sets, at: 1) }
        stage.cluster.pause(5)
        #expect(try stage.test.ask(sets, at: 1) == .ok)
        stage.cluster.resume(5)
        stage.cluster.wait(ms: 200)
        for node in stage.nodes {
            #expect(try stage.test.plane(node).coordination.locks.keyLocks.isEmpty)
        }
    }
    @Test func `an unavailable key fails only its own commands`() throws {
        let stage = try stage(nodes: 5)
        let lost = stage.test.keys { Set($0).isSuperset(of: [4, 5]) }[0]
        let kept = stage.test.keys { $0.count { $0 <= 3 } >= 2 }
        for node in [4, 5] { stage.cluster.crash(node, losesPower: false) }
        stage.cluster.wait(ms: 500)
        let client = try stage.send(
            "INCR \(kept[0]); INCR \(lost); INCR \(kept[1]); INCR \(kept[0])", at: 1)
        #expect(
            try stage.test.replies(client).map { $0.errorLine?.code ?? $0.summary } == [
                "1", "NOQUORUM", "1", "2",
            ])
    }
    @Test(arguments: ["SET b 1", "MSET b 1 c 1", "MULTI; SET b 1; EXEC", "PUBLISH channel done"])
    func `a command behind an unknown outcome is not done`(rest: String) throws {
        let stage = try stage()
        let (client, _) = try stage.sendUntilProposed(
            "CONSISTENCY TIMEOUT 200; INCR a; \(rest)", at: 1)
        let replies = try stage.test.replies(client)
        stage.releaseAll()
        #expect(
            replies[1].errorLine?.outcome == .unknown
                && replies.last?.errorLine?.outcome == .notDone)
        stage.cluster.wait(ms: 1000)
        #expect(try stage.test.ask("GET b", on: client).summary == "0")
    }
}
