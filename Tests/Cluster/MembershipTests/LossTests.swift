import MartletEssentials
import MartletMembership
import MartletPlacement
import Testing

/// What an operator is told before a change, and while members are down.
@Suite struct LossTests {
    private let cache = Array("cache:".utf8)

    private func id(_ index: Int) -> UniqueID { description(index).id }

    private func losses(
        _ changes: TopologyChange..., in topology: Topology, down: [Int] = [],
        defaults: Quorums = Quorums()
    ) throws -> [String] {
        let next = try changes.reduce(topology) { try $0.applying($1, clusterIsEmpty: false) }
        let forgotten = changes.flatMap(\.forgotten).compactMap { topology.member(id: $0)?.number }
        return topology.losses(
            by: next, forgetting: forgotten, down: Set(down.map(node) + forgotten),
            quorums: defaults, keys: 1000
        ).map { "\($0.kind): \($0.message)" }
    }

    /// With the plan that the changes make carried out.
    private func settled(_ topology: Topology, after changes: TopologyChange...) throws -> Topology
    {
        var topology = try changes.reduce(topology) { try $0.applying($1, clusterIsEmpty: false) }
        let done = MoveProgress(settledEpoch: .max, verified: Array(topology.partitioning.all))
        while let next = topology.movingOn({ _ in done }) { topology = next }
        return topology
    }

    private func zoned(_ zones: String...) throws -> Topology {
        try zones.enumerated().reduce(cluster(zones.count)) { topology, zone in
            try topology.applying(
                .rezone(id(zone.offset + 1), zone: zone.element), clusterIsEmpty: true)
        }
    }

    @Test func `forgetting the only replica says how many keys are lost`() throws {
        let expected =
            "data: 25.0 % of all keys (about 250, in 16 of 64 partitions) have no other copy: "
            + "those keys are lost"
        #expect(try losses(.forget([id(4)]), in: cluster(4, n: 1)) == [expected])
        #expect(try losses(.replace(id(4), by: id(1)), in: cluster(4, n: 1)) == [expected])
    }

    @Test func `a keyspace with one replica is named`() throws {
        let topology = try settled(
            cluster(4), after: .setKeyspace(prefix: cache, Quorums(), n: .number(1)))
        let found = try losses(.forget([id(4)]), in: topology)
        #expect(found.count == 1)
        #expect(found[0].contains("% of the keys of 'cache:' (in "))
    }

    @Test func `writes are at risk where the forgotten members were a write quorum`() throws {
        let one = try losses(.forget([id(4)]), in: cluster(4), defaults: quorums(w: .one))
        #expect(one.count == 1)
        #expect(one[0].hasPrefix("data: in 48 of 64 partitions, writes to all keys"))
        let two = try losses(.forget([id(4), id(5)]), in: cluster(5))
        #expect(two.count == 2)
        #expect(two[0].contains("acknowledged at w = 2"))
        #expect(two[1].contains("at most one reachable copy"))
    }

    @Test func `members that were lost before count as gone`() throws {
        let topology = try cluster(4, n: 2).applying(.forget([id(3)]), clusterIsEmpty: false)
        #expect(try losses(.forget([id(4)]), in: topology).first?.hasSuffix("are lost") == true)
    }

    @Test func `every way to fewer copies is a loss of redundancy`() throws {
        let three = try cluster(3)
        let one = "redundancy: all keys go from 3 copies to 1: the loss of one node then loses data"
        #expect(try losses(.leave(id(2)), .leave(id(3)), in: three) == [one])
        #expect(try losses(.replicate(n: 1), in: three) == [one])
        #expect(
            try losses(.forget([id(3)]), in: three) == [
                "redundancy: all keys go from 3 copies to 2"
            ])
        let lowered = ["redundancy: the keys of 'cache:' go from 3 copies to 2"]
        #expect(
            try losses(.setKeyspace(prefix: cache, Quorums(), n: .number(2)), in: three) == lowered)

        let raised = try settled(
            cluster(3, n: 2), after: .setKeyspace(prefix: cache, Quorums(), n: .number(3)))
        #expect(try losses(.unsetKeyspace(prefix: cache), in: raised) == lowered)
        #expect(
            try losses(.setKeyspace(prefix: cache + [0x61], quorums(r: .one)), in: raised)
                == ["redundancy: the keys of 'cache:a' go from 3 copies to 2"])
    }

    @Test func `a change is not blamed for what the plan has given up already`() throws {
        let leaving = try cluster(3).applying(.leave(id(3)), clusterIsEmpty: false)
        #expect(try losses(.weigh(id(1), weight: 200), in: leaving) == [])
        #expect(
            try losses(.leave(id(2)), in: leaving).first?.contains("from 2 copies to 1") == true)
    }

    @Test func `replicas that end up in fewer zones are a loss of redundancy`() throws {
        let expected = [
            "redundancy: in 64 of 64 partitions, the 3 copies of all keys end up in only 2 zones"
        ]
        #expect(try losses(.rezone(id(3), zone: "a"), in: zoned("a", "b", "c")) == expected)
        #expect(try losses(.leave(id(3)), in: zoned("a", "b", "c", "a")) == expected)
    }

    @Test func `changes that keep all copies lose nothing`() throws {
        let six = try zoned("a", "b", "c", "a", "b", "c")
        #expect(try losses(.forget([id(4)]), in: cluster(4)) == [])
        #expect(try losses(.leave(id(4)), .leave(id(5)), in: cluster(5)) == [])
        #expect(try losses(.leave(id(4)), .leave(id(5)), .leave(id(6)), in: six) == [])
        #expect(try losses(.split(partitions: 128), in: six) == [])
        #expect(try losses(.replicate(n: 5), in: six) == [])
    }

    @Test func `a shortage is counted for each replication factor`() throws {
        let topology = try settled(
            cluster(4), after: .setKeyspace(prefix: cache, Quorums(), n: .number(2)))
        let found = topology.shortages(down: [node(4)], quorums: Quorums())
        #expect(
            found.map(\.keys) == ["the keys with the default settings", "the keys of 'cache:'"])
        #expect((found[0].withoutQuorum, found[0].withOneCopy) == (0, 0))
        #expect(found[1].withoutQuorum > 0)
        #expect(found[1].withOneCopy == found[1].withoutQuorum)
    }

    @Test func `a fallback node makes up for a write quorum, but not for pw`() throws {
        func lacking(_ quorums: Quorums, members: Int) throws -> Int {
            try cluster(members).shortages(down: [node(3)], quorums: quorums)[0].withoutQuorum
        }
        #expect(try lacking(quorums(w: .all), members: 3) == 64)
        #expect(try lacking(quorums(w: .all), members: 4) == 0)
        #expect(try lacking(quorums(pw: .all), members: 4) == 48)
    }
}
