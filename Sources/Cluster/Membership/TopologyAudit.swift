internal import MartletEssentials
internal import MartletPlacement

/// Checks the invariants of a topology that has come from a disk or a peer.
struct TopologyAudit {
    let topology: Topology

    /// The first that does not hold, in words.
    var defect: String? {
        guard topology.epoch > 0, topology.epoch < .max else { return "epoch" }
        guard (1...PlacementTable.replicasMax).contains(topology.n) else { return "n" }
        return topology.regions.defect ?? membersDefect ?? placementDefect ?? transfersDefect
            ?? topology.keyspaces.defect(n: topology.n)
    }

    private var membersDefect: String? {
        var previous: UInt16 = 0
        var ids: Set<UniqueID> = []
        for member in topology.members {
            guard member.number.rawValue > previous else { return "members not ascending" }
            previous = member.number.rawValue
            if let defect = member.description.defect { return defect }
            guard ids.insert(member.id).inserted else { return "duplicate member id" }
        }
        return topology.nextNumber.rawValue > previous ? nil : "next number"
    }

    private var placementDefect: String? {
        let (placement, partitioning) = (topology.placement, topology.partitioning)
        let isBetween =
            topology.isMoving
            && (topology.plan != nil
                || placement.replicaCount <= topology.nMax * topology.regions.all.count)
        guard isBetween || placement.replicaCount == topology.settledReplicaCount
        else { return "replica count" }
        guard topology.fences.count == partitioning.count else { return "fences" }
        let split = topology.splitEpoch
        guard split <= topology.epoch, (split > 0) == (partitioning.doublings > 0) else {
            return "epoch of the split"
        }
        let holders = placement.members + (topology.goal?.members ?? [])
        guard holders.allSatisfy({ topology.member($0) != nil }) else {
            return "a replica is not a member"
        }
        let isSettled = topology.tiers == Tiers(counts: topology.wantedCounts)
        return isSettled || topology.goal != nil ? nil : "tiers"
    }

    private var transfersDefect: String? {
        let (transfers, partitioning) = (topology.transfers, topology.partitioning)
        if let plan = topology.plan, topology.goal == nil || plan.number > topology.epoch {
            return "plan"
        }
        if let goal = topology.goal {
            guard goal.partitioning == partitioning,
                goal.replicaCount <= topology.placement.replicaCount
            else { return "goal" }
        }
        for (index, transfer) in transfers.enumerated() {
            let isNext = index == 0 || transfers[index - 1].partition < transfer.partition
            guard isNext, partitioning.contains(transfer.partition),
                transfer.since <= topology.epoch
            else { return "transfer" }
            if let defect = defect(of: transfer) { return defect }
        }
        let resizing = transfers.count { $0.kind == .resize && $0.isJoint }
        return resizing == (topology.tiers.next == nil ? 0 : partitioning.count) ? nil : "resizing"
    }

    private func defect(of transfer: Transfer) -> String? {
        let row = topology.placement.replicas(of: transfer.partition)
        let parties = [transfer.newcomer, transfer.leaver].compactMap(\.self)
        guard transfer.kind == .whole else {
            let count = transfer.kind == .exchange && transfer.isJoint ? 2 : 1
            let isSound =
                parties.count == count && parties.allSatisfy(row.contains)
                && transfer.stage != .seeding
            return isSound ? nil : "source or target of a transfer"
        }
        guard transfer.outsider.map({ topology.member($0) != nil && !row.contains($0) }) ?? true,
            transfer.counterpart.map({ row.contains($0) }) ?? true, transfer.stage != .dropping
        else { return "source or target of a transfer" }
        guard transfer.stage != .serving else { return nil }
        let next =
            row.count + (transfer.newcomer == nil ? 0 : 1) - (transfer.leaver == nil ? 0 : 1)
        return 1...topology.placement.replicaCount ~= next ? nil : "too many or too few replicas"
    }
}
