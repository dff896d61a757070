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

    /// Whether it has expired, so that a replica with a slower clock may still show its value.
    public func hasLapsed(nowMs: UInt64) -> Bool {
        !isLive(nowMs: nowMs) && (deadlineMs != nil || isExpired(nowMs: nowMs))
    }

    /// The counter of the write that set the string, or of a collection's last write; 0 if that
    /// was made in another mode. Changing a string's TTL keeps it.
    public var fencingToken: UInt64 {
        guard shownTable == nil else { return context.counter(of: .log) }
        return entries.filter { $0.hasContent && $0.dot.actor == .log }.map(\.dot.counter).max()
            ?? 0
    }
}
