internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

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
        min(reads.oldestEpoch, writes.oldestEpoch, pinned.oldestEpoch)
    }

    /// The connection and key of each write whose client has no reply yet. Looks at all.
    var unansweredWrites: [ForwardLanes.Name] {
        writes.flights.ids.compactMap { id in
            writes.flights.look(id) { flight in
                flight.flatMap { $0.isAnswered ? nil : ForwardLanes.Name($0.origin, $0.key) }
            }
        }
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

extension [WriteFlight] {
    /// For each of these unanswered writes, in their order: whether no later write of its key by
    /// `node` has been answered. Only those may be repeated after a flush; others would take effect
    /// after a command that followed them.
    func areLast(by node: NodeNumber, in store: inout ReplicaStore) -> [Bool] {
        // By key: the dot that the next write backwards must have.
        var expected: [ObjectKey: Dot] = [:]
        let backwards = reversed().map { write in
            guard let dot = (try? Object(decoding: write.record))?.latestDot(of: node) else {
                return true
            }
            let latest =
                expected[write.key]
                ?? store.peek(write.key).flatMap {
                    store.copy(of: $0).latestDot(of: node)
                }
            guard latest.map({ $0.actor != dot.actor || $0.counter <= dot.counter }) ?? true else {
                return false
            }
            expected[write.key] = Dot(actor: dot.actor, counter: Swift.max(dot.counter, 2) - 1)
            return true
        }
        return backwards.reversed()
    }
}
