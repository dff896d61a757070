import MartletCommands
import MartletEssentials
import MartletMembership
import MartletPeerProtocol
import MartletPlacement
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletRESP

/// A replica that has lost data says nothing of what it may have had.
@Suite struct GapsTests {
    private let key = PeerKey(ObjectKey(Array("k".utf8)))

    private func node(_ number: UInt16) -> NodeNumber { NodeNumber(rawValue: number) }

    private func makeReplica() throws -> (Replica, PartitionID) {
        var replica = try Replica()
        replica.openLinks()
        let position = Position(rawValue: key.position)
        let partition = replica.topology.partitioning.partition(of: position)
        replica.apply(.unverifiedFound([replica.topology.partitioning.name(of: partition)]))
        return (replica, partition)
    }

    @Test func `it is closed by all other replicas, and by no fewer`() {
        let partition = PartitionID(rawValue: 3)
        var gaps = UnverifiedPartitions()
        #expect(!gaps.contains(partition))
        gaps.open(partition)
        gaps.noteEqual(node(2), partition)
        gaps.noteEqual(node(2), partition)
        gaps.noteEqual(node(3), PartitionID(rawValue: 4))
        var isClosed = gaps.close(partition, others: [node(2), node(3)])
        #expect(!isClosed)
        #expect(gaps.contains(partition))
        gaps.noteEqual(node(3), partition)
        isClosed = gaps.close(partition, others: [node(2), node(3)])
        #expect(isClosed)
        #expect(gaps.partitions.isEmpty)
    }

    /// Two replicas that have lost a value, or missed it, would be a quorum that knows of none.
    @Test func `no read is answered, and no command coordinated, before it is filled`() throws {
        var (replica, _) = try makeReplica()
        replica.receive(.check(id: 4, key: key, fingerprint: 1))
        #expect(replica.answers == [.refused(id: 4, .unreadable)])
        replica.request("k", r: 1, timeoutMs: 1000)
        #expect(replica.loads.isEmpty)
        #expect(
            replica.replies == [] && replica.plane.coordination.forwarding.requests.count == 1)
    }

    @Test func `a read in flight does not count a replica that has become unverified`() throws {
        var replica = try Replica()
        replica.openLinks()
        replica.request("k", r: 2, timeoutMs: 1000)
        replica.load()
        replica.apply(.rolledBack)
        replica.agree(2)
        replica.agree(3)
        #expect(
            replica.replies == [] && replica.plane.coordination.forwarding.requests.count == 1)
    }

    @Test func `what is written meanwhile is kept, and counts`() throws {
        var (replica, _) = try makeReplica()
        let record: [UInt8] = try {
            var other = try Replica()
            other.request("k", .set([9]), w: 1, timeoutMs: 1000)
            other.load()
            other.commit()
            return try #require(other.records.last)
        }()
        replica.receive(.write(id: 5, key: key, wantsDurability: false, record: record))
        replica.load()
        replica.commit()
        #expect(replica.answers == [.wrote(id: 5, isDurable: false)])
        #expect(replica.stored == 1)
    }
}
