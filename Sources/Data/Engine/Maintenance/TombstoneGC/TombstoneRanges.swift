internal import MartletAntiEntropy
internal import MartletPlacement
internal import MartletRecords

/// Tells from a partition's tree which ranges of its records have tombstones.
struct TombstoneRanges {
    /// Bounds of a range: its leaves, and the keys between two leaves with tombstones.
    private static let runLeavesMax = 1024
    private static let betweenMax = 64

    let tree: SumTree
    let grid: SegmentGrid
    /// Of a leaf with more keys, only the parts with tombstones are read.
    let leafKeysMax: Int

    /// The next range, starting at a record key; nil if there is none.
    func next(from: [UInt8]) -> KeyRange? {
        guard !tree.leaves.isEmpty, from.lexicographicallyPrecedes(grid.end) else { return nil }
        for leaf in grid.segment(of: from)..<tree.leaves.count where tree[leaf].tombstones > 0 {
            let range =
                tree[leaf].count > leafKeysMax ? parts(of: leaf, from: from) : run(from: leaf)
            guard let range else { continue }
            return KeyRange(
                from: range.from.lexicographicallyPrecedes(from) ? from : range.from, to: range.to)
        }
        return nil
    }

    /// Reading a few keys in between is cheaper than another scan.
    private func run(from start: Int) -> KeyRange {
        var (last, between) = (start, 0)
        for leaf in start + 1..<min(tree.leaves.count, start + Self.runLeavesMax) {
            guard tree[leaf].count <= leafKeysMax, between <= Self.betweenMax else { break }
            if tree[leaf].tombstones > 0 {
                (last, between) = (leaf, 0)
            } else {
                between += Int(tree[leaf].count)
            }
        }
        return grid.range(of: [start, last])
    }

    private func parts(of leaf: Int, from: [UInt8]) -> KeyRange? {
        let (finer, first) = (grid.finer(by: SumTree.partBits), leaf << SumTree.partBits)
        let passed = max(0, finer.segment(of: from) - first)
        let bits = tree.tombstoneParts(of: leaf) >> passed
        guard bits != 0 else { return nil }
        let start = first + passed + bits.trailingZeroBitCount
        let count = (~(bits >> bits.trailingZeroBitCount)).trailingZeroBitCount
        return finer.range(of: [start, start + count - 1])
    }
}
