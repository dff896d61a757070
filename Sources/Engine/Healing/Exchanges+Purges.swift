internal import Essentials
internal import PeerProtocol
internal import Placement

/// A replica that has purged more than this one, and up to which cut.
struct Lead: Sendable {
    let peer: NodeNumber
    let cutMs: UInt64
}

/// What this replica holds of a partition may be of the past: something was purged elsewhere since.
enum Past: Sendable {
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

    /// The lead has purged tombstones of the partition that this replica may hold values of yet.
    /// What it does not know, and is older than its cut, goes; what else is missing comes later, as
    /// ever.
    mutating func catchUp(_ partition: PartitionID, with lead: Lead) {
        pasts[partition] = .behind(lead)
        guard let pair = index(of: partition, lead.peer) else { return }
        pairs[pair].dueNs = 0
        pairs[pair].isRootUnequal = true
    }

    func mayBePast(_ partition: PartitionID) -> Bool {
        !pasts.isEmpty && pasts[partition] != nil
    }

    /// Refuses what may not be told, or taken, while what is held of its partition may be of the
    /// past; returns false for what is no such thing.
    func refuses(
        _ message: PeerMessage, _ link: LinkID, _ scope: inout Scope
    ) -> Bool {
        switch message {
        case .write(let id, let key, _, _, _, _), .check(let id, let key, _, _):
            return refuses(id, key.position, link, &scope)
        // They are all of one partition.
        case .handoff(let id, let entries):
            return refuses(id, entries.first?.key.position ?? 0, link, &scope)
        // Refused where it is known whether it came before: a second one must not run.
        case .forward: return false
        case .tree(let id, .tombstones(let position, _)), .tree(let id, .purge(let position, _, _)):
            return refuses(id, position, link, &scope)
        // Two that are behind each other have to answer, or neither would ever be fresh.
        case .tree: return false
        case .hint, .hintsWanted, .epochWanted, .control, .execute, .executed, .wrote,
            .wroteBeside, .handedOver, .hintsKept, .treeTold, .epochTold, .same, .differs,
            .forwarded, .refused:
            return false
        }
    }

    private func refuses(
        _ id: UInt64, _ position: UInt64, _ link: LinkID, _ scope: inout Scope
    ) -> Bool {
        let partition = scope.routing.partitioning.partition(of: Position(rawValue: position))
        guard mayBePast(partition), !scope.routing.gaps.contains(partition) else {
            return false
        }
        scope.refuse(id, .overloaded, link)
        return true
    }
}
