internal import MartletEssentials
public import MartletPlacement

/// Who is to hold what, and what admins say to that.
extension Topology {
    /// Those who are to hold something.
    public var capacities: [Capacity] {
        members.filter { $0.isStaying && storesData($0) }.map(Capacity.init)
    }

    /// Vnodes that have yet to get keys.
    public var movesLeft: Int {
        let changes = KeyChanges(self)
        return partitioning.all.reduce(0) { $0 + changes[$1].getting.count }
    }

    /// Whether the member has come with the plan, and is yet to get its share.
    public func isJoining(_ member: Member) -> Bool {
        member.isStaying && storesData(member)
            && plan?.origin.last.map { $0.node < member.number } ?? false
    }

    /// The placement once all partitions have arrived that are on their way.
    var expectedPlacement: PlacementTable {
        placement.replacing(transfers.filter(\.isCopying).map { ($0.partition, row(after: $0)) })
    }

    /// Decides who is to hold what: by weights and zones, as near to a table as can be.
    mutating func aim(near table: PlacementTable) throws(TopologyRefusal) {
        try retireEmptyRegions()
        guard !regions.areSeveral else {
            let goal = solveRegions(near: table)
            placement = placement.widened(to: max(placement.replicaCount, goal.replicaCount))
            return self.goal = goal
        }
        let capacities = capacities
        if tiers.next == nil { settleCounts() }
        // Where later replicas have less, they are the ones to go.
        let previous = isTiered ? table.narrowed(to: nMax) : table
        goal = PlacementTable.solve(partitioning, n: nMax, members: capacities, previous: previous)
            .nested(wantedCounts.levels + tiers.counts.levels, members: capacities, previous: table)
        placement = placement.widened(to: max(placement.replicaCount, goal?.replicaCount ?? 0))
    }

    /// Makes `change`, which the members show already, part of the plan.
    mutating func extendPlan(
        by change: TopologyChange, after earlier: Topology, isStaged: Bool
    ) throws(TopologyRefusal) {
        if case .replace(let lost, let heir) = change, let lost = member(id: lost),
            let heir = member(id: heir)
        {
            try aim(near: placement.with(heir.number, for: lost.number))
        } else {
            try aim(near: expectedPlacement)
        }
        if change.isAlwaysPlanned, n == earlier.n, !earlier.isMoving, isAtGoal,
            tiers.counts == wantedCounts, let table = goal
        {
            // All keys are where they are to be: there is nothing to commit.
            if partitioning != earlier.partitioning { placement = table }
            return goal = nil
        }
        let origin = plan?.origin ?? []
        let formerN = plan?.formerN ?? earlier.n
        plan = MovePlan(
            number: epoch, state: plan?.state == .paused ? .paused : isStaged ? .staged : .running,
            moves: movesLeft, origin: origin.isEmpty ? earlier.capacities : origin,
            formerN: formerN == n ? nil : formerN,
            formerKeyspaces: plan?.formerKeyspaces
                ?? (keyspaces == earlier.keyspaces ? nil : earlier.keyspaces))
    }

    mutating func steer(_ order: MovePlan.Order, plan number: UInt64) throws(TopologyRefusal) {
        guard let current = plan else { throw .noPlan }
        guard current.number == number else { throw .planChanged(from: number, to: current.number) }
        switch (order, current.state) {
        case (.commit, _) where current.isAborted: throw .planAborted
        case (.commit, .paused): throw .planPaused
        case (.resume, .staged): throw .planStaged
        case (.commit, _), (.resume, _): plan?.state = .running
        case (.pause, _): plan?.state = .paused
        case (.abort, _) where current.isAborted: plan?.state = .running
        case (.abort, _): try goBack(from: current)
        }
    }

    /// Who has joined leaves again, and what has moved moves back, by the same stages.
    private mutating func goBack(from aborted: MovePlan) throws(TopologyRefusal) {
        // The members of a region that was being added stay, without data.
        for index in members.indices
        where storesData(members[index]) && regions[members[index].region]?.state != .joining {
            members[index].isLeaving = true
        }
        reverseRegions()
        for earlier in aborted.origin {
            guard let index = index(of: earlier.node) else { continue }
            members[index].isLeaving = false
            members[index].description.weight = earlier.weight
            members[index].description.zone = earlier.zone
        }
        n = aborted.formerN ?? n
        if let former = aborted.formerKeyspaces { keyspaces.restoreReplicas(of: former) }
        if let defect = keyspaces.defect(n: n) {
            throw .shapeInvalid("change the keyspaces first: in one of them, \(defect)")
        }
        try aim(near: placement)
        try compareReturningRegions()
        plan = MovePlan(number: aborted.number, state: .running, moves: movesLeft, origin: [])
    }
}

extension PlacementTable {
    fileprivate func with(_ heir: NodeNumber, for lost: NodeNumber) -> PlacementTable {
        replacing(
            partitioning.all.compactMap { partition in
                let row = replicas(of: partition)
                guard row.contains(lost), !row.contains(heir) else { return nil }
                return (partition, row.map { $0 == lost ? heir : $0 })
            })
    }
}
