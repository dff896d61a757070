internal import MartletEngine
internal import MartletMembership
internal import MartletPlacement
internal import MartletSessions

/// What the node's upkeep needs: see `UpkeepHost`.
extension Shard: UpkeepHost {

    /// Whether stores are on their way to the disk.
    var isStoring: Bool { dataPlane.hasOpenBatch || services.lateWriters[index].isBusy }

    /// Of all partitions that this shard holds.
    var keyCount: KeyCount {
        dataPlane.keyCount(
            of: topology.partitioning.all.filter(owns), nowMs: services.clock.nowMs())
    }

    /// Of those that the node speaks for: what DBSIZE and INFO add up over the members.
    var ledKeyCount: KeyCount { dataPlane.ledKeyCount(in: topology, nowMs: services.clock.nowMs()) }

    func owns(_ partition: PartitionID) -> Bool {
        isOfThisShard(partition) && topology.holders(of: partition).contains(number)
    }

    func isOfThisShard(_ partition: PartitionID) -> Bool {
        topology.partitioning.shard(of: partition, among: services.shardCount) == index
    }

    func lengthened(pauseMs: UInt64) -> UInt64 { dataPlane.pacer.lengthened(pauseMs: pauseMs) }
}
