import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletMembership

@Suite struct ChangeStreamTests {
    private static let prefix = Array("user:".utf8)

    private func id(_ number: UInt64) -> UniqueID { UniqueID(high: 1, low: number) }

    private func policy(_ scope: ChangeStream.Scope, _ seconds: Int = 60) -> TopologyChange {
        .setChangePolicy(.init(scope, retentionSeconds: seconds))
    }

    /// Five members, with a policy for `user:`.
    private func cluster(n: Int = 3) throws -> Topology {
        let members = (1...5).map {
            MemberDescription(
                id: id($0),
                addresses: .init(peer: "h:1\($0)", client: "h:2\($0)", admin: "h:3\($0)"),
                zone: "", weight: 100)
        }
        let founded = Topology.founded(
            by: members[0], clusterID: id(0), n: n, partitions: 64)
        return try make(
            [.setKeyspace(prefix: Self.prefix, Quorums()), policy(.keyspace(Self.prefix))],
            on: founded.joined(by: Array(members.dropFirst())))
    }

    /// The cluster is empty, so members are removed at once.
    private func make(_ changes: [TopologyChange], on topology: Topology) throws -> Topology {
        try changes.reduce(topology) { try $0.applying($1, clusterIsEmpty: true) }
    }

    @Test func `policies are encoded in changes, topologies and steps`() throws {
        let before = try cluster()
        let changes = [policy(.everything), policy(.database(Database.allCases[3]), 5)]
        let after = try make(changes, on: before)
        var bytes: [UInt8] = []
        for change in changes { change.encode(into: &bytes) }
        after.encode(into: &bytes)
        var reader = ByteReader(bytes)
        for change in changes { #expect(try TopologyChange(from: &reader) == change) }
        #expect(try Topology(from: &reader) == after)
        #expect(before.taking(TopologyStep(from: before, to: after)) == after)
    }

    @Test func `a policy needs its keyspace and a valid retention`() throws {

        for change in [policy(.keyspace([1])), policy(.everything, 366 * 86_400)] {
            #expect(throws: TopologyRefusal.self) { try make([change], on: cluster()) }
        }
    }

    @Test func `only a flush or other keys start a generation`() throws {
        let before = try cluster()
        let nested = Self.prefix + [1]
        let harmless: [TopologyChange] = [
            policy(.keyspace(Self.prefix), 7), .setKeyspace(prefix: nested, Quorums()),
            policy(.keyspace(nested)), .leave(id(5)),
        ]
        let after = try #require(try make(harmless, on: before).changeStream)
        #expect(after.generation == before.changeStream?.generation)
        #expect(after.includes(nested, in: .zero) && !after.includes(nested, in: .system))
        let others: [TopologyChange] = [
            .flush(stamp: 9), policy(.database(.zero)), policy(.keyspace(Self.prefix), 0),
            .unsetKeyspace(prefix: Self.prefix),
        ]
        for change in others {
            #expect(try make([change], on: before).changeStream?.generation == before.epoch + 1)
        }
    }

    @Test func `a cursor survives one removal, and another once it has caught up`() throws {
        let before = try cluster()
        let first = try make([.leave(id(5))], on: before)
        #expect(try #require(first.changeStream).floorEpoch <= before.epoch)
        #expect(try make([.leave(id(4))], on: first).changeStream?.floorEpoch == first.epoch)
    }

    @Test func `no cursor survives the removal of a sole replica, or of two members`() throws {
        for topology in [
            try make([.leave(id(5))], on: cluster(n: 1)),
            try make([.forget([id(4), id(5)])], on: cluster()),
        ] {
            #expect(topology.changeStream?.floorEpoch == topology.epoch)
        }
    }
}
