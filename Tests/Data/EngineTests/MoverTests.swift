import MartletControlPlane
import MartletEssentials
import MartletMembership
import MartletPeerProtocol
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Which keys are copied, how, and which are deleted afterwards.
@Suite struct MoverTests {
    private let keys = (0..<150).flatMap { ["few:\($0)", "usual:\($0)"] }
    private let cluster: Cluster

    init() throws {
        var options = Cluster.Options()

        (options.nodes, options.shards, options.comparesTrees) = (4, 2, true)
        cluster = try Cluster(options)
        cluster.profile.messageMs = 2
        for key in keys { cluster.submit("SET \(key) v", at: 1) }
        cluster.wait(ms: 1000)
    }

    private func carryOut(_ change: TopologyChange) throws {
        cluster.governance.propose(change, at: 1)
        cluster.wait(ms: 500)
        var isMoving: Bool {
            cluster.members.contains { $0.process?.control.topology?.isMoving ?? false }
        }
        for _ in 0..<1200 where isMoving { cluster.wait(ms: 100) }
        try #require(!isMoving && !cluster.isBroken)
    }

    private func setFew(n: Int) throws {
        try carryOut(.setKeyspace(prefix: Array("few:".utf8), Quorums(), n: .number(n)))
    }

    /// On how many disks the keys with this prefix are.
    private func copies(_ prefix: String) -> Set<Int> {
        Set(
            keys.filter { $0.hasPrefix(prefix) }.map { key in
                cluster.members.count { $0.disk.records[ObjectKey(Array(key.utf8))] != nil }
            })
    }

    private func total(_ counter: KeyPath<ShardCounters, UInt64>) -> Int {
        let shards = cluster.nodes.flatMap { $0.process?.shards ?? [] }
        return shards.reduce(0) { $0 + Int($1.plane.counters[keyPath: counter]) }
    }

    @Test func `each key of a new replica comes once, and in bulk`() throws {
        let test = self
        test.cluster.wait(ms: 3000)
        try test.carryOut(.replicate(n: 4))
        #expect(test.copies("") == [4])
        #expect(test.total(\.keysStreamed) == keys.count)
        #expect(test.total(\.keysRepaired) == 0)
        #expect(test.total(\.filesStreamed) > 0)
    }

    @Test func `a node gets nothing to serve while its clock is wrong`() throws {
        cluster[4].skewMs = 7_200_000
        cluster.wait(ms: 3000)
        cluster.governance.propose(.replicate(n: 4), at: 1)
        cluster.wait(ms: 10_000)
        let transfers = try #require(cluster[1].process?.control.topology?.transfers)
        let own = transfers.filter { $0.newcomer == cluster[4].number }
        #expect(!own.isEmpty && own.allSatisfy { $0.stage == .seeding })
        cluster[4].skewMs = 0
        try carryOut(.replicate(n: 4))
        #expect(copies("") == [4])
    }

    @Test func `a greater n copies the keys of that keyspace only`() throws {
        try setFew(n: 4)
        #expect(copies("few:") == [4] && copies("usual:") == [3])
        #expect(total(\.keysCleanedUp) == 0)
    }

    @Test func `a lesser n leaves nothing behind that could come back`() throws {
        try setFew(n: 1)
        #expect(copies("few:") == [1] && copies("usual:") == [3])
        cluster.submit("SET few:0 later", at: 2)
        cluster.wait(ms: 100)
        #expect(copies("few:") == [1])
        try setFew(n: 3)
        #expect(copies("") == [3])
        let read = cluster.submit("GET few:0", at: 3)
        cluster.wait(ms: 100)
        #expect(cluster.clients[read].reply == .bulk(Array("later".utf8)))
    }
}
