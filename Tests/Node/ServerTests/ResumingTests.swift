import MartletEssentials
import MartletMembership
import MartletSettings
import Testing

@testable import MartletServer

/// Nodes that have lost their identity and look it up in the topology.
@Suite struct ResumingTests {
    private func description(_ index: UInt64, at peer: String) -> MemberDescription {
        MemberDescription(
            id: UniqueID(high: 0, low: index),
            addresses: MemberAddresses(peer: peer, client: "b:\(index)", admin: "c:\(index)"),
            zone: "z", weight: 100)
    }

    @Test func `a node without its directory is the only member at its address`() throws {
        var topology = Topology.founded(
            by: description(1, at: "a:1"), clusterID: UniqueID(high: 0, low: 9), n: 3,
            partitions: 64)
        for (index, peer) in [(2, "a:2"), (3, "a:3")] as [(UInt64, String)] {
            topology = try topology.applying(
                .join(description(index, at: peer)), clusterIsEmpty: true)
        }
        #expect(try topology.member(resuming: .own, at: "a:2").number == NodeNumber(rawValue: 2))
        #expect(throws: StartFailure.self) { try topology.member(resuming: .own, at: "a:4") }
        let moved = MemberAddresses(peer: "a:2", client: "d:3", admin: "e:3")
        topology = try topology.applying(
            .updateAddresses(UniqueID(high: 0, low: 3), moved), clusterIsEmpty: false)
        #expect(throws: StartFailure.self) { try topology.member(resuming: .own, at: "a:2") }
        let named = try topology.member(resuming: .member(3), at: "a:2")
        #expect(named.number == NodeNumber(rawValue: 3))
        #expect(throws: StartFailure.self) {
            try topology.member(resuming: .member(4), at: "a:2")
        }
    }
}
