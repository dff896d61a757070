import MartletControlPlane
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// A log has one lasting leader that all nodes can use, while a link is down or a disk is full.
@Suite struct LogLeadershipTests {
    private let key = ObjectKey(Array("k".utf8))

    private func makeCluster(nodes: Int, regions: RegionLayout? = nil, seed: UInt64 = 1)
        throws -> SessionCluster
    {
        let test = try SessionCluster(nodes: nodes) {
            ($0.regions, $0.comparesTrees, $0.control.settleNs) = (regions, true, 0)
            $0.seed = seed
        }
        test.setKeyspace("k", mode: .linearizable)
        try #require(test.cluster.wait(msMax: 60_000) { test.cluster.hasLinearizableKeys })
        #expect(try test.ask("SET k 0") == .ok)
        return test
    }

    /// A client at each node repeats the commands in turn. Returns the errors, and the elections.
    private func run(_ commands: [String], _ test: SessionCluster, ms: Int, pauseMs: Int = 10)
        throws -> (errors: [Reply], elections: UInt64)
    {
        func elections() throws -> UInt64 {
            try test.cluster.nodes.reduce(0) {
                try $0 + test.plane($1.index).context.counters.logElections
            }
        }
        let before = try elections()
        let clients = try test.cluster.nodes.map { try test.send(commands[0], at: $0.index) }
        var (errors, count) = ([Reply](), 0)
        for _ in 0..<ms / pauseMs {
            test.cluster.wait(ms: UInt64(pauseMs))
            for client in clients where client.openCount == 0 {
                errors += client.answered.map(\.reply).filter(\.isError)
                count += 1
                try test.send(commands[count % commands.count], on: client)
            }
        }
        for client in clients { errors += try test.replies(client).filter(\.isError) }
        return (errors, try elections() - before)
    }

    private func leaders(_ test: SessionCluster) throws -> [Int] {
        try test.cluster.nodes.map(\.index).filter { node in
            let plane = try test.plane(node)
            let logs = plane.coordination.logs.all
            return !logs.isEmpty
                && logs[plane.context.routing.partition(of: key).index].leader != nil
        }
    }

    private func expectStableLeader(_ test: SessionCluster, cutting links: [(Int, Int)]) throws {
        let commands = ["INCR k", "GET k", "INCR k", "[INCR k, INCR k{k}]", "GET k"]
        for (one, other) in links { test.cluster.mail.cut(one, other) }
        test.cluster.wait(ms: 100)
        #expect(try run(["INCR k"], test, ms: 2000).errors == [])
        for (commands, pauseMs) in [(commands, 10), (["GET k"], 10), (["INCR k"], 700)] {
            let result = try run(commands, test, ms: 5000, pauseMs: pauseMs)
            #expect(result.errors == [])
            #expect(result.elections <= 1)
        }
        for (one, other) in links { test.cluster.mail.heal(one, other) }
        test.cluster.wait(ms: 5000)
        #expect(try run(["INCR k"], test, ms: 1000).errors == [])
        #expect(try leaders(test) == [test.replicas("k")[0]])
    }

    /// With the later seeds, a command gets the key's lock just before its first timeout ends.
    @Test(arguments: [1, 2], [1, 3, 11] as [UInt64])
    func `the link between two of three regions is down`(other: Int, seed: UInt64) throws {
        let layout = RegionLayout(sizes: [3, 4, 3], delayMs: 20)
        let test = try makeCluster(nodes: layout.nodeCount, regions: layout, seed: seed)
        let links = test.cluster.members(in: 0).flatMap { one in
            test.cluster.members(in: other).map { (one.index, $0.index) }
        }
        try expectStableLeader(test, cutting: links)
    }

    /// Each holds the lock for several round trips between regions, most of them prepared.
    @Test(arguments: [1, 2, 3] as [UInt64])
    func `commands outwait a line of transactions`(seed: UInt64) throws {
        let layout = RegionLayout(sizes: [3, 4, 3], delayMs: 40)
        let test = try makeCluster(nodes: layout.nodeCount, regions: layout, seed: seed)
        let result = try run(["[INCR k, INCR k{k}]", "GET k", "INCR k"], test, ms: 5000)
        #expect(result.errors == [])
    }

    /// Place 3 stands for a node that is no replica.
    @Test(arguments: [1, 2, 3])
    func `the link between the leader and one node is down`(place: Int) throws {
        let test = try makeCluster(nodes: 4)
        let replicas = test.replicas("k")
        let nodes = replicas + (1...4).filter { !replicas.contains($0) }
        try expectStableLeader(test, cutting: [(nodes[0], nodes[place])])
    }

    private func setFull(_ full: [Int], _ test: SessionCluster, isAnnounced: Bool = true) {
        for node in test.cluster.nodes.map(\.index) {
            test.cluster.post(.spaceChanged(isLow: full.contains(node)), to: node, shard: 0)
            let peers = full.filter { $0 != node && isAnnounced }.map { test.cluster[$0].number }
            test.cluster.post(.fullPeersChanged(FullPeers(low: peers)), to: node, shard: 0)
        }
        test.cluster.wait(ms: 20)
    }

    @Test(arguments: [true, false])
    func `a leader below its disk floor hands over`(isAnnounced: Bool) throws {
        let test = try makeCluster(nodes: 4)
        let replicas = test.replicas("k")
        setFull([replicas[0]], test, isAnnounced: isAnnounced)
        for node in 1...4 { #expect(try test.ask("SET k 1", at: node) == .ok) }
        let result = try run(["INCR k", "GET k", "[INCR k, INCR k]"], test, ms: 4000)
        #expect(result.errors == [])
        #expect(result.elections == 0)
        #expect(try leaders(test) == [replicas[1]])
        setFull([], test)
        test.cluster.wait(ms: 3000)
        #expect(try run(["INCR k"], test, ms: 1000).errors == [])
        #expect(try leaders(test) == [replicas[0]])
    }

    @Test func `the leader stays if all replicas are full`() throws {
        let test = try makeCluster(nodes: 4)
        setFull(test.replicas("k"), test)
        let result = try run(["GET k", "DEL k", "SET k v"], test, ms: 4000)
        #expect(result.errors.allSatisfy { $0.errorLine?.code == "DISKFULL" })
        #expect(!result.errors.isEmpty && result.elections == 0)
        #expect(try test.ask("EXISTS k") == .integer(0))
    }
}
