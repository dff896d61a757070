internal import MartletEssentials
internal import MartletHashSlots

/// The number of a partition: one of Q equal arcs of the ring, counted from position 0.
///
/// It means something only together with Q: see `Partitioning`.
public struct PartitionID: RawRepresentable, Hashable, Comparable, Sendable,
    CustomStringConvertible
{
    public let rawValue: UInt16

    public init(rawValue: UInt16) { self.rawValue = rawValue }

    /// The partition's place in an array with one element a partition.
    public var index: Int { Int(rawValue) }

    public static func < (left: PartitionID, right: PartitionID) -> Bool {
        left.rawValue < right.rawValue
    }

    public var description: String { "\(rawValue)" }
}

/// What stands for a partition on the disk: the same arc of the ring however often partitions are
/// split afterwards.
///
/// On disk. Never reorder or reuse: the partition's number as long as the ring is cut as it was
/// founded; after that its number plus Q, which no partition of a coarser ring has.
public struct PartitionName: RawRepresentable, Hashable, Sendable {
    public let rawValue: UInt16

    public init(rawValue: UInt16) { self.rawValue = rawValue }
}

/// How the ring is cut: into `count` equal partitions (Q), a power of two.
///
/// Partition i holds the slots `[i * 16384 / Q, (i + 1) * 16384 / Q)`. Ranges are closed, because
/// the last position of the ring, `UInt64.max`, has no successor.
///
/// Q may grow: each partition is split into equal parts then.
public struct Partitioning: Hashable, Sendable {
    /// Fewer than 64 would leave clusters of a dozen nodes unbalanced; there are 16384 slots.
    public static let countMin = 64
    public static let countMax = slotCount
    public static let countDefault = 256

    private var bits: Int
    /// How often Q has been doubled since the cluster was founded.
    public private(set) var doublings = 0

    /// - Precondition: `isValid(count:)`.
    public init(count: Int) {
        invariant(Self.isValid(count: count), "partition count \(count)")
        bits = count.trailingZeroBitCount
    }

    public static func isValid(count: Int) -> Bool {
        (countMin...countMax).contains(count) && count.nonzeroBitCount == 1
    }

    public var count: Int { 1 << bits }

    /// Every partition, in the order of the ring.
    public var all: some RandomAccessCollection<PartitionID> {
        (0..<count).lazy.map { PartitionID(rawValue: UInt16($0)) }
    }

    public func partition(of position: Position) -> PartitionID {
        PartitionID(rawValue: UInt16(truncatingIfNeeded: position.rawValue >> (64 - bits)))
    }

    /// - Precondition: `slot < slotCount`.
    public func partition(ofSlot slot: UInt16) -> PartitionID {
        invariant(Int(slot) < slotCount, "slot \(slot)")
        return PartitionID(rawValue: slot >> (slotCount.trailingZeroBitCount - bits))
    }

    public func contains(_ partition: PartitionID) -> Bool { partition.index < count }

    public func slots(of partition: PartitionID) -> ClosedRange<UInt16> {
        invariant(contains(partition), "partition \(partition) of \(count)")
        let width = slotCount / count
        let first = partition.index * width
        return UInt16(first)...UInt16(first + width - 1)
    }

    public func positions(of partition: PartitionID) -> ClosedRange<Position> {
        invariant(contains(partition), "partition \(partition) of \(count)")
        let first = UInt64(partition.rawValue) << (64 - bits)
        let last = first | UInt64.max >> bits
        return Position(rawValue: first)...Position(rawValue: last)
    }

    /// The next partition clockwise; the last one is followed by the first.
    public func partition(after partition: PartitionID) -> PartitionID {
        PartitionID(rawValue: UInt16((partition.index + 1) & (count - 1)))
    }

    // MARK: Splitting

    /// The same ring with so many partitions.
    ///
    /// - Precondition: `isValid(count:)`, and they are no fewer.
    public func split(into count: Int) -> Partitioning {
        invariant(Self.isValid(count: count) && count >= self.count, "split into \(count)")
        var finer = self
        finer.bits = count.trailingZeroBitCount
        finer.doublings += finer.bits - bits
        return finer
    }

    /// Whether this is `other`, or has come of it by splitting.
    public func refines(_ other: Partitioning) -> Bool {
        bits >= other.bits && bits - doublings == other.bits - other.doublings
    }

    /// The partitions that have any of these positions, ascending.
    public func partitions(of positions: ClosedRange<Position>) -> [PartitionID] {
        let (first, last) = (
            partition(of: positions.lowerBound), partition(of: positions.upperBound)
        )
        return (first.rawValue...last.rawValue).map { PartitionID(rawValue: $0) }
    }

    /// Those that have anything of a partition of a ring that is cut otherwise, ascending.
    public func parts(of partition: PartitionID, in other: Partitioning) -> [PartitionID] {
        partitions(of: other.positions(of: partition))
    }

    /// Which of a node's shards has the position. Neighbours among the founding partitions go to
    /// different ones, and splitting changes nothing about it: no key ever changes its thread.
    public func shard(of position: Position, among shards: Int) -> Int {
        shard(of: partition(of: position), among: shards)
    }

    public func shard(of partition: PartitionID, among shards: Int) -> Int {
        (partition.index >> doublings) % shards
    }

    // MARK: Names

    public func name(of partition: PartitionID) -> PartitionName {
        PartitionName(rawValue: partition.rawValue + (doublings == 0 ? 0 : UInt16(count)))
    }

    /// The partition with this name, and how this ring was cut when it had that; nil where it never
    /// can have been.
    public func meaning(of name: PartitionName) -> (PartitionID, in: Partitioning)? {
        let (number, founded) = (Int(name.rawValue), Partitioning(count: count >> doublings))
        guard number >= founded.count else {
            return (PartitionID(rawValue: name.rawValue), founded)
        }
        let count = 1 << (Int.bitWidth - 1 - number.leadingZeroBitCount)
        guard count > founded.count, count <= Self.countMax else { return nil }
        return (PartitionID(rawValue: UInt16(number - count)), founded.split(into: count))
    }

    /// The partitions that have anything of the one with this name, ascending.
    public func partitions(named name: PartitionName) -> [PartitionID] {
        meaning(of: name).map { parts(of: $0, in: $1) } ?? []
    }
}
