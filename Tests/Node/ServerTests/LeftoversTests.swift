import MartletEssentials
import MartletMembership
import MartletPlacement
import Testing

@testable import MartletServer

@Suite struct LeftoversTests {
    private func member(_ index: Int) -> MemberDescription {
        MemberDescription(
            id: UniqueID(high: 1, low: UInt64(index)),
            addresses: MemberAddresses(
                peer: "n\(index):1", client: "n\(index):2", admin: "n\(index):3"),
            zone: "", weight: 100)
    }

    private func cluster() throws -> Topology {
        let first = Topology.founded(
            by: member(1), clusterID: UniqueID(high: 1, low: 1), n: 3, partitions: 256)
        return try (2...5).reduce(first) {
            try $0.applying(.join(member($1)), clusterIsEmpty: true)
        }
    }

    /// The partitions that are rewritten at node 1, where those of others take so much each.
    private func rewritten(_ topology: Topology, bytesOfOthers: UInt64) -> Set<PartitionID> {
        let own = NodeNumber(rawValue: 1)
        var leftovers = Leftovers()
        var found: Set<PartitionID> = []
        func bytes(_ positions: ClosedRange<Position>) -> UInt64 {
            topology.partitioning.partitions(of: positions).reduce(0) {
                $0 + (topology.holders(of: $1).contains(own) ? 1 << 20 : bytesOfOthers)
            }
        }
        while let next = leftovers.next(topology, of: member(1).id, bytes: bytes) {
            found.formUnion(topology.partitioning.partitions(of: next.positions))
        }
        return found
    }

    @Test func `all that others hold is rewritten once, where it takes space`() throws {
        let topology = try cluster()
        let others = topology.partitioning.all.filter {
            !topology.holders(of: $0).contains(NodeNumber(rawValue: 1))
        }
        #expect(!others.isEmpty)
        #expect(rewritten(topology, bytesOfOthers: 1 << 20).isSuperset(of: others))
        #expect(rewritten(topology, bytesOfOthers: 4096).isEmpty)
    }

    @Test func `nothing is while a plan runs`() throws {
        let moving = try cluster().applying(.join(member(6)), clusterIsEmpty: false)
        #expect(rewritten(moving, bytesOfOthers: 1 << 20).isEmpty)
    }
}
