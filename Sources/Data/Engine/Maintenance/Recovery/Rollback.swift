public import MartletConsensus
public import MartletMembership
internal import MartletPlacement
public import MartletRecords

/// What a node stores when its directory may be an earlier state of it: restored, copied, salvaged
/// or empty. All of it must be durable before any other member hears from the node.
public enum Rollback {
    /// Marks the whole ring as unverified: see `UnverifiedPartitions`.
    ///
    /// Partitions that the stored topology gives to others are included, as are those of which it
    /// makes this node the only replica, because that topology is as old as the data.
    public static func gaps(_ topology: Topology) -> [WriteBatch.Change] {
        topology.partitioning.all.map {
            .put(.meta, key: NodeFactKey.gap(topology.partitioning.name(of: $0)), value: [])
        }
    }

    /// Marks the node's votes and log entries as possibly forgotten.
    public static func doubt(_ consensus: inout RaftStored) -> RaftWrite {
        consensus.doubt()
        var write = RaftWrite()
        write.ballot = consensus.ballot
        return write
    }
}
