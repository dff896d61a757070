internal import MartletEssentials
internal import MartletMembership

/// What a write needs of the regions, besides its numbers of replicas.
enum RegionQuorum: Sendable {
    /// A replica outside the region that holds a majority of a global key's replicas.
    case twoRegions
    /// A majority of the replicas in every region.
    case eachRegion

    /// How many replicas of a group count, and how many must.
    struct Shortfall: Sendable {
        let quorum: RegionQuorum
        let count: Int
        let required: Int
    }
}

/// What a `ReplicaSet` knows of a partition's replicas in all regions.
final class RemoteReplicas: Sendable {
    /// The holders outside the set. They get each write, but grant no lock and report nothing.
    let nodes: [NodeNumber]
    /// The holder, in any region, that a move writes to but does not read.
    let companion: NodeNumber?
    /// `RegionMap.minority(of:)` for the primaries of a global key; empty for a local one.
    let minority: [NodeNumber]
    /// Each region's primaries, and during a move also those that it has at the other end.
    private let regionGroups: [[NodeNumber]]
    /// The minorities at both ends of a move. Empty unless the regions differ in size.
    private let minorities: [[NodeNumber]]
    /// Whether every write needs a majority in each region.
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
        let ends = [Array(row), other ?? []]
        var groups: [[NodeNumber]] = []
        for region in regions.awaited {
            for replicas in ends {
                let group = replicas.filter { regions.region(of: $0) == region }
                if !group.isEmpty, !groups.contains(group) { groups.append(group) }
            }
        }
        (regionGroups, needsEachRegion) = (groups, reach.needsEachRegion)
        let minorities = reach.region == nil ? ends.map(regions.minority(of:)) : []
        (minority, self.minorities) = (minorities.first ?? [], minorities.filter { !$0.isEmpty })
    }

    /// Nil if a write needs only its numbers of replicas.
    ///
    /// - Parameter isMajority: whether those numbers are a majority of the set.
    func quorum(isEach: Bool, isMajority: @autoclosure () -> Bool) -> RegionQuorum? {
        if isEach || needsEachRegion { return .eachRegion }
        return !minorities.isEmpty && isMajority() ? .twoRegions : nil
    }

    private func groups(of quorum: RegionQuorum) -> [[NodeNumber]] {
        quorum == .eachRegion ? regionGroups : minorities
    }

    /// The replicas that count for the quorum, each once.
    func members(of quorum: RegionQuorum) -> [NodeNumber] {
        groups(of: quorum).joined().reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }

    /// The first group of which too few count; nil if the quorum is met.
    func shortfall(of quorum: RegionQuorum, counting isCounted: (NodeNumber) -> Bool)
        -> RegionQuorum.Shortfall?
    {
        for group in groups(of: quorum) {
            let count = group.count(where: isCounted)
            let required = quorum == .eachRegion ? group.count / 2 + 1 : 1
            if count < required { return .init(quorum: quorum, count: count, required: required) }
        }
        return nil
    }
}
