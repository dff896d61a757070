public import MartletEssentials

/// Where a key is served, as a shard of this node sees it.
public struct KeyPlace: Sendable {
    /// The shard of this node that its requests go to.
    public var shard = 0
    /// Whether this node is one of its primaries.
    public var isHeldHere = true
    public var primaryCount = 1
    /// Empty if it is.
    public var primaries: ArraySlice<NodeNumber> = []
    /// The first of them that serves. Nil unless a majority of several does.
    public var home: NodeNumber?

    public init() {}
}
