internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// Which keys no other member has a copy of.
extension Topology {
    /// Whether the node is the only one of these replicas that is not lost for good.
    func isSole(_ node: NodeNumber, of replicas: Holding.Replicas) -> Bool {
        replicas.primaries.filter { standing(of: $0) == .member } == [node]
    }

    /// Those of the key that a record belongs to; nil if the name is no key's.
    func replicas(ofRecord name: [UInt8]) -> Holding.Replicas? {
        guard let key = RecordKey.owner(of: name) else { return nil }
        return holding(of: partitioning.partition(of: key.position)).replicas(of: key.bytes)
    }

    /// The replicas for each replication factor that keys of the partition may have. During a
    /// resize all of them count as moving.
    func replicaSets(of partition: PartitionID) -> [Holding.Replicas] {
        let holding = holding(of: partition)
        let counts = (1..<holding.row.count + 1).filter { $0 >= tiers.counts.least }
        return counts.map { holding.replicas($0, next: $0 + 1) } + [holding.replicas]
    }
}
