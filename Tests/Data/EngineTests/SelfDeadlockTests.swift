import MartletMembership
import MartletPlacement
import MartletRESP
import Testing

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
}
