public import MartletCausality
public import MartletEssentials

/// One key as a replica holds it: the causal context and the dotted values that are still alive.
///
/// A string has one cell, whose entries are held here, in the key's head record. A collection
/// shares the head's context and TTL entries, and has a cell for each element (`Collections`).
///
/// Merge is the delta-state rule (Almeida et al. 2018): an entry survives if the other side has it
/// too, or has not seen its dot. Commutative, associative, idempotent.
///
/// Invariant: `entries` is sorted by dot, without repetition, and `context` contains every dot;
/// `covered` is sorted by actor, without repetition, and `context` contains every dot of it.
/// Confined to the shard that owns its partition.
public struct Object: Sendable, Equatable {
    public internal(set) var context: CausalContext
    public internal(set) var entries: InlineFirst<Entry>
    /// How far actors' increments were overwritten. Empty but for keys that were counters.
    public internal(set) var covered: [CounterMark]
    /// Nil unless the key has held a collection.
    var collections: Collections?
    /// Empty unless a ballot has written the key.
    public var versions = Versions()

    public init() {
        self.init(context: CausalContext(), entries: InlineFirst(), covered: [])
    }

    init(context: CausalContext, entries: InlineFirst<Entry>, covered: [CounterMark]) {
        self.context = context
        self.entries = entries
        self.covered = covered
    }

    /// Nothing was ever written here, as far as this replica knows.
    public var isUnknown: Bool { context.isEmpty && versions.isEmpty }

    /// The register that a client sees, or saw until its deadline, unless a later life hides it.
    var winner: Entry? { winnerIndex.map { entries[$0] } }

    var winnerIndex: Int? {
        var best: Int?
        for index in entries.indices where entries[index].isRegister {
            if best.map({ entries[index].wins(over: entries[$0]) }) ?? true { best = index }
        }
        return best
    }

    /// When the key expires: the longest TTL of its last life. Nil for never.
    public var deadlineMs: UInt64? {
        if entries.count == 1, collections == nil, entries[0].isRegister {
            return entries[0].deadlineMs
        }
        return life.deadlineMs
    }

    public func isExpired(nowMs: UInt64) -> Bool {
        guard let endMs = collections == nil ? deadlineMs : endMs else { return false }
        return endMs <= nowMs
    }

    /// Whether contents are there, which a client may or may not see any more.
    public var hasValue: Bool {
        if let collections, shownIndex != nil { return !collections.isExpired }
        let life = entries.count > 1 ? life : .unlimited
        // By index: walking the list copies its entries.
        for index in entries.indices
        where entries[index].content.isLive && life.shows(entries[index].stamp) {
            return true
        }
        return false
    }

    /// Whether a client sees a value: contents that are there and have not expired.
    public func isLive(nowMs: UInt64) -> Bool {
        (hasValue || collections != nil && shownIndex != nil) && !isExpired(nowMs: nowMs)
    }

    /// Whether a payload is kept that no client can see any more.
    public func wantsExpiry(nowMs: UInt64) -> Bool {
        isExpired(nowMs: nowMs) && hasValue
    }

    /// The bytes of payload held, for size bounds.
    public var payloadSize: Int {
        var size = collections?.payloadSize ?? 0
        entries.forEach { if case .register(let bytes) = $0.content { size += bytes.count } }
        return size
    }

    /// The greatest stamp in here, lifts counted: what a receiver checks against its clock, and
    /// what the next write has to pass.
    public var latestStamp: Timestamp {
        var latest = collections?.latestStamp ?? .zero
        entries.forEach { latest = max(latest, $0.rank) }
        return latest
    }

    /// A 64-bit digest of the state, which reads compare.
    ///
    /// Contexts can be pruned, so equal contexts do not prove equal entries. It therefore covers
    /// all that two copies of one event can differ in: which parts are left, whether the payload
    /// was dropped, the timestamp, the lift and the span. The payload follows from the dot.
    public var fingerprint: UInt64 {
        fingerprint(of: 7, seed: context.fingerprint) ^ versions.fingerprint
    }

    /// The same without the versions, and without telling whether a payload was dropped at its
    /// deadline: each replica does so in its own time, and nobody needs to hear of it.
    public var lastingFingerprint: UInt64 { fingerprint(of: 6, seed: context.fingerprint) }

    /// Of a live object: changes when a client writes it or a field expires, but not when expired
    /// fields are removed or actors are retired. It visits the expired fields.
    public func valueFingerprint(nowMs: UInt64) -> UInt64 {
        var live = self
        // Removing an expired field can leave marks.
        if let tables = collections?.tables, hasMarks || expiredFieldCount(nowMs: nowMs) > 0 {
            live.collections?.tables = tables.map { $0.live(nowMs: nowMs) }
        }
        // A mark affects only the increments of its own actor.
        live.covered.removeAll { mark in !entries.contains { $0.dot.actor == mark.actor } }
        return live.fingerprint(of: 6, seed: 0)
    }

    /// - Parameter parts: which of `Entry.parts` count.
    private func fingerprint(of parts: UInt8, seed: UInt64) -> UInt64 {
        var hash = seed
        entries.forEach { entry in
            let salt =
                UInt64(entry.parts & parts) &+ entry.stamp.rawValue &* 8 &+ entry.lift &* 61
            hash = hash &* 31 &+ entry.dot.fingerprint(salt: salt &+ entry.span.fingerprint)
        }
        for mark in covered {
            let dot = Dot(actor: mark.actor, counter: mark.counter)
            hash = hash &* 33 &+ dot.fingerprint(salt: 0)
        }
        if let collections {
            hash = hash &* 35 &+ collections.fingerprint
            if collections.isExpired { hash &+= UInt64(parts & 1) }
        }
        return hash
    }

    /// Drops the payloads once the deadline has passed. Every replica comes to the same result from
    /// the same events, without a message and without a change of the context.
    public mutating func expire(nowMs: UInt64) {
        guard wantsExpiry(nowMs: nowMs) else { return }
        if collections != nil, shownIndex != nil {
            collections?.isExpired = true
            return
        }
        for index in entries.indices {
            switch entries[index].content {
            case .none: continue
            case .register, .expired:
                entries[index].content = .expired
                entries[index].isCausal = false
            case .share(var share):
                share.isExpired = true
                entries[index].content = .share(share)
            }
        }
    }

    /// Drops entries written at or before `stamp`: what a cluster-wide flush has removed.
    public mutating func dropEntries(upTo stamp: Timestamp) {
        if collections != nil, hasEvent(upTo: stamp) {
            collections?.removeAll(upTo: stamp)
            collections?.isExpired = false
        }
        entries.removeAll { $0.stamp <= stamp }
        if collections != nil { cacheLastLife() }
    }

    /// Leaves out entries from up to `untilMs` that `known` does not contain, as if they had never
    /// been here: who takes in the rest hears nothing of them, and not that they were replaced.
    /// Returns whether there were any.
    public mutating func forgetEntries(
        untilMs: UInt64, notIn known: CausalContext = CausalContext()
    ) -> Bool {
        guard collections == nil else { return forgetEvents(untilMs: untilMs, notIn: known) }
        let old = entries.filter { $0.stamp.wallMs <= untilMs && !known.contains($0.dot) }
        guard !old.isEmpty else { return false }
        entries.removeAll { entry in old.contains { $0.dot == entry.dot } }
        let kept = entries.map(\.dot)
        for entry in old {
            var first = entry.dot
            // Of a counter the increments before are in it, and nowhere else.
            if case .share(let share) = entry.content {
                first = Dot(actor: first.actor, counter: min(share.start, first.counter))
            }
            context.withdraw(first, keeping: kept)
        }
        let context = context
        covered.removeAll { !context.contains(Dot(actor: $0.actor, counter: $0.counter)) }
        return true
    }

    /// Whether `forgetEntries` would leave out anything but expired values.
    public func dependsOnEntries(untilMs: UInt64, notIn known: CausalContext) -> Bool {
        var rest = self
        if collections == nil { rest.entries.removeAll(where: \.content.hasExpired) }
        return rest.forgetEntries(untilMs: untilMs, notIn: known)
    }

    /// The actors of these nodes that the context speaks of, and of which nothing is alive.
    public func idleActors(of nodes: Set<NodeNumber>) -> [Actor] {
        guard !nodes.isEmpty, collections == nil else { return [] }
        return context.entries.map(\.actor).filter { actor in
            nodes.contains(actor.node) && !entries.contains { $0.dot.actor == actor }
        }
    }

    /// Forgets all about actors. Safe only where they write no more, and nothing that they wrote
    /// and that was replaced here is left anywhere: it would come back as a sibling.
    public mutating func retire(_ actors: [Actor]) {
        guard collections == nil else { return }
        context.remove(actors)
        entries.removeAll { actors.contains($0.dot.actor) }
        covered.removeAll { actors.contains($0.actor) }
    }

    /// Cuts the context to `actorsMax` actors and returns how many were dropped. A key that has
    /// held a collection keeps all its actors, or removed elements would return.
    public mutating func pruneContext(to actorsMax: Int) -> Int {
        guard context.actorCount > actorsMax, collections == nil else { return 0 }
        let dropped = context.prune(to: actorsMax, keeping: entries.map(\.dot.actor))
        let context = context
        covered.removeAll { context.counter(of: $0.actor) < $0.counter }
        return dropped
    }
}
