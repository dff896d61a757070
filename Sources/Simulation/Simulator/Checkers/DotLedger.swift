internal import MartletCausality
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Every dot that any node has made, and what it stands for: no dot may ever stand for two events.
struct DotLedger {
    /// A dot names an event of one key.
    struct Event: Hashable {
        var key: ObjectKey
        var dot: Dot
    }

    struct Fact {
        /// Different for every write of one node: its hybrid clock never stands still.
        var stamp: Timestamp?
        /// The string that the event wrote, if it wrote one.
        var value: [UInt8]?
        /// What the event's object had seen, its own dot included.
        var context: CausalContext
        /// For a fallback's write, which is first seen merged with the stored hint: the values
        /// that it stood beside there, and so may not have seen.
        var beside: [Dot] = []
        var origin: Origin
    }

    /// When an event was made, in ns since the beginning of the run, and by which topology.
    struct Origin {
        var timeNs: UInt64
        var epoch: UInt64
    }

    /// Looked up by dot and never iterated.
    private(set) var facts: [Event: Fact] = [:]
    /// The dots made for each key, in the order in which they were made.
    private(set) var made: [ObjectKey: [Dot]] = [:]
    /// What wrote each string. No two requests of a run write the same one, but a request that was
    /// forwarded twice may have been carried out twice.
    private var dots: [[UInt8]: [Event]] = [:]
    /// Who has made removals whose dots were cut from a full context before they were stored: their
    /// clients were told of them, and may bring them back. Looked up and never iterated.
    private var cutRemovals: Set<Writer> = []
    private(set) var violations: [String] = []

    private struct Writer: Hashable {
        var key: ObjectKey
        var node: NodeNumber
    }

    /// The dots of each node's last proposal of a key. Looked up and never iterated.
    private var proposed: [Writer: [Dot]] = [:]
    /// Those of them that some node has stored. Looked up and never iterated.
    private var storedProposals: Set<Writer> = []
    /// The proposed dots that no node has stored. Looked up and never iterated.
    private(set) var unstored: [ObjectKey: [Dot]] = [:]
    private var flushStamps: [UInt64] = []
    /// At index i, the first and last time that a prunable context of the key had more than i
    /// actors. Looked up and never iterated.
    private var actorPeriodsNs: [ObjectKey: [ClosedRange<UInt64>]] = [:]
    /// The most actors that any prunable context has had.
    private(set) var actorCountPeak = 0
    private var hasStagedKeys = false

    /// One event at `node` has led to these stores, in this order; `writes` of them are writes of
    /// its own, the others merges of what others wrote.
    ///
    /// - Parameter resent: how many writes of transactions it has replicated without storing them.
    /// - Parameter actorsMax: contexts are cut to it.
    mutating func note(
        _ stores: [(key: ObjectKey, object: Object)], by node: NodeNumber, writes: Int,
        resent: Int = 0, actorsMax: Int, _ origin: Origin
    ) {
        var found = 0
        // First dots of renewed actors, which are stored together with the write after them.
        var renewals = 0
        var returned = 0
        var staged = 0
        for (key, object) in stores {
            noteActors(key, object, atNs: origin.timeNs)
            if key.mayBeStaged {
                staged += 1
                noteStaged(key, object, by: node, origin)
                continue
            }
            for dot in newDots(of: node, in: object, key) {
                found += 1
                if dot.counter == 2, !isMade(key, Dot(actor: dot.actor, counter: 1)) {
                    renewals += 1
                }
                if hasCutRemoval(key, node), !object.entries.contains(where: { $0.dot == dot }) {
                    returned += 1
                }
                noteWrite(key, dot, object, origin)
            }
            for entry in object.entries where entry.dot.actor == .log && !isMade(key, entry.dot) {
                noteWrite(key, entry.dot, object, origin)
            }
            noteStore(key, object)
        }
        // A write whose dot was made before looks like a merge; so does a removal whose dot was cut
        // from a context that is full of actors with values.
        let full = stores.filter { $0.object.context.actorCount >= actorsMax }
        if found < writes {
            for store in full { cutRemovals.insert(Writer(key: store.key, node: node)) }
        }
        // A commit counts as one write, but brings any number of new dots, and stores nothing if
        // its record is here already.
        let expected = hasStagedKeys ? min(writes - staged - resent, stores.count - staged) : writes
        if found - returned > writes || found + renewals + full.count < expected {
            let keys = stores.map { Text.show($0.key.bytes) }
            violations.append(
                "node \(node) made \(found) new dots for \(writes) writes: \(keys)")
        }
    }

    /// `node` has made a write on a private copy, which it proposes.
    mutating func noteProposed(
        _ key: ObjectKey, _ object: Object, by node: NodeNumber, isFirst: Bool, _ origin: Origin
    ) {
        guard !key.mayBeStaged, let dot = object.latestDot(of: node) else { return }
        let writer = Writer(key: key, node: node)
        if isFirst {
            proposed[writer] = []
            storedProposals.remove(writer)
        }
        guard !isMade(key, dot) else {
            return violations.append(
                "\(dot) of \(Text.show(key.bytes)) is proposed for a second write")
        }
        noteWrite(key, dot, object, origin)
        proposed[writer]?.append(dot)
        unstored[key, default: []].append(dot)
    }

    /// The writes of the node's last proposal have never happened.
    mutating func withdrawProposal(of key: ObjectKey, by node: NodeNumber) {
        let writer = Writer(key: key, node: node)
        if storedProposals.remove(writer) != nil {
            violations.append(
                "node \(node) has withdrawn a stored proposal of \(Text.show(key.bytes))")
        }
        for dot in proposed.removeValue(forKey: writer) ?? [] {
            let event = Event(key: key, dot: dot)
            if let value = facts.removeValue(forKey: event)?.value {
                dots[value]?.removeAll { $0 == event }
            }
            made[key]?.removeAll { $0 == dot }
        }
    }

    /// The same if that proposal has this last dot. After a later one its dots are not used again.
    mutating func withdrawProposal(of key: ObjectKey, by node: NodeNumber, endingWith dot: Dot) {
        if proposed[Writer(key: key, node: node)]?.last == dot {
            withdrawProposal(of: key, by: node)
        }
    }

    /// `node` keeps or sends this object of a key that it is no primary of. What it writes to such
    /// a key, for want of a primary, is seen here first.
    mutating func noteHint(
        _ key: ObjectKey, _ object: Object, by node: NodeNumber, _ origin: Origin
    ) {
        noteActors(key, object, atNs: origin.timeNs)
        guard !key.mayBeStaged else { return noteStaged(key, object, by: node, origin) }
        for dot in newDots(of: node, in: object, key) {
            noteWrite(key, dot, object, origin)
            facts[Event(key: key, dot: dot)]?.beside = object.entries.map(\.dot)
        }
        noteStore(key, object)
    }

    /// The first and last time that a prunable context of the key had at least `count` actors.
    func periodNs(of key: ObjectKey, withActors count: Int) -> ClosedRange<UInt64>? {
        count > actorCountPeak ? nil : actorPeriodsNs[key]?.dropFirst(count - 1).first
    }

    private mutating func noteActors(_ key: ObjectKey, _ object: Object, atNs timeNs: UInt64) {
        let count = object.prunableActorCount
        actorCountPeak = max(actorCountPeak, count)
        var periods = actorPeriodsNs.removeValue(forKey: key) ?? []
        while periods.count < count { periods.append(timeNs...timeNs) }
        for index in 0..<count {
            periods[index] = periods[index].lowerBound...max(periods[index].upperBound, timeNs)
        }
        actorPeriodsNs[key] = periods
    }

    /// Any node may be the first to store a staged write, even after it was superseded or has
    /// expired. So the first value and timestamp seen for a dot are the ones that it must keep.
    private mutating func noteStaged(
        _ key: ObjectKey, _ object: Object, by node: NodeNumber, _ origin: Origin
    ) {
        hasStagedKeys = true
        for dot in newDots(of: node, in: object, key) { noteWrite(key, dot, object, origin) }
        for entry in object.entries {
            if !isMade(key, entry.dot) { noteWrite(key, entry.dot, object, origin) }
            let event = Event(key: key, dot: entry.dot)
            if facts[event]?.stamp == nil { facts[event]?.stamp = entry.stamp }
            if facts[event]?.value == nil { facts[event]?.value = Self.value(entry) }
        }
        noteStore(key, object)
    }

    private func hasCutRemoval(_ key: ObjectKey, _ node: NodeNumber) -> Bool {
        cutRemovals.contains(Writer(key: key, node: node))
    }

    private func isMade(_ key: ObjectKey, _ dot: Dot) -> Bool {
        facts[Event(key: key, dot: dot)] != nil
    }

    private mutating func noteWrite(
        _ key: ObjectKey, _ dot: Dot, _ object: Object, _ origin: Origin
    ) {
        made[key, default: []].append(dot)
        let entry = object.entries.first { $0.dot == dot }
        let value = entry.flatMap(Self.value)
        let stamp = entry?.stamp ?? object.events.first { $0.dot == dot }?.stamp
        facts[Event(key: key, dot: dot)] = Fact(
            stamp: stamp, value: value, context: object.context, origin: origin)
        if let value { dots[value, default: []].append(Event(key: key, dot: dot)) }
    }

    /// A node stores this object, whatever the reason.
    private mutating func noteStore(_ key: ObjectKey, _ object: Object) {
        unstored[key]?.removeAll(where: object.context.contains)
        for entry in object.context.entries {
            let writer = Writer(key: key, node: entry.actor.node)
            if proposed[writer]?.first.map(object.context.contains) == true {
                storedProposals.insert(writer)
            }
        }
        for entry in object.entries {
            guard let fact = facts[Event(key: key, dot: entry.dot)] else {
                violations.append("unknown dot \(entry.dot) of \(Text.show(key.bytes))")
                continue
            }
            if let stamp = fact.stamp, entry.stamp != stamp, !isSettled(entry.stamp, of: stamp),
                !isSettledIncrement(entry, of: stamp, key)
            {
                violations.append("\(entry.dot) of \(Text.show(key.bytes)) has two timestamps")
            }
            if let value = Self.value(entry), value != fact.value {
                violations.append("\(entry.dot) of \(Text.show(key.bytes)) has two values")
            }
        }
    }

    /// Whether `stamp` may be what became of `original`, which no right clock can have given.
    private func isSettled(_ stamp: Timestamp, of original: Timestamp) -> Bool {
        let isLeast = flushStamps.contains { $0 + 1 == stamp.rawValue }
        return isLeast && stamp < original || stamp.wallMs + 60_000 < original.wallMs
    }

    /// An increment is settled at the timestamp of the value that it counts into.
    private func isSettledIncrement(_ entry: Entry, of original: Timestamp, _ key: ObjectKey)
        -> Bool
    {
        guard case .share = entry.content, entry.stamp < original else { return false }
        return made[key, default: []].contains { dot in
            let fact = facts[Event(key: key, dot: dot)]
            return fact?.value != nil && fact?.stamp == entry.stamp
        }
    }

    /// What comes to be settled gets the least stamp after the last flush.
    mutating func noteFlush(_ stamp: UInt64) {
        if !flushStamps.contains(stamp) { flushStamps.append(stamp) }
    }

    /// A flush moves timestamps ahead of the clock.
    var hasFlushes: Bool { flushStamps.contains { $0 > 0 } }

    /// Whether a flush has removed the first of two writes, but not the second.
    func hasFlush(between first: Dot, and second: Dot, of key: ObjectKey) -> Bool {
        guard let from = fact(key, first)?.stamp, let to = fact(key, second)?.stamp else {
            return false
        }
        return flushStamps.contains { from.rawValue <= $0 && $0 < to.rawValue }
    }

    mutating func takeViolations() -> [String] {
        defer { violations = [] }
        return violations
    }

    /// The dots of the write that wrote `value`: nearly always one.
    func dots(of value: [UInt8], _ key: ObjectKey) -> [Dot] {
        (dots[value] ?? []).filter { $0.key == key }.map(\.dot)
    }

    func fact(_ key: ObjectKey, _ dot: Dot) -> Fact? { facts[Event(key: key, dot: dot)] }

    /// The newest dots of the actors under which `node` has numbered, as far as nobody has seen
    /// them before. The actor that it numbers under now need not be the latest: a clock that went
    /// back, and a disk that was put back, know nothing of later ones.
    private func newDots(of node: NodeNumber, in object: Object, _ key: ObjectKey) -> [Dot] {
        var dots = object.context.entries.indices.compactMap { index -> Dot? in
            let actor = object.context.entries[index].actor
            guard actor.node == node else { return nil }
            let dot = Dot(actor: actor, counter: object.context.highestCounter(of: actor))
            return isMade(key, dot) ? nil : dot
        }
        // A node that stands in knows its earlier ones by a client's context only, or not at all.
        for entry in object.events
        where entry.dot.actor.node == node && object.context.exceptions.contains(entry.dot) {
            if !isMade(key, entry.dot), !dots.contains(entry.dot) { dots.append(entry.dot) }
        }
        return dots
    }

    private static func value(_ entry: Entry) -> [UInt8]? {
        if case .register(let bytes) = entry.content { return bytes }
        return nil
    }
}

extension ObjectKey {
    /// Whether transactions or partition logs may write the key. A simulation keeps them to the
    /// keys of a `KeyGroup`, which its `History` does not have.
    var mayBeStaged: Bool { database != .zero || bytes.first == UInt8(ascii: "~") }
}

extension Object {
    /// Zero for a key that has held a collection, whose context is never pruned.
    var prunableActorCount: Int { needsCollections ? 0 : context.actorCount }
}
