public import MartletEssentials
public import MartletPlacement

/// The way to who is to hold what, partition by partition.
extension Topology {
    /// Partitions that one node gets, or gives up, at once: enough that none waits for the log, few
    /// enough that each is done soon.
    private static let transfersPerNodeMax = 256

    /// The partition's way to other replicas, where it is on one.
    public func transfer(of partition: PartitionID) -> Transfer? { transfers.find(partition) }

    /// Everybody who is written to: the partition's replicas, and one that comes or goes.
    public func holders(of partition: PartitionID) -> [NodeNumber] {
        let replicas = Array(placement.replicas(of: partition))
        guard !transfers.isEmpty, let companion = transfer(of: partition)?.companion else {
            return replicas
        }
        return replicas + [companion]
    }

    /// Whether somebody is to get or to give up partitions, or to go when that is done.
    public var isMoving: Bool {
        goal != nil || !transfers.isEmpty || members.contains(where: \.isLeaving)
    }

    /// Everybody whom the table, a plan or a transfer names.
    var holders: [NodeNumber] {
        placement.members + (goal?.members ?? [])
            + transfers.flatMap { [$0.newcomer, $0.leaver] }.compactMap(\.self)
    }

    /// Whom the transfer's next stage waits for.
    public func parties(to transfer: Transfer) -> [NodeNumber] {
        let seeded = transfer.stage == .seeding ? transfer.newcomer : nil
        return holders(of: transfer.partition) + [seeded].compactMap(\.self)
    }

    /// Whom the next step waits for.
    public var movingMembers: [NodeNumber] {
        let parties = Set(transfers.flatMap(parties(to:)))
        return activeMembers.filter { parties.contains($0.number) || $0.isLeaving }.map(\.number)
    }

    /// The replicas that the placement names once the transfer's newcomer is read.
    func row(after transfer: Transfer) -> [NodeNumber] {
        var row = Array(placement.replicas(of: transfer.partition))
        guard transfer.kind != .resize else { return row }
        let place = transfer.leaver.flatMap { row.firstIndex(of: $0) }
        if let place, let newcomer = transfer.newcomer {
            if let other = row.firstIndex(of: newcomer) { row[other] = row[place] }
            row[place] = newcomer
        } else if let place {
            row.remove(at: place)
        } else if let newcomer = transfer.newcomer {
            row.append(newcomer)
        }
        if let wanted = goal?.replicas(of: transfer.partition), tiers.counts.agree(wanted, row[...])
        {
            return Array(wanted)
        }
        return row
    }

    // MARK: Steps

    /// The topology of the next epoch, in which all partitions have gone on that can; nil where
    /// none can.
    ///
    /// - Parameter progress: what members have told last.
    public func movingOn(
        despite silence: Silence = Silence(), _ progress: (NodeNumber) -> MoveProgress?
    ) -> Topology? {
        guard isMoving else { return nil }
        var next = self
        next.epoch += 1
        var rows: [(PartitionID, [NodeNumber])] = []
        if let counts = tiers.next {
            next.goOnResizing(to: counts, progress, silence)
        } else {
            let isGrowing = isStillGrowing(progress)
            next.transfers = transfers.compactMap {
                isGrowing && staysRevocable($0, silence)
                    ? $0 : next.goOn($0, progress, silence, &rows)
            }
        }
        if !rows.isEmpty { next.placement = placement.replacing(rows) }
        if plan?.state ?? .running == .running, next.tiers.next == nil {
            next.settleCounts()
            next.beginTransfers(silence)
            next.finishPlan(silence)
            // What others have missed, and only this one tells them, goes first.
            next.removeDeparted { progress($0.number).map { !$0.keepsHints } ?? false }
        }
        var same = next
        same.epoch = epoch
        guard same != self else { return nil }
        next.reviewChangeStream(since: self)
        next.noteFences(since: self)
        return next
    }

    /// Returns the transfer's next stage, or the one that it is at; nil where it is over.
    ///
    /// - Parameter rows: gets the partition's replicas where they are others from now on.
    private func goOn(
        _ transfer: Transfer, _ progress: (NodeNumber) -> MoveProgress?, _ silence: Silence,
        _ rows: inout [(PartitionID, [NodeNumber])]
    ) -> Transfer? {
        let partition = transfer.partition
        if let newcomer = transfer.newcomer, standing(of: newcomer) != .member {
            if transfer.stage != .serving { return nil }
            if let leaver = transfer.leaver, standing(of: leaver) == .member {
                return turnBack(transfer, to: leaver, from: newcomer, &rows)
            }
        }
        // Nobody gives up what only he has.
        if transfer.isCopying,
            !row(after: transfer).contains(where: { standing(of: $0) == .member })
        {
            return nil
        }
        if transfer.stage == .seeding, isUnwanted(transfer) { return nil }
        if isAbandoned(transfer, silence) {
            let silent = silentParties(to: transfer, progress, silence)
            guard isSettled(transfer, progress, excusing: silent) else { return transfer }
            return withdraw(transfer, silence, &rows)
        }
        guard isSettled(transfer, progress) else { return transfer }
        var next = transfer
        next.since = epoch
        switch transfer.stage {
        case .withdrawn: return transfer.dropping(since: epoch)
        case .dropping: return isVerified(transfer, progress) ? nil : transfer
        case _ where transfer.isCopying && plan?.state == .paused: return transfer
        case .seeding:
            guard isVerified(transfer, progress), !hasAbsentParty(transfer, silence) else {
                return transfer
            }
            next.stage = .announced
        case .announced: next.stage = .filling
        case .filling:
            guard isVerified(transfer, progress) else { return transfer }
            next.stage = .serving
            rows.append((partition, row(after: transfer)))
        case .serving:
            // The others are lost since: nobody gives up the last copy.
            let row = placement.replicas(of: partition)
            if let leaver = transfer.leaver, standing(of: leaver) == .member,
                let lost = row.first, !row.contains(where: { standing(of: $0) == .member })
            {
                return turnBack(transfer, to: leaver, from: lost, &rows)
            }
            return transfer.dropping(since: epoch)
        }
        return next
    }

    /// Whether all who have a part in it go by its stage, and have nothing under way from before.
    func isSettled(
        _ transfer: Transfer, _ progress: (NodeNumber) -> MoveProgress?,
        excusing excused: [NodeNumber] = []
    ) -> Bool {
        parties(to: transfer).allSatisfy {
            excused.contains($0) || hasSettled($0, transfer, progress)
        }
    }

    func hasSettled(
        _ node: NodeNumber, _ transfer: Transfer, _ progress: (NodeNumber) -> MoveProgress?
    ) -> Bool {
        standing(of: node) != .member
            || progress(node).map { $0.settledEpoch >= transfer.since } ?? false
    }

    /// Whether its verifier has done what the stage asks. One that is lost for good never will.
    func isVerified(_ transfer: Transfer, _ progress: (NodeNumber) -> MoveProgress?) -> Bool {
        guard let verifier = transfer.verifier, standing(of: verifier) == .member else {
            return true
        }
        return progress(verifier)?.verified.contains(transfer.partition) ?? false
    }

    /// Whether the plan has changed since it began, and would have to undo it.
    func isUnwanted(_ transfer: Transfer) -> Bool {
        guard plan?.state == .running, let wanted = goal?.replicas(of: transfer.partition) else {
            return false
        }
        return transfer.newcomer.map { !wanted.contains($0) } ?? false
            || transfer.kind == .whole && transfer.leaver.map { wanted.contains($0) } ?? false
    }

    /// A replica is lost for good: the leaver, which has been written to as well, stays.
    private func turnBack(
        _ transfer: Transfer, to leaver: NodeNumber, from lost: NodeNumber,
        _ rows: inout [(PartitionID, [NodeNumber])]
    ) -> Transfer {
        let partition = transfer.partition
        let row = placement.replicas(of: partition).map {
            $0 == lost ? leaver : $0 == leaver ? lost : $0
        }
        rows.append((partition, row))
        return Transfer(
            partition: partition, newcomer: leaver, leaver: lost, stage: .serving, since: epoch,
            kind: transfer.kind)
    }

    /// Those first that have lost a replica for good.
    private mutating func beginTransfers(_ silence: Silence) {
        guard let goal else { return }
        var counts: [NodeNumber: Int] = [:]
        let busy = transfers.filter { !$0.hasAddedReplica }
        for node in busy.flatMap({ [$0.newcomer, $0.leaver] }).compactMap(\.self) {
            counts[node, default: 0] += 1
        }
        var isUnderWay = [Bool](repeating: false, count: partitioning.count)
        for transfer in transfers { isUnderWay[transfer.partition.index] = true }
        let left = partitioning.all.filter {
            !isUnderWay[$0.index]
                && !tiers.counts.agree(placement.replicas(of: $0), goal.replicas(of: $0))
        }
        guard !left.isEmpty else { return }
        let areUrgent = left.map { partition in
            placement.replicas(of: partition).contains { standing(of: $0) != .member }
        }
        let ordered =
            zip(left, areUrgent).filter(\.1).map(\.0) + zip(left, areUrgent).filter { !$1 }.map(\.0)
        var begun: [Transfer] = []
        let levels = tiers.counts.levels
        for partition in ordered {
            let transfer =
                regions.areSeveral
                ? nextTransfer(of: partition, acrossRegionsTo: goal)
                : Transfer.next(of: partition, to: goal, levels, in: self)
            // Nobody gives up what only he has.
            guard self.row(after: transfer).contains(where: { standing(of: $0) == .member }) else {
                continue
            }
            // It could not finish, and writes would need two quorums for as long as it waits.
            if transfer.isJoint, hasAbsentParty(transfer, silence) { continue }
            let both = [transfer.newcomer, transfer.leaver].compactMap(\.self)
            guard both.allSatisfy({ counts[$0, default: 0] < Self.transfersPerNodeMax }) else {
                continue
            }
            for node in both { counts[node, default: 0] += 1 }
            begun.append(transfer)
        }
        transfers = (transfers + begun).sorted { $0.partition < $1.partition }
    }

    /// Whether all partitions have the replicas that they are to have, and none is on its way.
    var isAtGoal: Bool {
        guard transfers.isEmpty, let goal else { return false }
        return partitioning.all.allSatisfy {
            tiers.counts.agree(placement.replicas(of: $0), goal.replicas(of: $0))
        }
    }

    /// Then keys get as many of them as they are to have; after that all is in its place.
    private mutating func finishPlan(_ silence: Silence) {
        guard isAtGoal, let goal else { return }
        // See `compareReturningRegions`.
        if regions.hasJoining, regions.scopeChange != nil { return }
        placement = goal
        guard tiers.counts == wantedCounts else {
            if !hasAbsentReplica(silence) { beginResizing() }
            return
        }
        self.goal = nil
        plan = nil
        settleRegions()
    }
}

extension Transfer {
    /// The transfers that the plan still wants to complete.
    public static func wanted(in topology: Topology) -> [Transfer] {
        let all = topology.transfers
        guard let next = topology.tiers.next else { return all.filter { !topology.isUnwanted($0) } }
        let isOff = all.contains { $0.stage == .withdrawn } || topology.mustWithdraw(from: next)
        return isOff ? [] : all
    }
}
