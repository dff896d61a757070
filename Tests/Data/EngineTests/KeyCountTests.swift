import MartletPlacement
import MartletRESP
import Testing

@testable import MartletEngineInterface

@Suite struct KeyCountTests {
    private func count(_ counted: Int, change: Int, of held: Int, seen: Int) -> KeyCount {
        KeyCount(
            tallies: [
                .init(counted: counted, expiring: counted / 2, leftMs: counted * 50, change: change)
            ],
            partitionsCounted: seen, partitionsHeld: held)
    }

    @Test func `a node that has counted all partitions knows`() {
        let keys = count(1000, change: -7, of: 64, seen: 64).estimate(partitions: 64)
        #expect(keys.live == 993)
        #expect(keys.expiring == 500)
        #expect(keys.averageLeftMs == 100)
    }

    @Test func `what no member can have is not added up`() {
        let keys = count(10, change: 1, of: 32, seen: 32)
        #expect(KeyCount(keys.reply) == keys)
        var wrong = keys
        wrong.tallies[0].expired = .min
        #expect(KeyCount(wrong.reply) == nil)
    }

    @Test func `TTLs that were set since startup are not extrapolated`() {
        let keys = KeyCount(
            tallies: [.init(expiring: 3, change: 5)], partitionsCounted: 16, partitionsHeld: 64)
        #expect(keys.estimate(partitions: 64).expiring == 3)
        #expect(count(100, change: 0, of: 64, seen: 16).estimate(partitions: 64).expiring == 200)
    }

    @Test func `databases are counted apart, and database 0 alone as in the last release`() {
        var keys = count(10, change: 1, of: 32, seen: 32)
        #expect(keys.reply == .array([10, 0, 5, 500, 1, 32, 32].map(Reply.integer)))
        var other = count(20, change: 0, of: 32, seen: 32)
        other.add(KeyCount.Tally(counted: 7), at: 2)
        #expect(KeyCount(other.reply) == other)
        keys.add(other)
        let live = [0, 1, 2, 3].map { keys.estimate(partitions: 64, in: Database($0)).live }
        #expect(live == [31, 0, 7, 0])
        #expect(keys.estimate(partitions: 64).live == 38)
    }

    @Test func `what has expired is not counted`() {
        var keys = count(100, change: 10, of: 64, seen: 64)
        keys.tallies[0].expired = 7
        #expect(keys.estimate(partitions: 64).live == 103)
    }

    @Test func `partitions that were not counted yet are taken for like the others`() {
        #expect(count(100, change: 0, of: 64, seen: 16).estimate(partitions: 64).live == 400)
        #expect(count(100, change: 9, of: 64, seen: 16).estimate(partitions: 64).live == 409)
    }

    @Test func `before anything was counted, what came since the start is there`() {
        #expect(count(0, change: 12, of: 64, seen: 0).estimate(partitions: 64).live == 12)
        #expect(count(0, change: -3, of: 64, seen: 0).estimate(partitions: 64).live == 0)
    }

    @Test func `partitions that the node does not hold are taken for like its own`() {
        #expect(count(300, change: 20, of: 32, seen: 32).estimate(partitions: 64).live == 640)
        #expect(KeyCount().estimate(partitions: 64).live == 0)
    }

    @Test func `the counts of shards add up`() {
        var sum = count(10, change: 1, of: 32, seen: 32)
        sum.add(count(20, change: 2, of: 32, seen: 32))
        #expect(sum == count(30, change: 3, of: 64, seen: 64))
    }
}
