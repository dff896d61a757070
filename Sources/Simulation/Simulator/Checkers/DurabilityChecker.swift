internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects

/// No acknowledged write is lost: in the end it is there, or something that has seen it.
///
/// The only excuse is damage: as many disks have lost it as the client had asked for, and not one
/// fewer.
final class DurabilityChecker: Checker {
    let rule = Rule.nothingLost
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        // A context that was cut has forgotten writes, and says nothing of them.
        guard case .healed = observation else { return }
        guard !scene.mayPrune else { return scene.excuse(self, "contexts are cut") }
        for key in scene.history.keys {
            let object = scene.cluster.settled(key) ?? Object()
            for operation in scene.history.operations(on: key)
            where operation.isAcknowledged && !operation.isUndone {
                guard let value = operation.value else { continue }
                let fate = scene.flushes.fate(of: operation)
                guard fate == .kept else {
                    if fate == .open { scene.excuse(self, "flushed meanwhile") }
                    continue
                }
                guard !isExcused(operation, scene) else {
                    scene.excuse(self, "as many disks lost it as were asked for")
                    continue
                }
                scene.shares.noteJudged(operation.number, by: name)
                let dots = scene.cluster.ledger.dots(of: value, key)
                cases += 1
                if !dots.contains(where: { object.context.contains($0) }) {
                    scene.fail(self, "\(operation.text) was acknowledged and is lost")
                }
            }
        }
    }

    private func isExcused(_ operation: History.Operation, _ scene: Scene) -> Bool {
        // A key may have had fewer replicas when it was written than in the end.
        let counts = scene.cluster.reigns.replicaCounts(of: operation.key, since: operation)
        let required = operation.consistency.bounded(by: counts.lowerBound)
        func lost(durableOnly: Bool) -> Int {
            scene.damage.nodeCount(
                operation.key, sinceNs: operation.startedNs, durableOnly: durableOnly)
        }
        if scene.cluster.options.acknowledgesDurable {
            return lost(durableOnly: true) >= required.w
        }
        let isSyncedAway = required.dw == 0 || lost(durableOnly: true) >= required.dw
        return isSyncedAway && lost(durableOnly: false) >= required.w
    }
}
