internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// What is removed does not return: a replica's context only grows, and what the context covers
/// does not come back; what an acknowledged DPUT or DDEL had seen is gone in the end.
final class RemovalChecker: Checker {
    let rule = Rule.removedStaysRemoved
    private(set) var cases = 0
    private struct Copy: Hashable {
        var node: Int
        var key: ObjectKey
    }

    /// What each node stored last in this life. Looked up and never iterated.
    private var latest: [Copy: Object] = [:]
    /// The stored keys of all databases. Their order does not matter.
    private var keys: Set<ObjectKey> = []
    /// The contexts of all purged copies of a key. Looked up and never iterated.
    private var purged: [ObjectKey: CausalContext] = [:]

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .stored(let node, let key, let object): noteStore(node, key, object, scene)
        case .purged(let node, let key, let object):
            latest[Copy(node: node, key: key)] = Object()
            purged[key, default: CausalContext()].merge(object.context)
        case .ended(let node): latest = latest.filter { $0.key.node != node }
        case .flushed(let node, let shard, _, _):
            let sharding = scene.cluster.sharding(of: node)
            for key in keys.union(scene.history.keys)
            where sharding.shard(of: key.position) == shard {
                latest[Copy(node: node, key: key)] = Object()
            }
        case .dropped(let node, let positions):
            for key in keys.union(scene.history.keys) where positions.contains(key.position) {
                latest[Copy(node: node, key: key)] = Object()
            }
        case .loaded(let node, let key): latest[Copy(node: node, key: key)] = nil
        case .healed: checkReplaced(scene)
        default: break
        }
    }

    private func noteStore(_ node: Int, _ key: ObjectKey, _ object: Object, _ scene: Scene) {
        let holding = Copy(node: node, key: key)
        keys.insert(key)
        defer { latest[holding] = object }
        guard !scene.mayBePruned(key, storing: object) else {
            return scene.excuse(self, .contextPruned)
        }
        let stored = scene.cluster[node].disk.records[key]
        guard var before = latest[holding] ?? stored.flatMap({ try? Object(decoding: $0) }) else {
            return
        }
        // A client's context can bring back the actors of a former member, which are retired again.
        let departed = Set(scene.cluster.nodes.filter(\.isRetired).map(\.number))
        before.retire(before.idleActors(of: departed))
        // A replica withdraws entries that were purged elsewhere, with their dots: expired ones
        // that it has kept beside a later write, and any old value if it was rolled back.
        var known = purged[key] ?? CausalContext()
        known.merge(object.context)
        if known.includes(before.context)
            || scene.cluster[node].wasFoundRolledBack && scene.isUnverified(key, on: node)
        {
            _ = before.forgetEntries(untilMs: .max, notIn: object.context)
        }
        let name = scene.cluster[node].name
        if !object.context.includes(before.context) {
            // A power loss ends the process, so `before` is what survived it.
            guard scene.damage.nodeCount(key, durableOnly: true) == 0 else {
                return scene.excuse(self, .copyLost)
            }
            scene.fail(self, "\(Text.show(key.bytes)): \(name) has lost dots from its context")
        }
        for entry in object.entries where before.context.contains(entry.dot) {
            cases += 1
            let old = before.entries.first { $0.dot == entry.dot }
            if old == nil || old?.content == Entry.Content.none && entry.content != .none {
                scene.fail(self, "\(Text.show(key.bytes)): \(entry.dot) has come back at \(name)")
            }
        }
    }

    private func checkReplaced(_ scene: Scene) {
        for key in scene.history.keys where StringKey(of: key) == .siblings {
            guard let object = scene.cluster.settled(key) else { continue }
            if scene.excuses(self, .contextPruned, if: scene.mayBePruned(key)) { continue }
            var (replaced, despiteFlushes) = (CausalContext(), CausalContext())
            for operation in scene.history.operations(on: key) where operation.isAcknowledged {
                guard let seen = operation.seen else { continue }
                replaced.merge(seen)
                if scene.flushes.fate(of: operation) != .open { despiteFlushes.merge(seen) }
                scene.shares.noteJudged(operation.number, by: name)
            }
            for entry in object.entries where replaced.contains(entry.dot) {
                // A write that a flush has removed may have seen one that is ordered after it.
                if scene.excuses(self, .flushed, if: !despiteFlushes.contains(entry.dot))
                    || scene.excuses(self, .copyLost, if: scene.hasLostAcknowledgedCopy(of: key))
                {
                    continue
                }
                scene.fail(self, "\(Text.show(key.bytes)): \(entry.dot) was replaced and is there")
            }
        }
    }
}
