public import MartletCausality
internal import MartletEssentials

extension Object {
    /// Carries out `mutation` as the write event `dot`, which must be new.
    ///
    /// An overwrite supersedes all that this replica knows of the key, and an increment only its
    /// actor's previous one.
    public mutating func write(
        _ mutation: Mutation, dot: Dot, stamp: Timestamp, nowMs: UInt64,
        rules: WriteRules = .level4
    ) {
        let isDiscarded = collections != nil && discardsQueue(mutation)
        var write = Write(event: WriteEvent(dot: dot, stamp: stamp), nowMs: nowMs, rules: rules)
        if case .assign(let bytes, let change, false) = mutation {
            let deadline = deadline(after: change, nowMs: nowMs)
            if collections != nil { removeElements(except: nil, write) }
            replaceEntries(
                by: Entry(dot: dot, stamp: stamp, content: .register(bytes), deadline: deadline))
        } else {
            // A record from a node at level 5 keeps its spans.
            if !rules.hasSpans, hasSpans { write.rules.hasSpans = true }
            apply(mutation, write)
        }
        if isDiscarded { noteDiscard(at: dot) }
        collections?.isExpired = false
        context.insert(dot)
    }

    private mutating func apply(_ mutation: Mutation, _ write: Write) {
        let hasLives = write.rules.hasSpans && hasFiniteTTL
        if hasLives {
            resolveImplicitSpans()
            if isLive(nowMs: write.nowMs), mutation.continuesValue { continueLife(write) }
        }
        switch mutation {
        case .assign(let bytes, let change, _): create(bytes, change, write)
        case .increment(let amount): add(.integer(amount), write)
        case .incrementDecimal(let amount): add(.decimal(amount), write)
        case .setDeadline(let change): setDeadline(change, write)
        case .delete: removeValue(write, isDeletion: true)
        case .vacate: vacate(write)
        case .edit(let edits): edit(edits, write)
        case .replace(let value, let change): replace(by: value, change, write)
        }
        guard write.rules.hasSpans, hasLives || hasFiniteTTL else { return }
        omitImplicitSpans()
        if collections != nil { cacheLastLife() }
    }

    /// Adds a new event that leaves nothing and supersedes nothing.
    public mutating func note(_ dot: Dot) {
        collections?.isExpired = false
        context.insert(dot)
    }

    /// Replaces what `seen` covers by `value`, or by nothing, as the write event `dot`: `DPUT` and
    /// `DDEL`. What the writer has not seen stays as siblings.
    public mutating func write(
        _ value: [UInt8]?, seen: Sighting, dot: Dot, stamp: Timestamp, rules: WriteRules = .level4
    ) {
        for mark in seen.marks { covered.note(mark) }
        for entry in entries where seen.context.contains(entry.dot) { cover(entry) }
        entries.removeAll { seen.context.contains($0.dot) }
        // Like a floor: an actor's element writes go with any later event of that actor.
        collections?.remove(
            Write(event: WriteEvent(dot: dot, stamp: stamp), nowMs: 0, rules: rules)
        ) { $0.dot.counter <= seen.context.highestCounter(of: $0.dot.actor) }
        collections?.isExpired = false
        context.merge(seen.context)
        context.insert(dot)
        settleCounters()
        if collections != nil { cacheLastLife() }
        guard let value else { return }
        let entry = Entry(
            dot: dot, stamp: stamp, content: .register(value), deadline: .never, isCausal: true)
        insert(entry)
    }

    /// Supersedes all that is here.
    mutating func dropEntries() {
        collections?.tables = []
        for entry in entries { cover(entry) }
        entries.removeAll(keepingCapacity: true)
    }

    /// Keeps the mark of `entry`, if it is a run of increments.
    mutating func cover(_ entry: Entry) {
        if let mark = entry.mark { covered.note(mark) }
    }

    @inline(__always)
    func deadline(after change: DeadlineChange, nowMs: UInt64) -> Entry.Deadline {
        switch change {
        case .set(let deadlineMs): .at(deadlineMs)
        case .remove: .never
        // A deleted key may have a TTL left.
        case .keep: (isLive(nowMs: nowMs) ? deadlineMs : nil).map(Entry.Deadline.at) ?? .never
        }
    }

    @inline(__always)
    private mutating func replaceEntries(by entry: Entry) {
        if entries.count == 1 {
            cover(entries[0])
            entries[0] = entry
        } else {
            for old in entries { cover(old) }
            entries = InlineFirst([entry])
        }
    }

    /// `SET NX`.
    private mutating func create(_ bytes: [UInt8], _ change: DeadlineChange, _ write: Write) {
        var entry = Entry(
            dot: write.event.dot, stamp: write.event.stamp, content: .register(bytes),
            deadline: deadline(after: change, nowMs: write.nowMs))
        entry.isConditional = write.rules.hasSpans
        entry.isCausal = !write.rules.hasSpans && Mutation.startsCounterAtLevel4(bytes)
        removeValue(write, isDeletion: false)
        insert(entry)
    }

    /// Supersedes all TTLs but those of an ended life. The new one covers what they did.
    private mutating func setDeadline(_ change: DeadlineChange, _ write: Write) {
        var ttl = Entry(
            dot: write.event.dot, stamp: write.event.stamp, content: .none, deadline: .never)
        if case .set(let deadlineMs) = change { ttl.deadline = .at(deadlineMs) }
        let life = life
        var since = shownIndex.flatMap { collections?.tables[$0].totals.earliestStamp } ?? ttl.stamp
        for index in entries.indices where life.shows(entries[index].stamp) {
            since = min(since, entries[index].stamp)
            if entries[index].hasDeadline, life.shows(entries[index].effectiveSpan.since) {
                since = min(since, entries[index].effectiveSpan.since)
            }
            entries[index].dropDeadline()
        }
        entries.removeAll { !$0.hasContent && !$0.hasDeadline }
        if let cut = life.cut { since = max(since, Timestamp(rawValue: cut.rawValue + 1)) }
        if write.rules.hasSpans, since > .zero {
            ttl.span = TTLSpan(since: since, deadlineMs: ttl.deadlineMs, covering: ttl.stamp)
        }
        insert(ttl)
    }

    /// Adds to this actor's run of increments, which moves to the new dot, or begins one. The runs
    /// of other actors stay.
    private mutating func add(_ amount: Amount, _ write: Write) {
        let (dot, stamp) = (write.event.dot, write.event.stamp)
        guard isLive(nowMs: write.nowMs), collections == nil || shownIndex == nil else {
            removeValue(write, isDeletion: false)
            return begin(amount, write.event)
        }
        if collections != nil { removeElements(except: nil, write) }
        let own = entries.firstIndex { entry in
            entry.dot.actor == dot.actor && entry.share.map { !$0.isExpired } ?? false
        }
        guard let own, var share = entries[own].share else { return begin(amount, write.event) }
        if let winner, !winner.counts(entries[own]) {
            // It does not count any more, and must not come back with what is added now.
            cover(entries[own])
            entries.remove(at: own)
            return begin(amount, write.event)
        }
        guard let total = share.total.adding(amount) else { return fold(amount, write) }
        share.total = total
        entries.remove(at: own)
        insert(Entry(dot: dot, stamp: stamp, content: .share(share), deadline: .none))
    }

    /// Begins a run of increments.
    private mutating func begin(_ amount: Amount, _ event: WriteEvent) {
        let share = Share(start: event.dot.counter, total: amount)
        insert(Entry(dot: event.dot, stamp: event.stamp, content: .share(share), deadline: .none))
        settleCounters()
    }

    /// This actor's run has left its range although the counter has not: folds all runs into one
    /// register. Concurrent increments still count into it.
    private mutating func fold(_ amount: Amount, _ write: Write) {
        let base = visible(nowMs: write.nowMs).flatMap { try? FixedDecimal(parsing: $0.bytes) }
        let total = (base ?? .zero).saturatingSum(amount.decimal)
        replaceEntries(
            by: Entry(
                dot: write.event.dot, stamp: write.event.stamp, content: .register(total.text),
                deadline: deadline(after: .keep, nowMs: write.nowMs), isCausal: true))
    }

    mutating func insert(_ entry: Entry) {
        var index = entries.count
        while index > 0, entry.dot < entries[index - 1].dot { index -= 1 }
        entries.insert(entry, at: index)
    }
}

extension Mutation {
    /// Whether a part of a live key's value stays.
    fileprivate var continuesValue: Bool {
        switch self {
        case .increment, .incrementDecimal, .setDeadline, .edit, .replace(_, .keep): true
        case .assign, .delete, .vacate, .replace: false
        }
    }
}
