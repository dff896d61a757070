internal import MartletPlacement
internal import MartletRecords

/// The records that keep a partition unverified across restarts: see `UnverifiedPartitions`.
enum UnverifiedRecords {
    static func set(_ partition: PartitionID, isUnverified: Bool, _ context: inout ShardContext) {
        let key = NodeFactKey.gap(context.routing.partitioning.name(of: partition))
        context.write(isUnverified ? .put(.meta, key: key, value: []) : .delete(.meta, key: key))
    }

    /// Replaces the records of partitions that were split by records of their parts.
    static func rename(_ names: [PartitionName], _ context: inout ShardContext) {
        let partitioning = context.routing.partitioning
        for name in names {
            let parts = partitioning.partitions(named: name)
            guard parts.map(partitioning.name) != [name] else { continue }
            context.write(.delete(.meta, key: NodeFactKey.gap(name)))
            for part in parts { set(part, isUnverified: true, &context) }
        }
    }
}
