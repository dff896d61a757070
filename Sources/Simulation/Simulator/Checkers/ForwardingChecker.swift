internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials

/// A command that was answered is not begun any more, and none is begun at two nodes.
///
/// What it wrote tells: no two commands write the same string, and the ledger knows when each write
/// was made, and by whom. A write may reach replicas long after its client was told that nobody had
/// answered; but its dot must be from before.
///
/// It also checks `Rule.refusalsHold`: no node ever stores the value of a `not-done` write.
final class ForwardingChecker: Checker {
    let rule = Rule.forwardedOnce
    private(set) var cases = 0

    func observe(_ observation: Observation, in scene: Scene) {
        guard case .healed = observation else { return }
        for key in scene.history.keys {
            for operation in scene.history.operations(on: key) { check(operation, scene) }
        }
    }

    private func check(_ operation: History.Operation, _ scene: Scene) {
        guard let value = operation.value else { return }
        let ledger = scene.cluster.ledger
        let dots = ledger.dots(of: value, operation.key)
        // A coordinator may write again, above what it did not know of at first.
        guard let first = dots.first else { return }
        // A proposal that no replica has stored, as after its coordinator's crash, has not run.
        let stored = dots.filter { ledger.unstored[operation.key]?.contains($0) != true }
        guard !operation.isRefused else {
            if !stored.isEmpty { checkStored(value, ofRefused: operation, scene) }
            return
        }
        // Clients with pipelines also write again what is there, by APPEND and the like: those are
        // judged by what they read.
        guard StringKey(of: operation.key) != nil else {
            return scene.excuse(self, .ambiguousWrite)
        }
        cases += 1
        for (earlier, later) in zip(stored, stored.dropFirst())
        where earlier.actor.node != later.actor.node {
            guard !ledger.hasFlush(between: earlier, and: later, of: operation.key) else {
                scene.excuse(self, .repeatedAfterFlush)
                continue
            }
            // The receipt that keeps a retry from running is lost with the write's copies.
            if scene.excuses(self, .copiesLost, if: scene.hasLostQuorum(of: operation)) { continue }
            let nodes = "nodes \(earlier.actor.node) and \(later.actor.node)"
            scene.fail(self, "\(operation.text) was coordinated by \(nodes)")
        }
        guard let endedNs = operation.endedNs,
            let madeNs = ledger.fact(operation.key, first)?.origin.timeNs, madeNs > endedNs
        else { return }
        let ms = (madeNs - endedNs) / 1_000_000
        scene.fail(self, "\(operation.text) started \(ms) ms after its reply")
    }

    private func checkStored(_ value: [UInt8], ofRefused write: History.Operation, _ scene: Scene) {
        let hasOtherWriter =
            StringKey(of: write.key) == nil
            && scene.history.operations(on: write.key).contains { other in
                other.number != write.number && !other.isRefused && Self.mayWrite(other, value)
            }
        guard !hasOtherWriter else {
            return scene.shares.noteExcuse(.ambiguousWrite, .refusalsHold, count: 1)
        }
        scene.fail(.refusalsHold, "\(write.text) got the outcome not-done, but was stored")
    }

    private static func mayWrite(_ operation: History.Operation, _ value: [UInt8]) -> Bool {
        switch operation.name {
        case "SETBIT", "BITFIELD", "SETRANGE", "RESTORE": true
        case "INCR", "INCRBY", "INCRBYFLOAT", "DECR", "DECRBY":
            Double(String(decoding: value, as: UTF8.self)) != nil
        case "APPEND": value.reversed().starts(with: operation.words[2].reversed())
        default: operation.words.dropFirst(2).contains(value)
        }
    }
}
