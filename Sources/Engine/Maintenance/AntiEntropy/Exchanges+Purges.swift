internal import MartletEssentials
internal import MartletPlacement

/// A replica that has purged more than this one, and up to which cut.
struct Lead: Sendable, Equatable {
    let peer: NodeNumber
    let cutMs: UInt64
}

/// What this replica holds of a partition may be of the past: something was purged elsewhere since.
enum Past: Sendable, Equatable {
    /// Whose word counts is not known yet. It is compared with nobody, and sends nobody anything.
    case unknown
    /// What this one does not have, and is older, goes here.
    case behind(Lead)
}

/// What deleting tombstones needs of comparing: that replicas hold the same, and what to do where
/// one is behind.
extension Exchanges {
    /// A replica that was not found to hold the same of the partition since then; nil for none.
    func unequal(_ partition: PartitionID, sinceNs: UInt64) -> NodeNumber? {
        pairs[firstIndex(of: partition)...].prefix { $0.partition == partition }
            .first { !$0.isVerified(sinceNs: sinceNs) }?.peer
    }

    /// Whether the peer was found to hold the same of the partition since then.
    func isVerified(_ partition: PartitionID, with peer: NodeNumber, sinceNs: UInt64) -> Bool {
        index(of: partition, peer).map { pairs[$0].isVerified(sinceNs: sinceNs) } ?? false
    }

    /// Whether this node may lack writes of the partition, or hold purged ones. It then takes no
    /// part in a purge, not even as the only replica that its stored topology knows.
    func isUnverified(_ partition: PartitionID, _ context: borrowing ShardContext) -> Bool {
        context.routing.unverified.contains(partition)
            || context.confirmation.mayBeBehindPurge(partition)
    }

    /// The partition is to be compared unless it was since then.
    mutating func compareSoon(_ partition: PartitionID, sinceNs: UInt64, _ nowNs: UInt64) {
        for index in pairs.indices[firstIndex(of: partition)...] {
            guard pairs[index].partition == partition else { return }
            guard !pairs[index].isVerified(sinceNs: sinceNs) else { continue }
            pairs[index].dueNs = min(pairs[index].dueNs, nowNs)
        }
    }

    /// What was found of the partition so far does not count: its tree spoke of what is lost.
    mutating func doubt(_ partition: PartitionID, _ nowNs: UInt64) {
        for index in pairs.indices[firstIndex(of: partition)...] {
            guard pairs[index].partition == partition else { break }
            pairs[index].doubt(nowNs)
        }
        compareSoon(partition, sinceNs: nowNs, nowNs)
    }

    /// Sets what is known about the partition's past; returns whether that has changed. Behind a
    /// lead, the next exchange with it drops what it has purged.
    mutating func set(_ past: Past?, of partition: PartitionID, _ context: inout ShardContext)
        -> Bool
    {
        guard pasts[partition] != past else { return false }
        pasts[partition] = past
        if past == nil {
            context.confirmation.maybeBehindPurge.remove(partition)
        } else {
            context.confirmation.maybeBehindPurge.insert(partition)
        }
        if case .behind(let lead) = past, let pair = index(of: partition, lead.peer) {
            pairs[pair].dueNs = 0
            pairs[pair].isRootUnequal = true
        }
        return true
    }

}
