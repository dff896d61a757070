internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletRecords

/// Issues the shard's dots, and never the same one twice.
///
/// An actor is a node and an epoch. The node continues an actor that it finds in a key's context
/// unless the epoch is before its *trust horizon*, below which it may have forgotten writes.
/// Otherwise it begins an actor later than all that it has used.
///
/// Invariant: no epoch is issued above the ceiling, which is durable.
struct DotSource: Sendable {
    private let node: NodeNumber

    private let epochsUsedMs: UInt64
    /// How far this run skips past an epoch of its own node. Another run from the same disk skips
    /// by a different amount.
    private let strideMs: UInt64

    private(set) var trustHorizonMs: UInt64
    private var lastEpochMs: UInt64 = 0
    /// The latest that a purged tombstone had: it may come back from who has not purged it yet.
    private(set) var purgedEpochMs: UInt64 = 0
    /// Every own actor that was pruned from a context is older than this.
    private var unprunedEpochMs: UInt64 = 0
    /// What epochs must not exceed, since the disk promises it: a clock that jumps ahead of the
    /// next promise stalls for epochs.
    private(set) var epochCeilingMs: UInt64
    private var fallbackDots: FallbackDots

    /// Whether keys were given to others since the horizon was moved.
    private var hasLeft = false

    init(_ settings: ShardSettings) {
        node = settings.node

        epochsUsedMs = settings.epochsUsedMs
        strideMs = 1 + settings.trustHorizonMs % Incarnation.spreadMs

        trustHorizonMs = settings.trustHorizonMs
        epochCeilingMs = settings.epochCeilingMs
        fallbackDots = FallbackDots(usedMs: settings.epochsUsedMs)

    }

    // MARK: Epochs

    /// The most actor epochs reach to: what a clean stop writes down as the next horizon's floor.
    var epochReachedMs: UInt64 { max(lastEpochMs, trustHorizonMs) }

    mutating func raiseCeiling(to ceilingMs: UInt64) {
        epochCeilingMs = max(epochCeilingMs, ceilingMs)
    }

    /// The number of this run, or what has become of it. It does not follow the clock, which may
    /// come to a time again at which another run was.
    @discardableResult
    private mutating func issueEpoch(_ now: Now) -> UInt64 {
        let reachedMs = epochReachedMs
        lastEpochMs = reachedMs > 0 ? reachedMs : min(now.wallMs, epochCeilingMs)
        return lastEpochMs
    }

    /// Stops continuing every actor that this node has used so far.
    ///
    /// - Parameter hasForgotten: whether the node does not know some of its writes.
    mutating func moveHorizon(
        pastEpochMs epochMs: UInt64, hasForgotten: Bool, _ now: Now,
        into effects: inout [ShardEffect]
    ) {
        hasLeft = false
        trustHorizonMs = min(max(issueEpoch(now), epochMs) + strideMs, Actor.epochMsMax)
        effects.append(.horizonMoved(trustHorizonMs, hasForgotten: hasForgotten))
    }

    /// Keys have moved away, and with them what this node knew of its dots there.
    mutating func noteLeft() { hasLeft = true }

    /// This node is gaining keys, and must not continue actors that it once had there.
    mutating func beginAgain(_ now: Now, into effects: inout [ShardEffect]) {
        guard hasLeft else { return }
        moveHorizon(pastEpochMs: epochReachedMs, hasForgotten: false, now, into: &effects)
    }

    /// An own actor was pruned from a context. Neither it nor older ones may be continued, since a
    /// copy that comes back may know only some of their dots.
    mutating func notePruned(ownEpochMs: UInt64) {
        unprunedEpochMs = max(unprunedEpochMs, ownEpochMs + 1)
        lastEpochMs = min(max(lastEpochMs, ownEpochMs) + 1, Actor.epochMsMax)
    }

    /// A key has forgotten this actor of the node, and all before it, as all replicas have.
    mutating func notePurged(ownEpochMs: UInt64) {
        purgedEpochMs = max(purgedEpochMs, ownEpochMs)
        guard ownEpochMs >= lastEpochMs else { return }
        lastEpochMs = min(ownEpochMs + 1, Actor.epochMsMax)
    }

    // MARK: Dots

    /// A dot that was never used: this node's next one for a key.
    ///
    /// The node goes on under its actor if that actor's epoch is not before the trust horizon. An
    /// actor that the client's context knows better than we do is not continued either.
    ///
    /// - Parameter last: the latest one of this node that the key's context has.
    /// - Parameter seen: what the client has seen, where it says so.
    mutating func next(
        after last: Dot?, seen: CausalContext?, _ now: Now,
        into effects: inout [ShardEffect]
    ) -> Dot {
        // Of an earlier run, which has got past its ceiling since others knew of later epochs, and
        // has ended before it could lay another one.
        if let last, last.actor.epochMs > epochReachedMs, trustHorizonMs > 0 {
            moveHorizon(
                pastEpochMs: last.actor.epochMs, hasForgotten: false, now, into: &effects)
        }
        var horizonMs = trustHorizonMs
        if injected(.skipsTrustHorizon) { horizonMs = 0 }
        if let last, last.actor.epochMs >= unprunedEpochMs,
            last.actor.epochMs >= horizonMs,
            seen.map({ !knows($0, past: last) }) ?? true
        {
            if injected(.reusesDot) { return last }
            return Dot(actor: last.actor, counter: last.counter + 1)
        }
        let claimedMs = seen?.newestEpochMs(of: node) ?? 0
        let newestMs = max(last?.actor.epochMs ?? 0, claimedMs)
        // Only past what this run has not got past: each step more is one that the next run has to
        // get past.
        if issueEpoch(now) <= newestMs {
            lastEpochMs = min(newestMs + strideMs, Actor.epochMsMax)
        }
        return Dot(actor: Actor(node: node, epochMs: lastEpochMs), counter: 1)
    }

    /// Whether the writer has seen dots of this node that are later than `last`, the latest one of
    /// this key that it knows itself. Dots of its earlier actors are no matter: it makes no more of
    /// these.
    private func knows(_ seen: CausalContext, past last: Dot) -> Bool {
        func isLater(_ actor: Actor, _ counter: UInt64) -> Bool {
            guard actor.node == node else { return false }
            return actor == last.actor
                ? counter > last.counter : actor.epochMs > last.actor.epochMs
        }
        return seen.entries.contains { isLater($0.actor, $0.counter) }
            || seen.exceptions.contains { isLater($0.actor, $0.counter) }
    }

    /// The first dot of an actor that was never used, for a key whose own record tells too little.
    ///
    /// - Parameter knownMs: the latest epoch of this node that the key knows of.
    mutating func fresh(pastEpochMs knownMs: UInt64, _ now: Now) -> Dot {
        let freshMs = max(issueEpoch(now), lastEpochMs + 1, epochsUsedMs + 1, knownMs + 1)
        lastEpochMs = min(freshMs, Actor.epochMsMax)
        return Dot(actor: Actor(node: node, epochMs: lastEpochMs), counter: 1)
    }

    // MARK: As a fallback

    /// A dot that was never used, for a write by a fallback.
    ///
    /// - Parameter context: all that is known of the key.
    mutating func nextOfFallback(
        for key: ObjectKey, _ context: CausalContext, seen: CausalContext?, _ now: Now
    ) -> Dot {
        let dot: Dot
        if let last = continuedDot(of: key, context, seen) {
            dot = Dot(actor: last.actor, counter: last.counter + 1)
        } else {
            let known = max(
                context.newestEpochMs(of: node), seen?.newestEpochMs(of: node) ?? 0)
            let freshMs = max(fallbackDots.freshEpochMs(of: key), known + strideMs)
            lastEpochMs = min(max(issueEpoch(now), freshMs), Actor.epochMsMax)
            dot = Dot(actor: Actor(node: node, epochMs: lastEpochMs), counter: 1)
        }
        fallbackDots.note(dot, of: key, reachedMs: lastEpochMs)
        return dot
    }

    private func continuedDot(
        of key: ObjectKey, _ context: CausalContext, _ seen: CausalContext?
    ) -> Dot? {
        if injected(.standInGoesOn), let own = context.latestActor(of: node) {
            return Dot(actor: own, counter: context.highestCounter(of: own))
        }
        if injected(.standInReusesActors) {
            let earliest = Actor(node: node, epochMs: 1)
            return Dot(actor: earliest, counter: context.highestCounter(of: earliest))
        }
        guard let last = fallbackDots.latest(of: key, in: context),
            last.actor.epochMs >= trustHorizonMs, !(seen.map { knows($0, past: last) } ?? false)
        else { return nil }
        return last
    }

    /// The placement has changed. This node may now be a primary of keys that it wrote as a
    /// fallback, or the reverse, so it continues none of those actors.
    mutating func endFallbackWrites() {
        trustHorizonMs = horizonAtStopMs
        fallbackDots.forget(usedMs: lastEpochMs)
    }

    /// Actors from before are not to be continued by the next run, if this one ends in order.
    var horizonAtStopMs: UInt64 {
        guard fallbackDots.reachedMs > 0 else { return trustHorizonMs }
        return max(trustHorizonMs, min(fallbackDots.reachedMs + 1, Actor.epochMsMax))
    }
}
