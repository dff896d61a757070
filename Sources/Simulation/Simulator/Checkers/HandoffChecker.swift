internal import MartletCausality
internal import MartletEngine
internal import MartletObjects

/// Hints bring every write to every replica, without anybody reading: once they are delivered, all
/// replicas of a key know of each acknowledged write whose coordinator cannot have forgotten who
/// missed it.
final class HandoffChecker: Checker {
    let rule = Rule.hintsDelivered
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .drained = observation else { return }
        for key in scene.history.keys {
            let contexts = scene.replicas(of: key).map { index in
                scene.cluster.known(key, by: index)?.context ?? CausalContext()
            }
            for write in scene.history.operations(on: key)
            where write.isAcknowledged && !write.isUndone
                && scene.flushes.fate(of: write) != .flushed
            {
                guard let value = write.value else { continue }
                if let excuse = excuse(for: write, scene) {
                    scene.excuse(self, excuse)
                    continue
                }
                let dots = scene.cluster.ledger.dots(of: value, key)
                let missing = contexts.count { context in !dots.contains { context.contains($0) } }
                if missing > 0, missing <= replicasAdded(since: write, scene) {
                    scene.excuse(self, .replicaAdded)
                    continue
                }
                cases += 1
                if missing > 0 { scene.fail(self, "\(write.text) has not reached all replicas") }
            }
        }
    }

    private func replicasAdded(since write: History.Operation, _ scene: Scene) -> Int {
        let counts = scene.cluster.epochs.replicaCounts(of: write.key, since: write)
        return min(counts.upperBound, scene.replicas(of: write.key).count) - counts.lowerBound
    }

    private func excuse(for write: History.Operation, _ scene: Scene) -> Excuse? {
        if write.startedNs <= scene.endsNs.last ?? 0 { return .hintNotStored }
        if scene.flushes.fate(of: write) == .open { return .flushed }
        if scene.mayHaveLostCopy(of: write) { return .copyLost }
        return scene.mayBePruned(write.key, sinceNs: write.startedNs) ? .dotPruned : nil
    }
}
