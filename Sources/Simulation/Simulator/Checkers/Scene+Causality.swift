internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

extension Scene {
    /// Pruned contexts may differ until the next write, and keep their partitions unequal.
    var prunedPartitions: Set<PartitionID> {
        guard cluster.ledger.actorCountPeak >= cluster.options.contextActorsMax else { return [] }
        let keys = cluster.ledger.made.keys.filter { mayBePruned($0) }
        return Set(keys.map { cluster.partitioning.partition(of: $0.position) })
    }

    /// The first and last time that the key's context can have been pruned. Pruning leaves a
    /// context full, and the result is always stored.
    func pruningPeriodNs(of key: ObjectKey) -> ClosedRange<UInt64>? {
        cluster.ledger.periodNs(of: key, withActors: cluster.options.contextActorsMax)
    }

    func mayBePruned(_ key: ObjectKey, sinceNs: UInt64 = 0) -> Bool {
        pruningPeriodNs(of: key).map { $0.upperBound >= sinceNs } ?? false
    }

    /// For `Observation.stored`, which checkers get before the ledger does.
    func mayBePruned(_ key: ObjectKey, storing object: Object) -> Bool {
        object.prunableActorCount >= cluster.options.contextActorsMax || mayBePruned(key)
    }

    /// The dots of the key that were made after the last flush: clients' contexts may know of
    /// earlier ones, whose values are gone.
    func madeSinceFlush(of key: ObjectKey) -> [Dot] {
        let made = cluster.ledger.made[key] ?? []
        guard !flushes.isEmpty else { return made }
        return made.filter { (cluster.ledger.fact(key, $0)?.origin.timeNs ?? 0) > flushes.lastNs }
    }

    /// Whether some replica's context of the key is as full as it may be, and so may have been cut.
    func isCut(_ key: ObjectKey) -> Bool { !fullContexts(of: key).isEmpty }

    /// Whether some replica may have seen the dot and forgotten it.
    func isCut(_ dot: Dot, of key: ObjectKey) -> Bool {
        fullContexts(of: key).contains { $0.highestCounter(of: dot.actor) == 0 }
    }

    private func fullContexts(of key: ObjectKey) -> [CausalContext] {
        guard mayBePruned(key) else { return [] }
        return replicas(of: key).compactMap { cluster.held(key, by: $0)?.context }
            .filter { $0.actorCount >= cluster.options.contextActorsMax }
    }

    /// Whether the write event `later` had seen `earlier`, and so replaces it. Nil when that cannot
    /// be told: a DDEL has no value to know it by.
    func hasSeen(_ later: Dot, _ earlier: Dot, of key: ObjectKey) -> Bool? {
        guard let fact = cluster.ledger.fact(key, later) else { return false }
        guard fact.context.contains(earlier) else { return false }
        // A changed bit can turn a value into that of a write of another key.
        if let writer = fact.value.flatMap(history.writer), writer.key == key,
            let seen = writer.seen
        {
            return seen.contains(earlier)
        }
        if fact.beside.contains(earlier) { return nil }
        return fact.value == nil && StringKey(of: key) == .siblings ? nil : true
    }
}
