import MartletConsensus
import MartletEngine
import MartletEssentials
import MartletMembership
import MartletPlacement
import MartletRecords
import MartletStorage
import MartletTestStorage
import Testing

@testable import MartletServer

/// A node that ends between hearing of a flush and dropping what it covers.
@Suite struct UnfinishedFlushTests {
    private let storage = MemoryStorage()
    private var facts: NodeFacts { NodeFacts(storage: storage) }
    private let founded = Topology.founded(
        by: MemberDescription(
            id: UniqueID(high: 0, low: 1),
            addresses: MemberAddresses(peer: "a:1", client: "b:1", admin: "c:1"), zone: "z",
            weight: 100),
        clusterID: UniqueID(high: 0, low: 9), n: 3, partitions: 64)

    private func key(of partition: Int) -> [UInt8] {
        let positions = founded.partitioning.positions(of: PartitionID(rawValue: UInt16(partition)))
        return RecordKey.first(at: positions.lowerBound) + [0, 0]
    }

    private func put(_ partitions: Range<Int>) throws {
        var batch = WriteBatch()
        for partition in partitions { batch.put(key(of: partition), [1], in: .objects) }
        #expect(try storage.write(batch, mayStall: true) == .written)
    }

    private func held() throws -> [Int] {
        try (0..<64).filter {
            try storage.read(key(of: $0), from: .objects, mayBlock: true) != .absent
        }
    }

    private func flush(_ topology: Topology, stamp: UInt64) throws -> Topology {
        try topology.applying(.flush(stamp: stamp), clusterIsEmpty: false)
    }

    @Test func `a start drops what the last run had not come to, and nothing else`() throws {
        try facts.begin(founded, .empty)
        try put(0..<64)
        try facts.store(try flush(founded, stamp: 7))
        // One of four shards has dropped its part, and has taken new data.
        var batch = WriteBatch()
        for partition in founded.partitioning.all where partition.index % 4 == 1 {
            batch.append(RecordKey.deletion(of: partition, founded.partitioning))
        }
        let mark = FlushMark(shard: 1, shards: 4, stamp: 7)
        batch.put(mark.key, mark.value, in: .meta)
        #expect(try storage.write(batch, mayStall: true) == .written)
        try put(5..<6)
        #expect(try facts.finishFlush(founded.partitioning))
        #expect(try held() == [5])
        try put(0..<64)
        #expect(try !facts.finishFlush(founded.partitioning))
        #expect(try held().count == 64)
    }

    @Test func `flushes before a node's first topology cover nothing that it holds`() throws {
        let flushed = try flush(founded, stamp: 7)
        try facts.begin(flushed, .empty)
        try put(0..<64)
        try facts.store(flushed)
        #expect(try !facts.finishFlush(founded.partitioning))
        #expect(try held().count == 64)
    }
}
