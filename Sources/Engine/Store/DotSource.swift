internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletRecords

/// Where a shard's dots and stamps come from: all that keeps a dot from being used twice, and a
/// stamp from being behind what it follows.
///
/// An actor is a node and an epoch. The node goes on under an actor that it finds in a key's
/// context if the epoch is not before its *trust horizon*: what is before that it may have
/// forgotten in part. Else it begins another, later than all that it has used.
///
/// `Now.wallMs` is the members' common clock here, which this node's own wall clock does not move.
///
/// Invariant: no epoch is given out that exceeds the ceiling, which the disk has promised.
struct DotSource: Sendable {
    private let node: NodeNumber
    private let bug: DeliberateBug
    private let epochsUsedMs: UInt64
    /// How far this run goes past an epoch of its node that it meets: another run of the same disk,
    /// which meets the same one, goes elsewhere.
    private let strideMs: UInt64
    private var clock: HybridClock
    private(set) var trustHorizonMs: UInt64
    private var lastEpochMs: UInt64 = 0
    /// The latest that a purged tombstone had: it may come back from who has not purged it yet.
    private(set) var purgedEpochMs: UInt64 = 0
    /// All that were cut from full contexts were earlier.
    private var uncutEpochMs: UInt64 = 0
    /// What epochs must not exceed, since the disk promises it: a clock that jumps ahead of the
    /// next promise stands still for epochs.
    private(set) var epochCeilingMs: UInt64
    private var standInDots: StandInDots
    /// Whether this node knows what time the members have. As long as it does not, it changes
    /// nothing by its own: neither stamps that look as if no clock could have given them, nor
    /// values that look as if they were past their deadlines.
    var isClockSound: Bool
    /// Whether keys were given to others since the horizon was moved.
    private var hasLeft = false

    init(_ settings: ShardSettings, flushStamp: Timestamp) {
        node = settings.node
        bug = settings.bug
        epochsUsedMs = settings.epochsUsedMs
        strideMs = 1 + settings.trustHorizonMs % Life.spreadMs
        clock = HybridClock(driftMsMax: settings.driftMsMax)
        trustHorizonMs = settings.trustHorizonMs
        epochCeilingMs = settings.epochCeilingMs
        standInDots = StandInDots(usedMs: settings.epochsUsedMs)
        isClockSound = !settings.waitsForClock
        clock.pass(flushStamp)
    }

    // MARK: Stamps

    /// Whether the members have taken a later time for the present than now: then objects may have
    /// stamps that nobody takes any more.
    @inline(__always)
    mutating func isBehind(_ now: Now) -> Bool { clock.isBehind(wallMs: now.wallMs) }

    /// The last stamp that may be given or taken.
    func stampLimit(_ now: Now) -> Timestamp { clock.limit(wallMs: now.wallMs) }

    /// The latest that was given or taken, as far as others would accept it.
    func latestStamp(_ now: Now) -> Timestamp { min(clock.last, stampLimit(now)) }

    /// What is written instead of one that no clock can have given.
    var settledStamp: Timestamp { clock.least }

    mutating func nextStamp(after latest: Timestamp, _ now: Now) -> Timestamp {
        clock.tick(wallMs: now.wallMs, after: bug == .ignoresSeenStamps ? .zero : latest)
    }

    /// Takes note of a stamp from elsewhere; false if it must not be taken.
    mutating func accepts(_ stamp: Timestamp, _ now: Now) -> Bool {
        clock.observe(stamp, wallMs: now.wallMs)
    }

    mutating func limit(driftMsMax: UInt64) { clock.driftMsMax = driftMsMax }

    /// Every stamp to come is later than the flush, wherever the wall clock stands: replicas drop
    /// what is not, and would take this node's writes for flushed ones.
    mutating func pass(_ flushStamp: Timestamp) { clock.pass(flushStamp) }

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

    /// Keys are others' from now on, and with them goes what this node knows of its dots there.
    mutating func noteLeft() { hasLeft = true }

    /// This node is to hold more keys. It goes on under none of the actors that it may have had
    /// there.
    mutating func beginAgain(_ now: Now, into effects: inout [ShardEffect]) {
        guard hasLeft else { return }
        moveHorizon(pastEpochMs: epochReachedMs, hasForgotten: false, now, into: &effects)
    }

    /// An actor of this node's own was cut from a context, and must be neither begun again nor
    /// continued: what comes back of it may know less than it has done. Nor are those before it,
    /// which it may have left behind.
    mutating func noteCut(ownEpochMs: UInt64) {
        uncutEpochMs = max(uncutEpochMs, ownEpochMs + 1)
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
        if let last, last.actor.epochMs >= uncutEpochMs,
            last.actor.epochMs >= trustHorizonMs || bug == .skipsTrustHorizon,
            seen.map({ !knows($0, past: last) }) ?? true
        {
            let step: UInt64 = bug == .reusesDot ? 0 : 1
            return Dot(actor: last.actor, counter: last.counter + step)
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

    // MARK: Standing in

    /// A dot that was never used, for a write by a stand-in.
    ///
    /// - Parameter context: all that is known of the key.
    mutating func nextOfStandIn(
        for key: ObjectKey, _ context: CausalContext, seen: CausalContext?, _ now: Now
    ) -> Dot {
        let dot: Dot
        if let last = continuedDot(of: key, context, seen) {
            dot = Dot(actor: last.actor, counter: last.counter + 1)
        } else {
            let known = max(
                context.newestEpochMs(of: node), seen?.newestEpochMs(of: node) ?? 0)
            let freshMs = max(standInDots.freshEpochMs(of: key), known + strideMs)
            lastEpochMs = min(max(issueEpoch(now), freshMs), Actor.epochMsMax)
            dot = Dot(actor: Actor(node: node, epochMs: lastEpochMs), counter: 1)
        }
        standInDots.note(dot, of: key, reachedMs: lastEpochMs)
        return dot
    }

    private func continuedDot(
        of key: ObjectKey, _ context: CausalContext, _ seen: CausalContext?
    ) -> Dot? {
        if bug == .standInGoesOn, let own = context.latestActor(of: node) {
            return Dot(actor: own, counter: context.highestCounter(of: own))
        }
        if bug == .standInReusesActors {
            let earliest = Actor(node: node, epochMs: 1)
            return Dot(actor: earliest, counter: context.highestCounter(of: earliest))
        }
        guard let last = standInDots.latest(of: key, in: context),
            last.actor.epochMs >= trustHorizonMs, !(seen.map { knows($0, past: last) } ?? false)
        else { return nil }
        return last
    }

    /// Other nodes hold other keys from now on. This one may be a primary of what it has stood in
    /// for, whose dots it knows no better than then; or stand in for what it was a primary of.
    mutating func endStandIns() {
        trustHorizonMs = horizonAtStopMs
        standInDots.forget(usedMs: lastEpochMs)
    }

    /// Actors from before are not to be continued by the next run, if this one ends in order.
    var horizonAtStopMs: UInt64 {
        guard standInDots.reachedMs > 0 else { return trustHorizonMs }
        return max(trustHorizonMs, min(standInDots.reachedMs + 1, Actor.epochMsMax))
    }
}
