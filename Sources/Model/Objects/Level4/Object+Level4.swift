internal import MartletCausality
internal import MartletEssentials

// Expiry and increments that have not seen it, below feature level 5, where TTLs have no spans.
//
// An expiry deletes a key without an event, and the expired entries stay until they are purged. An
// increment at a replica that has them supersedes them. An increment at a replica that does not,
// because it has purged them or never received them, is concurrent with them, and a plain merge
// would put the new counter under the old deadline. A register is safe: it has a deadline of its
// own and wins by its timestamp.
//
// Timestamps alone cannot tell the two increments apart, because they may run ahead of the clock.
// The contexts can, but only before they are joined. So the decision is part of the merge.

extension Object {
    /// Like `merge(_:)`, but it stores no span. Instead an expired side counts as deleted for
    /// increments of the other side that were made after the deadline without having seen it.
    /// That is not associative.
    ///
    /// The result is the plain merge without the expired entries. Its context contains them, so it
    /// supersedes them at every replica that it reaches, whichever merge that replica uses.
    ///
    /// - Parameter nowMs: nil to delete nothing.
    public mutating func mergeAtLevel4(_ other: Object, nowMs: UInt64?) -> Bool {
        // A record from a node at level 5 keeps its spans.
        if hasSpans || other.hasSpans { return merge(other) }
        guard let nowMs else { return join(other, resolvesSpans: false) }
        guard collections != nil else { return mergeKeys(other, nowMs: nowMs) }
        let theirs = other.withoutExpiredFields(beside: self, nowMs: nowMs)
        // The two are concurrent then, so the merge reports a change.
        if let mine = withoutExpiredFields(beside: other, nowMs: nowMs) { self = mine }
        return mergeKeys(theirs ?? other, nowMs: nowMs)
    }

    private mutating func mergeKeys(_ other: Object, nowMs: UInt64) -> Bool {
        if let rest = other.withoutExpired(beside: self, nowMs: nowMs) {
            return join(rest, resolvesSpans: false)
        }
        guard let rest = withoutExpired(beside: other, nowMs: nowMs) else {
            return join(other, resolvesSpans: false)
        }
        self = rest
        _ = join(other, resolvesSpans: false)
        return true
    }

    /// This object without its expired entries; nil if they are no threat to `other`.
    private func withoutExpired(beside other: Object, nowMs: UInt64) -> Object? {
        if collections != nil, let rest = withoutExpiredCollection(beside: other, nowMs: nowMs) {
            return rest
        }
        guard other.hasShare, !isLive(nowMs: nowMs), other.isLive(nowMs: nowMs) else { return nil }
        let unseen = entries.filter { $0.share == nil && !other.context.contains($0.dot) }
        guard let last = unseen.max(by: { $1.isLater(than: $0) }),
            // The order of registers decides between those.
            !other.entries.contains(where: { $0.isRegister && !context.contains($0.dot) })
        else { return nil }
        // A key that is not expired here has lost its value otherwise, and left a deadline behind.
        let endMs = isExpired(nowMs: nowMs) ? deadlineMs ?? 0 : 0
        func isLate(_ entry: Entry) -> Bool {
            entry.share != nil && entry.stamp.wallMs >= endMs && entry.isLater(than: last)
        }
        // A plain merge elsewhere may have put late increments here already. Where the deadline's
        // own timestamp is past it, timestamps ran ahead and do not identify them.
        let kept = last.stamp.wallMs < endMs ? entries.filter(isLate).map(\.dot) : []
        let hasLate = other.entries.contains { entry in
            entry.content.isLive && isLate(entry)
                && (!context.contains(entry.dot) || kept.contains(entry.dot))
        }
        guard hasLate else { return nil }
        let expired = entries.filter { !kept.contains($0.dot) }
        if expired.contains(where: other.continues) {
            // The other side may have extended the life of this very value.
            var merged = self
            _ = merged.join(other, resolvesSpans: false)
            guard !merged.isLive(nowMs: nowMs) else { return nil }
        }
        var rest = self
        for entry in expired { if let mark = entry.mark { rest.covered.note(mark) } }
        rest.entries.removeAll { !kept.contains($0.dot) }
        rest.collections?.tables = []
        rest.collections?.isExpired = false
        rest.settleCounters()
        return rest
    }

    private var hasShare: Bool {
        for index in entries.indices { if case .share = entries[index].content { return true } }
        return false
    }

    /// Whether this object holds `entry`, or another state of the same run of increments.
    private func continues(_ entry: Entry) -> Bool {
        entries.contains { own in
            own.dot == entry.dot
                || own.dot.actor == entry.dot.actor && own.share != nil
                    && own.share?.start == entry.share?.start
        }
    }
}

extension Mutation {
    /// Creating a key as 0 prepares it for increments, and must not undo those that another region
    /// has made meanwhile. Any other `SET NX` is a plain `SET`.
    static func startsCounterAtLevel4(_ value: [UInt8]) -> Bool { value.elementsEqual("0".utf8) }
}
