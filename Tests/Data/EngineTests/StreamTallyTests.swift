import MartletAntiEntropy
import MartletCausality
import MartletEssentials
import MartletMembership
import MartletObjects
import MartletPlacement
import MartletRecords
import Testing

@testable import MartletEngine
@testable import MartletSimulator

/// The summary that accompanies a streamed SST file.
@Suite struct StreamTallyTests {
    private let partition = PartitionID(rawValue: 3)
    private let nowMs: UInt64 = 1_000_000_000
    private var context: ShardContext

    init() throws {
        let topology = try TopologyStore.shared.topology(Cluster.Options())
        let node = NodeNumber(rawValue: 1)
        let settings = ShardSettings(node: node, acknowledgesDurable: true, cacheBytesMax: 1 << 20)
        context = ShardContext(settings, Routing(node: node, topology))
        context.now = Now(monotonicNs: 1, wallMs: nowMs)
    }

    /// The partition's keys among `numbers`. Every third is deleted, and every third expires.
    private func tally(_ numbers: Range<Int>, scale: Int) -> StreamTally {
        let all = numbers.compactMap { number -> Record? in
            let key = ObjectKey(Array("k\(number)".utf8), in: Database(number % 2 * 5) ?? .zero)
            guard context.routing.partitioning.partition(of: key.position) == partition else {
                return nil
            }
            var object = Object()
            let deadline: DeadlineChange = number % 3 == 0 ? .set(nowMs + 60_000) : .remove
            object.write(
                number % 3 == 1 ? .delete : .assign([1], deadline: deadline),
                dot: Dot(actor: Actor(node: context.settings.node, epochMs: 1), counter: 1),
                stamp: Timestamp(wallMs: nowMs - UInt64(number)), nowMs: nowMs)
            return Record(key: RecordKey.head(of: key), value: object.encoded())
        }
        var records = PackedRecords()
        for record in all.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            let (key, value) = (record.key, record.value)
            records.append(key: key.span, value: value.span)
        }
        var tally = StreamTally(of: partition, scale: scale, context)
        #expect(tally.take(records).count == all.count && all.count > 10)
        return tally
    }

    private func decode(_ summary: [UInt8], scale: Int) throws -> StreamTally {
        try StreamTally(summary: summary, of: partition, scale: scale, context)
    }

    @Test(arguments: [(0, 0), (1, 1), (0, 1), (1, 0)])
    func `summaries add up to the tally of their records`(first: Int, second: Int) throws {
        var sum = StreamTally(of: partition, scale: 1, context)
        sum.add(try decode(tally(0..<3000, scale: first).summary, scale: first))
        sum.add(try decode(tally(3000..<6000, scale: second).summary, scale: second))
        let whole = tally(0..<6000, scale: min(first, second))
        #expect(sum.tree == whole.tree && sum.latestStamp == whole.latestStamp)
        #expect(sum.census.databases.bits == 0b10_0001)
        #expect(sum.census.tallies.map(\.live) == whole.census.tallies.map(\.live))
        for (added, counted) in zip(sum.census.tallies, whole.census.tallies) {
            for ms in [nowMs + 58_000, nowMs + 62_000] {
                #expect(
                    added.deadlines.sums(nowMs: ms).expired
                        == counted.deadlines.sums(nowMs: ms).expired)
            }
        }
    }

    @Test mutating func `a file with timestamps from the future is refused`() {
        let summary = tally(0..<3000, scale: 0).summary
        context.now.wallMs -= 7_200_000
        #expect(throws: DecodingError.invalid("timestamp")) { try decode(summary, scale: 0) }
    }

    @Test func `a file from another ring size or flush is refused`() {
        for offset in [0, 1] {
            var summary = tally(0..<3000, scale: 0).summary
            summary[offset] ^= 1
            #expect(throws: DecodingError.invalid("topology")) { try decode(summary, scale: 0) }
        }
    }

    @Test func `a malformed summary is refused without trapping`() {
        let original = tally(0..<3000, scale: 1)
        let summary = original.summary
        #expect(throws: DecodingError.self) { try decode(summary, scale: 255) }
        #expect(throws: DecodingError.self) { try decode(summary + [0], scale: 1) }
        for index in summary.indices {
            #expect(throws: DecodingError.self) { try decode(Array(summary[..<index]), scale: 1) }
            var (changed, sum) = (summary, original)
            changed.replaceSubrange(index...index, with: [UInt8](repeating: 0xFF, count: 9) + [1])
            if let decoded = try? decode(changed, scale: 1) { sum.add(decoded) }
        }
    }
}
