/// How many of each member's partitions fall to each of its shards.
///
/// A topology does not know how many shards a member runs, so this counts for several numbers at
/// once. Partitions that are even over 8 or 6 shards are also even over 4, 3 or 2.
struct ShardLoads {
    private static let shardCounts = [5, 6, 7, 8, 16]
    private static let stride = shardCounts.reduce(0, +)

    private let partitioning: Partitioning
    private let vnodes: [Double]
    /// By member, then by number of shards, then by shard.
    private var counts: [Int]

    init(_ draft: PlacementDraft) {
        (partitioning, vnodes) = (draft.problem.partitioning, draft.problem.shares.vnodes)
        counts = Array(repeating: 0, count: vnodes.count * Self.stride)
        for (partition, replicas) in draft.replicas.enumerated() {
            for member in replicas { _ = add(1, partition, to: member) }
        }
    }

    /// Returns by how much this makes the sum of all `count^2 / expected` grow.
    mutating func add(_ change: Int, _ partition: Int, to member: Int) -> Double {
        var (first, growth) = (member * Self.stride, 0)
        for shards in Self.shardCounts {
            let index =
                first
                + partitioning.shard(of: PartitionID(rawValue: UInt16(partition)), among: shards)
            growth += change * (2 * counts[index] + change) * min(shards, 8)
            counts[index] += change
            first += shards
        }
        return Double(growth) / vnodes[member]
    }
}
