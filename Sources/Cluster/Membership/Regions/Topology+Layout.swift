/// What the sizes of the regions mean for global and linearizable keys.
extension Topology {
    /// The replicas of a partition that the region has once the current plan has ended.
    ///
    /// - Parameter going: members that are about to be removed.
    public func replicaCount(in region: Region, without going: [Member] = []) -> Int {
        guard region.state != .leaving else { return 0 }
        let count = members.count {
            $0.region == region.name && $0.isStaying && !$0.isWitness && !going.contains($0)
        }
        return min(n, count)
    }

    /// What an operator must know if one region has so many of a key's replicas that its loss
    /// costs more than with regions of equal size; otherwise nil.
    public func layoutWarning(without going: [Member] = []) -> String? {
        let sizes = regions.all.map { (name: $0.name, count: replicaCount(in: $0, without: going)) }
            .filter { $0.count > 0 }
        let total = sizes.reduce(0) { $0 + $1.count }
        guard let largest = sizes.max(by: { $0.count < $1.count }), 2 * largest.count >= total,
            case let smaller = sizes.filter({ $0.count < largest.count }), !smaller.isEmpty
        else { return nil }
        let effect =
            sizes.count > 2
            ? "they are unavailable while it is lost or cut off, although there are "
                + "\(sizes.count) regions"
            : "their writes also wait for a replica in the other region, which may have the only "
                + "copy that survives the loss of '\(largest.name)'"
        let names = smaller.map { "'\($0.name)'" }.joined(separator: " and ")
        return "region '\(largest.name)' has \(largest.count) of the \(total) replicas of global "
            + "and linearizable keys, so \(effect): give \(names) at least \(largest.count) nodes"
    }
}
