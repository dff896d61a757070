internal import MartletEngine
internal import MartletObjects
internal import MartletRecords

/// A counter is exactly the sum of the increments that were acknowledged, and of some of those
/// whose outcome is unknown: none is lost and none counts twice.
final class CounterChecker: Checker {
    let rule = Rule.countersExact
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .healed = observation else { return }
        for key in scene.history.keys where StringKey(of: key) == .counter {
            check(key, scene)
        }
    }

    private func check(_ key: ObjectKey, _ scene: Scene) {
        var increments = CounterLedger()
        for operation in scene.history.operations(on: key) where operation.name == "INCRBY" {
            increments.note(operation, amountAt: 2, for: self, scene)
        }
        cases += 1
        if !increments.isExact { scene.excuse(self, .tooManyWrites) }
        let value = scene.cluster.settled(key)?.visible(nowMs: 0)?.bytes ?? Array("0".utf8)
        let sum = Int(String(decoding: value, as: UTF8.self)) ?? -1
        guard !increments.mayAddUp(to: sum) else { return }
        scene.fail(self, "\(Text.show(key.bytes)) is \(sum): \(increments)")
    }
}
