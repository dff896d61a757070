internal import MartletAccessControl

/// Carries the commands of all loops to the loops that have a client in `MONITOR` mode, in one
/// order for all of them. May be used from any thread.
final class MonitorFeed: Sendable {
    /// Events that a loop has yet to take.
    struct Inbox {
        private(set) var events: [MonitorEvent] = []
        private(set) var size = 0

        /// Events were lost, so the loop's monitors are closed rather than shown a gap.
        var hasOverflowed: Bool { size > MonitorFeed.inboxSizeMax }

        fileprivate mutating func append(_ event: MonitorEvent, size added: Int) {
            size += added
            if !hasOverflowed { events.append(event) }
        }
    }

    /// A loop empties its inbox in every pass, so only a stalled one gets here.
    private static let inboxSizeMax = 32 << 20

    /// By loop.
    private let inboxes: any Protected<[Int: Inbox]>

    init(_ locks: any LockProvider) { inboxes = locks.protect([Int: Inbox]()) }

    var hasSubscribers: Bool { inboxes.withLock { !$0.isEmpty } }

    func subscribe(_ loop: Int) { inboxes.withLock { $0[loop] = $0[loop] ?? Inbox() } }

    func unsubscribe(_ loop: Int) { inboxes.withLock { $0[loop] = nil } }

    /// Returns the loops whose inbox was empty: they have to be told to `take` it.
    func publish(_ event: MonitorEvent) -> [Int] {
        let size = event.size
        return inboxes.withLock { inboxes in
            var idle: [Int] = []
            for loop in inboxes.keys.sorted() {
                if inboxes[loop]?.size == 0 { idle.append(loop) }
                inboxes[loop]?.append(event, size: size)
            }
            return idle
        }
    }

    func take(_ loop: Int) -> Inbox {
        inboxes.withLock { inboxes in
            guard let inbox = inboxes[loop] else { return Inbox() }
            inboxes[loop] = Inbox()
            return inbox
        }
    }
}
