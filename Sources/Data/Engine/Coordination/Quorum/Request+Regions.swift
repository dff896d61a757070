internal import MartletCommands
internal import MartletInjection
internal import MartletPlacement
internal import MartletRecords

/// What a request needs of other regions.
extension Request {
    /// Gives it the quorums that its key's scope needs. Repeating that changes nothing, unless the
    /// topology has changed.
    @inline(never)
    mutating func adaptToRegions(_ context: inout ShardContext) {
        let regions = context.routing.regions
        let reach = regions.reach(of: key)
        if reach.region != nil, regions.isJoining, key.database != .system {
            // This region's clients must find their writes here once it serves.
            consistency = consistency.inEachRegion(of: regions.n)
        }
        if injected(.keepsNumbersAcrossRegions) { return }
        guard reach.region == nil else { return }
        consistency = consistency.spanning(
            context.routing.replicaCount, eachRegionHaving: regions.n)
    }
    /// Nil unless its write waits for more than its numbers of replicas.
    @inline(__always)
    func regionQuorum(in replicas: ReplicaSet) -> RegionQuorum? {
        replicas.remote?.quorum(
            isEach: consistency.isEach, isMajority: writesMajority(of: replicas.primaries))
    }

    func writesMajority(of primaries: Int) -> Bool {
        let bounded = consistency.bounded(by: primaries)
        return 2 * max(bounded.w, bounded.pw) > primaries
    }

    /// Whether its write waits for other regions, and too few replicas there can be reached.
    @inline(__always)
    func lacksRegion(of replicas: ReplicaSet, _ context: borrowing ShardContext) -> Bool {
        replicas.remote != nil
            && context.routing.regionShortfall(of: replicas, regionQuorum(in: replicas)) != nil
    }

    /// Whether it waits for other regions also if it changes nothing: see `RemoteWrites.confirm`.
    @inline(__always)
    func needsConfirmation(in replicas: ReplicaSet) -> Bool {
        guard replicas.remote != nil, operation.kind != .read else { return false }
        if case .eviction = origin { return false }
        return regionQuorum(in: replicas) != nil
    }
}
