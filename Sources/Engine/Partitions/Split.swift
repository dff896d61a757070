internal import MartletMembership
internal import MartletPlacement

/// Partitions become more: each one equal parts, which stay with its replicas and its shard.
///
/// No record moves and no request ends for it. But whoever knows something by partition has to know
/// it by part from then on: what holds of a partition holds of its parts, and what was under way
/// about one as a whole begins anew.
struct Split: Sendable {
    let earlier: Partitioning
    let finer: Partitioning

    /// Of each partition.
    var partCount: Int { finer.count / earlier.count }

    /// Ascending.
    func parts(of partition: PartitionID) -> [PartitionID] {
        finer.parts(of: partition, in: earlier)
    }

    func parts(of partitions: [PartitionID]) -> [PartitionID] { partitions.flatMap(parts) }

    /// What is known by partition, by part.
    func handDown<Value>(_ known: [PartitionID: Value]) -> [PartitionID: Value] {
        var next: [PartitionID: Value] = [:]
        guard !known.isEmpty else { return next }
        for partition in earlier.all {
            guard let value = known[partition] else { continue }
            for part in parts(of: partition) { next[part] = value }
        }
        return next
    }
}

extension Scope {
    /// Goes by the topology's partitions from now on, and by nothing else of it yet; nil where they
    /// are the same.
    mutating func split(by topology: Topology) -> Split? {
        guard topology.partitioning != routing.partitioning else { return nil }
        let split = Split(earlier: routing.partitioning, finer: topology.partitioning)
        let gaps = routing.gaps.partitions.map(split.earlier.name)
        routing.split(split, by: topology)
        renameGaps(gaps)
        return split
    }
}
