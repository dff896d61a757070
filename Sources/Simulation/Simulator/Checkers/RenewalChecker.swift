internal import MartletEngine
internal import MartletObjects
internal import MartletRecords

/// A counter that was created after its key had expired does not fall under the old deadline: see
/// `Renewals`, whose keys have one deadline and then one increment.
final class RenewalChecker: Checker {
    let rule = Rule.oldDeadlinesEnd
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .healed = observation else { return }
        for key in scene.history.keys where key.bytes.first == Renewals.letter {
            let increment = scene.history.operations(on: key).first { $0.name == "INCR" }
            guard let increment, increment.isAcknowledged,
                !scene.excuses(self, .flushed, if: scene.flushes.fate(of: increment) != .kept)
            else { continue }
            guard scene.damage.nodeCount(key) == 0 else {
                scene.excuse(self, .copyLost)
                continue
            }
            cases += 1
            let value = scene.cluster.settled(key)?.visible(nowMs: scene.cluster.trueMs)?.bytes
            guard value != Array("1".utf8) else { continue }
            scene.fail(self, "\(increment.text) has left \(value.map(Text.show) ?? "nothing")")
        }
    }
}
