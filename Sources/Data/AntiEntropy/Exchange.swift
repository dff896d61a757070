internal import MartletEssentials

/// One replica's way down its tree and another's, to the keys that differ: root, branches, leaves,
/// keys (DeCandia et al., "Dynamo", 2007, section 4.7).
///
/// Leaves that differ are compared once more after a pause, since a write that is on its way makes
/// a difference, too; not where there are more of them than such writes explain.
///
/// Each step is answered by one event. Whoever drives it asks the other replica, which answers by
/// `SumTree.differs`, reads records, and compares keys by `SegmentDigests`.
///
/// Invariant: what is asked is in proportion to the segments that differ, whatever the trees hold.
public struct Exchange: Sendable {
    public enum Step: Sendable, Equatable {
        /// Ask which of these runs of segments differ, which are of one length; then `noteSums`.
        case compareSums([Range<Int>])
        /// Ask for the other replica's sums of these runs, which are of one length; then
        /// `noteFetched`.
        case fetchSums([Range<Int>])
        /// Wait until writes under way have arrived; then `noteRest`.
        case rest
        /// Compare the keys of these segments, ascending, or only those at `offset`, and repair
        /// them; then `noteKeys`.
        case compareKeys([Int])
        case end(Outcome)
    }

    public enum Outcome: Sendable, Equatable {
        /// Each segment was equal at some moment since the beginning.
        case same
        /// This replica is behind a purge, and holds nothing where the two differ.
        case nothingToDrop
        /// Keys were compared: another exchange has to tell whether that was all.
        case repaired
    }

    /// When to fetch sums, which needs feature level 6.
    public struct Thresholds: Sendable {
        /// In a leaf with more keys, a single difference is located instead of reading the leaf.
        public var leafKeys = 64
        /// The fewest missing keys that are worth a stream; nil if there will be none.
        public var streamKeys: Int? = 64

        public init() {}
    }

    /// Keys that are compared in one step, unless a single segment has more.
    public static let keysMax = 256
    /// Keys between two segments that differ, which are read along with them.
    private static let betweenMax: UInt32 = 64
    /// Leaves of crowded segments that are compared at once.
    private static let leavesMax = 1024
    /// Writes under way are never in so large a part of a partition's segments.
    private static let underWayPart = 8

    private let segmentCount: Int
    private let isBehind: Bool
    private var thresholds: Thresholds?
    /// What is to be done now.
    public private(set) var step: Step
    /// That of the segments in `step`: see `Segments`.
    public private(set) var scale = 0
    /// Set if the segment in `step` differs only there: see `Segments.offset`.
    public private(set) var offset: Int?
    /// Segments that differ, and not only by writes under way; 0 as long as that is not known.
    public private(set) var differingCount = 0
    /// Leaves that differed at the first look.
    private var suspected: [Range<Int>] = []
    /// Segments whose keys are to be compared, the next one last.
    private var segments: [Int] = []
    /// Those, of scale 0, of which finer leaves are to be compared before, the next one last.
    private var crowded: [Int] = []
    /// Segments whose sums are to be fetched, and those in which that has located the difference.
    private var dense: [Int] = []
    private var located: [(segment: Int, offset: Int)] = []
    /// The branches that differ, while both replicas learn whether one lacks most keys.
    private var postponed: [Range<Int>] = []

    /// - Parameters:
    ///   - segmentCount: of the partition, at scale 0.
    ///   - isRootUnequal: whether that is known already.
    ///   - isBehind: this replica has missed a purge, and only looks for what it has to drop.
    public init(
        segmentCount: Int, isRootUnequal: Bool, isBehind: Bool = false,
        thresholds: Thresholds? = nil
    ) {
        self.segmentCount = segmentCount
        self.thresholds = isBehind ? nil : thresholds
        self.isBehind = isBehind
        let root = 0..<segmentCount
        step = .compareSums(isRootUnequal ? Self.parts(of: root) : [root])
    }

    /// Whether something was found to differ, and is looked for.
    public var isBelowRoot: Bool { step != .compareSums([0..<segmentCount]) }

    /// The other replica says which of the runs differ, by their places. Those that were not asked
    /// about, or are out of order, are passed over.
    public mutating func noteSums(differing: [UInt16], _ tree: SumTree) {
        guard case .compareSums(let runs) = step else { return }
        var found: [Range<Int>] = []
        var next = 0
        for place in differing.map(Int.init) where (next..<runs.count).contains(place) {
            next = place + 1
            // What is not here cannot be dropped.
            if isBehind, tree.sum(of: runs[place], scale: scale).count == 0 { continue }
            found.append(runs[place])
        }
        if differingCount > 0 {
            search(found, tree)
        } else if found.isEmpty {
            step = .end(differing.isEmpty ? .same : .nothingToDrop)
        } else if runs.count > 1, let keysMin = thresholds?.streamKeys.take(),
            found.count >= min(keysMin, runs.count / 4)
                || found.reduce(0, { $0 + Int(tree.sum(of: $1).count) }) >= keysMin
                || found.contains(where: { tree.sum(of: $0).count == 0 })
        {
            (postponed, step) = (found, .fetchSums(runs))
        } else {
            descend(into: found, tree)
        }
    }

    private mutating func descend(into found: [Range<Int>], _ tree: SumTree) {
        if found[0].count > 1 {
            step = .compareSums(found.flatMap(Self.parts))
        } else if suspected.isEmpty, found.count * Self.underWayPart <= segmentCount {
            suspected = found
            step = .rest
        } else {
            differingCount = found.count
            search(found, tree)
        }
    }

    /// Continues with leaves of the current scale that differ.
    private mutating func search(_ leaves: [Range<Int>], _ tree: SumTree) {
        for leaf in leaves.reversed() {
            if tree.sum(of: leaf, scale: scale).count > thresholds?.leafKeys ?? .max {
                dense.append(leaf.lowerBound)
            } else {
                enqueue(leaf.lowerBound, tree)
            }
        }
        step = nextStep(tree)
    }

    private mutating func enqueue(_ leaf: Int, _ tree: SumTree) {
        if scale == 0, tree.scale > 0 { crowded.append(leaf) } else { segments.append(leaf) }
    }

    /// The other replica has sent one sum for each run.
    public mutating func noteFetched(_ sums: [KeySum], _ tree: SumTree) {
        guard case .fetchSums(let runs) = step else { return }
        guard postponed.isEmpty else { return descend(into: exchange(&postponed, with: []), tree) }
        for (run, theirs) in zip(runs, sums) {
            let leaf = run.lowerBound
            // The other's leaves may be larger, and differ outside this one.
            if let offset = tree.sum(of: run, scale: scale).offset(ofDifferenceFrom: theirs),
                offset >> (Segments.offsetBits - scale) == leaf & (1 << scale - 1)
            {
                located.append((leaf, offset))
            } else {
                enqueue(leaf, tree)
            }
        }
        segments.sort(by: >)
        crowded.sort(by: >)
        step = nextStep(tree)
    }

    /// The first of some neighbouring runs from which on this replica lacks most of the other's
    /// keys; nil if there is none.
    public static func firstDeficit(own: [Int], theirs: [Int], keysMin: Int) -> Int? {
        var (held, all) = (own.reduce(0, +), theirs.reduce(0, +))
        for index in own.indices {
            if 2 * own[index] < theirs[index], 2 * held < all, all - held >= keysMin {
                return index
            }
            (held, all) = (held - own[index], all - theirs[index])
        }
        return nil
    }

    /// Writes that were under way at the first look have arrived.
    public mutating func noteRest() {
        if step == .rest { step = .compareSums(suspected) }
    }

    /// The keys are compared, and what differed has travelled.
    ///
    /// - Parameter tree: tells how many keys segments have; it need not be exact.
    public mutating func noteKeys(_ tree: SumTree) {
        if case .compareKeys = step { step = nextStep(tree) }
    }

    /// The next closer look at a run of segments.
    private static func parts(of run: Range<Int>) -> [Range<Int>] {
        let width = run.count > Segments.perBranch ? Segments.perBranch : 1
        return stride(from: run.lowerBound, to: run.upperBound, by: width).map { $0..<$0 + width }
    }

    private mutating func nextStep(_ tree: SumTree) -> Step {
        offset = nil
        if let (segment, offset) = located.popLast() {
            self.offset = offset
            return .compareKeys([segment])
        }
        if !dense.isEmpty {
            let leaves = dense.suffix(Self.leavesMax).reversed()
            dense.removeLast(leaves.count)
            return .fetchSums(leaves.map { $0..<$0 + 1 })
        }
        if let first = segments.popLast() { return .compareKeys(takeRun(from: first, tree)) }
        return crowded.isEmpty ? .end(.repaired) : .compareSums(takeFinerLeaves(tree))
    }

    /// A question takes longer than to read some keys more, so segments go together where few keys
    /// lie between them.
    private mutating func takeRun(from first: Int, _ tree: SumTree) -> [Int] {
        var run = [first]
        var keys = tree.sum(of: first..<first + 1, scale: scale).count
        while let last = run.last, let next = segments.last {
            let between = tree.sum(of: last + 1..<next, scale: scale).count
            keys &+= tree.sum(of: last + 1..<next + 1, scale: scale).count
            guard between <= Self.betweenMax, keys <= Self.keysMax,
                // The other one may have any number there.
                !isBehind || next == last + 1
            else { break }
            run.append(segments.removeLast())
        }
        return run
    }

    /// The leaves of some of the segments that differ, each of which has many keys.
    private mutating func takeFinerLeaves(_ tree: SumTree) -> [Range<Int>] {
        scale = tree.scale
        var runs: [Range<Int>] = []
        while runs.isEmpty || runs.count + 1 << scale <= Self.leavesMax,
            let segment = crowded.popLast()
        {
            runs += (segment << scale..<(segment + 1) << scale).map { $0..<$0 + 1 }
        }
        return runs
    }
}

extension SumTree {
    /// What stands for a run of segments in an exchange with this salt.
    public func mark(of run: Range<Int>, scale: Int, salt: UInt64) -> UInt64 {
        sum(of: run, scale: scale).mark(salt: salt, isLeaf: run.count == 1)
    }

    /// Whether another replica, which has this mark for the run, may hold something else there.
    public func differs(from other: UInt64, in run: Range<Int>, scale: Int, salt: UInt64) -> Bool {
        // Where the leaves here are larger nobody can tell which of the other's differ.
        scale > self.scale || mark(of: run, scale: scale, salt: salt) != other
    }
}
