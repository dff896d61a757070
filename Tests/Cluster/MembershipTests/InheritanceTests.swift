import MartletEssentials
import MartletMembership
import MartletPlacement
import Testing

/// The keyspace `a:b:` lies in `a:`.
@Suite struct InheritanceTests {
    private let outer = Array("a:".utf8)
    private let inner = Array("a:b:".utf8)

    /// Also checks that the result is stored as it is.
    private func applying(_ changes: TopologyChange..., to start: Topology) throws -> Topology {
        let topology = try changes.reduce(start) { try $0.applying($1, clusterIsEmpty: false) }
        var bytes: [UInt8] = []
        topology.encode(into: &bytes)
        var reader = ByteReader(bytes)
        #expect(try Topology(from: &reader).keyspaces == topology.keyspaces)
        return topology
    }

    private func founded(at level: FeatureLevel) throws -> Topology {
        let first = try cluster(1)
        return .founded(
            by: first.members[0].description, clusterID: first.clusterID, n: 3, partitions: 64,
            featureLevel: level)
    }

    @Test func `what is not set follows the enclosing keyspace, in whichever order they came`()
        throws
    {
        var topology = try applying(
            .setKeyspace(prefix: inner, quorums(r: .one)),
            .setKeyspace(
                prefix: outer, quorums(r: .all, w: .all), n: .number(2), mode: .mode(.available)),
            to: founded(at: .seventh))
        #expect(topology.keyspaces[inner]?.quorums == quorums(r: .one, w: .all))
        #expect(topology.keyspaces.mode(of: inner) == .available && topology.n(of: inner) == 2)
        topology = try applying(.setKeyspace(prefix: inner, quorums(r: .default)), to: topology)
        #expect(topology.keyspaces[inner]?.quorums.r == .all)
        topology = try applying(.unsetKeyspace(prefix: outer), to: topology)
        #expect(topology.keyspaces[inner]?.own == Keyspace(prefix: inner))
        #expect(topology.keyspaces.mode(of: inner) == nil && topology.n(of: inner) == 3)
    }

    @Test func `a keyspace from before level 7 keeps its behavior until it is set to DEFAULT`()
        throws
    {
        var topology = try applying(
            .setKeyspace(prefix: outer, Quorums(), mode: .mode(.available)),
            .setBound(.init(.keyspace(outer), sizeMax: 100, evicts: true)),
            .setKeyspace(prefix: inner, quorums(r: .one)), .finalize(.seventh),
            .setKeyspace(prefix: outer, quorums(w: .all)), to: founded(at: .sixth))
        #expect(topology.keyspaces[inner] == Keyspace(prefix: inner, quorums: quorums(r: .one)))
        #expect(topology.boundIndex(ofKeyspaceAt: 1) == nil)
        var shared = SizeBound.Update(.keyspace(inner), sizeMax: 0)
        shared.inherits = true
        topology = try applying(
            .setKeyspace(prefix: inner, Quorums(), mode: .default), .setBound(shared), to: topology)
        #expect(topology.keyspaces.mode(of: inner) == .available)
        #expect(topology.boundIndex(ofKeyspaceAt: 1) == 0)
    }

    @Test func `values that contradict a keyspace's own mode are not inherited`() throws {
        let topology = try applying(
            .setKeyspace(
                prefix: outer, quorums(w: .each), atomicity: .strict, scope: .scope(.local)),
            .setKeyspace(prefix: inner, Quorums(), mode: .mode(.available)),
            .setKeyspace(prefix: outer + [1], Quorums(), mode: .mode(.linearizable)),
            to: founded(at: .seventh))
        #expect(topology.keyspaces[inner]?.atomicity == nil)
        #expect(topology.keyspaces[inner]?.scope == .local)
        #expect(topology.keyspaces[outer + [1]]?.scope == nil)
    }
}
