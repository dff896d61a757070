import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletMembership

/// Keyspaces with an n of their own. `Walk` holds each step against the rules, key by key.
@Suite struct KeyspaceReplicasTests {
    private let prefixes: [[UInt8]] = [[1], [1, 1], [2]]

    private func set(_ prefix: [UInt8], n: Int?) -> TopologyChange {
        .setKeyspace(prefix: prefix, Quorums(), n: n.map { .number($0) } ?? .default)
    }

    /// How many replicas keys with this prefix have, in any partition.
    private func counts(_ prefix: [UInt8], _ topology: Topology) -> Set<Int> {
        Set(
            topology.partitioning.all.map {
                topology.holding(of: $0).replicas(of: prefix + [9]).holders.count
            })
    }

    private func carryOut(_ changes: TopologyChange..., in walk: inout Walk) throws {
        for change in changes { try walk.stage(change) }
        if walk.topology.plan != nil { try walk.steer(.commit) }
        try walk.settle()
        #expect(!walk.topology.isMoving)
    }

    @Test(arguments: [1, 2, 4, 5])
    func `its keys come to that n and back, and others keep theirs`(n: Int) throws {
        var walk = Walk(try cluster(5))
        try carryOut(set([1], n: n), in: &walk)
        #expect(counts([1], walk.topology) == [n] && counts([], walk.topology) == [3])
        try carryOut(.unsetKeyspace(prefix: [1]), in: &walk)
        #expect(counts([1], walk.topology) == [3] && counts([], walk.topology) == [3])
        #expect(!walk.topology.isTiered)
    }

    @Test func `the longest prefix decides`() throws {
        var walk = Walk(try cluster(5))
        try carryOut(set([1], n: 1), set([1, 1], n: 5), set([1, 2], n: nil), in: &walk)
        #expect(
            [[1], [1, 1], [1, 2], []].map { counts($0, walk.topology) } == [[1], [5], [3], [3]])
    }

    @Test(arguments: [1, 5], 0..<14)
    func `an abort at any step brings the former n back`(n: Int, steps: Int) throws {
        var walk = Walk(try cluster(5))
        try walk.stage(set([1], n: n))
        try walk.steer(.commit)
        try walk.take(steps: steps)
        guard walk.topology.plan != nil else { return }
        try walk.steer(.abort)
        try walk.settle()
        #expect(!walk.topology.isMoving && counts([1], walk.topology) == [3])
    }

    @Test func `who joins gets its share of the keys with one replica, too`() throws {
        var walk = Walk(try cluster(4, partitions: 256))
        try carryOut(set([1], n: 1), in: &walk)
        try carryOut(.join(description(5)), in: &walk)
        let topology = walk.topology
        for table in [topology.placement, topology.placement.narrowed(to: 1)] {
            let figures = PlacementFigures(
                table: table, members: topology.capacities, previous: nil)
            #expect(figures.vnodeDeviationMax < 1)
        }
    }

    @Test func `nobody stops reading a replica before the next has all`() throws {
        var walk = Walk(try cluster(5))
        try walk.stage(set([1], n: 2))
        try walk.steer(.commit)
        try walk.settle(hasVerified: false)
        let topology = walk.topology
        #expect(topology.isMoving)
        for partition in topology.partitioning.all {
            #expect(topology.holding(of: partition).replicas(of: [1]).primaries.count == 3)
        }
    }

    @Test(arguments: 0..<12 as Range<UInt64>)
    func `any orders at any steps end with each n as it was set`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var walk = Walk(try cluster(5))
        for turn in 0..<8 {
            let prefix = try #require(prefixes.randomElement(using: &random))
            let changes = [
                set(prefix, n: Int.random(in: 1...4, using: &random)), set(prefix, n: nil),
                .replicate(n: Int.random(in: 2...4, using: &random)),
                .join(description(10 + turn)), .leave(description(1 + turn % 2).id),
                .steer(.abort, plan: walk.topology.plan?.number ?? 0),
            ]
            let change = try #require(changes.randomElement(using: &random))
            if let next = try? walk.topology.applying(change, clusterIsEmpty: false) {
                try walk.take(next)
            }
            try walk.take(steps: Int.random(in: 0...9, using: &random))
        }
        try walk.settle()
        let end = walk.topology
        #expect(!end.isMoving)
        for prefix in prefixes + [[]] {
            #expect(counts(prefix, end) == [min(end.n(of: prefix), end.members.count)])
        }
    }
}
