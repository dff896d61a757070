public import MartletEssentials
package import MartletPlacement

extension Topology {
    /// Returns the topology of the next epoch, with `change` made.
    ///
    /// A change that is made already changes nothing: the result is this topology, at this epoch.
    /// So whoever did not hear the answer may ask again.
    ///
    /// - Parameter clusterIsEmpty: no member stores anything later than `flushStamp`: then
    ///   everybody holds at once what he is to hold. Else it is planned, and moved (`movingOn`).
    /// - Parameter isStaged: what is planned waits for a commit.
    public func applying(
        _ change: TopologyChange, clusterIsEmpty: Bool, isStaged: Bool = false
    ) throws(TopologyRefusal) -> Topology {
        try require(change.requiredLevel, for: "this change")
        var next = self
        switch change {
        case .finalize(let level): try next.finalize(level)
        case .setAtomicity(.strict):
            throw .keyspaceInvalid("the atomicity of all keys must be majority or available")
        case .setAtomicity(let atomicity): next.atomicity = atomicity
        case .setUser(let update):
            next.users.apply(update)
            if let defect = next.users.defect { throw .usersInvalid(defect) }
        case .deleteUsers(let names): next.users.remove(names)
        case .join(let description): try next.join(description)
        case .updateAddresses(let id, let addresses):
            let index = try indexOfMember(id)
            next.members[index].description.addresses = addresses
            try checkDescription(next.members[index].description)
        case .flush where isFollowing: throw .following(Self.followingRefusal)
        case .flush(let stamp):
            if stamp > flushStamp { next.indexes.drop(indexes.maintained.map(\.id)) }
            next.flushStamp = max(flushStamp, stamp)
        case .leave(let id):
            let index = try indexOfMember(id)
            guard members.count > 1 else { throw .lastMemberCannotLeave }
            try checkLeave(of: members[index])
            next.members[index].isLeaving = true
        case .forget(let ids):
            next.lose(members.filter { ids.contains($0.id) }.map(\.number))
            // One that was lost before, and holds nothing, has only to go.
            next.removeDeparted { _ in false }
        case .weigh(let id, let weight):
            let index = try indexOfMember(id)
            next.members[index].description.weight = weight
            try checkDescription(next.members[index].description)
        case .rezone(let id, let zone):
            let index = try indexOfMember(id)
            next.members[index].description.zone = zone
            try checkDescription(next.members[index].description)
        case .replace(let lost, let heir):
            guard lost != heir, members[try indexOfMember(heir)].isStaying else {
                throw .memberInvalid("the replacement must not be leaving or lost")
            }
            if let site = member(id: lost)?.description.site,
                site != member(id: heir)?.description.site
            {
                throw .memberInvalid("the replacement must have the same region and role")
            }
            next.lose(members.filter { $0.id == lost }.map(\.number))
            next.removeDeparted { _ in false }
        case .split(let partitions): try next.split(into: partitions)
        case .replicate(let n): try next.replicate(n)
        case .region(let change): try next.apply(change)
        case .steer(let order, let number): try next.steer(order, plan: number)
        case .setKeyspace, .unsetKeyspace: try next.take(keyspaces(after: change))
        case .setDatabase(let database, let isOn): next.set(database, isLinearizable: isOn)
        case .setBound(let update): try next.apply(update)
        case .startFollowing(let id): try next.startFollowing(id)
        case .stopFollowing(let id): try next.stopFollowing(id)
        case .setChangePolicy(let policy): try next.apply(policy)
        case .createIndex(let definition): try next.indexes.create(definition)
        case .dropIndexes(let ids): next.indexes.drop(ids)
        case .retireIndex(let id, let token): next.indexes.retire(id, token: token)
        case .pause(let deadlines): next.usedPause = pause.applying(deadlines)
        }
        try next.reviewBounds()
        try next.noteModes(since: self)
        try next.checkRegions()
        try next.noteScopes(since: self)
        next.noteUseOfRegions()
        // Who was given up before may yet hold something by the table.
        let isPlanned = !change.forgotten.contains { id in
            member(id: id).map { (goal ?? placement).members.contains($0.number) } ?? false
        }
        guard next != self || !isPlanned else { return self }
        guard !next.capacities.isEmpty else { throw .lastMemberCannotLeave }
        next.epoch += 1
        let isAtOnce = clusterIsEmpty && movesVnodes(by: change) && !change.isAlwaysPlanned
        if isAtOnce {
            try next.retireEmptyRegions()
            next.solvePlacement()
        } else if movesVnodes(by: change) {
            try next.extendPlan(by: change, after: self, isStaged: isStaged)
        }
        next.removeDeparted { _ in isAtOnce }
        next.reviewChangeStream(since: self)
        next.noteFences(since: self)
        return next
    }

    /// Those who were to go, and hold nothing, are members no more.
    ///
    /// - Parameter isFree: whether one that leaves by itself has nothing left to do for others.
    mutating func removeDeparted(_ isFree: (Member) -> Bool) {
        guard members.contains(where: { !$0.isStaying }) else { return }
        let holders = Set(holders)
        members.removeAll { member in
            !member.isStaying && !holders.contains(member.number)
                && (member.isLost || isFree(member))
        }
    }

    /// These are gone for good. Where nobody would be left to hold the data, those stay who were to
    /// leave.
    private mutating func lose(_ lost: [NodeNumber]) {
        for index in members.indices where lost.contains(members[index].number) {
            members[index].isLost = true
        }
        guard capacities.isEmpty else { return }
        for index in members.indices { members[index].isLeaving = false }
    }

    /// The topology after all of these have joined an empty cluster at once.
    package func joined(by all: [MemberDescription]) throws(TopologyRefusal) -> Topology {
        var next = self
        for description in all { try next.join(description) }
        next.noteUseOfRegions()
        next.solvePlacement()
        next.epoch += 1
        next.noteFences(since: self)
        return next
    }

    /// The topology of the next epoch, in which these nodes replicate a partition: one step of a
    /// move, once what it holds has been copied to them.
    ///
    /// - Precondition: they are as many members as replicate it now.
    package func giving(_ partition: PartitionID, to nodes: [NodeNumber]) -> Topology {
        invariant(nodes.allSatisfy { member($0) != nil }, "a replica is not a member")
        var next = self
        next.placement = placement.replacing([(partition, nodes)])
        next.epoch += 1
        next.noteFences(since: self)
        return next
    }

    /// Whoever replicates a partition that others did before begins with this epoch, and so do all
    /// after a flush. Where it is moved, each stage refuses those who have not heard of the one
    /// before: everybody who holds it has.
    mutating func noteFences(since earlier: Topology) {
        if partitioning != earlier.partitioning {
            splitEpoch = epoch
            fences = earlier.fences.flatMap {
                repeatElement($0, count: partitioning.count / earlier.partitioning.count)
            }
            var same = earlier
            same.split(into: partitioning, since: epoch)
            return noteFences(since: same)
        }
        // A node that does not know of a follower would let its keys expire.
        guard flushStamp == earlier.flushStamp, earlier.isFollowing || !isFollowing else {
            return fences = Array(repeating: epoch, count: partitioning.count)
        }
        // Releases that move nothing go by the order as well.
        let isPlanned = isMoving || earlier.isMoving
        for partition in partitioning.all {
            let (before, after) = (earlier.transfer(of: partition), transfer(of: partition))
            let isSame =
                isPlanned
                ? placement.hasSameReplicas(of: partition, as: earlier.placement)
                : placement.replicas(of: partition) == earlier.placement.replicas(of: partition)
            if !isSame, after?.stage != .serving {
                fences[partition.index] = epoch
            } else if let before, before != after, before.stage != .seeding {
                fences[partition.index] = max(fences[partition.index], before.since)
            }
        }
    }

    /// What survivors of the loss of a majority go on with: see `ControlPlane`'s recovery.
    ///
    /// - Precondition: `epoch` is greater than any that the members can have reached.
    public func recovered(without lost: [NodeNumber], epoch: UInt64) -> Topology {
        invariant(epoch > self.epoch, "epoch \(epoch) after \(self.epoch)")
        var next = self
        next.epoch = epoch
        next.lose(lost)
        next.invalidateChangeCursors()
        // What was planned for the lost is for others now.
        if goal != nil { try? next.aim(near: expectedPlacement) }
        next.fences = Array(repeating: epoch, count: fences.count)
        return next
    }

    private mutating func join(_ description: MemberDescription) throws(TopologyRefusal) {
        guard member(id: description.id) == nil else { return }
        var description = description
        description.site = try site(ofJoining: description.site)
        try checkDescription(description)
        guard members.count < Self.membersMax else { throw .tooManyMembers(max: Self.membersMax) }
        guard nextNumber.rawValue < .max else { throw .numbersUsedUp }
        members.append(Member(number: nextNumber, description: description))
        nextNumber = NodeNumber(rawValue: nextNumber.rawValue + 1)
    }

    private func indexOfMember(_ id: UniqueID) throws(TopologyRefusal) -> Int {
        guard let index = members.firstIndex(where: { $0.id == id }) else {
            throw .memberUnknown(id)
        }
        return index
    }

    private func checkDescription(
        _ description: MemberDescription
    ) throws(TopologyRefusal) {
        if let defect = description.defect { throw .memberInvalid(defect) }
    }

    /// From scratch, not near the present table: nothing has to be moved in an empty cluster, and
    /// a fresh placement mixes the peers best.
    private mutating func solvePlacement() {
        tiers = Tiers(counts: wantedCounts)
        settleRegions()
        placement =
            regions.areSeveral
            ? solveRegions(near: nil)
            : PlacementTable.solve(partitioning, n: nMax, members: capacities)
                .nested(tiers.counts.levels, members: capacities)
        transfers = []
        goal = nil
        plan = nil
    }
}
