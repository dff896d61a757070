internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletRecords

/// No acknowledged write is lost: in the end it is there, or something that has seen it.
///
/// A missing write is excused if as many disks have lost it as the client had asked for, or if its
/// key's context can have been pruned since it began. An `ordered` write that no replica had to
/// sync is also lost with the copies that were merged: the others can rule out a mere intent.
final class DurabilityChecker: Checker {
    let rule = Rule.nothingLost
    private(set) var cases = 0
    /// What the nodes have stored of keys with ballots, if they acknowledge before they sync.
    /// Looked up and never iterated.
    private var merges: [ObjectKey: [(node: Int, context: CausalContext)]] = [:]

    func observe(_ observation: Observation, in scene: Scene) {
        if case .stored(let node, let key, let object) = observation,
            !scene.cluster.options.acknowledgesDurable, object.versions != Versions()
        {
            merges[key, default: []].append((node, object.context))
        }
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
                let hasLostCopies =
                    scene.hasLostQuorum(of: operation)
                    || isMissing && hasLostMerges(of: operation, dots, scene)
                if scene.excuses(self, .copiesLost, if: hasLostCopies) { continue }
                if scene.excuses(self, .dotPruned, if: isMissing && mayBePruned) { continue }
                scene.shares.noteJudged(operation.number, by: name)
                cases += 1
                if isMissing {
                    scene.fail(self, "\(operation.text) was acknowledged and is lost")
                }
            }
        }
    }

    private func hasLostMerges(of write: History.Operation, _ dots: [Dot], _ scene: Scene) -> Bool {
        let nodes = merges[write.key, default: []].filter {
            dots.contains(where: $0.context.contains)
        }
        return write.consistency.dw == 0 && !nodes.isEmpty
            && nodes.allSatisfy {
                scene.damage.hasLostPower(write.key, on: $0.node, sinceNs: write.startedNs)
            }
    }
}
