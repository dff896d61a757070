internal import PeerProtocol
internal import Placement

/// What moving partitions asks of requests that are under way.
extension Coordinator {
    /// Those of all reads and writes that somebody waits for.
    var replicaSets: [ReplicaSet] {
        reads.flights.filter { !$0.isDetached }.map(\.replicas)
            + writes.flights.ids.compactMap { writes.flights[$0]?.replicas }
    }

    /// The epoch of the earliest topology by which anything is under way; .max where nothing is.
    /// Looks at all.
    var oldestEpoch: UInt64 {
        objects.hasParkedCoverings ? 0 : min(reads.oldestEpoch, writes.oldestEpoch)
    }
}

extension WriteCoordinator {
    /// See `Coordinator.oldestEpoch`.
    var oldestEpoch: UInt64 { flights.least { $0.replicas.view.epoch } }

    /// Whether a write near these positions is under way that was begun by `startedNs`: who has
    /// missed it may yet be kept a hint.
    func isWriting(in positions: ClosedRange<Position>, startedNs: UInt64) -> Bool {
        flights.ids.contains { id in
            flights.look(id) { flight in
                guard let flight, flight.startedNs <= startedNs else { return false }
                return flight.replicas.positions.overlaps(positions)
            }
        }
    }
}
