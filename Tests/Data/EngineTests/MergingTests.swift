import MartletCommands
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Concurrent writes and expiring fields, through sessions.
@Suite struct MergingTests {
    /// Each node takes writes alone.
    private func available() throws -> SessionCluster {
        try SessionCluster {
            ($0.mode, $0.comparesTrees, $0.purgeRestMs) = (.available, true, 20_000)
            $0.consistency = Consistency(r: 1, w: 1, timeoutMs: 1000)
        }
    }

    /// Runs commands at nodes 1 and 2 while these cannot reach each other.
    private func race(_ first: String, _ second: String, in test: SessionCluster) throws {
        test.cluster.wait(ms: 200)
        for other in [2, 3] { test.cluster.mail.cut(1, other, refuses: true) }
        try test.ask(first, at: 1)
        test.cluster.wait(ms: 10)
        try test.ask(second, at: 2)
        for other in [2, 3] { test.cluster.mail.heal(1, other) }
        test.cluster.wait(ms: 10_000)
    }

    @Test(arguments: [
        ("HINCRBY k f 5", "DEL k", "HINCRBY k f 1", "HGET k f", "1"),
        ("ZINCRBY k 5 m; ZADD k 1 other", "ZREM k m", "ZINCRBY k 1 m", "ZSCORE k m", "1"),
        ("INCRBY k 5; EXPIREAT k 99999999999", "DEL k", "INCR k", "EXPIRETIME k", "99999999999"),
        ("HINCRBY k f 5", "DEL k; SADD k x; SET k y; DEL k", "HINCRBY k f 1", "HGET k f", "1"),
        ("PING", "INCRBY k 5", "SET k 100 NX", "GET k", "105"),
    ])
    func `concurrent writes merge`(
        shared: String, first: String, second: String, read: String, expected: String
    ) throws {
        let test = try available()
        try test.ask(shared, at: 2)
        try race(first, second, in: test)
        for node in 1...3 {
            let reply = try test.ask(read, at: node)
            #expect(reply.summary == expected || reply == .double(Double(expected) ?? 0))
        }
    }

    /// Every cell gets a mark, so the deletion is sent as a patch.
    @Test func `a DEL that leaves many marks supersedes a write that its coordinator has missed`()
        throws
    {
        let test = try SessionCluster {
            ($0.mode, $0.consistency) = (.available, Consistency(r: 1, w: 2, timeoutMs: 1000))
        }
        try test.ask((0..<100).map { "HINCRBY k f\($0) 1" }.joined(separator: "; "), at: 2)
        test.cluster.wait(ms: 100)
        for other in [2, 3] { test.cluster.network.rules[.init(from: other, to: 1)] = .hold }
        try test.ask("HSET k missed 1", at: 2)
        for other in [2, 3] {
            let way = Network.Way(from: other, to: 1)
            _ = test.cluster.network.takeHeld(way)
            test.cluster.network.rules[way] = nil
        }
        #expect(try test.ask("DEL k", at: 1) == .integer(1))
        test.cluster.wait(ms: 5000)
        #expect(try test.ask("HLEN k", at: 2) == .integer(0))
    }

    @Test func `a tombstone loses its TTL on all replicas, and is then purged`() throws {
        let test = try available()
        let key = ObjectKey(Array("k".utf8))
        try test.ask("INCR k; EXPIRE k 100000; DEL k")
        var stages: [Bool] = []
        for _ in 0..<6000 {
            test.cluster.wait(ms: 100)
            let copies = (1...3).compactMap { test.cluster[$0].disk.records[key] }
            let hasTTL = try copies.contains { try Object(decoding: $0).deadlineMs != nil }
            #expect(copies.count == 3 || !hasTTL)
            if copies.isEmpty { break }
            if stages.last != hasTTL { stages.append(hasTTL) }
        }
        #expect(stages == [true, false])
        #expect((1...3).allSatisfy { test.cluster[$0].disk.records[key] == nil })
    }

    @Test func `expiring fields publish hexpired once, and the last one also del`() throws {
        let test = try SessionCluster {
            $0.keyEventClasses = [.keyspaceChannel, .hash, .generic, .expired]
        }
        try test.ask("HSET k a 1 b 2 c 3; HPEXPIRE k 500 FIELDS 2 a b; HPEXPIRE k 1500 FIELDS 1 c")
        test.cluster.wait(ms: 100)
        var events: [String] = []
        let subscriber = try test.send("SUBSCRIBE __keyspace@0__:k", at: 2)
        try test.replies(subscriber)
        subscriber.onMessage = { events += $0.strings.suffix(1) }
        test.cluster.wait(ms: 300)
        #expect(events == [])
        test.cluster.wait(ms: 300)
        #expect(events == ["hexpired"])
        test.cluster.wait(ms: 3000)
        #expect(events == ["hexpired", "hexpired", "del"])
    }

    /// Nobody was tracking when the TTL was set, so no replica has a timer for it.
    @Test(arguments: 1...3)
    func `an expiring field invalidates a tracking client`(node: Int) throws {
        let test = try SessionCluster()
        try test.ask("HSET k token 1 other 2; HPEXPIRE k 5000 FIELDS 1 token")
        let client = try test.send("HELLO 3; CLIENT TRACKING ON", at: node)
        try test.replies(client)
        test.cluster.wait(ms: 1500)
        try test.ask("HGET k token", on: client)
        var messages: [String] = []
        client.onMessage = { messages.append("\($0)") }
        test.cluster.wait(ms: 3000)
        #expect(messages.isEmpty)
        test.cluster.wait(ms: 1000)
        #expect(messages.count == 1)
    }
}
