internal import MartletConsensus
internal import MartletEssentials
internal import MartletMembership

/// A directory from the time when its node was the only member, in a cluster that has grown since.
///
/// Such a node is its own majority, so its log may have entries that the cluster never agreed to.
extension ControlPlane {
    private static let divergence =
        "this data directory was restored from when its node was the only member, and its "
        + "topology has diverged since, so it cannot rejoin the cluster. Run it at another "
        + "address to export its writes, then start it with an empty data-dir, 'join' "
        + "and '--recover yes'"

    /// Whether the message is to be handled. A node without other members makes every topology
    /// change itself, so a newer topology from elsewhere proves that its directory is old.
    mutating func admitsWhileAlone(
        _ message: ControlMessage, from node: NodeNumber, now: Now, into effects: inout [Effect]
    ) -> Bool {
        guard let own = member.topology, own.members.count == 1 else { return true }
        let isStranger = own.standing(of: node) == .unknown
        guard case .topology(let other) = message else {
            // This log and this topology may conflict with the sender's, which has to come first.
            let isPremature =
                if case .consensus = message { true } else { isStranger && message == .fetch }
            guard isPremature else { return true }
            tell(.heard(epoch: own.epoch + 1, from: node), now: now, into: &effects)
            return false
        }
        guard other.clusterID == own.clusterID else { return true }
        guard other.epoch > own.epoch, other.continues(own) else {
            if isStranger { effects.append(.diverged(Self.divergence)) }
            return !isStranger
        }
        decide(.deposed(reason: "this node's data directory is outdated"), now: now, into: &effects)
        (authority, pending, agreed, deferredTerm) = (nil, nil, nil, nil)
        effects.append(.persist(raft.discardLog()))
        effects.append(.rollBack)
        return true
    }
}
