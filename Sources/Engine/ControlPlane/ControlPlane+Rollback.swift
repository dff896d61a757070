internal import Consensus
internal import Essentials
internal import Membership

/// A directory from the time when its node was the only member, in a cluster that has grown since.
///
/// Such a node is its own majority, so its log may have entries that the cluster never agreed to.
extension ControlPlane {
    /// Whether the message is to be handled. A node without other members makes every topology
    /// change itself, so a newer topology from elsewhere proves that its directory is old.
    mutating func admitsWhileAlone(
        _ message: ControlMessage, from node: NodeNumber, now: Now, into effects: inout [Effect]
    ) -> Bool {
        guard let own = member.topology, own.members.count == 1 else { return true }
        guard case .topology(let other) = message else {
            // The sender's log may conflict with this one, so its topology has to come first.
            guard case .consensus = message else { return true }
            tell(.heard(epoch: own.epoch + 1, from: node), now: now, into: &effects)
            return false
        }
        guard other.clusterID == own.clusterID, other.epoch > own.epoch, other.continues(own)
        else { return true }
        decide(.deposed(reason: "this node's data directory is outdated"), now: now, into: &effects)
        (authority, pending, agreed) = (nil, nil, nil)
        effects.append(.persist(raft.discardLog()))
        effects.append(.rollBack)
        return true
    }
}
