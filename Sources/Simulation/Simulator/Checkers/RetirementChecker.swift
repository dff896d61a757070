internal import MartletCausality
internal import MartletEngine
internal import MartletObjects
internal import MartletRecords

/// A node that retires an actor of a collection has seen each write of that actor that a replica
/// holds. The floor would remove any other everywhere, acknowledged or not.
final class RetirementChecker: Checker {
    let rule = Rule.nothingLost
    private(set) var cases = 0

    /// What each running node has stored last, which its disk may not have yet. Never iterated.
    private var contexts: [Int: [ObjectKey: CausalContext]] = [:]
    /// The actors up to which some node has set a floor. Never iterated.
    private var floors: [ObjectKey: Set<Actor>] = [:]

    func observe(_ observation: Observation, in scene: Scene) {
        switch observation {
        case .ended(let node): contexts[node] = nil
        case .stored(let node, let key, let object) where CollectionKey(key) != nil:
            let before = contexts[node, default: [:]].updateValue(object.context, forKey: key)
            let new = object.context.exceptions.filter {
                $0.isFloor && floors[key, default: []].insert($0.actor).inserted
            }
            guard !new.isEmpty else { return }
            var seen = scene.cluster.known(key, by: node)?.context ?? CausalContext()
            if let before { seen.merge(before) }
            check(object.context, of: key, by: node, seen: seen, scene)
        default: break
        }
    }

    private func check(
        _ context: CausalContext, of key: ObjectKey, by node: Int, seen: CausalContext,
        _ scene: Scene
    ) {
        let cluster = scene.cluster
        cases += 1
        let held = cluster.replicas(of: key).flatMap { cluster.known(key, by: $0)?.events ?? [] }
        let purged = cluster.buried(key: key)
        guard
            let unseen = held.map(\.dot).first(where: {
                context.isRetired($0.actor) && !seen.contains($0) && !purged.contains($0)
            })
        else { return }
        let hasLostCopy =
            scene.damage.nodeCount(key, durableOnly: true) > 0
            || cluster.nodes.contains(where: \.wasRestored)
        if scene.excuses(self, .flushed, if: !scene.flushes.all.isEmpty) { return }
        if scene.excuses(self, .copyLost, if: hasLostCopy) { return }
        scene.fail(
            self,
            "\(Text.show(key.bytes)): \(cluster[node].name) retires the actor of \(unseen), "
                + "which it has not seen")
    }
}
