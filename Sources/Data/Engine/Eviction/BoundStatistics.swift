public import MartletMembership

/// What a shard knows of one size bound.
public struct BoundStatistics: Sendable {
    public let bound: SizeBound
    /// In the whole cluster. Only the first shard has these three.
    public let bytes: Int
    public let isComplete: Bool
    public let clusterEvictions: Int
    /// By this shard.
    public let evictions: Int
}
