internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPlacement

/// Who has which slots under one topology, with the partitions that have the same replicas as one.
final class ReplicaMap: Sendable {
    private struct Group: Sendable {
        let holding: Holding
        let row: [NodeNumber]
        /// The replicas in this node's home region.
        let local: [NodeNumber]
        var slots = SlotSet()
    }

    let topology: Topology
    /// The last epoch at which some partition's replicas have changed.
    let fence: UInt64
    private let groups: [Group]

    init(_ topology: Topology, at node: NodeNumber) {
        let (partitioning, isOrdered) = (
            topology.partitioning, topology.isTiered || topology.linearizable.isUsed
        )
        var (groups, places) = ([Group](), [[NodeNumber]: Int]())
        for partition in partitioning.all {
            let holding = topology.holding(of: partition)
            let row = isOrdered ? Array(holding.row) : holding.row.sorted()
            let isMoving = topology.transfer(of: partition) != nil
            let place = (isMoving ? nil : places[row]) ?? groups.count
            if place == groups.count {
                let local = topology.localReplicas(of: partition, for: node)
                groups.append(Group(holding: holding, row: Array(holding.row), local: local))
            }
            if !isMoving { places[row] = place }
            groups[place].slots.formUnion(SlotSet(partitioning.positions(of: partition)))
        }
        (self.topology, self.groups, fence) = (topology, groups, topology.fences.max() ?? 0)
    }

    // MARK: Replicas

    /// Whether the node serves reads of the slots, and stores the keys there that it is taken to.
    func isHeld(_ check: Check) -> Bool {
        groups.allSatisfy { group in
            !group.slots.overlaps(check.slots)
                || group.row.contains(check.node)
                    && group.holding.share(readAt: check.node)?.id ?? 0 == check.shareID
        }
    }

    /// The keys of a check that `isHeld`; nil for all.
    func share(of check: Check) -> KeyShare? {
        guard check.shareID != 0 else { return nil }
        return groups.first { $0.slots.overlaps(check.slots) }?.holding.share(readAt: check.node)
    }

    /// Whether the replicas of some of the slots have changed after the epoch.
    func isFenced(_ slots: SlotSet, at epoch: UInt64) -> Bool {
        guard epoch < fence else { return false }
        return slots.ranges.lazy.flatMap { [topology] in
            topology.partitioning.partitions(of: SlotSet.positions(of: $0))
        }
        .contains { topology.fences[$0.index] > epoch }
    }

    // MARK: Covering the ring

    /// Gives each partition a lead and enough checkers for a read quorum of any key with these
    /// prefixes. Nil if too few replicas are left.
    ///
    /// - Parameter penalty: lower for a better replica, 0 for the best, and nil for one not to use.
    func cover(
        _ prefixes: [[UInt8]], _ rules: ConsistencyRules, _ wanted: ConsistencyOverride,
        from origin: NodeNumber, penalty: (NodeNumber) -> Int?
    ) -> [Assignment]? {
        let samples = topology.isTiered ? prefixes.flatMap(rules.samples(beginningWith:)) : []
        var assignments: [Assignment] = []
        for group in groups {
            func part(of node: NodeNumber) -> Check {
                Check(node: node, shareID: group.holding.share(readAt: node)?.id ?? 0)
            }
            // Fewer nodes read the postings fewer times. Ties go to the next node after the origin,
            // which spreads the work of all coordinators.
            func ranked(preferring isChosen: (NodeNumber) -> Bool) -> [NodeNumber] {
                group.row.compactMap { node in
                    penalty(node).map { penalty in
                        let distance = node.rawValue &- origin.rawValue
                        return (
                            node,
                            (
                                group.local.contains(node) ? 0 : 1, penalty, isChosen(node) ? 0 : 1,
                                distance
                            )
                        )
                    }
                }.sorted { $0.1 < $1.1 }.map(\.0)
            }
            let leads = ranked { node in
                node == origin || assignments.contains { $0.own.node == node }
            }
            guard
                let lead = leads.first(where: { node in
                    group.holding.share(readAt: node).map { samples.allSatisfy($0.contains) }
                        ?? true
                }).map(part(of:))
            else { return nil }
            let place = assignments.firstIndex { $0.own.hasKeys(like: lead) } ?? assignments.count
            if place == assignments.count { assignments.append(Assignment(own: lead)) }
            assignments[place].own.slots.formUnion(group.slots)

            var quorums = prefixes.flatMap {
                rules.quorumsOfScan(
                    wanted, group.holding, local: group.local, prefix: $0, in: .zero)
            }
            if topology.linearizable.isUsed {
                quorums.includeLogs(
                    of: group.row, local: group.local, reachable: leads,
                    responsiveCount: leads.count { penalty($0) == 0 })
            }
            if injected(.queriesOneReplica) { quorums = [] }
            let others = ranked { node in assignments[place].checks.contains { $0.node == node } }
            var replicas = ScanReplicas(
                quorums, asking: others.filter { $0 != lead.node }, answered: [lead.node])
            while let node = replicas.next() {
                replicas.noteResponse(from: node, hasSucceeded: true)
                assignments[place].add(part(of: node), for: group.slots)
            }
            guard replicas.hasQuorums else { return nil }
        }
        return assignments
    }
}

extension Check {
    fileprivate func hasKeys(like other: Check) -> Bool {
        node == other.node && shareID == other.shareID
    }
}

extension Assignment {
    fileprivate mutating func add(_ check: Check, for slots: SlotSet) {
        let place = checks.firstIndex { $0.hasKeys(like: check) } ?? checks.count
        if place == checks.count { checks.append(check) }
        checks[place].slots.formUnion(slots)
    }
}

extension RangeSet<Int> {
    fileprivate func overlaps(_ other: SlotSet) -> Bool { !intersection(other).isEmpty }
}
