internal import MartletCausality
internal import MartletEssentials

extension Object {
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
