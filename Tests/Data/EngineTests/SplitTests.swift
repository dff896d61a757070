import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRESP
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Partitions are split while clients are at work, hints wait and members are away.
@Suite struct SplitTests {
    private let keys = (0..<200).map { "k\($0)" }

    private func makeCluster(comparesTrees: Bool = false) throws -> Cluster {
        var options = Cluster.Options()
        (options.nodes, options.shards) = (3, 3)
        options.comparesTrees = comparesTrees
        let cluster = try Cluster(options)
        cluster.profile.messageMs = 3
        return cluster
    }

    private func split(_ cluster: Cluster) {
        cluster.governance.propose(.split(partitions: 256), at: 1)
    }

    private func partitions(at node: Int, _ cluster: Cluster) -> Set<Int> {
        Set(cluster[node].process?.shards.map(\.topology.partitioning.count) ?? [])
    }

    private func wait(_ cluster: Cluster, until isDone: () -> Bool) -> Bool {
        for _ in 0..<600 where !isDone() { cluster.wait(ms: 50) }
        return isDone()
    }

    private func isHeld(by node: Int, _ cluster: Cluster) -> Bool {
        keys.allSatisfy { cluster[node].disk.records[ObjectKey(Array($0.utf8))] != nil }
    }

    @Test func `no request fails, or is refused`() throws {
        let cluster = try makeCluster()
        var numbers: [UInt64] = []
        for turn in 0..<600 {
            if turn == 50 { split(cluster) }
            let key = keys[turn % keys.count]
            numbers.append(cluster.submit("SET \(key) v\(turn)", at: turn % 3 + 1))
            numbers.append(cluster.submit("GET \(key)", at: (turn + 1) % 3 + 1))
            cluster.wait(ms: 1)
        }
        cluster.wait(ms: 100)
        #expect((1...3).allSatisfy { partitions(at: $0, cluster) == [256] })
        #expect(numbers.allSatisfy { cluster.clients[$0].reply?.isError == false })
    }

    /// The holder may end between storing the topology and renaming its accounts.
    @Test(arguments: [false, true])
    func `hints of both halves are delivered`(endsBefore: Bool) throws {
        let cluster = try makeCluster()
        cluster.crash(3, losesPower: false)
        cluster.wait(ms: 3000)
        for key in keys { cluster.submit("SET \(key) v", at: 2) }
        cluster.wait(ms: 1500)
        var before = cluster[2].disk
        try #require(before.hasHints)
        split(cluster)
        try #require(wait(cluster) { partitions(at: 2, cluster) == [256] })
        cluster.crash(2, losesPower: false)
        before.facts = cluster[2].disk.facts
        if endsBefore { cluster[2].disk = before }
        for node in [2, 3] { cluster.start(node) }
        #expect(wait(cluster) { cluster.nodes.allSatisfy { $0.disk.hints.isEmpty } })
        #expect(isHeld(by: 3, cluster))
    }

    @Test func `a member that has lost all before a split has gaps in all parts`() throws {
        let cluster = try makeCluster(comparesTrees: true)
        for key in keys { cluster.submit("SET \(key) v", at: 1) }
        cluster.wait(ms: 500)
        cluster.stop(3)
        cluster.wipe(3)
        split(cluster)
        try #require(wait(cluster) { partitions(at: 1, cluster) == [256] })
        // As long as one other replica is away no gap closes.
        cluster.crash(2, losesPower: false)
        cluster.start(3)
        try #require(wait(cluster) { partitions(at: 3, cluster) == [256] })
        cluster.wait(ms: 100)
        #expect(cluster[3].disk.gaps.count == 256)
        cluster.start(2)
        #expect(wait(cluster) { cluster[3].disk.gaps.isEmpty })
        #expect(isHeld(by: 3, cluster))
    }

    /// Partitions of the one that is away wait, with three replicas or four.
    @Test(arguments: [(3, 4), (4, 3)])
    func `one member may be away while n changes`(from: Int, to: Int) throws {
        var options = Cluster.Options()
        (options.nodes, options.n, options.comparesTrees) = (4, from, true)
        var words = Quorums()
        (words.r, words.w) = (.quorum, .quorum)
        options.consistency = options.consistency.replaced(by: words)
        let cluster = try Cluster(options)
        for key in keys { cluster.submit("SET \(key) v", at: 1) }
        cluster.wait(ms: 500)
        cluster.crash(4, losesPower: false)
        cluster.wait(ms: 3000)
        cluster.governance.propose(.replicate(n: to), at: 1)
        try #require(wait(cluster) { cluster[2].process?.shards[0].topology.goal != nil })
        cluster.wait(ms: 1000)
        let numbers = keys.flatMap { key in
            ["GET \(key)", "INCR c\(key)", "DEL \(key)"].map { cluster.submit($0, at: 2) }
        }
        cluster.wait(ms: 1000)
        #expect(numbers.allSatisfy { cluster.clients[$0].reply?.isError == false })
    }
}
