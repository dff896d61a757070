public import MartletCommands
internal import MartletEssentials

/// The subscriptions of all loops of a node. It carries each message to the loops that have a
/// subscriber, in one order for all of them. May be used from any thread.
public final class ChannelHub: Sendable {
    /// Messages that a loop has yet to take.
    struct Inbox {
        /// A loop empties its inbox in every pass, so only a stalled one gets here.
        private static let sizeMax = 64 << 20

        private(set) var deliveries: [(Subscription, ChannelMessage)] = []
        private var size = 0
        /// Messages were lost, so the loop's subscribers are closed rather than shown a gap.
        private(set) var hasOverflowed = false
        /// What this node has missed, and when it last did.
        fileprivate(set) var missed: (gap: MessageGap, atNs: UInt64)?

        fileprivate mutating func append(_ message: ChannelMessage, for subscription: Subscription)
        {
            hasOverflowed = hasOverflowed || size > Self.sizeMax
            guard !hasOverflowed else { return }
            size += message.channel.size + message.payload.count
            deliveries.append((subscription, message))
        }
    }

    private struct State {
        /// The number of subscribers by loop; never empty or 0.
        var subscribers: [Subscription: [Int: Int]] = [:]
        var patterns: [Subscription: Glob] = [:]
        var inboxes: [Int: Inbox] = [:]
    }

    private let state: any Protected<State>

    init(_ locks: any LockProvider) { state = locks.protect(State()) }

    func add(_ subscription: Subscription, on loop: Int) {
        let glob = subscription.kind == .pattern ? Glob(subscription.name) : nil
        state.withLock { state in
            state.subscribers[subscription, default: [:]][loop, default: 0] += 1
            if let glob { state.patterns[subscription] = glob }
        }
    }

    func remove(_ subscription: Subscription, on loop: Int) {
        state.withLock { state in
            guard let count = state.subscribers[subscription]?[loop] else {
                return invariant(false, "a subscription was ended twice")
            }
            state.subscribers[subscription]?[loop] = count > 1 ? count - 1 : nil
            guard state.subscribers[subscription]?.isEmpty == true else { return }
            state.subscribers[subscription] = nil
            state.patterns[subscription] = nil
        }
    }

    /// Returns the number of receivers, and the loops whose inbox was empty: they have to be told
    /// to `take` it.
    func publish(_ message: ChannelMessage) -> (receivers: Int, loops: [Int]) {
        let matching = subscriptions(matching: message.channel)
        return state.withLock { state in
            var (receivers, idle) = (0, [Int]())
            for subscription in matching {
                for (loop, count) in state.subscribers[subscription] ?? [:] {
                    receivers += count
                    if state.inboxes[loop] == nil { idle.append(loop) }
                    state.inboxes[loop, default: Inbox()].append(message, for: subscription)
                }
            }
            return (receivers, idle.sorted())
        }
    }

    /// Returns the loops that have to be told to `take` their inbox.
    func note(_ gap: MessageGap, atNs: UInt64, loopCount: Int) -> [Int] {
        state.withLock { state in
            (0..<loopCount).filter { loop in
                var inbox = state.inboxes[loop] ?? Inbox()
                var all = inbox.missed?.gap ?? gap
                _ = all.formUnion(gap)
                inbox.missed = (all, max(atNs, inbox.missed?.atNs ?? 0))
                return state.inboxes.updateValue(inbox, forKey: loop) == nil
            }
        }
    }

    /// How many would receive a message.
    func receiverCount(of channel: Subscription) -> Int {
        subscriptions(matching: channel).reduce(0) { $0 + subscriberCount(of: $1) }
    }

    private func subscriptions(matching channel: Subscription) -> [Subscription] {
        var matching = [channel]
        if channel.kind == .channel {
            // Not under the lock: there may be many.
            for (pattern, glob) in state.withLock({ $0.patterns })
            where pattern.isOnSentinelPort == channel.isOnSentinelPort && glob.matches(channel.name)
            { matching.append(pattern) }
        }
        // Subscribers of several patterns get their messages in the same order in every run.
        matching[1...].sort { $0.name.lexicographicallyPrecedes($1.name) }
        return matching
    }

    func take(_ loop: Int) -> Inbox? { state.withLock { $0.inboxes.removeValue(forKey: loop) } }

    /// Those of a kind that have subscribers.
    public func names(of kind: ChannelSpec.Kind) -> [[UInt8]] {
        state.withLock { $0.subscribers }.keys
            .filter { $0.kind == kind && !$0.isOnSentinelPort }.map(\.name)
    }

    func subscriberCount(of subscription: Subscription) -> Int {
        state.withLock { $0.subscribers[subscription]?.values.reduce(0, +) ?? 0 }
    }
}
