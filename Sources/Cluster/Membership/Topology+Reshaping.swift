internal import MartletEssentials
internal import MartletPlacement

/// Another number of partitions, or of replicas.
extension Topology {
    /// Whether every change of `earlier` could have led to a ring like this one.
    public func continues(_ earlier: Topology) -> Bool {
        partitioning.refines(earlier.partitioning)
    }

    /// Why there cannot be so many partitions or replicas, or such a keyspace, without the work of
    /// planning for it; nil where there can, and for other changes.
    public func refusal(ofShape change: TopologyChange) -> TopologyRefusal? {
        var next = self
        do throws(TopologyRefusal) {
            if case .split(let partitions) = change { try next.split(into: partitions) }
            if case .replicate(let n) = change { try next.replicate(n) }
            if case .setDatabase(let database, let isOn) = change {
                next.set(database, isLinearizable: isOn)
            }
            if case .setBound(let update) = change { try next.apply(update) }
            if case .region(let change) = change { try next.apply(change) }
            if case .setChangePolicy(let policy) = change { try next.apply(policy) }
            try next.take(keyspaces(after: change))
            try next.reviewBounds()
            try next.noteModes(since: self)
            try next.checkRegions()
            try next.noteScopes(since: self)
            return nil
        } catch {
            return error
        }
    }

    mutating func split(into count: Int) throws(TopologyRefusal) {
        guard Partitioning.isValid(count: count), count >= partitioning.count else {
            throw .shapeInvalid(
                "the number of partitions can only grow, and must be a power of two from "
                    + "\(partitioning.count) to \(Partitioning.countMax), not \(count)")
        }
        guard count > partitioning.count else { return }
        split(into: partitioning.split(into: count), since: epoch + 1)
    }

    /// Each part stays where its partition is, and goes where that was going. The stage of its way
    /// begins anew: what members have told of it they have told by another number.
    mutating func split(into finer: Partitioning, since: UInt64) {
        let earlier = partitioning
        placement = placement.split(into: finer)
        goal = goal?.split(into: finer)
        transfers = transfers.flatMap { $0.split(into: finer, from: earlier, since: since) }
    }

    mutating func replicate(_ count: Int) throws(TopologyRefusal) {
        let range = Self.replicasRange
        guard range.contains(count) else {
            throw .shapeInvalid("n must be \(range.lowerBound) to \(range.upperBound)")
        }
        try checkMembers(for: count)
        if let defect = keyspaces.defect(n: count) {
            throw .shapeInvalid("change the keyspaces first: in one of them, \(defect)")
        }
        n = count
    }

    mutating func take(_ changed: Keyspaces) throws(TopologyRefusal) {
        if let defect = changed.defect(n: n) { throw .keyspaceInvalid(defect) }
        try checkMembers(for: changed.all.compactMap(\.n).max() ?? n)
        guard Set(changed.prefixes + tiers.stored.prefixes).count <= 2 * Keyspaces.countMax else {
            throw .keyspaceInvalid("too many keyspaces are changing n: wait for the plan to end")
        }
        keyspaces = changed
    }

    private func checkMembers(for replicas: Int) throws(TopologyRefusal) {
        for region in regions.all where region.state != .leaving {
            let count = capacities(in: region.name).count
            guard replicas > max(nMax, count) else { continue }
            throw .shapeInvalid(
                "\(replicas) replicas need as many members, but "
                    + (regions.areSeveral ? "region \(region.name)" : "the cluster")
                    + " will have only \(count): add nodes first")
        }
    }
}

extension TopologyChange {
    /// Whether some keys get another n, and have two replicas on the way or at an end of it. A
    /// majority of those is both, and who takes part in the move stands in for neither.
    public func needsEveryMember(of topology: Topology) -> Bool {
        var next = topology
        if case .replicate(let n) = self { next.n = n }
        next.keyspaces = topology.keyspaces(after: self)
        return ([[]] + topology.keyspaces.prefixes + next.keyspaces.prefixes).contains {
            let (before, after) = (topology.n(of: $0), next.n(of: $0))
            return before != after && min(before, after) <= 2
        }
    }
}
