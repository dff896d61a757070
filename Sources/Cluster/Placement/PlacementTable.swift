public import MartletEssentials

/// Which nodes replicate each partition, and in which order: a flat table, as solved.
///
/// Lookups by place do not allocate: they are on every request's path.
///
/// Invariant: every partition has different nodes: `replicaCount` of them, or fewer, one at least,
/// while others are still to come.
public struct PlacementTable: Hashable, Sendable {
    /// Quorums keep the replicas of a key as the bits of one 16-bit word.
    public static let replicasMax = 16

    public let partitioning: Partitioning
    /// Replicas of every partition: n, or the number of nodes where there are fewer.
    public let replicaCount: Int
    /// `replicaCount` nodes for partition 0, then for partition 1, and so on.
    let nodes: [NodeNumber]
    /// Stands at the end of a partition that has fewer. No node has this number.
    static let vacancy = NodeNumber(rawValue: 0)

    /// - Precondition: `nodes` is as the invariant says; tables from outside go through
    ///   `init(from:)`, which checks.
    public init(partitioning: Partitioning, replicaCount: Int, nodes: [NodeNumber]) {
        invariant((1...Self.replicasMax).contains(replicaCount), "\(replicaCount) replicas")
        invariant(nodes.count == partitioning.count * replicaCount, "table of \(nodes.count)")
        self.partitioning = partitioning
        self.replicaCount = replicaCount
        self.nodes = nodes
        invariant(Self.firstRepetition(in: nodes, replicaCount: replicaCount) == nil, "node twice")
    }

    /// Returns the offset of the first node that its partition has already, if there is one.
    private static func firstRepetition(in nodes: [NodeNumber], replicaCount: Int) -> Int? {
        nodes.indices.first { offset in
            let start = offset - offset % replicaCount
            return nodes[offset] == vacancy
                ? offset == start : nodes[start..<offset].contains(nodes[offset])
        }
    }

    /// Whether some partition has fewer replicas than others.
    var hasVacancies: Bool { nodes.contains(Self.vacancy) }

    /// The table with other replicas for some partitions.
    ///
    /// - Precondition: each has one at least and `replicaCount` at most, all different.
    public func replacing(_ rows: [(PartitionID, [NodeNumber])]) -> PlacementTable {
        var nodes = nodes
        for (partition, replicas) in rows {
            invariant(1...replicaCount ~= replicas.count, "\(replicas.count) replicas")
            let start = partition.index * replicaCount
            let missing = replicaCount - replicas.count
            nodes.replaceSubrange(
                start..<start + replicaCount,
                with: replicas + Array(repeating: Self.vacancy, count: missing))
        }
        return PlacementTable(
            partitioning: partitioning, replicaCount: replicaCount, nodes: nodes)
    }

    /// The table with room for so many replicas of each partition.
    ///
    /// - Precondition: `replicaCount <= count && count <= replicasMax`.
    public func widened(to count: Int) -> PlacementTable {
        invariant(replicaCount <= count, "\(count) replicas after \(replicaCount)")
        let more = Array(repeating: Self.vacancy, count: count - replicaCount)
        let rows = partitioning.all.flatMap { partition in
            nodes[partition.index * replicaCount..<(partition.index + 1) * replicaCount] + more
        }
        return PlacementTable(partitioning: partitioning, replicaCount: count, nodes: rows)
    }

    /// The table in which the parts of each partition have its replicas.
    ///
    /// - Precondition: `finer.refines(partitioning)`.
    public func split(into finer: Partitioning) -> PlacementTable {
        invariant(finer.refines(partitioning), "no split of this ring")
        let parts = finer.count / partitioning.count
        let rows = finer.all.flatMap { partition in
            let start = partition.index / parts * replicaCount
            return nodes[start..<start + replicaCount]
        }
        return PlacementTable(partitioning: finer, replicaCount: replicaCount, nodes: rows)
    }

    // MARK: Lookups

    /// The primaries of `partition`, the first place first.
    public func replicas(of partition: PartitionID) -> ArraySlice<NodeNumber> {
        let start = partition.index * replicaCount
        var end = start + replicaCount
        while nodes[end - 1] == Self.vacancy { end -= 1 }
        return nodes[start..<end]
    }

    /// Whether both tables have the same nodes for the partition, in whatever order.
    public func hasSameReplicas(of partition: PartitionID, as other: PlacementTable) -> Bool {
        let (left, right) = (replicas(of: partition), other.replicas(of: partition))
        return left.count == right.count && left.allSatisfy { right.contains($0) }
    }

    /// - Precondition: `place < replicaCount`.
    public func replica(_ partition: PartitionID, _ place: Int) -> NodeNumber {
        invariant(place < replicaCount, "a place that no partition has")
        return nodes[partition.index * replicaCount + place]
    }

    public func place(of node: NodeNumber, in partition: PartitionID) -> Int? {
        let start = partition.index * replicaCount
        var place = 0
        while place < replicaCount {
            if nodes[start + place] == node { return place }
            place += 1
        }
        return nil
    }

    /// The first `count` fallbacks of `partition`: walking the ring clockwise, every node not yet
    /// met, in the order of its places. Fewer when there are no more nodes.
    public func fallbacks(
        of partition: PartitionID, count: Int,
        where isEligible: (NodeNumber) -> Bool = { _ in true }
    ) -> [NodeNumber] {
        guard count > 0 else { return [] }
        let primaries = replicas(of: partition)
        var found: [NodeNumber] = []
        let start = primaries.startIndex
        for step in replicaCount..<max(nodes.count, replicaCount) {
            let node = nodes[(start + step) % nodes.count]
            if node == Self.vacancy || primaries.contains(node) || found.contains(node) {
                continue
            }
            guard isEligible(node) else { continue }
            found.append(node)
            if found.count == count { break }
        }
        return found
    }

    /// Every node that has a vnode, ascending.
    public var members: [NodeNumber] {
        let numberMax = nodes.reduce(0) { max($0, Int($1.rawValue)) }
        var isPresent = [Bool](repeating: false, count: numberMax + 1)
        for node in nodes { isPresent[Int(node.rawValue)] = true }
        return isPresent.indices.dropFirst().lazy.filter { isPresent[$0] }
            .map { NodeNumber(rawValue: UInt16($0)) }
    }
}
