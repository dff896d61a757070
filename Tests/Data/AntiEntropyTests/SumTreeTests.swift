import MartletAntiEntropy
import MartletEssentials
import MartletPlacement
import MartletRecords
import Testing

@Suite struct SumTreeTests {
    private let partitioning = Partitioning(count: 256)
    private var each: Int { Segments.count(of: partitioning) }

    @Test func `segments cut partitions evenly, whatever their number`() {
        for count in [64, 256, 16_384] {
            let partitioning = Partitioning(count: count)
            let each = Segments.count(of: partitioning)
            #expect(each * count == 1 << 18)
            for partition in [0, count / 2, count - 1].map({ PartitionID(rawValue: UInt16($0)) }) {
                for scale in [0, Segments.scaleMax(of: partitioning)] {
                    for segment in [0, 1, (each << scale) - 1] {
                        let start = Segments.start(
                            of: segment, partition, partitioning, scale: scale)
                        #expect(partitioning.partition(of: start) == partition)
                        let found = Segments.index(of: start, partitioning, scale: scale)
                        #expect(found == segment)
                    }
                }
            }
        }
    }

    @Test func `the same keys make the same tree, in whatever order they came`() {
        var random = SeededRandom(seed: 1)
        let marks = (0..<500).map { _ in
            (
                Int.random(in: 0..<each, using: &random),
                KeyMark(value: random.next(), isTombstone: random.oneIn(3))
            )
        }
        var one = SumTree(isKnown: true)
        var other = SumTree(isKnown: true)
        for (segment, mark) in marks {
            one.replace(.none, with: mark, at: Position(rawValue: 0), in: segment, of: each)
        }
        // With a detour.
        for (segment, mark) in marks.shuffled(using: &random) {
            let detour = KeyMark(value: ~mark.value, isTombstone: !mark.isTombstone)
            other.replace(.none, with: detour, at: Position(rawValue: 0), in: segment, of: each)
            other.replace(detour, with: mark, at: Position(rawValue: 0), in: segment, of: each)
        }
        #expect(one == other)
        #expect(one.sum(of: 0..<each).count == 500)
        other.replace(marks[7].1, with: .none, at: Position(rawValue: 0), in: marks[7].0, of: each)
        #expect(one.sum(of: 0..<each) != other.sum(of: 0..<each))
        #expect(one[marks[7].0] != other[marks[7].0])
    }

    /// What looks the same by chance must not look so in the next exchange.
    @Test(arguments: [false, true]) func `marks tell sums apart, and differ with each exchange`(
        isLeaf: Bool
    ) {
        let sum = KeySum(marks: 7, count: 1)
        let mark = sum.mark(salt: 1, isLeaf: isLeaf)
        #expect(mark == KeySum(marks: 7, count: 1).mark(salt: 1, isLeaf: isLeaf))
        #expect(mark != KeySum(marks: 8, count: 1).mark(salt: 1, isLeaf: isLeaf))
        #expect(mark != KeySum(marks: 7, count: 2).mark(salt: 1, isLeaf: isLeaf))
        #expect(mark != sum.mark(salt: 2, isLeaf: isLeaf))
        if isLeaf { #expect(mark <= UInt64(UInt32.max)) }
    }

    /// A start finds what the log says, and its new log says the same.
    @Test(arguments: [1, 3]) func `trees outlive starts with any number of loops`(loops: Int) {
        var random = SeededRandom(seed: 2)
        var trees = Array(repeating: SumTree(isKnown: true), count: 256)
        var records: [[UInt8]: [UInt8]] = [:]
        for number in UInt64(0)..<200 {
            let partition = Int.random(in: 0..<256, using: &random)
            let segment = Int.random(in: 0..<each, using: &random)
            let mark = KeyMark(value: random.next(), isTombstone: random.oneIn(2))
            trees[partition].replace(
                .none, with: mark, at: Position(rawValue: 0), in: segment, of: each)
            var value: [UInt8] = []
            if random.oneIn(5) {
                trees[partition].cutMs = number
                let name = PartitionName(rawValue: UInt16(partition))
                TreeLog.append(cutMs: number, of: name, to: &value)
            }
            let leaf = TreeLog.Leaf(
                TreeLog.LeafName(
                    partition: PartitionName(rawValue: UInt16(partition)), leaf: segment),
                sum: trees[partition][segment])
            TreeLog.append([leaf], .level6, to: &value)
            records[TreeLog.key(loop: partition % 2, number)] = value
        }
        for loops in [loops, 2, 1] {
            let sorted = records.sorted { $0.key.lexicographicallyPrecedes($1.key) }
                .map { Record(key: $0.key, value: $0.value) }
            let (found, changes) = TreeLog.begin(
                sorted, partitioning, loops: loops, .level6, holdsData: false)
            #expect(found.whole == trees)
            for change in changes {
                switch change {
                case .put(_, let key, let value): records[key] = value
                case .delete, .deleteRange: records = [:]
                }
            }
        }
    }

    @Test(arguments: [0, 2])
    func `a log from before and after splits is read as the trees of the parts`(scale: Int) {
        var random = SeededRandom(seed: 5)
        let rings = [256, 512, 2048].map(partitioning.split(into:))
        var trees = Array(repeating: SumTree(isKnown: true, scale: scale), count: 256)
        trees[7].cutMs = 77
        var value: [UInt8] = []
        for partition in partitioning.all {
            TreeLog.append(
                trees[partition.index], of: partitioning.name(of: partition), .level6, to: &value)
        }
        var wanted = trees.flatMap { $0.split(into: 8) }
        func note(_ mark: KeyMark, _ at: Position, in trees: inout [SumTree], _ ring: Partitioning)
        {
            trees[ring.partition(of: at).index].replace(
                .none, with: mark, at: Position(rawValue: 0),
                in: Segments.index(of: at, ring, scale: scale),
                of: Segments.count(of: ring, scale: scale))
        }
        for ring in rings {
            trees = trees.flatMap { [count = trees.count] in $0.split(into: ring.count / count) }
            for _ in 0..<500 {
                let position = Position(rawValue: random.next())
                let mark = KeyMark(value: random.next() | 1, isTombstone: random.oneIn(3))
                note(mark, position, in: &trees, ring)
                note(mark, position, in: &wanted, rings[2])
                let partition = ring.partition(of: position)
                let leaf = Segments.index(of: position, ring, scale: scale)
                let name = TreeLog.LeafName(partition: ring.name(of: partition), leaf: leaf)
                TreeLog.append(
                    [TreeLog.Leaf(name, sum: trees[partition.index][leaf])], .level6, to: &value)
            }
        }
        let records = [Record(key: TreeLog.key(loop: 0, 1), value: value)]
        let found = TreeLog.begin(records, rings[2], loops: 3, .level6, holdsData: true).trees.whole
        for some in [found, trees] {
            #expect(zip(some, wanted).allSatisfy { $0.isKnown && $0.hasSums(of: $1) })
            #expect(some.indices.filter { some[$0].cutMs == 77 } == Array(56..<64))
        }
        // A start that goes by an older topology counts anew.
        let older = TreeLog.begin(records, rings[1], loops: 3, .level6, holdsData: true).trees.whole
        #expect(older.allSatisfy { !$0.isKnown })
    }

    /// Two replicas need not have leaves of the same size.
    @Test func `trees of any scale have the same sums`() {
        var random = SeededRandom(seed: 3)
        let partition = PartitionID(rawValue: 7)
        let first = partitioning.positions(of: partition).lowerBound.rawValue
        let keys = (0..<3000).map { _ in
            (
                Position(rawValue: first + UInt64.random(in: 0..<1 << 56, using: &random)),
                KeyMark(value: random.next(), isTombstone: random.oneIn(3))
            )
        }
        let trees = [0, 1, 4].map { scale in
            var tree = SumTree(isKnown: true, scale: scale)
            for (position, mark) in keys {
                let leaf = Segments.index(of: position, partitioning, scale: scale)
                let count = Segments.count(of: partitioning, scale: scale)
                tree.replace(.none, with: mark, at: Position(rawValue: 0), in: leaf, of: count)
            }
            return tree
        }
        #expect(Segments.scaleMax(of: partitioning) == 4)
        for tree in trees {
            #expect(tree.total.count == 3000)
            for segment in 0..<each {
                #expect(tree.sum(of: segment..<segment + 1) == trees[0][segment])
            }
            #expect(tree.coarsened(to: 0) == trees[0])
            let (half, whole) = (0..<each, 0..<each * 2)
            #expect(tree.sum(of: half) == tree.total)
            #expect(tree.sum(of: whole, scale: 1) == tree.total)
        }
        // Of a part of a leaf nobody can tell more than the leaf.
        #expect(trees[0].sum(of: 5..<6, scale: 4) == trees[0][0])
        var value: [UInt8] = []
        TreeLog.append(trees[2], of: partitioning.name(of: partition), .level6, to: &value)
        let record = Record(key: TreeLog.key(loop: 0, 1), value: value)
        let (found, _) = TreeLog.begin([record], partitioning, loops: 1, .level6, holdsData: true)
        #expect(found.whole[7] == trees[2])
    }

    @Test func `what cannot be read is counted anew, and so is what no tree tells of`() {
        let damaged = Record(key: TreeLog.key(loop: 0, 1), value: [4, 1, 2])
        let (trees, _) = TreeLog.begin([damaged], partitioning, loops: 1, .level6, holdsData: true)
        #expect(trees.whole.allSatisfy { !$0.isKnown })
        for holdsData in [false, true] {
            let (trees, _) = TreeLog.begin(
                [], partitioning, loops: 1, .level6, holdsData: holdsData)
            #expect(trees.whole.allSatisfy { $0.isKnown != holdsData })
        }
    }
}
