import MartletMembership
import Testing

@testable import MartletSimulator

/// Counting which faults and actions have met.
@Suite struct PairsTests {
    private let flush = Fault.flush.name
    private let crash = Fault.crash.name
    private let purge = Activity.purge.rawValue

    @Test func `two kinds are a pair only if they happened in one run`() {
        var pairs = Pairs(happened: [flush, purge])
        pairs.add(Pairs(happened: [crash]))
        pairs.add(Pairs(happened: [flush, purge]))
        #expect(pairs.all.filter { $0.runs > 0 } == [.init(first: flush, second: purge, runs: 2)])
        #expect(pairs.neverExercised.count == pairs.all.count - 1)
        #expect(pairs.happened[crash] == 1)
    }

    @Test func `all faults and actions are paired, each under a name of its own`() {
        let count = Pairs.kinds.count
        #expect(Set(Pairs.kinds).count == count)
        #expect(Pairs().neverExercised.count == count * (count - 1) / 2)
        #expect(Fault.allCases.allSatisfy { Pairs.kinds.contains($0.name) })
    }

    @Test func `an action counts by its effect on the topology`() throws {
        let before = try TopologyStore.shared.topology(Cluster.Options())
        func actions(_ change: TopologyChange) throws -> [String] {
            try before.applying(change, clusterIsEmpty: false).actions(since: before)
        }
        let id = before.members[0].id
        #expect(try actions(.weigh(id, weight: 150)) == [Reshaping.Wish.weigh.rawValue])
        #expect(try actions(.weigh(id, weight: before.members[0].weight)) == [])
        #expect(try actions(.leave(id)) == [Reshaping.Wish.leave.rawValue])
        #expect(try actions(.flush(stamp: 1)) == [flush])
    }
}
