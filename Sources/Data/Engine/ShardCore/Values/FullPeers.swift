public import MartletEssentials

/// The other members that have announced a lack of disk space.
public struct FullPeers: Sendable, Equatable {
    /// Those below their disk floor, including the exhausted ones.
    let low: [NodeNumber]
    /// Those that can store nothing at all.
    let exhausted: [NodeNumber]

    public init(low: [NodeNumber] = [], exhausted: [NodeNumber] = []) {
        self.low = low
        self.exhausted = exhausted
    }

    @inline(__always) var isEmpty: Bool { low.isEmpty }
}
