import MartletControlPlane
import MartletEssentials
import MartletInjection
import MartletMembership
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Long sequences of faults on one linearizable key. A test that also runs with an injected bug
/// must then see the damage.
@Suite struct LogFailoverTests {
    private let key = ObjectKey(Array("k".utf8))

    private func makeCluster(nodes: Int, seed: UInt64 = 1) throws -> Cluster {
        var options = ClusterOptions(seed: seed, hasDetectors: true, comparesTrees: true)
        (options.nodes, options.mode, options.confirmsEpoch) = (nodes, .ordered, true)
        (options.purgeRestMs, options.control.settleNs) = (300, 0)
        options.acknowledgesDurable = false
        options.profile = FaultProfile(
            messageMs: 3, passMs: 1, loadMs: 0, syncMs: 20, keepsOrder: true)
        let cluster = try Cluster(options)
        cluster.wait(ms: 3000)
        // An empty cluster would change its placement at once.
        for node in 1...nodes { cluster.submit("SET filler\(node) 1", at: node) }
        cluster.governance.propose(
            .setKeyspace(prefix: key.bytes, Quorums(), mode: .mode(.linearizable)), at: 1)
        try #require(cluster.wait(msMax: 60_000) { cluster.hasLinearizableKeys })
        return cluster
    }

    /// Repeats a command until it succeeds, and returns in the millisecond of the reply.
    @discardableResult
    private func call(_ command: String, at node: Int, _ cluster: Cluster) throws -> Reply {
        var number = cluster.submit(command, at: node)
        for _ in 0..<50 {
            cluster.wait(msMax: 30_000, stepMs: 1) { cluster.clients[number].reply != nil }
            guard cluster.clients[number].reply?.isError == true else { break }
            cluster.wait(ms: 200)
            number = cluster.submit(command, at: node)
        }
        let reply = try #require(cluster.clients[number].reply)
        try #require(!reply.isError)
        return reply
    }

    private func acquire(at node: Int, _ cluster: Cluster) throws -> Int64 {
        try call("SET k owner NX PX 1000", at: node, cluster)
        guard case .integer(let token) = try call("FENCE k", at: node, cluster) else { return 0 }
        return token
    }

    @Test(arguments: [InjectedBug?.none, .restartsCounters])
    func `a fencing token rises although neither key nor clocks show the last`(bug: InjectedBug?)
        throws
    {
        try injecting(bug) {
            let cluster = try makeCluster(nodes: 4)
            let replicas = cluster.replicas(of: key)
            let first = try acquire(at: replicas[0], cluster)
            cluster.wait(ms: 1500)
            try call("GET k", at: replicas[0], cluster)
            let isPurged = cluster.wait(msMax: 20_000) {
                cluster.members.allSatisfy { $0.disk.records[key] == nil }
            }
            try #require(isPurged)
            cluster.crash(replicas[0], losesPower: false)
            for node in cluster.members { node.hiddenSkewMs = -40_000 }
            let second = try acquire(at: replicas[1], cluster)
            #expect((second > first) == (bug == .none))
        }
    }

    /// Neither Merkle tree counts the key, so their roots are equal.
    @Test func `a leader that lacks a write does not trust a replica whose copy is corrupt`() throws
    {
        let cluster = try makeCluster(nodes: 3)
        let replicas = cluster.replicas(of: key)
        let (first, second, third) = (replicas[0], replicas[1], replicas[2])
        cluster.stop(second)
        try call("SET k 1", at: first, cluster)
        cluster.wait(ms: 2000)
        cluster.stop(first)
        cluster.stop(third)
        cluster[third].disk.tamper(key) { $0?[4] ^= 1 }
        cluster.start(third)
        cluster.start(second)
        for _ in 0..<10 {
            let number = cluster.submit("GET k", at: second)
            cluster.wait(ms: 1000)
            #expect(cluster.clients[number].reply != .null)
        }
        cluster.start(first)
        #expect(try call("GET k", at: second, cluster) == .bulk("1"))
    }

    /// The write is committed by the leader and the leaver alone, and applied by neither.
    @Test(arguments: [InjectedBug?.none, .movesWithoutLog])
    func `a move waits until the new replicas have an unapplied write`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let cluster = try makeCluster(nodes: 4)
            let replicas = cluster.replicas(of: key)
            let (leader, absent) = (replicas[0], replicas[1])
            try call("SET k 1", at: leader, cluster)
            cluster.wait(ms: 1000)
            cluster.network.withoutLogMessages = [absent]
            try call("SET k 2", at: leader, cluster)
            cluster.network.withoutLogMessages = [1, 2, 3, 4]
            // No unsynced batch then survives the power loss.
            cluster.profile.syncMs = 0
            cluster.crash(leader, losesPower: true)
            cluster.start(leader)
            let id = cluster[replicas[2]].description.id
            let hasLeft = { cluster[absent].disk.facts.topology?.member(id: id) == nil }
            for _ in 0..<8 where !hasLeft() {
                cluster.governance.propose(.leave(id), at: absent)
                cluster.wait(msMax: 2000, until: hasLeft)
            }
            cluster.crash(leader, losesPower: false)
            cluster.network.withoutLogMessages = []
            let value = try call("GET k", at: absent, cluster)
            #expect((value == .bulk("2")) == (bug == .none))
        }
    }

    @Test(arguments: [InjectedBug?.none, .appliesUncommitted])
    func `an entry that a new leader has discarded never takes effect`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let cluster = try makeCluster(nodes: 3)
            let replicas = cluster.replicas(of: key)
            let (first, second) = (replicas[0], replicas[1])
            try call("SET k 1", at: first, cluster)
            cluster.wait(ms: 2000)
            cluster.network.withoutLogMessages = [first]
            cluster.submit("SET k 2", at: first)
            cluster.wait(ms: 100)
            cluster.crash(first, losesPower: false)
            cluster.network.withoutLogMessages = []
            #expect(try call("GET k", at: second, cluster) == .bulk("1"))
            cluster.start(first)
            cluster.wait(ms: 20_000)
            #expect(try call("GET k", at: first, cluster) == .bulk(bug == nil ? "1" : "2"))
        }
    }

    /// Only the first leader has the write. The second loses power right after a read, and the
    /// seed decides whether its disk or its follower's was faster.
    @Test(arguments: [InjectedBug?.none, .servesBeforeEmptyEntry])
    func `a write that a new leader's read has missed never appears`(bug: InjectedBug?) throws {
        try injecting(bug) {
            let appears = try (1...12).contains { (seed: UInt64) in
                let cluster = try makeCluster(nodes: 3, seed: seed)
                let replicas = cluster.replicas(of: key)
                let (first, second) = (replicas[0], replicas[1])
                try call("SET k 1", at: first, cluster)
                cluster.wait(ms: 2000)
                cluster.network.withoutLogMessages = [first]
                cluster.submit("SET k 2", at: first)
                cluster.wait(ms: 100)
                cluster.crash(first, losesPower: false)
                cluster.network.withoutLogMessages = []
                cluster.profile.syncMs = 200
                #expect(try call("GET k", at: second, cluster) == .bulk("1"))
                cluster.profile.syncMs = 0
                for node in replicas[1...] { cluster.crash(node, losesPower: true) }
                for node in [first, second] { cluster.start(node) }
                return try call("GET k", at: first, cluster) == .bulk("2")
            }
            #expect(appears == (bug != .none))
        }
    }

    /// The write is committed by the leader and one follower, whose disk is then restored. No
    /// replica has applied it, so anti-entropy finds them equal.
    @Test(arguments: [InjectedBug?.none, .countsRestoredReplica])
    func `a restored replica elects no leader that lacks a committed write`(bug: InjectedBug?)
        throws
    {
        try injecting(bug) {
            let cluster = try makeCluster(nodes: 5)
            let replicas = cluster.replicas(of: key)
            let (leader, absent, restored) = (replicas[0], replicas[1], replicas[2])
            try call("SET k 1", at: leader, cluster)
            cluster.wait(ms: 2000)
            let backup = cluster[restored].disk
            cluster.network.withoutLogMessages = [absent]
            try call("SET k 2", at: leader, cluster)
            cluster.network.withoutLogMessages = [leader, absent, restored]
            cluster.profile.syncMs = 0
            for node in [leader, restored] { cluster.crash(node, losesPower: true) }
            cluster.putBack(restored, to: backup)
            for node in [leader, restored] { cluster.start(node) }
            cluster.wait(ms: 15_000)
            cluster.crash(leader, losesPower: false)
            cluster.network.withoutLogMessages = []
            cluster.wait(ms: 5000)
            let read = cluster.submit("GET k", at: absent)
            cluster.wait(msMax: 30_000) { cluster.clients[read].reply != nil }
            #expect((cluster.clients[read].reply == .bulk("1")) == (bug != .none))
            guard bug == .none else { return }
            cluster.start(leader)
            #expect(try call("GET k", at: absent, cluster) == .bulk("2"))
        }
    }

    /// No member confirms a single node's topology, and no command may come to start an election.
    @Test func `a single node empties its log after a restart, so that purges go on`() throws {
        let cluster = try makeCluster(nodes: 1)
        try call("SET k 1", at: 1, cluster)
        try call("DEL k", at: 1, cluster)
        cluster.crash(1, losesPower: false)
        cluster.start(1)
        let isPurged = cluster.wait(msMax: 20_000) { cluster[1].disk.records[key] == nil }
        #expect(isPurged)
    }
}
