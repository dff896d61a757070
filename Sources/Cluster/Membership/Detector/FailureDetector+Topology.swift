public import MartletEssentials

extension FailureDetector.Event {
    /// The members of `topology`, as the detector of `node` needs them.
    public static func members(of topology: Topology, seenBy node: NodeNumber) -> Self {
        let own = topology.member(node)?.region
        let remote = topology.members.filter { own != nil && $0.region != own }
        return .membersChanged(topology.members.map(\.number), remote: Set(remote.map(\.number)))
    }
}
