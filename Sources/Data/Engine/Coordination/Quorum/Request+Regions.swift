internal import MartletCommands

/// What a request needs of other regions.
extension Request {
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

    /// Whether it waits for other regions also if it changes nothing: see `confirmInRegions`.
    @inline(__always)
    func needsConfirmation(in replicas: ReplicaSet) -> Bool {
        guard replicas.remote != nil, operation.kind != .read else { return false }
        if case .eviction = origin { return false }
        return regionQuorum(in: replicas) != nil
    }
}
