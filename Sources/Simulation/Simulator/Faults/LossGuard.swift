internal import MartletConsensus
internal import MartletControlPlane
internal import MartletEngine
internal import MartletMembership

/// Holds back a fault or an action at a moment when it could take the last readable copy of a key,
/// or the majority of the voters. No cluster recovers from that without an operator.
///
/// Writes that are lost because as many disks fail as they were written to are not prevented here:
/// `Damage` excuses them.
struct LossGuard {
    unowned let cluster: Cluster
    /// Whether a change was requested that may leave keys with one replica.
    private(set) var mayHaveSingleCopies = false
    var hasCorruption = false
    /// Whether a member is lost for good and the topology still lists it.
    var isMemberLost = false
    /// The same of a whole region, and whether that has ever been so.
    var isRegionLost = false
    var hasLostRegion = false

    init(_ cluster: Cluster) { self.cluster = cluster }

    var isAnyLost: Bool { isMemberLost || isRegionLost }

    /// Returns whether a change may be requested now that leaves keys with one replica.
    mutating func allowSingleCopies() -> Bool {
        guard !hasCorruption, !isAnyLost else { return false }
        mayHaveSingleCopies = true
        return true
    }

    /// Whether all whom a restored voter has to ask will answer. One whose removal is in some log
    /// may exit before the two voters that remain learn that the removal is committed.
    var mayRestore: Bool {
        guard !isAnyLost else { return false }
        let electorates = cluster.members.compactMap {
            cluster.governance.status(of: $0.index)?.voters
        }
        guard electorates.contains(where: { $0.count <= 2 }) else { return true }
        return !cluster.members.contains { member in
            guard let topology = member.disk.facts.topology else { return false }
            return topology.members.contains { listed in
                listed.isLeaving
                    || cluster.nodes.contains { $0.isRetired && $0.number == listed.number }
            }
        }
    }

    /// Whether one of these nodes is unverified after tombstones were purged. If all replicas are
    /// unverified at once and some are older than the purge, none of them can prove the deletion.
    /// They keep the values, as documented.
    func isUnverifiedAfterPurge(_ nodes: [Int]) -> Bool {
        cluster.allCounters.contains { $0.tombstonesPurged > 0 }
            && nodes.contains {
                cluster[$0].disk.facts.isRestored || !cluster[$0].disk.gaps.isEmpty
            }
    }

    /// Whether the other members have a readable copy of every key, and a majority of sure voters.
    var mayLoseMember: Bool {
        !mayHaveSingleCopies && !hasLostRegion && cluster.members.count > 3
            && cluster.members.allSatisfy { member in
                let disk = member.disk
                let voters = cluster.governance.status(of: member.index)?.voters.count
                return voters ?? .max > 2 && disk.facts.consensus.ballot.isCertain
                    && !disk.facts.isRestored && disk.gaps.isEmpty && !disk.hasDamagedRecords
            }
    }
}
