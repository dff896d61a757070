public import MartletEssentials
public import MartletPlacement

/// A quorum that can be reached with the members that are up, and that a change would take away.
///
/// Only primaries count. A fallback node accepts writes, but does not have the data.
public struct QuorumLoss: Hashable, Sendable, CustomStringConvertible {
    /// The members that are down and cause it, ascending.
    public let nodes: [NodeNumber]
    private let consequence: String

    public var message: String { "\(nodes.named) cannot be reached, and \(consequence)" }
    public var remedy: String { nodes.startOrForget }
    public var description: String { "\(message): \(remedy)" }

    /// - Parameter defaults: the quorums of keys whose keyspace sets none.
    fileprivate init?(
        from before: ReplicaLayout, to after: ReplicaLayout, down: Set<NodeNumber>,
        _ defaults: Quorums
    ) {
        let partitioning = after.table.partitioning
        let earlier =
            before.table.partitioning == partitioning
            ? before.table : before.table.split(into: partitioning)
        var policies: [(before: ReplicaLayout.Policy, after: ReplicaLayout.Policy)] = []
        for prefix in [[]] + before.keyspaces.prefixes + after.keyspaces.prefixes {
            let pair = (before.policy(of: prefix, defaults), after.policy(of: prefix, defaults))
            if !policies.contains(where: { $0 == pair }) { policies.append(pair) }
        }
        var (count, example) = (0, "")
        var nodes: Set<NodeNumber> = []
        for partition in partitioning.all
        where after.table.replicas(of: partition).contains(where: down.contains) {
            for (old, new) in policies {
                let was = earlier.replicas(of: partition).prefix(old.count)
                let will = after.table.replicas(of: partition).prefix(new.count)
                let lost = Quorums.Name.allCases.first { name in
                    was.count { !down.contains($0) } >= old.needed(name, of: was.count)
                        && will.count { !down.contains($0) } < new.needed(name, of: will.count)
                }
                guard let lost else { continue }
                count += 1
                example =
                    "\(lost.text) would need \(new.needed(lost, of: will.count)) replicas, of "
                    + "which \(will.count { !down.contains($0) }) can be reached"
                nodes.formUnion(will.filter(down.contains))
                break
            }
        }
        guard count > 0 else { return nil }
        self.nodes = nodes.sorted()
        consequence =
            "\(count) of \(partitioning.count) partitions would lose their quorum (\(example))"
    }

    /// The same of the majority that topology changes need.
    fileprivate init?(from before: [Capacity], to after: [Capacity], down: Set<NodeNumber>) {
        func hasMajority(_ members: [Capacity]) -> Bool {
            2 * members.count { !down.contains($0.node) } > members.count
        }
        guard hasMajority(before), !hasMajority(after) else { return nil }
        nodes = after.map(\.node).filter(down.contains)
        consequence = "the \(after.count) remaining members would have no majority"
    }
}

extension Topology {
    /// What the plan of `next` takes away that this topology's plan, if any, leaves in place.
    ///
    /// - Parameter quorums: those of keys whose keyspace sets none.
    public func quorumLoss(
        by next: Topology, down: Set<NodeNumber>, quorums: Quorums
    ) -> QuorumLoss? {
        guard !down.isEmpty, next.goal != nil else { return nil }
        return QuorumLoss(from: targetLayout, to: next.targetLayout, down: down, quorums)
            ?? QuorumLoss(from: capacities, to: next.capacities, down: down)
    }

    /// What the rest of the plan takes away.
    public func quorumLossAtGoal(down: Set<NodeNumber>, quorums: Quorums) -> QuorumLoss? {
        guard !down.isEmpty, goal != nil else { return nil }
        return QuorumLoss(from: presentLayout, to: targetLayout, down: down, quorums)
    }
}
