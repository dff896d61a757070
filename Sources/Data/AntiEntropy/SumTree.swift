internal import MartletEssentials
public import MartletPlacement

/// One replica's Merkle tree of a partition: two replicas that hold the same have the same one.
///
/// What is hashed for a key, its mark, is what its replicas agree on: its causal context and the
/// dots of its values. Expiry changes neither, so it needs no message and makes no difference.
///
/// Leaves are segments at the tree's own scale: the fuller the partition, the more there are. Sums
/// add up, so trees of different scales are compared at the lesser one.
///
/// Invariant: `leaves` is empty, for nothing is held, or has one sum a segment; `total` is the sum
/// of them.
/// Confined to the shard that owns the partition.
public struct SumTree: Sendable, Equatable {
    public private(set) var leaves: [KeySum] = []
    public private(set) var total = KeySum.zero
    /// See `Segments`.
    public let scale: Int
    /// Whether the sums are those of what is stored. Not so for what a release without trees has
    /// left, until it is counted.
    public var isKnown: Bool
    /// Up to when tombstones of the partition were purged here, in ms since 1970: what was written
    /// before, and is not here, was deleted. 0 where none were.
    public var cutMs: UInt64 = 0
    /// Nil in a tree of only some keys, and until the partition is counted.
    public var census: KeyCensus?
    /// When the partition was last scrubbed, in ms since 1970; 0 if that is not known.
    public var scrubbedMs: UInt64 = 0
    /// For each leaf, one bit for each of its 32 parts that may have a tombstone. Only in memory.
    private var tombstoneParts: [UInt32] = []

    /// The scale of those parts, relative to their leaf.
    public static let partBits = 5
    static let leafBytes = MemoryLayout<KeySum>.stride + MemoryLayout<UInt32>.stride

    public init(isKnown: Bool, scale: Int = 0) {
        self.isKnown = isKnown
        self.scale = scale
    }

    /// A tree of the same partition, without leaves.
    public func emptied(scale: Int) -> SumTree {
        var tree = SumTree(isKnown: isKnown, scale: scale)
        (tree.cutMs, tree.census, tree.scrubbedMs) = (cutMs, census, scrubbedMs)
        return tree
    }

    public static func == (left: SumTree, right: SumTree) -> Bool {
        left.leaves == right.leaves && left.scale == right.scale && left.isKnown == right.isKnown
            && left.cutMs == right.cutMs && left.census == right.census
            && left.scrubbedMs == right.scrubbedMs
    }

    /// The sum of a run of segments of `scale`; where leaves are larger than these, of all leaves
    /// in which they lie.
    public func sum(of segments: Range<Int>, scale: Int = 0) -> KeySum {
        guard !leaves.isEmpty, !segments.isEmpty else { return .zero }
        var sum = KeySum.zero
        for index in leaves(in: segments, scale: scale) { sum += leaves[index] }
        return sum
    }

    private func leaves(in segments: Range<Int>, scale: Int) -> Range<Int> {
        if scale <= self.scale {
            let finer = self.scale - scale
            return segments.lowerBound << finer..<segments.upperBound << finer
        }
        let coarser = scale - self.scale
        return segments.lowerBound >> coarser..<(segments.upperBound - 1) >> coarser + 1
    }

    /// Whether both say the same of every segment.
    public func hasSums(of other: SumTree) -> Bool {
        if total != other.total { return false }
        if leaves.isEmpty { return other.leaves.allSatisfy { $0 == .zero } }
        return other.leaves.isEmpty ? other.hasSums(of: self) : leaves == other.leaves
    }

    /// A leaf.
    public subscript(leaf: Int) -> KeySum { leaves.isEmpty ? .zero : leaves[leaf] }

    /// One bit for each part of the leaf that may have a tombstone, the lowest for the first.
    public func tombstoneParts(of leaf: Int) -> UInt32 { leaves.isEmpty ? 0 : tombstoneParts[leaf] }

    /// - Parameter count: of the partition's leaves.
    public mutating func replace(
        _ old: KeyMark, with new: KeyMark, at position: Position, in leaf: Int, of count: Int
    ) {
        if leaves.isEmpty { allocate(count) }
        leaves[leaf].replace(old, with: new, at: position)
        total.replace(old, with: new, at: position)
        if new.isTombstone {
            let shift = Segments.offsetBits - scale - Self.partBits
            tombstoneParts[leaf] |= 1 << (Segments.offset(of: position) >> shift & 31)
        } else if old.isTombstone, leaves[leaf].tombstones == 0 {
            tombstoneParts[leaf] = 0
        }
    }

    public mutating func set(_ sum: KeySum, of leaf: Int, of count: Int) {
        if leaves.isEmpty {
            guard sum != .zero else { return }
            allocate(count)
        }
        if leaves[leaf] != sum { tombstoneParts[leaf] = sum.tombstones == 0 ? 0 : .max }
        total -= leaves[leaf]
        total += sum
        leaves[leaf] = sum
    }

    private mutating func allocate(_ count: Int) {
        leaves = Array(repeating: .zero, count: count)
        tombstoneParts = Array(repeating: 0, count: count)
    }

    /// Adds a tree of other keys, at the same scale.
    public mutating func add(_ other: SumTree) {
        invariant(other.scale == scale, "trees of different scales are added")
        for (leaf, var sum) in other.leaves.enumerated() where sum != .zero {
            sum += self[leaf]
            set(sum, of: leaf, of: other.leaves.count)
        }
        if let added = other.census { census?.add(added) }
    }

    /// The trees of so many equal parts of the partition, in their order.
    public func split(into count: Int) -> [SumTree] {
        guard count > 1 else { return [self] }
        let each = leaves.count / count
        return (0..<count).map { part in
            var tree = emptied(scale: scale)
            tree.census = census?.share(part, of: count)
            tree.leaves = Array(leaves[part * each..<(part + 1) * each])
            tree.tombstoneParts = Array(tombstoneParts[part * each..<(part + 1) * each])
            tree.total = sum(of: part * each..<(part + 1) * each, scale: scale)
            return tree
        }
    }

    /// The same with fewer leaves.
    public func coarsened(to scale: Int) -> SumTree {
        guard scale < self.scale else { return self }
        var tree = emptied(scale: scale)
        let count = leaves.count >> (self.scale - scale)
        for leaf in 0..<count {
            tree.set(sum(of: leaf..<leaf + 1, scale: scale), of: leaf, of: count)
        }
        return tree
    }
}
