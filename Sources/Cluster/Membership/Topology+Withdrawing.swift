internal import MartletEssentials
internal import MartletPlacement

// Ending a transfer without the acknowledgement of a member that is down.
//
// From `announced` on, a write needs its quorum in both the old and the new replica set. That costs
// availability, and it is also why either set may be kept: each has every acknowledged write (the
// new one from `serving` on). What remains is to stop a member that has missed the decision from
// reading the abandoned set. Fences do that. Each step refuses the epochs before the previous
// stage, so a transfer ends only after two consecutive stages that read the set that is kept:
//
//     announced, filling ──────────────────────────────▶ withdrawn ─▶ over
//     serving ─▶ serving, reversed (if the old set is kept) ─▶ withdrawn ─▶ over
//
// Members that respond acknowledge each stage as usual, so their requests do not fail. A member
// that is cut off rather than down can read outdated values only from replicas cut off with it.

extension Topology {
    /// The parties that are absent, or have let the time for acknowledging the stage pass.
    func silentParties(
        to transfer: Transfer, _ progress: (NodeNumber) -> MoveProgress?, _ silence: Silence
    ) -> [NodeNumber] {
        let isOverdue = transfer.since <= silence.overdueEpoch
        return parties(to: transfer).filter {
            silence.absent.contains($0) || isOverdue && !hasSettled($0, transfer, progress)
        }
    }

    func hasAbsentParty(_ transfer: Transfer, _ silence: Silence) -> Bool {
        !silence.absent.isEmpty && parties(to: transfer).contains { isAbsent($0, silence) }
    }

    /// Lost members do not count: nobody waits for them.
    func isAbsent(_ node: NodeNumber, _ silence: Silence) -> Bool {
        silence.absent.contains(node) && standing(of: node) == .member
    }

    /// Whether the transfer is to end without waiting for silent members. In an aborted plan that
    /// includes the transfers that lead back: they begin again when the member returns.
    func isAbandoned(_ transfer: Transfer, _ silence: Silence) -> Bool {
        let isBlocked = plan?.isAborted == true && hasAbsentParty(transfer, silence)
        return switch transfer.stage {
        case .announced, .filling: isBlocked || isUnwanted(transfer)
        case .serving: isBlocked && hasMember(placement.replicas(of: transfer.partition))
        case .withdrawn: true
        case .seeding, .dropping: false
        }
    }

    /// The next stage of an abandoned transfer; nil where it is over.
    ///
    /// - Parameter rows: gets the partition's replicas if they change.
    func withdraw(
        _ transfer: Transfer, _ silence: Silence, _ rows: inout [(PartitionID, [NodeNumber])]
    ) -> Transfer? {
        guard transfer.stage != .withdrawn else { return transfer.dropping(since: epoch) }
        guard transfer.stage == .serving else { return transfer.at(.withdrawn, since: epoch) }
        let partition = transfer.partition
        let former = row(before: transfer)
        guard hasMember(former[...]),
            rank(transfer.leaver, partition, silence) > rank(transfer.newcomer, partition, silence)
        else {
            // The opposite transfer, withdrawn, reads and writes the same sets as this one.
            return transfer.reversed.at(.withdrawn, since: epoch)
        }
        rows.append((partition, former))
        return transfer.reversed.at(.serving, since: epoch)
    }

    /// The replicas that were read before the transfer reached `serving`.
    private func row(before transfer: Transfer) -> [NodeNumber] {
        let row = placement.replicas(of: transfer.partition)
        guard let newcomer = transfer.newcomer else {
            return row + [transfer.leaver].compactMap(\.self)
        }
        return row.compactMap {
            $0 == newcomer ? transfer.leaver : $0 == transfer.leaver ? newcomer : $0
        }
    }

    /// Orders the two sets of a transfer by the one replica in which they differ. Adding a live
    /// replica never costs a quorum, and neither does removing one that is down.
    private func rank(_ node: NodeNumber?, _ partition: PartitionID, _ silence: Silence) -> Int {
        guard let node else { return 1 }
        guard standing(of: node) == .member, !silence.absent.contains(node) else { return 0 }
        return goal?.replicas(of: partition).contains(node) == true ? 3 : 2
    }

    private func hasMember(_ row: ArraySlice<NodeNumber>) -> Bool {
        row.contains { standing(of: $0) == .member }
    }

    // MARK: Keeping an added replica revocable

    /// Whether the plan is still adding replicas, or has other partitions to move.
    func isStillGrowing(_ progress: (NodeNumber) -> MoveProgress?) -> Bool {
        guard let goal, plan?.isAborted == false, transfers.contains(where: \.hasAddedReplica)
        else { return false }
        return transfers.contains { $0.hasAddedReplica && !isSettled($0, progress) }
            || !partitioning.all.allSatisfy {
                tiers.counts.agree(placement.replicas(of: $0), goal.replicas(of: $0))
            }
    }

    /// Whether the transfer stays at `serving` while the plan is still growing.
    ///
    /// Once it is over, the added replica may be the only one with some write, and cannot be taken
    /// out while it is down. Staying costs no disk space. It ends early if one of the earlier
    /// replicas is down, since their quorum is then the harder one to reach.
    func staysRevocable(_ transfer: Transfer, _ silence: Silence) -> Bool {
        guard transfer.hasAddedReplica, let goal else { return false }
        let row = placement.replicas(of: transfer.partition)
        return tiers.counts.agree(row, goal.replicas(of: transfer.partition))
            && row.allSatisfy {
                standing(of: $0) == .member
                    && ($0 == transfer.newcomer || !silence.absent.contains($0))
            }
    }
}

extension Transfer {
    /// Whether it has given its partition one more replica, which is read already.
    var hasAddedReplica: Bool { kind == .whole && stage == .serving && leaver == nil }

    fileprivate var reversed: Transfer {
        Transfer(
            partition: partition, newcomer: leaver, leaver: newcomer, stage: stage, since: since,
            kind: kind)
    }

    fileprivate func at(_ stage: Stage, since: UInt64) -> Transfer {
        var next = self
        (next.stage, next.since) = (stage, since)
        return next
    }
}
