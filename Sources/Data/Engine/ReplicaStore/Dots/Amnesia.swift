internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects

/// Detecting that this node has forgotten some of its own writes.
extension ReplicaStore {
    /// Moves the trust horizon if `incoming` has dots of this node that the node does not know: it
    /// may have forgotten some of other keys too (riak_kv issues 679 and 1643).
    ///
    /// A context that was pruned or purged affects only its own key. Returns whether the key needs
    /// a new actor after the merge for that reason.
    mutating func noticeAmnesia(
        _ incoming: CausalContext, handle: CacheHandle, _ context: inout ShardContext
    ) -> Bool {
        let node = context.settings.node
        var wasPruned = false
        for entry in incoming.entries where entry.actor.node == node {
            let isPruned = noticeAmnesia(entry.actor, entry.counter, handle: handle, &context)
            wasPruned = wasPruned || isPruned
        }
        for dot in incoming.exceptions where dot.actor.node == node {
            let isPruned = noticeAmnesia(dot.actor, dot.counter, handle: handle, &context)
            wasPruned = wasPruned || isPruned
        }
        return wasPruned
    }

    private mutating func noticeAmnesia(
        _ actor: Actor, _ counter: UInt64, handle: CacheHandle, _ context: inout ShardContext
    ) -> Bool {
        let isKnown = cache.look(handle) { $0.object.context.highestCounter(of: actor) >= counter }
        guard actor.epochMs >= dots.trustHorizonMs, !isKnown else { return false }
        // These are a transaction's dots, which this node has issued and not stored.
        guard actor.epochMs > dots.inDoubtEpochMs, !isStaged(handle),
            !dots.isUndecided(cache[handle].key)
        else { return false }
        let (actorsMax, node) = (context.settings.contextActorsMax, context.settings.node)
        let (isFull, latest) = cache.look(handle) { cached in
            (
                cached.object.context.actorCount >= actorsMax,
                cached.object.context.latestActor(of: node)
            )
        }
        // Usually the actor was purged with the key and a client still remembers it. Other lost
        // dots are safe too, since no key starts under an actor from before the purge.
        let wasPurged =
            actor.epochMs <= dots.purgedEpochMs
            && latest?.epochMs != actor.epochMs
        var mayBePruned = isFull
        if injected(.takesCutForForgotten) { mayBePruned = false }
        if wasPurged || mayBePruned {
            // An actor that was already replaced is never reused.
            return latest.map { $0.epochMs <= actor.epochMs } ?? true
        }
        if injected(.continuesLife) { return false }
        context.counters.amnesias += 1
        dots.moveHorizon(
            pastEpochMs: actor.epochMs, hasForgotten: true, context.now, into: &context.effects)
        return false
    }
}
