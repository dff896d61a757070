internal import MartletEssentials
internal import MartletPlacement

extension Transfer {
    /// What brings a partition nearer to the replicas that it is to have: the keys with the fewest
    /// first.
    ///
    /// - Parameter levels: how many replicas keys have, ascending.
    static func next(
        of partition: PartitionID, to goal: PlacementTable, _ levels: [Int], in topology: Topology
    ) -> Transfer {
        let row = Array(topology.placement.replicas(of: partition))
        let wanted = goal.replicas(of: partition)
        func transfer(from leaver: NodeNumber?, to newcomer: NodeNumber?) -> Transfer {
            let isInside = newcomer.map(row.contains) ?? false
            return Transfer(
                partition: partition, newcomer: newcomer, leaver: leaver,
                stage: newcomer == nil || isInside ? .announced : .seeding, since: topology.epoch,
                kind: isInside ? .exchange : .whole)
        }
        func lostFirst(_ nodes: [NodeNumber]) -> NodeNumber? {
            nodes.first { topology.standing(of: $0) != .member } ?? nodes.first
        }
        let levels = levels.filter { $0 < row.count }
        for count in levels {
            let going = row.prefix(count).filter { !wanted.prefix(count).contains($0) }
            let coming = wanted.prefix(count).filter { !row.prefix(count).contains($0) }
            if let newcomer = coming.first(where: row.contains) {
                return transfer(from: lostFirst(going), to: newcomer)
            }
            if let newcomer = coming.first,
                let leaver = lostFirst(going.filter { !wanted.contains($0) })
            {
                return transfer(from: leaver, to: newcomer)
            }
        }
        let leavers = row.filter { !wanted.contains($0) }
        if let newcomer = wanted.first(where: { !row.contains($0) }) {
            return transfer(from: lostFirst(leavers), to: newcomer)
        }
        // Who goes from an earlier place would have others move up to keys that they do not have.
        let last = lostFirst(leavers.filter(row[(levels.last ?? 0)...].contains))
        return transfer(from: last ?? lostFirst(leavers), to: last == nil ? row.last : nil)
    }
}
