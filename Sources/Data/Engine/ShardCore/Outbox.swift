internal import MartletEssentials

/// Notices that a part has posted for later, so that nothing calls back into its caller.
/// `DataPlane` delivers the notices of all outboxes before the event ends, oldest first.
struct Outbox<Notice: Sendable>: Sendable {
    private var queue = FIFO<(sequence: UInt64, notice: Notice)>()

    /// The place of the oldest notice among those of all outboxes; .max if there is none.
    private(set) var nextSequence = UInt64.max

    mutating func post(_ notice: Notice, _ context: inout ShardContext) {
        context.notices.posted += 1
        context.notices.pending += 1
        queue.append((context.notices.posted, notice))
        nextSequence = min(nextSequence, context.notices.posted)
    }

    mutating func take(_ context: inout ShardContext) -> Notice? {
        guard let first = queue.popFirst() else { return nil }
        nextSequence = queue.first?.sequence ?? .max
        context.notices.pending -= 1
        invariant(context.notices.pending >= 0, "more notices were taken than posted")
        return first.notice
    }
}

/// Totals over all outboxes of a shard, so that an event without notices costs one comparison.
struct NoticeCount: Sendable {
    fileprivate var posted: UInt64 = 0
    fileprivate(set) var pending = 0
}
