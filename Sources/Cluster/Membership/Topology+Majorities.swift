public import MartletEssentials
internal import MartletPlacement

extension Topology {
    /// The absent replicas of the first key that has no majority among `present` in one of these
    /// regions; empty if every key has one in each.
    public func absentReplicas(leavingNoMajority present: Set<NodeNumber>, in regions: [String])
        -> [NodeNumber]
    {
        let active = Set(activeMembers.map(\.number))
        let counts = tiers.counts.levels + (tiers.next?.levels ?? [])
        for partition in partitioning.all {
            let row = placement.replicas(of: partition)
            let groups = regions.map { name in row.filter { member($0)?.region == name } }
            for replicas in groups.flatMap({ group in counts.map { Array(group.prefix($0)) } }) {
                let absent = replicas.filter { active.contains($0) && !present.contains($0) }
                if !absent.isEmpty, 2 * replicas.count(where: present.contains) <= replicas.count {
                    return absent.sorted()
                }
            }
        }
        return []
    }
}
