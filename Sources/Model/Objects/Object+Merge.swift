internal import MartletCausality
internal import MartletEssentials

extension Object {
    /// Merges `other` into this object, and returns whether anything changed.
    ///
    /// An entry survives if both sides hold it, or if the side without it has not seen its dot.
    /// This is commutative, associative and idempotent, and reads no clock: replicas that have seen
    /// the same events hold the same bytes, in whatever order they came.
    public mutating func merge(_ other: Object) -> Bool {
        let before = exchange(&versions, with: other.versions)
        let isChanged = mergeEvents(other)
        guard before != other.versions else { return isChanged }
        versions.merge(before)
        return isChanged || versions != before
    }

    /// The merge of two objects with the same versions.
    @inline(__always)
    private mutating func mergeEvents(_ other: Object) -> Bool {
        guard hasFiniteTTL || other.hasFiniteTTL else { return join(other, resolvesSpans: true) }
        if collections == nil, other.collections == nil, isReplaced(by: other) {
            return exchange(&self, with: other) != other
        }
        let before = self
        var other = other
        resolveImplicitSpans()
        other.resolveImplicitSpans()
        _ = join(other, resolvesSpans: true)
        omitImplicitSpans()
        cacheLastLife()
        return self != before
    }

    /// The merge, in which a head's TTL without a span also covers the other side's entries.
    ///
    /// - Parameter resolvesSpans: false if the TTL of a field does so too.
    mutating func join(_ other: Object, resolvesSpans: Bool) -> Bool {
        guard collections == nil, other.collections == nil else {
            return joinCollections(other, resolvesSpans: resolvesSpans)
        }
        return joinHeads(other)
    }

    mutating func joinHeads(_ other: Object) -> Bool {
        if context.isEmpty {
            guard !other.context.isEmpty else { return false }
            self = other
            return true
        }
        if context == other.context, hasSameParts(as: other) {
            return mergePayloads(of: other)
        }
        // The usual case: the writer had seen all that is here.
        if isReplaced(by: other) {
            self = other
            return true
        }
        var merged = InlineFirst<Entry>()
        var marks = covered
        for mark in other.covered { marks.note(mark) }
        var mine = 0
        var theirs = 0
        while mine < entries.count || theirs < other.entries.count {
            if theirs == other.entries.count
                || mine < entries.count && entries[mine].dot < other.entries[theirs].dot
            {
                if let kept = Self.join(entries[mine], with: other, &marks) { merged.append(kept) }
                mine += 1
            } else if mine == entries.count || other.entries[theirs].dot < entries[mine].dot {
                if let kept = Self.join(other.entries[theirs], with: self, &marks) {
                    merged.append(kept)
                }
                theirs += 1
            } else {
                let common = Self.join(entries[mine], other.entries[theirs])
                if common.hasContent || common.hasDeadline { merged.append(common) }
                mine += 1
                theirs += 1
            }
        }
        let before = self
        context.merge(other.context)
        entries = merged
        covered = marks
        settleCounters()
        return self != before
    }

    /// Whether `other` has superseded every entry here, and so is the result. False if there are
    /// increments, of which a part may be left.
    private func isReplaced(by other: Object) -> Bool {
        guard covered.isEmpty, other.covered.isEmpty, other.context.includes(context) else {
            return false
        }
        var isReplaced = true
        entries.forEach { if $0.share != nil { isReplaced = false } }
        other.entries.forEach { if context.contains($0.dot) { isReplaced = false } }
        return isReplaced
    }

    /// Whether both hold the same dots and the same parts of them, expired or not.
    private func hasSameParts(as other: Object) -> Bool {
        guard entries.count == other.entries.count else { return false }
        for index in entries.indices {
            guard entries[index].dot == other.entries[index].dot,
                entries[index].parts | 1 == other.entries[index].parts | 1
            else { return false }
        }
        return true
    }

    /// Both hold the same events. Only what changes without an event can differ: dropped payloads,
    /// corrected timestamps, lifts, spans and marks.
    private mutating func mergePayloads(of other: Object) -> Bool {
        var isChanged = false
        for index in entries.indices where index < other.entries.count {
            let (mine, theirs) = (entries[index], other.entries[index])
            guard mine.dot == theirs.dot else { continue }
            if theirs.stamp < mine.stamp || theirs.lift > mine.lift {
                entries[index].stamp = min(mine.stamp, theirs.stamp)
                entries[index].lift(asFarAs: theirs.lift)
                isChanged = true
            }
            if mine.span != theirs.span, case let span = mine.span.widened(by: theirs.span),
                span != mine.span
            {
                entries[index].span = span
                isChanged = true
            }
            guard mine.content.hasExpired, theirs.content.isLive else { continue }
            entries[index].adopt(contentOf: theirs)
            isChanged = true
        }
        guard covered != other.covered else { return isChanged }
        let before = self
        for mark in other.covered { covered.note(mark) }
        settleCounters()
        return isChanged || self != before
    }

    /// What is left of an entry that the other side does not hold: the whole of it, or nothing.
    ///
    /// - Parameter marks: gets the mark of a run that is removed.
    private static func join(
        _ entry: Entry, with other: Object, _ marks: inout [CounterMark]
    ) -> Entry? {
        if case .share(var share) = entry.content,
            let theirs = other.share(of: entry.dot.actor, start: share.start)
        {
            // Two states of one run: the later includes the earlier.
            guard theirs.dot < entry.dot else { return nil }
            share.isExpired = share.isExpired && theirs.share.isExpired
            var joined = entry
            joined.content = .share(share)
            return joined
        }
        guard other.context.contains(entry.dot) else { return entry }
        if let mark = entry.mark { marks.note(mark) }
        return nil
    }

    private func share(of actor: Actor, start: UInt64) -> (dot: Dot, share: Share)? {
        for entry in entries where entry.dot.actor == actor {
            if case .share(let share) = entry.content, share.start == start {
                return (entry.dot, share)
            }
        }
        return nil
    }

    /// Both sides hold this dot: a part survives when both still have it.
    private static func join(_ left: Entry, _ right: Entry) -> Entry {
        var joined = left
        joined.stamp = min(left.stamp, right.stamp)
        joined.lift(asFarAs: right.lift)
        switch (left.content, right.content) {
        case (.none, _), (_, .none):
            joined.dropContent()
        case (.expired, _): joined.adopt(contentOf: right)
        case (.share(let share), .share(let present)) where share.isExpired:
            joined.content = .share(present)
        case (.register, .register), (.share, .register), (.register, .share),
            (.share, .share), (.register, .expired), (.share, .expired):
            break
        }
        joined.span = left.span.widened(by: right.span)
        if !left.hasDeadline || !right.hasDeadline { joined.dropDeadline() }
        return joined
    }
}
