internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// All topologies that some node has served by, and since when.
struct Reigns {
    /// A class, so that a search does not copy every topology.
    private final class Reign {
        let topology: Topology
        /// When the first node did.
        let sinceNs: UInt64

        init(topology: Topology, sinceNs: UInt64) {
            self.topology = topology
            self.sinceNs = sinceNs
        }
    }

    /// Ascending by epoch.
    private var reigns: [Reign] = []

    /// A node serves by the topology.
    mutating func note(_ topology: Topology, atNs timeNs: UInt64) {
        let place = reigns.lastIndex { $0.topology.epoch <= topology.epoch }
        if let place, reigns[place].topology.epoch == topology.epoch { return }
        reigns.insert(
            Reign(topology: topology, sinceNs: timeNs), at: place.map { $0 + 1 } ?? 0)
    }

    var newestEpoch: UInt64 { reigns.last?.topology.epoch ?? 0 }

    /// Those from an epoch on, ascending.
    func topologies(fromEpoch epoch: UInt64) -> [Topology] {
        reigns.map(\.topology).filter { $0.epoch >= epoch }
    }

    /// Whether its key was on its way to other replicas at any time since it began.
    func hasMoved(since operation: History.Operation) -> Bool {
        since(operation).contains { $0.topology.replicas(of: operation.key).transfer != nil }
    }

    /// Its node may not have heard of the newest one then.
    private func since(_ operation: History.Operation?) -> ArraySlice<Reign> {
        let (startedNs, epoch) = (operation?.startedNs ?? 0, operation?.epoch ?? 0)
        let first = reigns.lastIndex { $0.sinceNs < startedNs && $0.topology.epoch <= epoch }
        return reigns[(first ?? 0)...]
    }

    /// How few and how many replicas the key has had since an operation began; ever, for nil.
    func replicaCounts(of key: ObjectKey, since operation: History.Operation?) -> ClosedRange<Int> {
        let counts = since(operation).map { $0.topology.replicas(of: key).primaries.count }
        return (counts.min() ?? 1)...(counts.max() ?? 1)
    }
}

extension Topology {
    func replicas(of key: ObjectKey) -> Holding.Replicas {
        holding(of: partitioning.partition(of: key.position)).replicas(of: key.bytes)
    }
}
