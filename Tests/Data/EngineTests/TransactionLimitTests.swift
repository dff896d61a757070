import MartletCommands
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import MartletSessions
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// A transaction that meets a limit is stored completely or not at all.
@Suite struct TransactionLimitTests {
    private func makeCluster(nodes: Int = 3, _ change: (inout ClusterOptions) -> Void = { _ in })
        throws -> Cluster
    {
        var options = ClusterOptions(nodes: nodes, mode: .ordered, hasDetectors: true)
        // So that a short command can make a large value.
        options.plainStringSizeMax = .max
        change(&options)
        let cluster = try Cluster(options)
        cluster.wait(ms: 3000)
        return cluster
    }

    /// Returns the reply to the last command.
    private func ask(_ commands: [[String]], at node: Int = 1, _ cluster: Cluster) throws -> Reply {
        var reply: Reply?
        let connection = try #require(cluster.connect(to: node, loop: 0, isObserved: false))
        cluster.send(commands, on: connection) { reply = $0 }
        for _ in 0..<1000 where reply == nil { cluster.wait(ms: 10) }
        return try #require(reply)
    }

    private func grow(_ keys: [String], to size: Int, _ cluster: Cluster) throws -> Reply {
        let script = keys.map { "SETRANGE \($0) \(size) x" }.joined(separator: ";")
        return try ask([["EVAL", script, "0"]], cluster)
    }

    @Test func `a large commit outlasts an overload`() throws {
        let cluster = try makeCluster { $0.bounds.writeBytes = 300 }
        let keys = (0..<18).map { "k\($0)" }
        #expect(try !grow(keys, to: 1 << 20, cluster).isError)
        for key in keys { #expect(try ask([["EXISTS", key]], cluster) == .integer(1)) }
    }

    @Test func `a shard sends a block no more replies than its client can get`() throws {
        let cluster = try makeCluster(nodes: 1) { $0.plainStringSizeMax = nil }
        let keys = (0..<6).map { "{k}\($0)" }
        try #require(try !grow(keys, to: 15_000_000, cluster).isError)
        let reads = (keys + keys).map { ["GET", $0] }
        let process = try #require(cluster[1].process)
        var readCount: UInt64 { process.shards.reduce(0) { $0 + $1.plane.counters.reads } }
        let before = readCount
        let reply = try ask([["MULTI"], ["SET", "{k}", "v"]] + reads + [["EXEC"]], cluster)
        let items = if case .array(let items) = reply { items } else { [Reply]() }
        #expect(items.map(\.isTooLarge) == (0..<13).map { $0 > 3 })
        // The keys whose replies were dropped are not read again.
        #expect(readCount - before == 9)
        #expect(try ask([["GET", "{k}"]], cluster) == .bulk("v"))
    }

    @Test func `short commands cannot rewrite strings without bound`() throws {
        let cluster = try makeCluster(nodes: 1)
        let keys = (0..<6).map { "k\($0)" }
        let error = try #require(try grow(keys, to: 16_000_000, cluster).errorLine)
        #expect(error.outcome == .notDone && error.message.contains("rewrites at most"))
        #expect(try ask([["EXISTS"] + keys], cluster) == .integer(0))
    }

    @Test func `a deletion that would lock too many bytes runs key by key, and is counted`() throws
    {
        let cluster = try makeCluster(nodes: 1)
        let keys = (0..<5).map { "k\($0)" }
        for key in keys { try #require(try !grow([key], to: 16_000_000, cluster).isError) }
        #expect(try ask([["UNLINK"] + keys], cluster) == .integer(5))
        let desk = try #require(cluster[1].process).sessions.hosts[0].desk
        #expect(desk.statistics.fallbacks[.tooLarge] == 1)
    }

    @Test(arguments: [
        "SUNIONSTORE k k", "MULTI; SUNIONSTORE k k; EXEC", "WATCH k; MULTI; SADD k b; EXEC",
    ])
    func `a write that depends on a read does not run on fallback nodes`(text: String) throws {
        let cluster = try makeCluster(nodes: 5)
        let primaries = cluster.replicas(of: ObjectKey(Array("k".utf8)))
        #expect(try ask([["SADD", "k", "a"]], at: primaries[0], cluster) == .integer(1))
        for node in primaries.suffix(2) { cluster.crash(node, losesPower: false) }
        cluster.wait(ms: 100)
        let error = try ask(Text.commands(in: text), at: primaries[0], cluster).errorLine
        #expect(error?.code == "NOQUORUM" && error?.outcome == .notDone)
    }

    @Test func `a client that leaves while its move waits leaves no transaction`() throws {
        let cluster = try makeCluster()
        let connection = try #require(cluster.connect(to: 1, loop: 0, isObserved: false))
        cluster.send(Text.commands(in: "BLMOVE a b LEFT RIGHT 0"), on: connection) { _ in }
        cluster.wait(ms: 100)
        connection.close()
        cluster.wait(ms: 100)
        #expect(cluster[1].process?.sessions.hosts[0].desk.hasTransactions == false)
    }

    @Test func `linearizable reads count against the bound on requests`() throws {
        let cluster = try makeCluster { ($0.inFlightMax, $0.comparesTrees) = (4, true) }
        let key = ObjectKey(Array("k".utf8))
        cluster.governance.propose(
            .setKeyspace(prefix: key.bytes, Quorums(), mode: .mode(.linearizable)), at: 1)
        cluster.wait(ms: 10_000)
        let nodes = cluster.replicas(of: key)
        #expect(try ask([["SET", "k", "v"]], at: nodes[0], cluster) == .ok)
        for node in nodes.dropFirst() { cluster.pause(node) }
        for _ in 0..<20 { cluster.submit("GET k", at: nodes[0]) }
        cluster.settle()
        #expect(cluster[nodes[0]].process?.shards[0].plane.inFlightCount == 4)
    }

    @Test(arguments: [ConsistencyMode.ordered, .linearizable])
    func `a transaction finishes although its waiters fill the shard`(mode: ConsistencyMode) throws
    {
        let test = try SessionCluster { $0.inFlightMax = 4 }
        test.setKeyspace("k", mode: mode)
        let node = test.cluster.replicas(of: ObjectKey(Array("k".utf8)))[0]
        try test.ask("SET k 0", at: node)
        let script = try test.send("[INCR k, SLEEP 200, INCR k]", at: node)
        test.cluster.wait(ms: 100)
        for _ in 0..<10 { test.cluster.submit("INCR k", at: node) }
        test.cluster.wait(ms: 20)
        #expect(test.cluster[node].process?.shards[0].plane.inFlightCount == 4)
        test.cluster.wait(ms: 400)
        #expect(script.answered.map(\.reply.isError) == [false])
        #expect(try test.ask("GET k", at: node) == .bulk("6"))
    }

    @Test func `a transaction whose intents fill the logs is decided`() throws {
        let test = try SessionCluster { $0.bounds.writeBytes = 4000 }
        test.setKeyspace("k", mode: .linearizable)
        let keys = (0..<40).map { "k\($0)" + String(repeating: "-", count: 500) }
        #expect(try test.ask("MSET " + keys.map { "\($0) v" }.joined(separator: " ")) == .ok)
        test.cluster.wait(ms: 15_000)
        #expect(!test.cluster.hasTransactions)
    }

    @Test func `recovery finishes on a shard with room for two requests`() throws {
        let cluster = try makeCluster { $0.inFlightMax = 2 }
        cluster.crash(1, losesPower: false)
        cluster.start(1)
        #expect(cluster[1].process?.sessions.hosts[0].desk.hasTransactions == true)
        cluster.wait(ms: 5000)
        #expect(cluster[1].process?.sessions.hosts[0].desk.hasTransactions == false)
    }
}
