import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletMembership

/// Another number of partitions, or of replicas.
@Suite struct TopologyReshapingTests {
    private func rows(_ topology: Topology) -> Set<Int> {
        Set(topology.partitioning.all.map { topology.placement.replicas(of: $0).count })
    }

    @Test func `a split moves nothing, and refuses nobody who reads or writes`() throws {
        let before = try cluster(4)
        var walk = Walk(before)
        try walk.stage(.split(partitions: 256))
        let after = walk.topology
        #expect(!after.isMoving && after.splitEpoch == after.epoch)
        #expect(after.fences.allSatisfy { $0 <= before.epoch })
        for partition in after.partitioning.all {
            let whole = PartitionID(rawValue: partition.rawValue / 4)
            #expect(after.holders(of: partition).sorted() == before.holders(of: whole).sorted())
        }
        #expect(try after.applying(.split(partitions: 256), clusterIsEmpty: false) == after)
    }

    @Test(arguments: 0..<8)
    func `partitions are split at any stage of a plan, which ends fair`(steps: Int) throws {
        var walk = Walk(try cluster(4))
        try walk.stage(.join(description(5)))
        try walk.steer(.commit)
        try walk.take(steps: steps)
        let underWay = walk.topology.transfers.count
        try walk.stage(.split(partitions: 128))
        // What members have told by the former numbers must not count.
        #expect(walk.topology.transfers.count { $0.since == walk.topology.epoch } == 2 * underWay)
        if walk.topology.plan != nil { try walk.steer(.commit) }
        try walk.settle()
        let end = walk.topology
        let figures = PlacementFigures(table: end.placement, members: end.capacities, previous: nil)
        #expect(!end.isMoving && figures.vnodeDeviationMax < 1)
    }

    @Test(arguments: [1, 2, 4, 5])
    func `all partitions come to another n`(n: Int) throws {
        var walk = Walk(try cluster(5))
        try walk.stage(.replicate(n: n))
        try walk.steer(.commit)
        try walk.settle()
        #expect(walk.topology.n == n && rows(walk.topology) == [n])
    }

    @Test(arguments: [2, 5])
    func `an abort brings the former n back`(n: Int) throws {
        var walk = Walk(try cluster(5))
        try walk.stage(.replicate(n: n))
        try walk.stage(.split(partitions: 128))
        try walk.steer(.commit)
        try walk.take(steps: 2)
        try walk.steer(.abort)
        try walk.settle()
        #expect(walk.topology.n == 3 && rows(walk.topology) == [3])
        #expect(walk.topology.partitioning.count == 128)
    }

    @Test(arguments: [
        (TopologyChange.split(partitions: 64), "can only grow"),
        (.split(partitions: 192), "power of two from 128 to 16384"),
        (.split(partitions: 32_768), "power of two"),
        (.replicate(n: 0), "n must be 1 to 9"),
        (.replicate(n: 4), "add nodes first"),
        (.replicate(n: 2), "change the keyspaces first"),
    ])
    func `what cannot be is refused, with what to do`(change: TopologyChange, words: String) throws
    {
        let topology = try cluster(3, partitions: 128)
            .applying(.setKeyspace(prefix: [1], quorums(w: .number(3))), clusterIsEmpty: false)
        let refusal = try #require(topology.refusal(ofShape: change))
        #expect(refusal.description.contains(words))
        #expect(throws: refusal) { try topology.applying(change, clusterIsEmpty: false) }
        var bytes: [UInt8] = []
        change.encode(into: &bytes)
        var reader = ByteReader(bytes)
        #expect(try TopologyChange(from: &reader) == change)
    }
}
