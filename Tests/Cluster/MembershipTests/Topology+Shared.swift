import MartletEssentials
import MartletMembership
import MartletPlacement

extension Topology {
    /// The partitions that the node holds together with other nodes.
    func partitions(sharedBy node: NodeNumber) -> [PartitionID] {
        partitioning.all.filter { partition in
            let holders = holders(of: partition)
            return holders.count > 1 && holders.contains(node)
        }
    }
}
