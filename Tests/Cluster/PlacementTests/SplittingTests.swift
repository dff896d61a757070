import MartletPlacement
import Testing

@Suite struct SplittingTests {
    private let rings = [64, 128, 1024, 16_384].map(Partitioning(count: 64).split(into:))

    @Test(arguments: [1, 2, 3, 24])
    func `no key changes its shard`(shards: Int) {
        for slot in stride(from: 0 as UInt64, to: 16_384, by: 37) {
            let position = Position(rawValue: slot << 50)
            #expect(Set(rings.map { $0.shard(of: position, among: shards) }).count == 1)
        }
    }

    @Test func `a name means the same positions however the ring is cut`() throws {
        for ring in rings {
            for partition in ring.all.lazy.filter({
                $0.index % 61 == 0 || $0.index == ring.count - 1
            }) {
                for other in rings {
                    let (found, cut) = try #require(other.meaning(of: ring.name(of: partition)))
                    #expect(found == partition && cut == ring)
                }
            }
        }
    }

    /// On disk.
    @Test func `names of a ring that was never split are the numbers`() {
        let last = PartitionID(rawValue: 63)
        #expect(rings.map { $0.name(of: last).rawValue } == [63, 191, 1087, 16_447])
        for number in [64, 127, 32_768, 65_535] as [UInt16] {
            #expect(rings[1].partitions(named: PartitionName(rawValue: number)) == [])
        }
    }
}
