internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletRecords

/// Causally later values win, and only they do: no replica ever stores a value beside one that has
/// seen it; and in the end every value that is gone was seen by a write that is known.
final class CausalityChecker: Checker {
    let rule = Rule.causalOrder
    private(set) var cases = 0
    /// Pairs are compared among the first so many siblings.
    private static let siblingsMax = 16
    /// Values that were stored with an expiry time, and that time.
    private var deadlinesMs: [ObjectKey: [Dot: UInt64]] = [:]
    /// Values that had expired when a replica stored increments in their place.
    private var displaced: [ObjectKey: Set<Dot>] = [:]

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .stored(let node, let key, let object):
            noteExpiry(in: object, key, nowMs: scene.cluster.now(node).wallMs)
            checkPairs(node, key, object, scene)
        case .healed:
            for key in scene.history.keys where StringKey(of: key) != .counter {
                if let object = scene.cluster.settled(key) { checkGone(key, object, scene) }
            }
        default: break
        }
    }

    /// A merge drops an expired value that concurrent increments have not seen, so that its expiry
    /// time does not apply to them.
    private func noteExpiry(in object: Object, _ key: ObjectKey, nowMs: UInt64) {
        if let deadlineMs = object.deadlineMs {
            for entry in object.entries { deadlinesMs[key, default: [:]][entry.dot] = deadlineMs }
        }
        guard object.entries.contains(where: \.isShare), let known = deadlinesMs[key]
        else { return }
        let expired = known.filter { $0.value <= nowMs && object.context.contains($0.key) }
        displaced[key, default: []].formUnion(Set(expired.keys))
    }

    private func checkPairs(_ node: Int, _ key: ObjectKey, _ object: Object, _ scene: Scene) {
        guard object.entries.count > 1 else { return }
        if object.entries.count > Self.siblingsMax { scene.excuse(self, .tooManyWrites) }
        let registers = object.entries.filter(\.isRegister).prefix(Self.siblingsMax)
        for one in registers {
            for other in registers where other.dot != one.dot {
                cases += 1
                guard scene.hasSeen(one.dot, other.dot, of: key) == true else { continue }
                // It takes from hints only what is newer than the watermark, and serves nothing.
                guard !scene.isUnverified(key, on: node) else {
                    return scene.excuse(self, .unverifiedReplica)
                }
                if scene.excuses(self, .contextPruned, if: scene.mayBePruned(key, storing: object))
                {
                    continue
                }
                // A write of a log has seen all earlier ones, wherever it is stored first.
                let areLogged = one.dot.actor == .log && other.dot.actor == .log
                if scene.excuses(self, .stagedWrite, if: key.mayBeStaged && !areLogged) { continue }
                let name = scene.cluster[node].name
                let text = "stores \(other.dot) beside \(one.dot), which has seen it"
                scene.fail(self, "\(Text.show(key.bytes)): \(name) \(text)")
            }
        }
    }

    private func checkGone(_ key: ObjectKey, _ object: Object, _ scene: Scene) {
        let known = scene.madeSinceFlush(of: key).filter { object.context.contains($0) }
        for dot in known where !object.entries.contains(where: { $0.dot == dot }) {
            guard scene.cluster.ledger.fact(key, dot)?.value != nil else {
                scene.excuse(self, .ambiguousWrite)
                continue
            }
            if scene.cluster.graves[key]?.context.contains(dot) ?? false {
                scene.excuse(self, .removedWithoutWrite)
                continue
            }
            if displaced[key]?.contains(dot) ?? false {
                scene.excuse(self, .removedWithoutWrite)
                continue
            }
            cases += 1
            let others = known.filter { $0 != dot }
            if others.allSatisfy({ scene.hasSeen($0, dot, of: key) == false }) {
                if scene.excuses(self, .dotPruned, if: scene.mayBePruned(key)) { continue }
                scene.fail(self, "\(Text.show(key.bytes)): \(dot) is gone, but not superseded")
            }
        }
    }
}

extension Entry {
    fileprivate var isShare: Bool {
        if case .share = content { true } else { false }
    }

    var isRegister: Bool {
        if case .register = content { true } else { false }
    }
}
