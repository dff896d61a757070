internal import MartletMembership
internal import MartletPlacement

/// A split of every partition into equal parts, which keep its replicas and its shard.
///
/// No record moves and no request ends. The parts inherit per-partition state, and work on a whole
/// partition restarts.
struct Split: Sendable {
    let earlier: Partitioning
    let finer: Partitioning

    var partCount: Int { finer.count / earlier.count }

    /// Ascending.
    func parts(of partition: PartitionID) -> [PartitionID] {
        finer.parts(of: partition, in: earlier)
    }

    func parts(of partitions: [PartitionID]) -> [PartitionID] { partitions.flatMap(parts) }

    /// Copies each partition's value to its parts.
    func copyToParts<Value>(_ known: [PartitionID: Value]) -> [PartitionID: Value] {
        var next: [PartitionID: Value] = [:]
        guard !known.isEmpty else { return next }
        for partition in earlier.all {
            guard let value = known[partition] else { continue }
            for part in parts(of: partition) { next[part] = value }
        }
        return next
    }
}
