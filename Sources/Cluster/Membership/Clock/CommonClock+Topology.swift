internal import MartletEssentials

extension CommonClock.Event {
    /// The members of `topology`, and whether the cluster may have data.
    ///
    /// A node that is to store data joins without a plan only if the cluster is empty. A witness,
    /// or a node of a region that has not been added, always does.
    public static func members(of topology: Topology) -> Self {
        let mayHaveData = topology.isMoving || !topology.members.allSatisfy(topology.storesData)
        return .membersChanged(topology.activeMembers.map(\.number), isPlanned: mayHaveData)
    }
}
