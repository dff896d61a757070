internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects

/// Hints bring every write to every replica, without anybody reading: once they are delivered, all
/// replicas of a key know of each acknowledged write whose coordinator cannot have forgotten who
/// missed it.
final class HandoffChecker: Checker {
    let rule = Rule.hintsDelivered
    private(set) var cases = 0
    /// After its timeout, for the hints of a write to reach the disk.
    private static let storingNs: UInt64 = 1_000_000_000
    /// How long a coordinator waits for a replica in another region before it keeps a hint.
    private static let remoteTimeoutMs: UInt64 = 4000
    /// The writes that some replica lacked when their coordinator exited, too soon to have hints.
    private var orphans: Set<UInt64> = []

    func observe(_ observation: Observation, in scene: Scene) {
        if case .ended(let node) = observation { noteExit(of: node, scene) }
        guard case .drained = observation else { return }
        for key in scene.history.keys {
            let replicas = scene.replicas(of: key).map { index in
                (index: index, context: scene.cluster.known(key, by: index)?.context)
            }
            for write in scene.history.operations(on: key)
            where write.isAcknowledged && write.isWrite && !write.isUndone
                && scene.flushes.fate(of: write) != .flushed
            {
                guard let value = write.value else {
                    scene.excuse(self, .ambiguousWrite)
                    continue
                }
                if let excuse = excuse(for: write, scene) {
                    scene.excuse(self, excuse)
                    continue
                }
                let dots = scene.cluster.ledger.dots(of: value, key)
                let missing = replicas.filter { replica in
                    !dots.contains { replica.context?.contains($0) == true }
                }
                if let excuse = excuse(for: write, missedBy: missing.map(\.index), scene) {
                    scene.excuse(self, excuse)
                    continue
                }
                cases += 1
                if !missing.isEmpty {
                    scene.fail(self, "\(write.text) has not reached all replicas")
                }
            }
        }
    }

    private func noteExit(of node: Int, _ scene: Scene) {
        let cluster = scene.cluster
        for write in scene.history.operations {
            guard let value = write.value else { continue }
            let dots = cluster.ledger.dots(of: value, write.key)
            guard dots.contains(where: { $0.actor.node == cluster[node].number }) else { continue }
            let timeoutMs = max(
                UInt64(write.consistency.timeoutMs),
                cluster.options.regions == nil ? 0 : Self.remoteTimeoutMs)
            var dueNs = (write.endedNs ?? cluster.timeNs) + timeoutMs * 1_000_000 + Self.storingNs
            for period in cluster.outages.periods
            where period.part == .slow(node) && period.startNs <= dueNs {
                dueNs = max(dueNs, period.endNs)
            }
            guard cluster.timeNs <= dueNs else { continue }
            let isEverywhere = scene.replicas(of: write.key).allSatisfy { replica in
                dots.contains { cluster[replica].disk.isWritten($0, of: write.key, orFor: []) }
            }
            if !isEverywhere || cluster.epochs.hasMoved(since: write) {
                orphans.insert(write.number)
            }
        }
    }

    /// Whether the key has gained at least that many replicas in each region since the write.
    private func mayBeAdded(_ replicas: [Int], since write: History.Operation, _ scene: Scene)
        -> Bool
    {
        let topologies = scene.cluster.epochs.topologies(since: write)
        let regions = replicas.map { topologies.last?.member(scene.cluster[$0].number)?.region }
        return regions.allSatisfy { region in
            let counts = topologies.map { topology in
                topology.replicas(of: write.key).primaries.count {
                    topology.member($0)?.region == region
                }
            }
            return regions.count { $0 == region } <= (counts.last ?? 0) - (counts.min() ?? 0)
        }
    }

    /// Why these replicas get the write by other means than hints.
    private func excuse(for write: History.Operation, missedBy replicas: [Int], _ scene: Scene)
        -> Excuse?
    {
        guard !replicas.isEmpty else { return nil }
        if mayBeAdded(replicas, since: write, scene) { return .replicaAdded }
        // A replica that awaits its refill declines writes, and needs no hints.
        if replicas.allSatisfy({ scene.cluster[$0].wasRestored }) { return .unverifiedReplica }
        // A primary keeps no hint of a patch.
        let copies = scene.replicas(of: write.key).compactMap {
            scene.cluster.held(write.key, by: $0)
        }
        return copies.contains(where: \.isPaged) ? .pagedValue : nil
    }

    private func excuse(for write: History.Operation, _ scene: Scene) -> Excuse? {
        if orphans.contains(write.number) { return .hintNotStored }
        if scene.flushes.fate(of: write) == .open { return .flushed }
        if scene.mayHaveLostCopy(of: write) { return .copyLost }
        return scene.mayBePruned(write.key, sinceNs: write.startedNs) ? .dotPruned : nil
    }
}
