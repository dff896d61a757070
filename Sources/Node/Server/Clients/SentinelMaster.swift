internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletSessions
internal import MartletSettings

/// The node that Sentinel clients are sent to, and the announcement when that changes.
///
/// Every node takes writes, so nodes that disagree about it do no harm, and there is no election.
struct SentinelMaster {
    private var announced: ClusterView.ShownMember?

    /// The first reachable member of the home region that is neither leaving nor shutting down.
    static func current(_ desk: ClientDesk) -> NodeNumber {
        let host = desk.host
        let home = host.topology.homeRegion(of: host.number).name
        return host.topology.members.first { member in
            !member.isLeaving && member.region == home && !member.isWitness
                && (member.number == host.number ? !desk.isDraining : host.canReach(member.number))
        }?.number ?? host.number
    }

    /// Publishes `+switch-master` to this node's subscribers. Called every second on one loop.
    mutating func announceChange(_ desk: ClientDesk, _ node: NodeServices) {
        let number = Self.current(desk)
        guard number != announced?.number else { return }
        let view = ClusterView(
            node.addresses.current(desk.host.topology), own: desk.host.number, ownHost: "127.0.0.1",
            isReachable: desk.host.canReach)
        // Some clients follow any sentinel's message, and would move to a node that is cut off.
        let quorum = desk.rules.replicasOfWrites(ConsistencyOverride())
        guard view.nodes.count(where: \.isReachable) >= quorum else { return }
        guard let new = view.nodes.first(where: { $0.number == number }),
            let old = exchange(&announced, with: new)
        else { return }
        let name = node.configuration.current.sentinelName
        desk.announce(
            "\(name) \(old.host) \(old.port) \(new.host) \(new.port)", on: "+switch-master")
    }
}
