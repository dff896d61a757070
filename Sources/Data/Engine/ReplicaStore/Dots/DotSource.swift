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
    /// The highest own epoch in a purged tombstone, which another replica may still send back.
    private(set) var purgedEpochMs: UInt64 = 0
    /// Every own actor that was pruned from a context is older than this.
    private var unprunedEpochMs: UInt64 = 0
    /// The highest own epoch with dots that a transaction may have stored elsewhere.
    private(set) var inDoubtEpochMs: UInt64 = 0
    /// The durable upper bound of epochs. If the clock jumps past it, epochs stall.
    private(set) var epochCeilingMs: UInt64
    private var fallbackDots: FallbackDots
    /// The last dots of proposals that may yet be chosen. No later dot of their keys has been
    /// issued.
    private var undecided = KeyTable<Dot>()

    /// Whether keys have moved away since the horizon last moved.
    private var hasReleasedKeys = false

    init(_ settings: ShardSettings) {
        node = settings.node

        epochsUsedMs = settings.epochsUsedMs
        strideMs = 1 + settings.trustHorizonMs % Incarnation.spreadMs

        trustHorizonMs = settings.trustHorizonMs
        epochCeilingMs = settings.epochCeilingMs
        fallbackDots = FallbackDots(usedMs: settings.epochsUsedMs)

    }

    // MARK: Epochs

    /// The highest actor epoch, which a clean stop stores as the next trust horizon's floor.
    var epochReachedMs: UInt64 { max(lastEpochMs, trustHorizonMs) }

    mutating func raiseCeiling(to ceilingMs: UInt64) {
        epochCeilingMs = max(epochCeilingMs, ceilingMs)
    }

    /// The current epoch. It does not follow the clock, which may return to an earlier run's time.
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
        hasReleasedKeys = false
        trustHorizonMs = min(max(issueEpoch(now), epochMs) + strideMs, Actor.epochMsMax)
        effects.append(.horizonMoved(trustHorizonMs, hasForgotten: hasForgotten))
    }

    /// Keys have moved away, and with them what this node knew of its dots there.
    mutating func noteLeft() { hasReleasedKeys = true }

    /// This node is gaining keys, and must not continue actors that it once had there.
    mutating func renewActorsAfterRelease(_ now: Now, into effects: inout [ShardEffect]) {
        guard hasReleasedKeys else { return }
        moveHorizon(pastEpochMs: epochReachedMs, hasForgotten: false, now, into: &effects)
    }

    /// An own actor was pruned from a context. Neither it nor older ones may be continued, since a
    /// copy that comes back may know only some of their dots.
    mutating func notePruned(ownEpochMs: UInt64) {
        unprunedEpochMs = max(unprunedEpochMs, ownEpochMs + 1)
        lastEpochMs = min(max(lastEpochMs, ownEpochMs) + 1, Actor.epochMsMax)
    }

    /// The same for an actor whose later dots a transaction may store, through any node.
    mutating func noteInDoubt(ownEpochMs: UInt64) {
        inDoubtEpochMs = max(inDoubtEpochMs, ownEpochMs)
        notePruned(ownEpochMs: ownEpochMs)
    }

    @inline(__always) var hasUndecided: Bool { !undecided.isEmpty }

    func isUndecided(_ key: ObjectKey) -> Bool { undecided.contains(key) }

    /// Reserves the dots of a proposal whose outcome is unknown.
    mutating func noteUndecided(_ dot: Dot, of key: ObjectKey) {
        retireUndecided(of: key)
        undecided.insert(dot, for: key)
    }

    /// The proposal is merged here, or never will be anywhere.
    mutating func noteDecided(_ dot: Dot, of key: ObjectKey) {
        if let index = undecided.index(of: key), undecided.values[index] == dot {
            _ = undecided.remove(at: index)
        }
    }

    /// Call before the key gets a dot, which must then be of another actor.
    mutating func retireUndecided(of key: ObjectKey) {
        guard let index = undecided.index(of: key) else { return }
        let dot = undecided.remove(at: index)
        if injected(.reusesDoubtfulDots) { return }
        noteInDoubt(ownEpochMs: dot.actor.epochMs)
    }

    /// All replicas have purged this own actor, and older ones, from a key.
    mutating func notePurged(ownEpochMs: UInt64) {
        purgedEpochMs = max(purgedEpochMs, ownEpochMs)
        guard ownEpochMs >= lastEpochMs else { return }
        lastEpochMs = min(ownEpochMs + 1, Actor.epochMsMax)
    }

    // MARK: Dots

    /// This node's next dot for a key.
    ///
    /// The actor is reused unless it is below the trust horizon or the client has seen later dots
    /// of it.
    ///
    /// - Parameter last: this node's latest dot in the key's context.
    /// - Parameter seen: the client's context, if it sent one.
    mutating func next(
        after last: Dot?, seen: CausalContext?, _ now: Now,
        into effects: inout [ShardEffect]
    ) -> Dot {
        // An earlier run passed its ceiling, following epochs that peers knew, and stopped before
        // it stored a new one.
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
        // Skip ahead only if necessary: the next run has to skip every epoch used here.
        if issueEpoch(now) <= newestMs {
            lastEpochMs = min(newestMs + strideMs, Actor.epochMsMax)
        }
        return Dot(actor: Actor(node: node, epochMs: lastEpochMs), counter: 1)
    }

    /// Whether `seen` has own dots later than `last`. Older actors issue no more dots.
    private func knows(_ seen: CausalContext, past last: Dot) -> Bool {
        func isLater(_ actor: Actor, _ counter: UInt64) -> Bool {
            guard actor.node == node else { return false }
            return actor == last.actor
                ? counter > last.counter : actor.epochMs > last.actor.epochMs
        }
        return seen.entries.contains { isLater($0.actor, $0.counter) }
            || seen.exceptions.contains { isLater($0.actor, $0.counter) }
    }

    /// The first dot of a new actor, for a key whose record may lack own dots.
    ///
    /// - Parameter knownMs: the latest epoch of this node that the key knows of.
    mutating func fresh(pastEpochMs knownMs: UInt64, _ now: Now) -> Dot {
        let freshMs = max(issueEpoch(now), lastEpochMs + 1, epochsUsedMs + 1, knownMs + 1)
        lastEpochMs = min(freshMs, Actor.epochMsMax)
        return Dot(actor: Actor(node: node, epochMs: lastEpochMs), counter: 1)
    }

    // MARK: As a fallback

    /// A new dot for a write that this node coordinates as a fallback.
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
        if injected(.standInGoesOn), let dot = highestOwnDot(in: context) { return dot }
        if injected(.standInReusesActors) { return highestOwnDot(in: context, epochMs: 1) }
        guard let last = fallbackDots.latest(of: key, in: context),
            last.actor.epochMs >= trustHorizonMs, !(seen.map { knows($0, past: last) } ?? false)
        else { return nil }
        return last
    }

    /// The placement has changed. This node may now be a primary of keys that it wrote as a
    /// fallback, or the reverse, so it continues none of those actors.
    mutating func endFallbackWrites() {
        trustHorizonMs = horizon(past: fallbackDots.reachedMs)
        fallbackDots.forget(usedMs: lastEpochMs)
    }

    /// After a clean stop, the next run must not reuse actors below this epoch.
    var horizonAtStopMs: UInt64 {
        let doubtedMs = undecided.values.reduce(inDoubtEpochMs) { max($0, $1.actor.epochMs) }
        return max(horizon(past: doubtedMs), horizon(past: fallbackDots.reachedMs))
    }

    /// - Parameter epochMs: 0 for none.
    private func horizon(past epochMs: UInt64) -> UInt64 {
        epochMs == 0 ? trustHorizonMs : max(trustHorizonMs, min(epochMs + 1, Actor.epochMsMax))
    }
}

// MARK: Injected bugs

extension DotSource {
    private func highestOwnDot(in context: CausalContext, epochMs: UInt64? = nil) -> Dot? {
        let actor = epochMs.map { Actor(node: node, epochMs: $0) } ?? context.latestActor(of: node)
        return actor.map { Dot(actor: $0, counter: context.highestCounter(of: $0)) }
    }
}
