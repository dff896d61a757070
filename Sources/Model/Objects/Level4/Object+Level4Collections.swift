internal import MartletCausality
internal import MartletEssentials

// The part of `mergeAtLevel4` that concerns collections.

extension Object {
    /// This object as if it had been deleted when its collection expired; nil unless `other` has
    /// written elements since then without continuing the collection's life.
    ///
    /// A plain merge would expire the new elements, or revive the old ones.
    func withoutExpiredCollection(beside other: Object, nowMs: UInt64) -> Object? {
        guard let theirs = other.collections, shownIndex != nil,
            let endMs = deadlineMs, endMs <= nowMs, other.isLive(nowMs: nowMs)
        else { return nil }
        let lastSet = entries.lazy.filter { !$0.hasContent }.map(\.stamp).max() ?? .zero
        func isLate(_ event: WriteEvent) -> Bool {
            event.stamp.wallMs >= endMs && event.stamp > lastSet
        }
        guard theirs.containsEvent(where: { isLate($0) && !context.contains($0.dot) }) else {
            return nil
        }
        if theirs.containsEvent(where: { context.contains($0.dot) }) {
            // It is the same collection, and the other side may have extended its TTL.
            var merged = self
            _ = merged.join(other, resolvesSpans: false)
            guard !merged.isLive(nowMs: nowMs) else { return nil }
        }
        var rest = self
        rest.dropEntries()
        // A plain merge may have put late elements here already. Timestamps that were ahead of the
        // clock when the TTL was set do not identify them.
        if lastSet.wallMs < endMs {
            rest.collections = collections
            rest.collections?.removeAll { !isLate($0) }
            rest.collections?.isExpired = false
        }
        return rest
    }

    /// This object without the expired hash fields that `other` has written after their expiry,
    /// concurrently; nil if there are none. The sweep would have removed them in the same way.
    ///
    /// A plain merge would expire new increments, or revive old ones.
    @inline(never)
    func withoutExpiredFields(beside other: Object, nowMs: UInt64) -> Object? {
        guard !context.includes(other.context), !other.context.includes(context),
            let index = collections?.tables.firstIndex(where: { $0.type == .hash }),
            let mine = collections?.tables[index], let theirs = other.collections?.table(.hash),
            expiredFieldCount(nowMs: nowMs) > 0
        else { return nil }
        var removed = PackedItems()
        mine.cells.forEachDifference(to: theirs.cells) { old, new in
            if let old, let new,
                hasEnded(Cell(old, type: .hash), before: Cell(new, type: .hash), nowMs: nowMs)
            {
                removed.appendName(of: old)
            }
            return true
        }
        guard removed.count > 0 else { return nil }
        var rest = self
        rest.collections?.tables[index].apply(changes: removed)
        return rest
    }

    private func hasEnded(_ old: Cell, before new: Cell, nowMs: UInt64) -> Bool {
        guard let endMs = old.deadlineMs, endMs <= nowMs,
            [old, new].contains(where: { $0.entries.contains { $0.run != nil } })
        else { return false }
        // It is the same field, and the other side has set its TTL, too. The longest wins.
        if new.entries.contains(where: \.isExpiry),
            new.entries.contains(where: { entry in
                context.contains(
                    Dot(actor: entry.dot.actor, counter: entry.run?.start ?? entry.dot.counter))
            })
        {
            return false
        }
        return new.entries.contains { entry in
            !entry.isExpiry && entry.stamp.wallMs >= endMs && !context.contains(entry.dot)
                && old.entries.allSatisfy { $0.isEarlier(than: entry) }
        }
    }
}
