import MartletCommands
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Writes that cannot reach their quorum store nothing, and a full cluster can be drained.
@Suite struct RefusedWriteTests {
    private static let modes = [ConsistencyMode.available, .ordered, .linearizable]
    private let queue = ObjectKey(Array("q".utf8))

    /// A cluster with 100 jobs in the list `q`, which is too large for a hint.
    private func makeCluster(
        _ mode: ConsistencyMode = .ordered, nodes: Int = 3, w: Int = 2
    ) throws -> Cluster {
        var options = ClusterOptions(seed: 1, hasDetectors: true, comparesTrees: true)
        (options.nodes, options.valueSizeMax) = (nodes, 1000)
        options.mode = mode == .available ? .available : .ordered
        options.consistency = Consistency(r: 2, w: w, timeoutMs: 200)
        let cluster = try Cluster(options)
        cluster.wait(ms: 3000)
        if mode == .linearizable {
            cluster.governance.propose(
                .setKeyspace(prefix: queue.bytes, Quorums(), mode: .mode(mode)), at: 1)
            cluster.wait(ms: 10_000)
            try #require(cluster.hasLinearizableKeys)
        }
        let jobs = (0..<100).map { "job\($0)" }.joined(separator: " ")
        try #require(ask("RPUSH q " + jobs, cluster) == .integer(100))
        return cluster
    }

    /// Only these nodes lack space, and the others know it.
    private func fill(_ nodes: some Collection<Int>, isExhausted: Bool = false, _ cluster: Cluster)
    {
        for node in 1...cluster.options.nodes {
            let (isLow, peers) = (
                nodes.contains(node), nodes.filter { $0 != node }.map { cluster[$0].number }
            )
            cluster.post(
                .spaceChanged(isLow: isLow, isExhausted: isLow && isExhausted), to: node, shard: 0)
            cluster.post(
                .fullPeersChanged(FullPeers(low: peers, exhausted: isExhausted ? peers : [])),
                to: node, shard: 0)
        }
        cluster.wait(ms: 10)
    }

    /// Runs a command at the first primary of `q`; several, joined by `;`, as a transaction.
    private func ask(_ text: String, _ cluster: Cluster) -> Reply? {
        let node = cluster.replicas(of: queue)[0]
        var reply: Reply?
        let commands = Text.commands(in: text)
        if text.contains(";") {
            cluster.execute([["EVAL", text, "0"]], at: node) { reply = $0 }
        } else if case .plan = Invocation.interpret(arguments: commands[0].map { Array($0.utf8) }) {
            cluster.execute(commands, at: node) { reply = $0 }
        } else {
            cluster.listeners[cluster.submit(text, at: node)] = { reply = $0 }
        }
        for _ in 0..<500 where reply == nil { cluster.wait(ms: 10) }
        return reply
    }

    private func expectRefusal(_ code: String, of commands: [String], _ cluster: Cluster) {
        for command in commands {
            let error = ask(command, cluster)?.errorLine
            #expect(
                error?.code == code && error?.outcome == .notDone,
                "\(command): \(error?.text ?? "")")
        }
    }

    @Test(arguments: modes, [2, 3])
    func `full replicas refuse producers and serve workers`(mode: ConsistencyMode, count: Int)
        throws
    {
        let cluster = try makeCluster(mode)
        for command in ["SET qa 1", "SET qb 1", "HSET qh f v", "XADD qs 1 f v"] {
            #expect(ask(command, cluster)?.isError == false)
        }
        fill(cluster.replicas(of: queue).suffix(count), cluster)
        let bulk = String(repeating: ";RPUSH qn " + String(repeating: "x", count: 900), count: 6)
        expectRefusal(
            "DISKFULL",
            of: [
                "RPUSH q new", "SET qn v", "INCR qa", "XGROUP CREATE qn g 0 MKSTREAM",
                "SET qn v;RPUSH q new",
                "SET qt v;DEL qt;SET qn v", "LPOP q" + bulk,
            ], cluster)
        #expect(ask("LPOP q", cluster) == .bulk("job0"))
        for command in [
            "LMOVE q qd LEFT RIGHT", "LMOVE q qd LEFT RIGHT;SET qlock 1", "ZADD qz 1 job3;LPOP q",
            "LMOVE q q LEFT RIGHT", "EXPIRE qa 999", "GET qa", "DEL qa;DEL qb",
            "HEXPIRE qh 99 FIELDS 1 f",
            "XGROUP CREATE qs g 0", "XREADGROUP GROUP g c STREAMS qs >", "XAUTOCLAIM qs g d 0 0",
            "XACK qs g 1-0",
        ] {
            #expect(ask(command, cluster)?.isError == false, "\(command)")
        }
        fill([], cluster)
        #expect(
            ask("LLEN q;LLEN qd;EXISTS qa qb qn", cluster) == .array([96, 2, 0].map(Reply.integer)))
    }

    @Test(arguments: [0..<2, 1..<3, 0..<3])
    func `without a reserve even pops are refused`(places: Range<Int>) throws {
        let cluster = try makeCluster()
        fill(cluster.replicas(of: queue)[places], isExhausted: true, cluster)
        expectRefusal("DISKFULL", of: ["LPOP q", "DEL q", "LPOP q;"], cluster)
        fill([], cluster)
        #expect(ask("LLEN q", cluster) == .integer(100))
    }

    @Test(arguments: [false, true])
    func `one full node forwards its clients' writes`(isExhausted: Bool) throws {
        let cluster = try makeCluster()
        fill(cluster.replicas(of: queue).prefix(1), isExhausted: isExhausted, cluster)
        #expect(ask("RPUSH q new", cluster) == .integer(101))
        #expect(ask("LPOP q", cluster) == .bulk("job0"))
        #expect(ask("LPOP q;LLEN q", cluster) == .array([.bulk("job1"), .integer(99)]))
    }

    /// A proposal that every replica refuses has no effect.
    @Test func `a write that overtakes the news of a full disk leaves its key readable`() throws {
        let cluster = try makeCluster()
        let others = cluster.replicas(of: queue).suffix(2)
        for node in others { cluster.post(.spaceChanged(isLow: true), to: node, shard: 0) }
        #expect(ask("RPUSH q a b c", cluster)?.errorLine?.outcome == .notDone)
        fill(others, cluster)
        #expect(ask("LLEN q", cluster) == .integer(100))
        #expect(ask("LPOP q", cluster) == .bulk("job0"))
    }

    @Test func `a transaction is not decided if a key lacks its write quorum`() throws {
        let cluster = try makeCluster(w: 3)
        cluster.crash(cluster.replicas(of: queue)[2], losesPower: false)
        cluster.wait(ms: 100)
        expectRefusal("NOQUORUM", of: ["LPOP q;SET qn v"], cluster)
        #expect(ask("LLEN q", cluster) == .integer(100))
    }

    @Test(arguments: modes, ["LPOP q", "LPOP q;"])
    func `pops that keep timing out lose at most one element`(mode: ConsistencyMode, pop: String)
        throws
    {
        let cluster = try makeCluster(mode)
        let slow = Array(cluster.replicas(of: queue).suffix(2))
        guard mode != .available else { return loseOne(to: pop, slow: slow, cluster) }
        for node in slow { cluster[node].isDiskHeld = true }
        let request = cluster.submit(
            ["LPOP", "q"].map { Array($0.utf8) }, at: cluster.replicas(of: queue)[0])
        cluster.wait(ms: 5000)
        #expect(cluster.clients[request].reply == nil)
        for node in slow { cluster.releaseDisk(node) }
        cluster.wait(ms: 5000)
        #expect(cluster.clients[request].reply == .bulk("job0"))
        #expect(ask("LPOP q", cluster) == .bulk("job1"))
    }

    @Test func `on a single node they lose one`() throws {
        loseOne(to: "LPOP q", slow: [1], try makeCluster(nodes: 1))
    }

    /// The slow disks store each write just after its timeout.
    private func loseOne(to pop: String, slow: [Int], _ cluster: Cluster) {
        for _ in 0..<6 {
            for node in slow { cluster[node].isDiskHeld = true }
            #expect(ask(pop, cluster)?.isError == true)
            cluster.wait(ms: 50)
            for node in slow {
                cluster[node].isDiskHeld = false
                cluster.writeBatches(node)
                cluster.sync(node)
            }
            cluster.wait(ms: 300)
        }
        #expect(ask("LPOP q", cluster) == .bulk("job1"))
        #expect(cluster.violations == [])
    }

    @Test func `a full node does not forward a read past its connection's write`() throws {
        var replica = try Replica()
        replica.openLinks()
        replica.request("k", .set([1]), w: 2, timeoutMs: 500)
        replica.load()
        // This write is answered first, and hides the other one.
        replica.request("k", .set([2]), client: 2, timeoutMs: 500)
        replica.commit()
        replica.apply(.spaceChanged(isLow: true, isExhausted: true))
        replica.request("k", timeoutMs: 1000)
        #expect(replica.plane.counters.forwards == 0)
        replica.wait(ms: 600)
        #expect(replica.plane.counters.forwards == 1)
    }
}
