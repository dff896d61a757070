internal import MartletEngine
internal import MartletMembership

/// How good a node is for a client to connect to, best first.
///
/// Unlike a replica's `Fitness`, it puts complete data before free space: a full node serves reads
/// and deletes, and a rolling restart must wait until a node has caught up.
enum ServingRank: Comparable, Sendable {
    case serving, noSpace, catchingUp, stalled

    init(isStalled: Bool, isCatchingUp: Bool, lacksSpace: Bool) {
        self = isStalled ? .stalled : isCatchingUp ? .catchingUp : lacksSpace ? .noSpace : .serving
    }
}

extension Shard {
    /// The best rank among the reachable peers that this node's clients could use instead.
    func bestPeerRank() -> ServingRank? {
        let home = topology.homeRegion(of: number).name
        return topology.members.lazy
            .filter { $0.region == home && !$0.isWitness && !$0.isLeaving }
            .map(\.number).filter { self.canReach($0) }
            .map {
                let fitness = self.fitness(of: $0)
                return ServingRank(
                    isStalled: fitness == .stalled, isCatchingUp: self.isCatchingUp($0),
                    lacksSpace: fitness == .noSpace)
            }.min()
    }
}
