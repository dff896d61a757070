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
        let purged = cluster.buried(key: key)
        for holder in cluster.replicas(of: key) {
            for event in cluster.known(key, by: holder)?.events ?? []
            where context.isRetired(event.dot.actor) && !seen.contains(event.dot)
                && !purged.contains(event.dot)
            {
                if let reason = excuse(for: event, of: key, at: cluster[holder], scene) {
                    scene.excuse(self, reason)
                    continue
                }
                return scene.fail(
                    self,
                    "\(Text.show(key.bytes)): \(cluster[node].name) retires the actor of "
                        + "\(event.dot), which it has not seen")
            }
        }
    }

    /// Why a replica may hold this write although the others lack it.
    private func excuse(
        for event: WriteEvent, of key: ObjectKey, at holder: Machine, _ scene: Scene
    ) -> Excuse? {
        let madeNs = scene.cluster.ledger.fact(key, event.dot)?.origin.timeNs ?? 0
        if let flush = scene.flushes.all.last,
            madeNs <= scene.flushes.lastNs || holder.disk.facts.flushBegun < flush.stamp
        {
            return .flushed
        }
        if scene.damage.nodeCount(key, sinceNs: madeNs, durableOnly: true) > 0 { return .copyLost }
        return holder.restoredNs.flatMap { madeNs <= $0 ? .restoredWrite : nil }
    }
}
