import MartletAntiEntropy
import MartletEssentials
import Testing

/// Two trees, and nothing else.
@Suite struct ExchangeTests {
    private static let count = 1024

    /// What an exchange has done until its end.
    private struct Course {
        var sums = 0
        var rests = 0
        var segments: [Int] = []
        var outcome: Exchange.Outcome?
    }

    private func tree(scale: Int = 0, differingIn leaves: [Int] = []) -> SumTree {
        var tree = SumTree(isKnown: true, scale: scale)
        let count = Self.count << scale
        for leaf in 0..<count { tree.set(KeySum(marks: 1, count: 4), of: leaf, of: count) }
        for leaf in leaves { tree.set(KeySum(marks: 2, count: 4), of: leaf, of: count) }
        return tree
    }

    /// - Parameter later: what the other one's tree is after a rest.
    private func run(
        _ own: SumTree, _ other: SumTree, later: SumTree? = nil, isBehind: Bool = false
    ) -> Course {
        var exchange = Exchange(segmentCount: Self.count, isRootUnequal: false, isBehind: isBehind)
        var (course, other) = (Course(), other)
        while course.outcome == nil {
            switch exchange.step {
            case .compareSums(let runs):
                course.sums += runs.count
                let scale = exchange.scale
                let differing = runs.indices.filter {
                    let mark = own.mark(of: runs[$0], scale: scale, salt: 7)
                    return other.differs(from: mark, in: runs[$0], scale: scale, salt: 7)
                }
                exchange.noteSums(differing: differing.map { UInt16($0) }, own)
            case .fetchSums:
                Issue.record("sums are fetched without thresholds")
                return course
            case .rest:
                course.rests += 1
                other = later ?? other
                exchange.noteRest()
            case .compareKeys(let segments):
                course.segments += segments
                exchange.noteKeys(own)
            case .end(let outcome): course.outcome = outcome
            }
        }
        return course
    }

    @Test func `equal trees take one sum`() {
        let course = run(tree(), tree())
        #expect(course.outcome == .same && course.sums == 1)
    }

    @Test(arguments: [0, 3], [1, 5, 400])
    func `just the leaves that differ are found, at a cost in proportion`(scale: Int, many: Int) {
        var random = SeededRandom(seed: UInt64(many))
        let leaves = (0..<Self.count << scale).shuffled(using: &random).prefix(many).sorted()
        let course = run(tree(scale: scale), tree(scale: scale, differingIn: leaves))
        #expect(course.outcome == .repaired)
        #expect(course.segments == leaves)
        #expect(course.rests == (many < 100 ? 1 : 0))
        #expect(course.sums <= 33 + many * (Segments.perBranch + 1 + 1 << scale))
    }

    @Test func `a write that was on its way causes no repair`() {
        let course = run(tree(), tree(differingIn: [77]), later: tree())
        #expect(course.outcome == .same && course.segments == [])
    }

    @Test func `against coarser leaves all finer ones of a segment are compared`() {
        let other = tree(scale: 2, differingIn: [41]).coarsened(to: 0)
        #expect(run(tree(scale: 2), other).segments == [40, 41, 42, 43])
    }

    @Test func `who is behind a purge looks only where it holds something`() {
        #expect(run(SumTree(isKnown: true), tree(), isBehind: true).outcome == .nothingToDrop)
    }

    /// Segments that came twice, or backwards, would make ranges that end a process.
    @Test func `an answer out of order, or about what was not asked, is passed over`() {
        var exchange = Exchange(segmentCount: 32, isRootUnequal: true)
        exchange.noteSums(differing: [1, 2, 2, 9, 3, 10, 11, 31, 32, 60_000], tree())
        #expect(exchange.step == .compareKeys([1, 2, 9, 10, 11]))
    }
}
