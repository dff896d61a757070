internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRecords

/// All topologies that some node has served by, and since when.
struct TopologyHistory {
    /// A class, so that a search does not copy every topology.
    private final class Epoch {
        let topology: Topology
        /// When the first node did.
        let sinceNs: UInt64

        init(topology: Topology, sinceNs: UInt64) {
            self.topology = topology
            self.sinceNs = sinceNs
        }
    }

    /// Ascending by epoch.
    private var epochs: [Epoch] = []

    /// A node serves by the topology.
    mutating func note(_ topology: Topology, atNs timeNs: UInt64) {
        let place = epochs.lastIndex { $0.topology.epoch <= topology.epoch }
        if let place, epochs[place].topology.epoch == topology.epoch { return }
        epochs.insert(
            Epoch(topology: topology, sinceNs: timeNs), at: place.map { $0 + 1 } ?? 0)
    }

    var newestEpoch: UInt64 { epochs.last?.topology.epoch ?? 0 }

    /// Those from an epoch on, ascending.
    func topologies(fromEpoch epoch: UInt64) -> [Topology] {
        epochs.map(\.topology).filter { $0.epoch >= epoch }
    }

    /// The operator actions that have taken effect.
    var actions: [(ns: UInt64, name: String)] {
        zip(epochs, epochs.dropFirst()).flatMap { earlier, later in
            Set(later.topology.actions(since: earlier.topology)).sorted().map {
                (later.sinceNs, $0)
            }
        }
    }

    var newest: Topology? { epochs.last?.topology }

    func contains(where predicate: (Topology) -> Bool) -> Bool {
        epochs.contains { predicate($0.topology) }
    }

    /// Those by which the operation can have been carried out so far, ascending.
    func topologies(since operation: History.Operation) -> [Topology] {
        since(operation).map(\.topology)
    }

    /// Those that some node can have used in that time, if none lags by more than `lagNs`.
    func topologies(during timeNs: ClosedRange<UInt64>, lagNs: UInt64) -> [Topology] {
        let first = epochs.lastIndex { $0.sinceNs + lagNs < timeNs.lowerBound } ?? 0
        return epochs[first...].filter { $0.sinceNs <= timeNs.upperBound }.map(\.topology)
    }

    /// Whether regions may have changed the numbers that it needs since it began.
    func haveRegionsChanged(since operation: History.Operation) -> Bool {
        let all = since(operation)
        return all.contains {
            $0.topology.regions.areSeveral != all.first?.topology.regions.areSeveral
                || $0.topology.regions.areSeveral && $0.topology.n != all.first?.topology.n
                || $0.topology.isChangingScope(of: operation.key)
                || $0.topology.isInJoiningRegion(operation.node)
        }
    }

    /// Whether the removal of a region has been aborted since it began.
    func hasRegionReturned(since operation: History.Operation) -> Bool {
        let regions = since(operation).map(\.topology.regions)
        return (regions.first?.all ?? []).contains { region in
            region.state == .leaving && regions.contains { $0[region.name]?.state == .joining }
        }
    }

    /// Whether its key was on its way to other replicas at any time since it began.
    func hasMoved(since operation: History.Operation) -> Bool {
        since(operation).contains { $0.topology.replicas(of: operation.key).transfer != nil }
    }

    /// The periods in which quorum reads of one key need not be monotonic: from a write of unknown
    /// outcome that a move's verification may have missed, until reads ask only the new replicas.
    /// Such a write can be on a majority of one replica set and not of the other. The same holds
    /// for the two scopes of a key that changes its scope.
    func unverifiedWritePeriods(_ operations: [History.Operation]) -> [Range<UInt64>] {
        operations.filter(\.isWriteOfUnknownOutcome).compactMap { write in
            let timeoutNs = UInt64(write.consistency.waitMs) * 1_000_000
            let endedNs = write.endedNs ?? write.startedNs + timeoutNs
            func isSwitching(_ epoch: Epoch) -> Bool {
                let stage = epoch.topology.replicas(of: write.key).transfer?.stage
                return stage == .filling || stage == .serving
                    || epoch.topology.regions.scopeChange?.stage != .widening
                        && epoch.topology.isChangingScope(of: write.key)
            }
            let move = since(write).drop { !isSwitching($0) }
            guard let first = move.first, first.sinceNs <= endedNs else { return nil }
            let endNs = move.first { !isSwitching($0) }?.sinceNs ?? .max
            return write.startedNs..<max(write.startedNs, endNs)
        }
    }

    /// Its node may not have heard of the newest one then.
    private func since(_ operation: History.Operation?) -> ArraySlice<Epoch> {
        let (startedNs, epoch) = (operation?.startedNs ?? 0, operation?.epoch ?? 0)
        let first = epochs.lastIndex { $0.sinceNs < startedNs && $0.topology.epoch <= epoch }
        return epochs[(first ?? 0)...]
    }

    /// How few and how many replicas the key has had since an operation began; ever, for nil.
    ///
    /// Of a local key, only those count in the operation's region, or in the first for nil.
    func replicaCounts(of key: ObjectKey, since operation: History.Operation?) -> ClosedRange<Int> {
        let counts = since(operation).map {
            $0.topology.quorumSize(of: key, at: operation?.node ?? 1)
        }
        return (counts.min() ?? 1)...(counts.max() ?? 1)
    }
}

extension Topology {
    func replicas(of key: ObjectKey) -> Holding.Replicas {
        holding(of: partitioning.partition(of: key.position)).replicas(of: key.bytes)
    }
}
