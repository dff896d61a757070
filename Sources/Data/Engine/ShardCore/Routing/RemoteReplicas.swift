internal import MartletEssentials
internal import MartletMembership

/// What a `ReplicaSet` knows of a partition's replicas in all regions.
final class RemoteReplicas: Sendable {
    /// The holders outside the set. They get each write, but grant no lock and report nothing.
    let nodes: [NodeNumber]
    /// `w=EACH` needs a majority of each: a region's primaries, and during a move also those that
    /// it has at the other end.
    let groups: [[NodeNumber]]
    /// The holder, in any region, that a move writes to but does not read.
    let companion: NodeNumber?
    /// Whether every write needs these majorities.
    private let needsEachRegion: Bool

    init(
        row: ArraySlice<NodeNumber>, _ transfer: Transfer?, _ reach: RegionMap.Reach,
        _ regions: RegionMap
    ) {
        self.companion = transfer?.companion
        let companion = [transfer?.companion].compactMap(\.self)
        nodes = (row + companion).filter {
            reach.region != nil && regions.region(of: $0) != reach.region
        }
        let other = transfer.map { transfer in row.filter { $0 != transfer.counterpart } + companion
        }
        var groups: [[NodeNumber]] = []
        for region in regions.awaited {
            for replicas in [Array(row), other ?? []] {
                let group = replicas.filter { regions.region(of: $0) == region }
                if !group.isEmpty, !groups.contains(group) { groups.append(group) }
            }
        }
        (self.groups, needsEachRegion) = (groups, reach.needsEachRegion)
    }

    /// Whether a write needs a majority of each group.
    func areAwaited(isEach: Bool) -> Bool { isEach || needsEachRegion }

    /// The first group of which no majority counts; nil if every group has one.
    func shortfall(counting isCounted: (NodeNumber) -> Bool) -> (count: Int, required: Int)? {
        for group in groups {
            let (count, required) = (group.count(where: isCounted), group.count / 2 + 1)
            if count < required { return (count, required) }
        }
        return nil
    }
}
