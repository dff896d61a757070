import MartletEssentials
import MartletPlacement
import Testing

@testable import MartletMembership

/// Entries of the log: what one change makes of a topology.
@Suite struct TopologyStepTests {
    private func bytes(of step: TopologyStep) -> [UInt8] {
        var bytes: [UInt8] = []
        step.encode(into: &bytes)
        return bytes
    }

    /// Through its bytes, as everybody else takes it.
    private func step(from earlier: Topology, to later: Topology) throws -> Topology? {
        let bytes = bytes(of: TopologyStep(from: earlier, to: later))
        #expect(TopologyStep.isStep(bytes))
        var reader = ByteReader(bytes)
        let step = try TopologyStep(from: &reader)
        #expect(reader.isAtEnd)
        return earlier.taking(step)
    }

    @Test func `steps lead where changes lead`() throws {
        var topology = try cluster(4)
        let changes: [TopologyChange] = [
            .flush(stamp: 77), .join(description(5)), .weigh(description(2).id, weight: 300),
            .setKeyspace(prefix: Array("a:".utf8), Quorums()), .join(description(6)),
            .leave(description(3).id), .unsetKeyspace(prefix: Array("a:".utf8)),
            .forget([description(4).id, description(1).id]), .flush(stamp: 99),
        ]
        for change in changes {
            let next = try topology.applying(change, clusterIsEmpty: true)
            #expect(try step(from: topology, to: next) == next, "\(change)")
            topology = next
        }
        #expect(topology.epoch > 9)
    }

    @Test func `a step leads on from its own topology only`() throws {
        let first = try cluster(3)
        let second = try first.applying(.flush(stamp: 5), clusterIsEmpty: true)
        let third = try second.applying(.flush(stamp: 6), clusterIsEmpty: true)
        #expect(first.taking(TopologyStep(from: second, to: third)) == nil)
        #expect(third.taking(TopologyStep(from: second, to: third)) == nil)
    }

    @Test func `a change of one partition takes less than 1 KiB in the largest cluster`() throws {
        let count = Topology.membersMax
        var topology = Topology.founded(
            by: description(1), clusterID: UniqueID(high: 1, low: 2), n: 5,
            partitions: Partitioning.countMax)
        topology.members = (1...count).map {
            Member(number: NodeNumber(rawValue: UInt16($0)), description: description($0))
        }
        topology.nextNumber = NodeNumber(rawValue: UInt16(count + 1))
        let nodes = topology.partitioning.all.flatMap { partition in
            (0..<5).map { NodeNumber(rawValue: UInt16((partition.index + $0 * 100) % count + 1)) }
        }
        topology.placement = PlacementTable(
            partitioning: topology.partitioning, replicaCount: 5, nodes: nodes)
        let partition = PartitionID(rawValue: 12_345)
        let next = topology.giving(partition, to: (1...5).map { NodeNumber(rawValue: $0) })
        #expect(next.fences[partition.index] == next.epoch)
        #expect(next.fences.count { $0 == next.epoch } == 1)
        #expect(try step(from: topology, to: next) == next)
        let size = bytes(of: TopologyStep(from: topology, to: next)).count
        #expect(size < 50)
    }

    @Test func `damaged steps never crash, nor lead to what cannot be`() throws {
        let first = try cluster(5)
        let second = try first.applying(.join(description(6)), clusterIsEmpty: true)
        let row = first.giving(
            PartitionID(rawValue: 3),
            to: Array(first.placement.replicas(of: PartitionID(rawValue: 9))))
        var random = SeededRandom(seed: 8)
        for bytes in [second, row].map({ bytes(of: TopologyStep(from: first, to: $0)) }) {
            for _ in 0..<3000 {
                var damaged = bytes
                let offset = Int.random(in: 0..<damaged.count, using: &random)
                damaged[offset] = UInt8.random(in: .min ... .max, using: &random)
                var reader = ByteReader(damaged)
                guard let step = try? TopologyStep(from: &reader) else { continue }
                if let next = first.taking(step) { #expect(next.defect == nil) }
            }
        }
    }
}
