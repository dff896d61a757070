import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletMembership

@Suite struct FollowingTests {
    private let id = Array("a1".utf8)

    private func cluster(_ changes: TopologyChange...) throws
        -> Topology
    {
        try ([.finalize(.highest)] + changes).reduce(clusterWithKeyspaces()) {
            try $0.applying($1, clusterIsEmpty: false)
        }
    }

    @Test func `a follower is encoded, and steps add and remove it`() throws {
        var earlier = try cluster()
        for change in [TopologyChange.startFollowing(id), .stopFollowing(id)] {
            let later = try earlier.applying(change, clusterIsEmpty: false)
            #expect(later.follower == (earlier.isFollowing ? nil : id))
            #expect(try later.applying(change, clusterIsEmpty: false) == later)
            #expect(earlier.taking(TopologyStep(from: earlier, to: later)) == later)
            var bytes: [UInt8] = []
            change.encode(into: &bytes)
            later.encode(into: &bytes)
            var reader = ByteReader(bytes)
            #expect(try TopologyChange(from: &reader) == change)
            #expect(try Topology(from: &reader) == later)
            earlier = later
        }
    }

    @Test func `nodes that do not know of the follower are fenced`() throws {
        let topology = try cluster(.startFollowing(id))
        #expect(topology.fences.allSatisfy { $0 == topology.epoch })
    }

    @Test func `a cluster that is restored as a new one has no follower`() throws {
        let restored = Topology.founded(
            by: description(9), clusterID: UniqueID(high: 1, low: 1), n: 3, partitions: 64,
            after: try cluster(.startFollowing(id)))
        #expect(!restored.isFollowing)
    }

    @Test func `it needs a valid ID`() {

        for text in ["", "a:b", "a\r\n"] {
            #expect(throws: TopologyRefusal.self) { try cluster(.startFollowing(Array(text.utf8))) }
        }
    }

    @Test func `it excludes other followers and flushes`() {
        for change in [TopologyChange.startFollowing([98]), .stopFollowing([98]), .flush(stamp: 1)]
        {
            #expect(throws: TopologyRefusal.self) { try cluster(.startFollowing(id), change) }
        }
    }
}
