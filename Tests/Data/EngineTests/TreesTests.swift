import MartletAntiEntropy
import MartletCausality
import MartletCommands
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// Counting what is stored of a partition.
@Suite struct TreesTests {
    /// The chunk that is asked for next; nil when nothing is.
    private func nextScan(
        _ trees: inout Trees, _ context: inout ShardContext
    ) -> (from: [UInt8], token: UInt64)? {
        context.effects = []
        // Some partitions are looked at in each tick.
        for _ in 0..<context.routing.partitioning.count {
            context.now.monotonicNs += 1_000_000_000
            var wakeNs = UInt64.max
            var scans = RangeScans()
            trees.tick(&wakeNs, &scans, &context)
            if case .scan(let from, _, _, let token, _) = context.effects.last {
                return (from, token.number)
            }
        }
        return nil
    }

    /// With many keys a leaf, what differs could be found only by reading what does not.
    @Test func `leaves become finer where they are full, and miss nothing`() throws {
        let topology = try TopologyStore.shared.topology(Cluster.Options())
        let node = NodeNumber(rawValue: 1)
        var settings = ShardSettings(
            node: node, acknowledgesDurable: false, cacheBytesMax: 1 << 20)
        settings.treeBytesMax = 300_000
        settings.leafKeysMax = 0
        var context = ShardContext(settings, Routing(node: node, topology))
        context.now = Now(monotonicNs: 1, wallMs: 1)
        let partitioning = topology.partitioning
        var trees = Trees(partitioning, loop: 0, loops: 1)
        let partition = PartitionID(rawValue: 3)
        // Four keys in as many leaves; the second is changed when it was read, the last before.
        let positions = (0..<4).map {
            Segments.start(of: 10 * $0, partition, partitioning, scale: 1)
        }
        let names = positions.map { RecordKey.first(at: $0) }
        var object = Object()
        object.write(
            .assign([1], deadline: .remove),
            dot: Dot(actor: Actor(node: node, epochMs: 1), counter: 1),
            stamp: Timestamp(rawValue: 1), nowMs: 0)
        let records = names.map { Record(key: $0, value: object.encoded()) }
        let marks = records.map(Object.digest(of:))
        for index in 0..<4 {
            trees.note(positions[index], names[index], from: .none, to: marks[index])
        }
        let first = try #require(nextScan(&trees, &context))
        var findings: [TreeFinding] = []
        trees.finishScan(
            first.token, .chunk(Array(records[..<2]), next: names[2]), into: &findings, &context)
        let changed = KeyMark(value: 77, isTombstone: false)
        trees.note(positions[1], names[1], from: marks[1], to: changed)
        let second = try #require(nextScan(&trees, &context))
        trees.note(positions[3], names[3], from: marks[3], to: changed)
        trees.finishScan(
            second.token, .chunk(Array(records[2...]), next: nil), into: &findings, &context)
        #expect(findings.isEmpty)
        let tree = try #require(trees[partition])
        #expect(tree.scale == 1)
        #expect(
            [0, 10, 20, 30].map { tree[$0].marks } == [marks[0].value, 77, marks[2].value, 77])
        #expect(trees[PartitionID(rawValue: 4)]?.scale == 0)
    }

    /// A damaged record that is given back casts doubt on the count. Were it begun anew each time,
    /// a disk with many of them would be read from the beginning for each.
    @Test func `records that are given back meanwhile cost one more count, not one each`() throws {
        let topology = try TopologyStore.shared.topology(Cluster.Options())
        let node = NodeNumber(rawValue: 1)
        let settings = ShardSettings(
            node: node, acknowledgesDurable: false, cacheBytesMax: 1 << 20)
        var context = ShardContext(settings, Routing(node: node, topology))
        context.now = Now(monotonicNs: 1, wallMs: 1)
        var trees = Trees(topology.partitioning, loop: 0, loops: 1)
        let partition = PartitionID(rawValue: 3)
        let first = topology.partitioning.positions(of: partition).lowerBound
        trees.invalidate(first)
        #expect(trees[partition] == nil)
        let chunks = 50
        var scans = 0
        var findings: [TreeFinding] = []
        while trees[partition] == nil, scans < 10 * chunks {
            let scan = try #require(nextScan(&trees, &context))
            scans += 1
            let place = scans % chunks
            let next = RecordKey.first(at: Position(rawValue: first.rawValue + UInt64(place)))
            #expect(!next.lexicographicallyPrecedes(scan.from) || place == 0)
            if scans < chunks { trees.invalidate(first) }
            trees.finishScan(
                scan.token, .chunk([], next: place == 0 ? nil : next), into: &findings, &context)
        }
        #expect(scans == 2 * chunks && findings.isEmpty)
    }

    @Test func `a partition that is being streamed does not delay the count of others`() throws {
        let topology = try TopologyStore.shared.topology(Cluster.Options())
        let (node, partitioning) = (NodeNumber(rawValue: 1), topology.partitioning)
        let settings = ShardSettings(
            node: node, acknowledgesDurable: false, cacheBytesMax: 1 << 20)
        var context = ShardContext(settings, Routing(node: node, topology))
        var trees = Trees(partitioning, loop: 0, loops: 1)
        let (streamed, other) = (PartitionID(rawValue: 3), PartitionID(rawValue: 5))
        trees.seal(streamed)
        trees.invalidate(partitioning.positions(of: streamed).lowerBound)
        trees.invalidate(partitioning.positions(of: other).lowerBound)
        let scan = nextScan(&trees, &context)
        #expect(scan?.from == RecordKey.first(at: partitioning.positions(of: other).lowerBound))
    }
}
