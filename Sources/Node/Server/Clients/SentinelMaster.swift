internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletSessions

/// The node that Sentinel clients are sent to, as one loop sees it now.
///
/// Every node takes writes, so nodes that disagree about it do no harm, and there is no election.
struct SentinelMaster {
    /// The data nodes of the home region, ascending.
    private let members: [Member]
    private let desk: ClientDesk
    private let gossip: SentinelGossip

    init(_ desk: ClientDesk, _ gossip: SentinelGossip) {
        let topology = desk.host.topology
        let home = topology.homeRegion(of: desk.host.number).name
        members = topology.members.filter { $0.region == home && !$0.isWitness }
        (self.desk, self.gossip) = (desk, gossip)
    }

    var current: NodeNumber { choose(among: candidates) ?? desk.host.number }

    /// Where a failover moves the master; nil if no other member is as fit.
    var successor: NodeNumber? {
        let (all, current) = (candidates, current)
        // The current one comes last, and so stays only if it is fitter than all others.
        let others = all.filter { $0 > current } + all.filter { $0 < current }
        let next = choose(among: others + all.filter { $0 == current })
        return next == current ? nil : next
    }

    /// The members that are not leaving, in order of preference. One that names a member after
    /// itself has declined, for example because it is about to stop.
    private var candidates: [NodeNumber] {
        let all = members.filter { !$0.isLeaving }.map(\.number)
        let preference = gossip.own.preference
        let ordered = all.filter { $0 >= preference.first } + all.filter { $0 < preference.first }
        return ordered.enumerated().filter { index, node in
            guard let report = gossip.peers[node], report.preference == preference,
                let named = report.master
            else { return true }
            return !ordered[(index + 1)...].contains(named)
        }.map(\.element)
    }

    /// The first of the fittest candidates, unless all are stalled or unreachable.
    private func choose(among candidates: [NodeNumber]) -> NodeNumber? {
        candidates.filter { $0 != desk.host.number || !desk.isHandingOver }
            .map { (node: $0, fitness: desk.host.fitness(of: $0)) }
            .filter { $0.fitness < .stalled }.min { $0.fitness < $1.fitness }?.node
    }

    /// Including this node.
    var reachableCount: Int {
        members.count { $0.number == desk.host.number || desk.host.canReach($0.number) }
    }

    /// - Parameter isCounted: for a member that cannot be reached.
    func reachesMajority(counting isCounted: (NodeNumber) -> Bool) -> Bool {
        let others = members.count { !desk.host.canReach($0.number) && isCounted($0.number) }
        return 2 * (reachableCount + others) > members.count
    }

    /// How many members a request with the default quorums needs.
    var quorum: Int {
        let usual = desk.rules.resolve(ConsistencyOverride())
        let needed = max(usual.r, usual.w, usual.pr, usual.pw)
        return min(needed, members.count, desk.host.topology.regionalReplicaCount)
    }

    /// A node that is cut off names no master, so that its clients ask another.
    var isCutOff: Bool {
        let count = reachableCount
        return count < members.count && count < quorum
    }
}
