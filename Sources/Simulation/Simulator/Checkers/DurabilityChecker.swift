internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects

/// No acknowledged write is lost: in the end it is there, or something that has seen it.
///
/// A missing write is excused if as many disks have lost it as the client had asked for, or if its
/// key's context can have been pruned since it began.
final class DurabilityChecker: Checker {
    let rule = Rule.nothingLost
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .healed = observation else { return }
        for key in scene.history.keys {
            let object = scene.cluster.settled(key) ?? Object()
            for operation in scene.history.operations(on: key)
            where operation.isAcknowledged && !operation.isUndone {
                guard let value = operation.value else { continue }
                let fate = scene.flushes.fate(of: operation)
                guard fate == .kept else {
                    if fate == .open { scene.excuse(self, .flushed) }
                    continue
                }
                let dots = scene.cluster.ledger.dots(of: value, key)
                let isMissing = !dots.contains { object.context.contains($0) }
                let mayBePruned = scene.mayBePruned(key, sinceNs: operation.startedNs)
                if scene.excuses(self, .copiesLost, if: scene.hasLostQuorum(of: operation)) {
                    continue
                }
                if scene.excuses(self, .dotPruned, if: isMissing && mayBePruned) { continue }
                scene.shares.noteJudged(operation.number, by: name)
                cases += 1
                if isMissing {
                    scene.fail(self, "\(operation.text) was acknowledged and is lost")
                }
            }
        }
    }

}
