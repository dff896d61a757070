import MartletAntiEntropy
import MartletEssentials
import MartletPlacement
import Testing

/// Finding a single difference in a leaf of many keys, without reading it.
@Suite struct LocatorTests {
    private let partitioning = Partitioning(count: 256)
    private var random = SeededRandom(seed: 1)

    private mutating func key() -> (position: Position, mark: KeyMark) {
        (
            Position(rawValue: random.next() >> 18),
            KeyMark(value: random.next() | 1, isTombstone: false)
        )
    }

    private mutating func leaf() -> KeySum {
        var sum = KeySum.zero
        for _ in 0..<2000 {
            let (position, mark) = key()
            sum.replace(.none, with: mark, at: position)
        }
        return sum
    }

    @Test(arguments: [false, true]) mutating func `one key is located`(isMissing: Bool) {
        let shared = leaf()
        var found = 0
        for _ in 0..<1000 {
            var (own, other) = (shared, shared)
            let (position, mark) = key()
            own.replace(.none, with: mark, at: position)
            if !isMissing { other.replace(.none, with: key().mark, at: position) }
            guard let offset = own.offset(ofDifferenceFrom: other) else { continue }
            #expect(offset == Segments.offset(of: position))
            #expect(offset == other.offset(ofDifferenceFrom: own))
            found += 1
        }
        #expect(found > 990)
    }

    @Test mutating func `several keys, or sums without locators, give no offset`() {
        let shared = leaf()
        for _ in 0..<10_000 {
            var (own, other) = (shared, shared)
            let (first, second) = (key(), key())
            own.replace(.none, with: first.mark, at: first.position)
            #expect(
                KeySum(marks: own.marks, count: 1).offset(
                    ofDifferenceFrom: KeySum(marks: other.marks, count: 0)) == nil)
            other.replace(.none, with: second.mark, at: second.position)
            #expect(own.offset(ofDifferenceFrom: other) == nil)
        }
    }

    @Test(arguments: [TreeLog.Format.level5, .level6])
    mutating func `only feature level 6 logs locators and the census`(format: TreeLog.Format) throws
    {
        var tree = SumTree(isKnown: true)
        tree.set(leaf(), of: 0, of: Segments.count(of: partitioning))
        tree.census = KeyCensus(isExact: true)
        tree.census?.add(2000, in: .allCases[3], expiringAtMs: .max - 5)
        var value: [UInt8] = []
        TreeLog.append(tree, of: PartitionName(rawValue: 0), format, to: &value)
        var trees = Array(repeating: SumTree(isKnown: false), count: partitioning.count)
        try TreeLog.apply(value, to: &trees, partitioning)
        #expect(trees[0].total == tree.total)
        #expect(trees[0].total.locator == (format == .level6 ? tree.total.locator : 0))
        #expect(trees[0].census?.tallies == (format == .level6 ? tree.census?.tallies : nil))
    }

    @Test func `a stream begins where most keys are missing`() {
        func start(_ own: [Int]) -> Int? {
            Exchange.firstDeficit(own: own, theirs: [100, 100, 100, 100], keysMin: 64)
        }
        #expect(start([0, 0, 0, 0]) == 0)
        #expect(start([100, 100, 100, 3]) == 3)
        #expect(start([0, 100, 100, 100]) == nil)
        #expect(start([100, 100, 100, 40]) == nil)
    }
}
