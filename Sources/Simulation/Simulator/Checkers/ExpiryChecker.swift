internal import MartletEngine
internal import MartletRESP

/// What was written with a deadline is not read after it, whatever the clocks say, unless another
/// write to the key may live longer.
final class ExpiryChecker: Checker {
    let rule = Rule.expiredStaysGone
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .answered(let number, let reply) = observation,
            let read = scene.history.operation(number), read.name == "GET", read.isAcknowledged,
            StringKey(of: read.key) == .expiring
        else { return }
        let patienceMs = CommandGenerator.ttlMsMax + Int(scene.cluster.clockErrors.spreadMs)
        // A write may take effect long after its client was told of a time-out: what counts is when
        // it did.
        var latestNs: UInt64 = 0
        for write in scene.history.operations(on: read.key) {
            guard let value = write.value else { continue }
            for dot in scene.cluster.ledger.dots(of: value, read.key) {
                let fact = scene.cluster.ledger.fact(read.key, dot)
                latestNs = max(latestNs, fact?.origin.timeNs ?? 0)
            }
        }
        guard latestNs > 0, read.clockNs > latestNs + UInt64(patienceMs) * 1_000_000 else {
            return scene.excuse(self, .nearDeadline)
        }
        cases += 1
        if case .bulk(let value) = reply {
            scene.fail(self, "\(read.text) read \(Text.show(value)), long expired")
        }
    }
}
