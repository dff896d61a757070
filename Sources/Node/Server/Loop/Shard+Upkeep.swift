internal import MartletEngine
internal import MartletMembership
internal import MartletPlacement
internal import MartletSessions

/// What the node's upkeep needs: see `UpkeepHost`.
extension Shard: UpkeepHost {
    var isStoring: Bool { dataPlane.hasOpenBatch || services.lateWriters[index].isBusy }

    /// Of all partitions that this shard holds.
    var keyCount: KeyCount {
        vnodes.count(topology.partitioning.all.filter(owns), nowMs: services.clock.nowMs())
    }

    /// Of those that the node speaks for: what DBSIZE and INFO add up over the members.
    var ledKeyCount: KeyCount {
        let healing = dataPlane.maintenanceStatus
        let led = topology.partitioning.all.filter {
            owns($0) && clients.keyReader.leads($0) && !healing.withholds($0)
        }
        return vnodes.count(led, nowMs: services.clock.nowMs())
    }

    func owns(_ partition: PartitionID) -> Bool {
        isOfThisShard(partition) && topology.holders(of: partition).contains(number)
    }

    func isOfThisShard(_ partition: PartitionID) -> Bool {
        topology.partitioning.shard(of: partition, among: services.shardCount) == index
    }

    var vnodes: Vnodes { dataPlane.vnodes }

    func noteCounted(_ partition: PartitionID, _ found: KeyCensus?) {
        apply(.counted(partition, found))
    }

    func lengthened(pauseMs: UInt64) -> UInt64 { dataPlane.pacer.lengthened(pauseMs: pauseMs) }
}
