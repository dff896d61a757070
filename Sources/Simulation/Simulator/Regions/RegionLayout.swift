internal import MartletCommands
internal import MartletMembership
internal import MartletPlacement

/// Where the nodes of a simulated cluster are, and where its clients connect.
///
/// Nodes are numbered region by region, and the witness comes last. The first region always serves.
struct RegionLayout {
    /// Ascending: if one kind of client uses all regions, so do the earlier kinds.
    enum ClientKind: Comparable {
        /// Those of strings and collections in `KeyClients`. Their writes merge.
        case singleKeys
        /// Sessions, pipelines and scans. Their checkers need one replica set for each key.
        case sessions
    }

    /// The founding nodes of each region that can store data.
    var sizes: [Int]
    var hasWitness = false
    /// Whether the last region stores data from the start.
    var isLastAdded = true
    /// Whether the last region may be added, removed or lost. No node joins or leaves it otherwise.
    var isLastChanging = false
    var defaultScope = Scope.local
    /// The one-way delay between any two regions.
    var delayMs = 40
    /// The last kind of client that uses all regions. The others use the first region.
    var roaming: ClientKind?
    /// The `w` of sessions' clients.
    var sessionWrites = Quorum.quorum
    /// Whether the cluster starts with the keyspaces of `RegionKey`.
    var hasRegionKeys = false

    var nodeCount: Int { sizes.reduce(hasWitness ? 1 : 0, +) }
    var last: Int { sizes.count - 1 }
    /// The regions that nodes may join and leave.
    var stable: Range<Int> { 0..<(isLastChanging ? last : sizes.count) }

    static func name(_ region: Int) -> String { "region-\(region + 1)" }

    func roams(_ kind: ClientKind) -> Bool { roaming.map { kind <= $0 } ?? false }

    /// The witness has a region of its own, after all others.
    func region(of index: Int) -> Int {
        var end = 0
        for (region, size) in sizes.enumerated() {
            end += size
            if index <= end { return region }
        }
        return index == nodeCount ? sizes.count : index % stable.count
    }

    func site(of index: Int) -> Site {
        let region = region(of: index)
        return Site(region: Self.name(region), isWitness: region == sizes.count)
    }

    /// What decides the first topology.
    var shape: [Int] {
        sizes
            + [hasWitness, isLastAdded, defaultScope == .local, hasRegionKeys].map { $0 ? -1 : -2 }
    }

    /// The changes that make the regions of an empty cluster whose nodes have all joined.
    var founding: [TopologyChange] {
        // The sessions of `CutPhase` must not need the WAN.
        let tokens: [TopologyChange] =
            defaultScope == .local
            ? [.setKeyspace(prefix: KeyRequest.tokenPrefix, Quorums(), scope: .scope(.local))] : []
        return (hasRegionKeys ? RegionKey.allCases.map(\.keyspace) + tokens : [])
            + sizes.indices.dropFirst().dropLast(isLastAdded ? 0 : 1).map(adding)
    }

    /// Only the second region names the default scope.
    func adding(_ region: Int) -> TopologyChange {
        .region(.add(Self.name(region), defaultScope: region == 1 ? defaultScope : nil))
    }
}
