internal import MartletMembership
internal import Synchronization

/// Topologies of clusters that were joined while they were empty. Solving placements takes longer
/// than most tests, so each is made once.
final class TopologyStore: Sendable {
    static let shared = TopologyStore()

    private let made = Mutex<[[Int]: Topology]>([:])

    func topology(_ options: Cluster.Options) throws -> Topology {
        let level = Int(options.featureLevel.rawValue)
        let shape =
            [options.nodes, options.n, options.partitions, options.zones, level]
            + [options.atomicity == .available ? 1 : 0]
            + (options.regions?.shape ?? [])
        if let known = made.withLock({ $0[shape] }) { return known }
        var topology = Topology.founded(
            by: Cluster.description(1, options), clusterID: Cluster.clusterID,
            n: options.n, partitions: options.partitions, featureLevel: options.featureLevel)
        if options.featureLevel >= .sixth {
            topology = try topology.applying(.setAtomicity(options.atomicity), clusterIsEmpty: true)
        }
        for index in 2..<max(2, options.nodes + 1) {
            let change = TopologyChange.join(Cluster.description(index, options))
            topology = try topology.applying(change, clusterIsEmpty: true)
        }
        for change in options.regions?.founding ?? [] {
            topology = try topology.applying(change, clusterIsEmpty: true)
        }
        made.withLock { [topology] in $0[shape] = topology }
        return topology
    }
}
