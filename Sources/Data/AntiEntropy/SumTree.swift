internal import MartletEssentials

/// What a tree has for a key.
public struct KeyMark: Sendable, Hashable {
    /// A hash of what the replicas agree on; 0 where there is no record.
    public var value: UInt64
    /// Whether nothing is left but what was deleted, or has expired. Each replica sees to expiry in
    /// its own time, so this is no part of what is compared.
    public var isTombstone: Bool

    public static let none = KeyMark(value: 0, isTombstone: false)

    public init(value: UInt64, isTombstone: Bool) {
        self.value = value
        self.isTombstone = isTombstone
    }
}

/// What a replica holds in an arc of the ring, summed up: how many keys, and the sum of their
/// marks.
///
/// Sums, not exclusive ors: what is counted twice shows. They add up from leaves to branches to the
/// root, so only leaves are kept.
public struct KeySum: Sendable, Hashable {
    public var marks: UInt64
    public var count: UInt32
    /// How many of the keys are tombstones, as far as this replica has seen.
    public var tombstones: UInt32

    public static let zero = KeySum(marks: 0, count: 0)

    public init(marks: UInt64, count: UInt32, tombstones: UInt32 = 0) {
        self.marks = marks
        self.count = count
        self.tombstones = tombstones
    }

    /// How many of the keys have a value, expired or not.
    public var values: Int { Int(count) - Int(tombstones) }

    /// A key was `old`, and is `new`.
    public mutating func replace(_ old: KeyMark, with new: KeyMark) {
        marks = marks &- old.value &+ new.value
        count = count &- (old.value == 0 ? 0 : 1) &+ (new.value == 0 ? 0 : 1)
        tombstones = tombstones &- (old.isTombstone ? 1 : 0) &+ (new.isTombstone ? 1 : 0)
    }

    /// What two replicas compare: the same for the same sums, and within one exchange only. So two
    /// that are the same by chance are not so in the next one.
    ///
    /// - Parameter isLeaf: whether it is of a single segment, of which half the bits travel.
    public func mark(salt: UInt64, isLeaf: Bool) -> UInt64 {
        // Both steps are one to one for a given salt, but for the number of keys, which tells
        // apart what has the same sum by chance.
        var mixed = (marks ^ salt) &* 0x9E37_79B9_7F4A_7C15
        mixed = (mixed ^ mixed >> 32 ^ UInt64(count)) &* 0xD6E8_FEB8_6659_FD93
        return isLeaf ? mixed >> 32 : mixed
    }

    public static func += (sum: inout KeySum, other: KeySum) {
        sum.marks &+= other.marks
        sum.count &+= other.count
        sum.tombstones &+= other.tombstones
    }

    static func -= (sum: inout KeySum, other: KeySum) {
        sum.marks &-= other.marks
        sum.count &-= other.count
        sum.tombstones &-= other.tombstones
    }
}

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

    public init(isKnown: Bool, scale: Int = 0) {
        self.isKnown = isKnown
        self.scale = scale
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

    /// - Parameter count: of the partition's leaves.
    public mutating func replace(
        _ old: KeyMark, with new: KeyMark, in leaf: Int, of count: Int
    ) {
        if leaves.isEmpty { leaves = Array(repeating: .zero, count: count) }
        leaves[leaf].replace(old, with: new)
        total.replace(old, with: new)
    }

    public mutating func set(_ sum: KeySum, of leaf: Int, of count: Int) {
        if leaves.isEmpty {
            guard sum != .zero else { return }
            leaves = Array(repeating: .zero, count: count)
        }
        total -= leaves[leaf]
        total += sum
        leaves[leaf] = sum
    }

    /// The trees of so many equal parts of the partition, in their order.
    public func split(into count: Int) -> [SumTree] {
        guard count > 1 else { return [self] }
        let each = leaves.count / count
        return (0..<count).map { part in
            var tree = SumTree(isKnown: isKnown, scale: scale)
            tree.cutMs = cutMs
            tree.leaves = Array(leaves[part * each..<(part + 1) * each])
            tree.total = sum(of: part * each..<(part + 1) * each, scale: scale)
            return tree
        }
    }

    /// The same with fewer leaves.
    public func coarsened(to scale: Int) -> SumTree {
        guard scale < self.scale else { return self }
        var tree = SumTree(isKnown: isKnown, scale: scale)
        tree.cutMs = cutMs
        tree.total = total
        if !leaves.isEmpty {
            tree.leaves = (0..<leaves.count >> (self.scale - scale)).map {
                sum(of: $0..<$0 + 1, scale: scale)
            }
        }
        return tree
    }
}
