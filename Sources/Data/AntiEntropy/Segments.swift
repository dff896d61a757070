public import MartletPlacement

/// What trees sum up: equal arcs of the ring, as many whatever the number of partitions.
///
/// A partition has `count(of:)` neighbouring ones, numbered from 0. Keys sort along the ring, so
/// the keys of a segment are one contiguous range on the disk, and are found without an index.
///
/// Where a partition is full its leaves are finer: a segment of `scale` s is one of 2^s equal parts
/// of a segment of scale 0, which all replicas have.
public enum Segments {
    /// 2^18 in all, whose leaves take 7 MiB.
    private static let bits = 18
    /// How many leaves a branch sums up.
    public static let perBranch = 32
    /// Of a partition, whatever it holds: a tree is written down in one go.
    private static let countMax = 1 << 14

    /// At least 16.
    public static func count(of partitioning: Partitioning, scale: Int = 0) -> Int {
        (1 << (bits + scale)) / partitioning.count
    }

    /// The greatest scale that a partition's tree may have.
    public static func scaleMax(of partitioning: Partitioning) -> Int {
        (countMax / count(of: partitioning)).trailingZeroBitCount
    }

    /// The greatest scale at which so many partitions' trees take no more than so many bytes.
    public static func scaleMax(
        of partitioning: Partitioning, trees: Int, bytesMax: Int
    ) -> Int {
        let fits = bytesMax / (max(1, trees) * count(of: partitioning) * SumTree.leafBytes)
        return min(max(0, Int.bitWidth - 1 - fits.leadingZeroBitCount), scaleMax(of: partitioning))
    }

    /// The scale of offsets. At a billion keys, hardly two have the same one in a segment.
    public static let offsetBits = 20

    /// Where in its segment of scale 0 a position lies.
    public static func offset(of position: Position) -> Int {
        Int(position.rawValue >> (64 - bits - offsetBits)) & (1 << offsetBits - 1)
    }

    /// The segment of its partition in which a position lies.
    public static func index(
        of position: Position, _ partitioning: Partitioning, scale: Int = 0
    ) -> Int {
        Int(position.rawValue >> (64 - bits - scale))
            & (count(of: partitioning, scale: scale) - 1)
    }

    /// The first position of a partition's segment.
    public static func start(
        of segment: Int, _ partition: PartitionID, _ partitioning: Partitioning, scale: Int = 0
    ) -> Position {
        let first = partition.index * count(of: partitioning, scale: scale) + segment
        return Position(rawValue: UInt64(first) << (64 - bits - scale))
    }
}
