import MartletCommands
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import MartletSessions
import Testing

@testable import MartletEngine
@testable import MartletSimulator

@Suite struct TransactionIsolationTests {

    @Test func `a multi-key read shows a state that existed, despite skew and pauses`() throws {
        let test = try SessionCluster(nodes: 5) { $0.shards = 2 }
        let (a, b) = (
            test.keys { $0.contains(1) && $0.contains(2) }[0],
            test.keys { !$0.contains(1) && $0.contains(2) }[0]
        )
        let (writer, reader) = (try test.send("MSET \(a) 0 \(b) 0", at: 2), try test.send("PING"))
        test.cluster.profile.messageMs = 20
        (test.cluster[1].skewMs, test.cluster[2].skewMs) = (400, -400)
        var (writes, reads) = (2, 0)
        for ms in 0..<20_000 {
            test.cluster.wait(ms: 1)
            if ms % 1000 == 900 { test.cluster.pause(1) }
            if ms % 1000 == 999 { test.cluster.resume(1) }
            if writer.openCount == 0 {
                try test.send("SET \(writes % 2 == 0 ? a : b) \(writes / 2)", on: writer)
                writes += 1
            }
            guard reader.openCount == 0 else { continue }
            if case let values = reader.answered[0].reply.strings.compactMap({ Int($0) }),
                values.count == 2
            {
                #expect([0, 1].contains(values[0] - values[1]))
                reads += 1
            }
            try test.send("MGET \(a) \(b)", on: reader)
        }
        #expect(reads > 50)
    }

    @Test(arguments: [InjectedBug?.none, .readsYoungValues])
    func `a multi-key read does not date a write by its coordinator's copy`(bug: InjectedBug?)
        throws
    {
        try injecting(bug) {
            let test = try SessionCluster(nodes: 5)
            let (a, b) = (
                test.keys { Set($0) == [1, 2, 3] }[0], test.keys { Set($0) == [1, 4, 5] }[0]
            )
            try test.ask("MSET \(a) old \(b) old")
            for _ in 0..<20 { try test.ask("MGET \(a) \(b)") }
            let ways = [2, 3].map { Network.Way(from: 1, to: $0) }
            for way in ways { test.cluster.network.rules[way] = .hold }
            try test.send("SET \(a) new")
            test.cluster.wait(ms: 20)
            let reader = try test.send("MGET \(a) \(b)")
            test.cluster.wait(ms: 20)
            // So the write of `b` precedes that of `a`.
            try test.ask("SET \(b) new", at: 4)
            try #require(try test.ask("GET \(a)", at: 2) == .bulk(Array("old".utf8)))
            for way in ways {
                test.cluster.network.rules[way] = nil
                for held in test.cluster.network.takeHeld(way) {
                    test.cluster.mail.planArrival(held)
                }
            }
            #expect(try test.replies(reader)[0].strings == ["new", bug == nil ? "new" : "old"])
        }
    }

    @Test(arguments: [
        "MULTI; SET a v PX 1000; SET z v PX 1000; EXEC", "[SET a v PX 1000, SET z v PX 1000]",
    ])
    func `a transaction has one clock, read after its waits`(text: String) throws {
        let test = try SessionCluster(nodes: 5)
        try test.send("[INCR z, SLEEP 1500]", at: 2)
        test.cluster.wait(ms: 50)
        try test.ask(text)
        #expect(try test.ask("EXISTS a z") == .integer(2))
        #expect(try test.ask("PEXPIRETIME a") == test.ask("PEXPIRETIME z"))
    }

    @Test(arguments: [1, 3], [ConsistencyMode.ordered, .linearizable])
    func `an undeclared key expires together with a declared one`(nodes: Int, mode: ConsistencyMode)
        throws
    {
        let test = try SessionCluster(nodes: nodes) { $0.consistency = $0.consistency.among(nodes) }
        test.setKeyspace("k", mode: mode)
        try test.ask("MULTI; SET ka v PX 500; SET kb v PX 500; EXEC")
        let reply = try test.ask("[PERSIST ka, SLEEP 1000, PERSIST kb]")
        #expect(reply == .array([.integer(0), .ok, .integer(0)]))
        #expect(try test.ask("EXISTS ka kb") == .integer(0))
    }

    @Test(
        arguments: [
            "SET k v PX 100", "SET k 1 PX 100; INCR k", "SADD k a; PEXPIRE k 100",
            "RPUSH k a; PEXPIRE k 100",
            "HSET k a 1; HPEXPIRE k 100 FIELDS 1 a",
        ], [false, true])
    func `one write records an expiry`(setUp: String, isReplicaDown: Bool) throws {
        let test = try SessionCluster()
        if isReplicaDown { test.cluster.crash(3, losesPower: false) }
        try test.ask(setUp)
        test.cluster.wait(ms: 120)
        let before = try test.plane(1).context.counters.proposals
        #expect(try test.ask("EXISTS k; EXISTS k") == .integer(0))
        #expect(try test.plane(1).context.counters.proposals <= before + 1)
    }
    @Test func `a transaction reads a key whose expired value one replica has dropped`() throws {
        let test = try SessionCluster()
        try test.ask("SET ka v PX 100; SET kb v PX 100")
        test.cluster.wait(ms: 300)
        test.cluster.crash(3, losesPower: false)
        test.cluster.sweep(1)
        test.cluster.wait(ms: 300)
        #expect(try test.ask("[GET ka, GET kb, INCR kc]") == .array([.null, .null, .integer(1)]))
    }

    @Test(arguments: [
        ("HSET k a 1 b 2; HPEXPIRE k 300 FIELDS 1 a", "PING", true),
        ("HSET k a 1 b 2; HPEXPIRE k 9000 FIELDS 1 a", "PING", false),
        ("SADD k a", "SADD k a", false), ("SADD k a", "SADD k b; SREM k b", true),
        ("SADD k a", "[SADD k a]", false), ("SETBIT k 1 1", "SETBIT k 1 1", false),
        ("SETBIT k 1 1", "SETBIT k 9 0", true),
        ("ZADD k 1 a", "ZADD k 1 a", false), ("ZADD k 1 a", "ZADD k 2 a; ZADD k 1 a", true),
        ("RPUSH k a", "RPUSH k b; RPOP k", true), ("SET k v", "SET k v", true),
        ("SET k v", "EXPIRE k 90; PERSIST k", true),
        ("INCR k", "INCR k; DECR k", true), ("PING", "SET k v; DEL k", true),
        ("SET k v; DEL k", "DEL k", false),
    ])
    func `WATCH notices changes and nothing else`(setUp: String, between: String, isChange: Bool)
        throws
    {
        let test = try SessionCluster()
        let watcher = try test.send(setUp + "; WATCH k")
        try test.replies(watcher)
        test.cluster.wait(ms: 400)
        try test.ask(between, at: 2)
        #expect(try (test.ask("MULTI; SET x 1; EXEC", on: watcher) != .array([.ok])) == isChange)
    }

    @Test func `commands exclude each other while their first replica is unverified`() throws {
        let test = try SessionCluster { $0.profile.messageMs = 12 }
        let clients = try (0..<2).map { try test.send("PING", at: 2 + $0) }
        var seen: [Int64] = []
        for _ in 0..<4 {
            test.cluster.stop(1)
            test.cluster.wait(ms: 100)
            test.cluster.wipe(1)
            test.cluster.start(1)
            for _ in 0..<2000 {
                test.cluster.wait(ms: 1)
                for client in clients where client.openCount == 0 {
                    if case .integer(let value) = client.answered[0].reply {
                        seen.append(value)
                    }
                    try test.send("INCR k", on: client)
                }
            }
            for client in clients { try test.replies(client) }
        }
        #expect(seen.count > 100)
        #expect(Set(seen).count == seen.count)
    }

    @Test(arguments: [ConsistencyMode.ordered, .linearizable], [false, true])
    func `WATCH notices the expiry of fields, and not their removal`(
        mode: ConsistencyMode, expiresFirst: Bool
    ) throws {
        let test = try SessionCluster { ($0.bounds.inlineCells, $0.comparesTrees) = (1, true) }
        test.setKeyspace("k", mode: mode)
        let watcher = try test.send("HSET k a 1 b 1 c 1 d 1 e 1; HPEXPIRE k 300 FIELDS 3 a b c")
        try test.replies(watcher)
        if expiresFirst { test.cluster.wait(ms: 400) }
        try test.ask("WATCH k", on: watcher)
        test.cluster.wait(ms: 400)
        #expect(try test.ask("HLEN k", at: 2) == .integer(2))
        test.cluster.wait(ms: 400)
        #expect(test.cluster.held(ObjectKey(Array("k".utf8)), by: 1)?.cellCount == 2)
        #expect(
            try (test.ask("MULTI; SET x 1; EXEC", on: watcher) == .array([.ok])) == expiresFirst)
    }

    @Test func `WATCH notices neither the sweep nor the purge of absent keys`() throws {
        let test = try SessionCluster { ($0.purgeRestMs, $0.comparesTrees) = (500, true) }
        let cluster = test.cluster
        try test.ask("SET a v PX 50; SADD b v; PEXPIRE b 50; INCR c; PEXPIRE c 50; SET d v; DEL d")
        cluster.wait(ms: 100)
        let watchers = try (1...2).map { try test.send("WATCH a b c d", at: $0) }
        for watcher in watchers { try test.replies(watcher) }
        for node in 1...3 { cluster.sweep(node) }
        cluster.wait(ms: 20)
        #expect(try test.ask("MULTI; SET x 1; EXEC", on: watchers[0]) == .array([.ok]))
        for _ in 0..<300 where cluster.nodes.contains(where: { $0.disk.keys.count > 1 }) {
            cluster.wait(ms: 100)
        }
        #expect(cluster.nodes.allSatisfy { $0.disk.keys.count == 1 })
        #expect(try test.ask("MULTI; SET x 2; EXEC", on: watchers[1]) == .array([.ok]))
    }

    @Test func `WATCH does not notice the repair of a replica`() throws {
        let test = try SessionCluster { $0.bounds.inlineCells = 1 }
        try test.ask("SADD s a b c; SET k old")
        test.cluster.crash(3, losesPower: false)
        test.cluster.wait(ms: 100)
        let watcher = try test.send("SADD s d; SET k new; WATCH s k")
        try test.replies(watcher)
        test.cluster.start(3)
        test.cluster.wait(ms: 2000)
        #expect(try test.ask("SCARD s", at: 3) == .integer(4))
        #expect(try test.ask("MULTI; SET x 1; EXEC", on: watcher) == .array([.ok]))
    }

    @Test func `a client's short timeout does not weaken the locks of others`() throws {
        let test = try SessionCluster { $0.profile.messageMs = 6 }
        let clients = try (0..<6).map { try test.send("PING", at: 1 + $0 % 3) }
        var seen: [Int64] = []
        for _ in 0..<3000 {
            test.cluster.wait(ms: 1)
            for (index, client) in clients.enumerated() where client.openCount == 0 {
                if case .integer(let value) = client.answered[0].reply { seen.append(value) }
                try test.send(index == 4 ? "DCALL TIMEOUT 10 DO INCR k" : "INCR k", on: client)
            }
        }
        #expect(seen.count > 100 && Set(seen).count == seen.count)
    }
}
