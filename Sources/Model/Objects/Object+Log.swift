public import MartletCausality
internal import MartletEssentials

/// Objects of linearizable keys. Their writes form one sequence, under `Actor.log`.
extension Object {
    /// Returns the dot for the next write, which follows all that have a lower counter.
    public mutating func advanceLog(to counter: UInt64) -> Dot {
        invariant(counter > max(1, context.highestCounter(of: .log)), "a log's counter went back")
        context.insert(through: Dot(actor: .log, counter: counter - 1))
        return Dot(actor: .log, counter: counter)
    }

    /// The write that removes the key or the hash fields that have expired, which a replica with a
    /// slower clock would still show. Nil if nothing has expired.
    public func removalOfExpired(nowMs: UInt64) -> Mutation? {
        guard isLive(nowMs: nowMs) else {
            return deadlineMs != nil || isExpired(nowMs: nowMs) ? .delete : nil
        }
        guard let table = shownTable, table.type == .hash, table.totals.expiringCount > 0,
            table.expiredCount(nowMs: nowMs) > 0
        else { return nil }
        // Every edit of a hash removes its expired fields.
        return .edit(.hash([]))
    }

    /// The counter of the write that set the string, or of a collection's last write; 0 if that
    /// was made in another mode. Changing a string's TTL keeps it.
    public var fencingToken: UInt64 {
        guard shownIndex == nil else { return context.counter(of: .log) }
        return entries.filter { $0.hasContent && $0.dot.actor == .log }.map(\.dot.counter).max()
            ?? 0
    }
}
