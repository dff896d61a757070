import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletMembership

@Suite struct SizeBoundTests {
    private let cache = TopologyChange.setBound(.init(.database(.zero), sizeMax: 100, evicts: true))

    private func cluster(_ changes: TopologyChange...) throws
        -> Topology
    {
        try ([.finalize(.highest)] + changes).reduce(clusterWithKeyspaces()) {
            try $0.applying($1, clusterIsEmpty: false)
        }
    }

    @Test func `an update keeps what it does not name, and is encoded`() throws {
        let topology = try cluster(cache, .setBound(.init(.database(.zero), sizeMax: 200)))
        #expect(topology.bounds == [SizeBound(scope: .database(.zero), sizeMax: 200, evicts: true)])
        var bytes: [UInt8] = []
        cache.encode(into: &bytes)
        topology.encode(into: &bytes)
        var reader = ByteReader(bytes)
        #expect(try TopologyChange(from: &reader) == cache)
        #expect(try Topology(from: &reader) == topology)
    }

    @Test func `a bound needs a size and a keyspace`() {

        for update in [
            SizeBound.Update(.database(.zero), evicts: true), .init(.keyspace([1]), sizeMax: 1),
        ] {
            #expect(throws: TopologyRefusal.self) { try cluster(.setBound(update)) }
        }
    }

    @Test func `a cache cannot be linearizable`() {
        let mode = TopologyChange.setDatabase(.zero, isLinearizable: true)
        let refusal = TopologyRefusal.keyspaceInvalid(
            "linearizable keys cannot be evicted: use evict=none")
        #expect(throws: refusal) { try cluster(cache, mode) }
    }
}
