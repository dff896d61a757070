internal import MartletEssentials
internal import MartletPlacement

/// The way of keys to another number of the replicas that their partitions have.
///
/// It begins when all partitions have the replicas that they are to have, and goes one replica at a
/// time: so the majorities of before and after meet. Partitions pass the stages each at its own
/// pace, and end together, since the counts are the same for all.
extension Topology {
    /// What the keyspaces ask for.
    var wantedCounts: ReplicaCounts {
        let most = nMax
        return ReplicaCounts(at: keyspaces.prefixes) {
            n(of: $0) == most ? ReplicaCounts.all : n(of: $0)
        }
    }

    /// Makes those changes of counts that nobody notices, since no partition has that many
    /// replicas. So keys that have enough get no more when partitions do.
    mutating func settleCounts() {
        let wanted = wantedCounts
        guard tiers.counts != wanted else { return }
        let most = partitioning.all.reduce(1) { most, partition in
            let transfer = transfer(of: partition)
            let hasMore = transfer?.kind == .whole && transfer?.counterpart == nil
            return max(most, placement.replicas(of: partition).count + (hasMore ? 1 : 0))
        }
        tiers.counts = tiers.counts.combined(with: wanted) { $0 < most ? $0 : max($1, most) }
    }

    /// Sets out for the next counts; more replicas come before fewer.
    ///
    /// - Precondition: no partition is on its way, all have `replicaCount` replicas, and the counts
    ///   are settled.
    mutating func beginResizing() {
        invariant(transfers.isEmpty && tiers.next == nil, "partitions are on their way")
        let wanted = wantedCounts
        let pairs = tiers.counts.pairs(with: wanted)
        let raised = pairs.filter { $0.own < $0.other }.map(\.own).min()
        guard let count = raised ?? pairs.filter({ $0.own > $0.other }).map(\.own).max() else {
            return
        }
        let step = raised == nil ? -1 : 1
        tiers.next = tiers.counts.combined(with: wanted) {
            $0 == count && ($1 - $0).signum() == step ? $0 + step : $0
        }
        transfers = partitioning.all.map { partition in
            let node = placement.replica(partition, min(count, count + step))
            return Transfer(
                partition: partition, newcomer: step > 0 ? node : nil,
                leaver: step > 0 ? nil : node, since: epoch, kind: .resize)
        }
    }

    /// The next stages of all partitions, while keys are on their way to `next`.
    mutating func goOnResizing(
        to next: ReplicaCounts, _ progress: (NodeNumber) -> MoveProgress?, _ silence: Silence
    ) {
        let isOff =
            transfers.contains { $0.stage == .withdrawn } || mustWithdraw(from: next)
            || plan?.isAborted == true && hasAbsentReplica(silence)
        let last: Transfer.Stage = isOff ? .withdrawn : .serving
        let areSettled = transfers.map {
            isSettled($0, progress, excusing: isOff ? silentParties(to: $0, progress, silence) : [])
        }
        guard areSettled.contains(false) || transfers.contains(where: { $0.stage != last }) else {
            tiers = Tiers(counts: isOff ? tiers.counts : next)
            return transfers = transfers.compactMap { $0.dropping(since: epoch) }
        }
        transfers = zip(transfers, areSettled).map { transfer, isSettled in
            guard transfer.stage != last, isSettled else { return transfer }
            var next = transfer
            next.since = epoch
            if isOff {
                // Two stages read the former replicas, so that the fence excludes `serving`.
                next.stage = transfer.stage == .serving ? .announced : .withdrawn
            } else if plan?.state == .paused {
                return transfer
            } else if transfer.stage == .announced {
                next.stage = .filling
            } else {
                next.stage = .serving
                guard isVerified(transfer, progress) else { return transfer }
            }
            return next
        }
    }

    func hasAbsentReplica(_ silence: Silence) -> Bool {
        !silence.absent.isEmpty && placement.members.contains { isAbsent($0, silence) }
    }

    /// Whether the plan has changed and would have to undo it, or a member is lost: that is mended
    /// first, and who was to give keys up may be the last who has them.
    func mustWithdraw(from next: ReplicaCounts) -> Bool {
        if placement.members.contains(where: { standing(of: $0) != .member }) { return true }
        guard plan?.state == .running else { return false }
        return tiers.counts.isDetour(next, to: wantedCounts)
    }
}

extension ReplicaCounts {
    /// Whether some keys would get further from `wanted` by going on to `next`.
    fileprivate func isDetour(_ next: ReplicaCounts, to wanted: ReplicaCounts) -> Bool {
        (prefixes + next.prefixes + wanted.prefixes + [[]]).contains { prefix in
            let step = next.count(of: prefix) - count(of: prefix)
            return step != 0 && step != (wanted.count(of: prefix) - count(of: prefix)).signum()
        }
    }
}

extension Transfer {
    /// What follows when all know that it is served, or withdrawn; nil where nobody has to delete
    /// single keys.
    func dropping(since epoch: UInt64) -> Transfer? {
        guard kind != .whole, let node = outsider else { return nil }
        return Transfer(
            partition: partition, newcomer: nil, leaver: node, stage: .dropping, since: epoch,
            kind: kind)
    }
}
