internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects

/// What others know of this node's writes, and it does not.
extension ObjectCache {
    /// Moves the horizon when `incoming` knows more of this node's dots than the node does: it has
    /// forgotten some, of this key and perhaps of others (riak_kv issues 679 and 1643).
    ///
    /// Not where its own context may have been cut: that is one key's matter. Returns whether the
    /// key needs another actor for it, once what is incoming is merged.
    mutating func noticeAmnesia(
        _ incoming: CausalContext, slot: Int, _ scope: inout Scope
    ) -> Bool {
        let node = scope.settings.node
        var wasCut = false
        for entry in incoming.entries where entry.actor.node == node {
            let isCut = noticeAmnesia(entry.actor, entry.counter, slot: slot, &scope)
            wasCut = wasCut || isCut
        }
        for dot in incoming.exceptions where dot.actor.node == node {
            let isCut = noticeAmnesia(dot.actor, dot.counter, slot: slot, &scope)
            wasCut = wasCut || isCut
        }
        return wasCut
    }

    private mutating func noticeAmnesia(
        _ actor: Actor, _ counter: UInt64, slot: Int, _ scope: inout Scope
    ) -> Bool {
        let isKnown = look(slot) { $0.object.context.highestCounter(of: actor) >= counter }
        guard actor.epochMs >= scope.dots.trustHorizonMs, !isKnown else { return false }
        let (actorsMax, node) = (scope.settings.contextActorsMax, scope.settings.node)
        let (isFull, latest) = look(slot) { slot in
            (
                slot.object.context.actorCount >= actorsMax,
                slot.object.context.latestActor(of: node)
            )
        }
        // As a rule it was purged with the key, and a client remembers it, whoever has written
        // since. What else may be forgotten is safe as well: no key is begun under an actor from
        // before.
        let wasPurged =
            actor.epochMs <= scope.dots.purgedEpochMs
            && latest?.epochMs != actor.epochMs
        if wasPurged || isFull && scope.bug != .takesCutForForgotten {
            // One that was left behind is not continued, whatever comes back of it.
            return latest.map { $0.epochMs <= actor.epochMs } ?? true
        }
        scope.counters.amnesias += 1
        scope.dots.moveHorizon(
            pastEpochMs: actor.epochMs, hasForgotten: true, scope.now, into: &scope.effects)
        return false
    }
}
