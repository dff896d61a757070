public import Essentials
public import Placement

/// The way to who is to hold what, partition by partition.
extension Topology {
    /// Partitions that one node gets, or gives up, at once: enough that none waits for the log, few
    /// enough that each is done soon.
    private static let transfersPerNodeMax = 32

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

    /// Whom the next step waits for.
    public var movingMembers: [NodeNumber] {
        let parties = Set(transfers.flatMap { holders(of: $0.partition) })
        return activeMembers.filter { parties.contains($0.number) || $0.isLeaving }.map(\.number)
    }

    /// The replicas that the placement names once the transfer's newcomer is read.
    func row(after transfer: Transfer) -> [NodeNumber] {
        var row = Array(placement.replicas(of: transfer.partition))
        let place = transfer.leaver.flatMap { row.firstIndex(of: $0) }
        if let place, let newcomer = transfer.newcomer {
            row[place] = newcomer
        } else if let place {
            row.remove(at: place)
        } else if let newcomer = transfer.newcomer {
            row.append(newcomer)
        }
        if let wanted = goal?.replicas(of: transfer.partition), wanted.sorted() == row.sorted() {
            return Array(wanted)
        }
        return row
    }

    // MARK: Steps

    /// The topology of the next epoch, in which all partitions have gone on that can; nil where
    /// none can.
    ///
    /// - Parameter progress: what members have told last.
    public func movingOn(_ progress: (NodeNumber) -> MoveProgress?) -> Topology? {
        guard isMoving else { return nil }
        var next = self
        next.epoch += 1
        var rows: [(PartitionID, [NodeNumber])] = []
        next.transfers = transfers.compactMap { next.goOn($0, progress, &rows) }
        if !rows.isEmpty { next.placement = placement.replacing(rows) }
        if plan?.state ?? .running == .running {
            next.beginTransfers()
            next.finishPlan()
            // What others have missed, and only this one tells them, goes first.
            next.removeDeparted { progress($0.number).map { !$0.keepsHints } ?? false }
        }
        var same = next
        same.epoch = epoch
        guard same != self else { return nil }
        next.noteFences(since: self)
        return next
    }

    /// Returns the transfer's next stage, or the one that it is at; nil where it is over.
    ///
    /// - Parameter rows: gets the partition's replicas where they are others from now on.
    private func goOn(
        _ transfer: Transfer, _ progress: (NodeNumber) -> MoveProgress?,
        _ rows: inout [(PartitionID, [NodeNumber])]
    ) -> Transfer? {
        let partition = transfer.partition
        if let newcomer = transfer.newcomer, standing(of: newcomer) != .member {
            if transfer.stage != .serving { return nil }
            if let leaver = transfer.leaver, standing(of: leaver) == .member {
                return turnBack(partition, to: leaver, from: newcomer, &rows)
            }
        }
        // Nobody gives up what only he has.
        if transfer.isCopying,
            !row(after: transfer).contains(where: { standing(of: $0) == .member })
        {
            return nil
        }
        let areSettled = holders(of: partition).allSatisfy { node in
            standing(of: node) != .member
                || progress(node).map { $0.settledEpoch >= transfer.since } ?? false
        }
        guard areSettled else { return transfer }
        var next = transfer
        next.since = epoch
        switch transfer.stage {
        case .announced where isUnwanted(transfer), .filling where isUnwanted(transfer):
            next.stage = .withdrawn
        case .withdrawn: return nil
        case .announced where plan?.state == .paused, .filling where plan?.state == .paused:
            return transfer
        case .announced: next.stage = .filling
        case .filling:
            // What only somebody has that is lost for good nobody can look for.
            if let verifier = transfer.verifier, standing(of: verifier) == .member,
                !(progress(verifier)?.verified.contains(partition) ?? false)
            {
                return transfer
            }
            next.stage = .serving
            rows.append((partition, row(after: transfer)))
        case .serving:
            // The others are lost since: nobody gives up the last copy.
            let row = placement.replicas(of: partition)
            if let leaver = transfer.leaver, standing(of: leaver) == .member,
                let lost = row.first, !row.contains(where: { standing(of: $0) == .member })
            {
                return turnBack(partition, to: leaver, from: lost, &rows)
            }
            return nil
        }
        return next
    }

    /// Whether the plan has changed since it began, and would have to undo it.
    private func isUnwanted(_ transfer: Transfer) -> Bool {
        guard plan?.state == .running, let wanted = goal?.replicas(of: transfer.partition) else {
            return false
        }
        return transfer.newcomer.map { !wanted.contains($0) } ?? false
            || transfer.leaver.map { wanted.contains($0) } ?? false
    }

    /// A replica is lost for good: the leaver, which has been written to as well, stays.
    private func turnBack(
        _ partition: PartitionID, to leaver: NodeNumber, from lost: NodeNumber,
        _ rows: inout [(PartitionID, [NodeNumber])]
    ) -> Transfer {
        let row = placement.replicas(of: partition).map { $0 == lost ? leaver : $0 }
        rows.append((partition, row))
        return Transfer(
            partition: partition, newcomer: leaver, leaver: lost, stage: .serving, since: epoch)
    }

    /// Those first that have lost a replica for good.
    private mutating func beginTransfers() {
        guard let goal else { return }
        var counts: [NodeNumber: Int] = [:]
        for node in transfers.flatMap({ [$0.newcomer, $0.leaver] }).compactMap(\.self) {
            counts[node, default: 0] += 1
        }
        var isUnderWay = [Bool](repeating: false, count: partitioning.count)
        for transfer in transfers { isUnderWay[transfer.partition.index] = true }
        let left = partitioning.all.filter {
            !isUnderWay[$0.index] && !placement.hasSameReplicas(of: $0, as: goal)
        }
        guard !left.isEmpty else { return }
        let areUrgent = left.map { partition in
            placement.replicas(of: partition).contains { standing(of: $0) != .member }
        }
        let ordered =
            zip(left, areUrgent).filter(\.1).map(\.0) + zip(left, areUrgent).filter { !$1 }.map(\.0)
        var begun: [Transfer] = []
        for partition in ordered {
            let (row, wanted) = (placement.replicas(of: partition), goal.replicas(of: partition))
            let leavers = row.filter { !wanted.contains($0) }
            let transfer = Transfer(
                partition: partition, newcomer: wanted.first { !row.contains($0) },
                leaver: leavers.first { standing(of: $0) != .member } ?? leavers.first,
                since: epoch)
            // Nobody gives up what only he has.
            guard self.row(after: transfer).contains(where: { standing(of: $0) == .member }) else {
                continue
            }
            let both = [transfer.newcomer, transfer.leaver].compactMap(\.self)
            guard both.allSatisfy({ counts[$0, default: 0] < Self.transfersPerNodeMax }) else {
                continue
            }
            for node in both { counts[node, default: 0] += 1 }
            begun.append(transfer)
        }
        transfers = (transfers + begun).sorted { $0.partition < $1.partition }
    }

    /// Everything is where it is to be.
    private mutating func finishPlan() {
        guard transfers.isEmpty, let goal,
            partitioning.all.allSatisfy({ placement.hasSameReplicas(of: $0, as: goal) })
        else { return }
        placement = goal
        self.goal = nil
        plan = nil
    }
}
