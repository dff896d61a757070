internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletRESP

/// Messages that a node has missed. It closes the subscribers that would have got one of them.
struct MessageGap: Sendable {
    /// Beyond this many channels, the gap concerns all.
    private static let channelsMax = 64
    private static let keyEventPrefix = Array("__key".utf8)

    /// Nil for all.
    private(set) var channels: [Subscription]?
    /// Whether it includes keyspace notifications, whatever their channels.
    private(set) var hasKeyEvents: Bool

    init(channels: [Subscription]? = [], hasKeyEvents: Bool = false) {
        (self.channels, self.hasKeyEvents) = (channels, hasKeyEvents)
    }

    var isEmpty: Bool { channels == [] && !hasKeyEvents }

    /// Returns whether it has grown.
    mutating func formUnion(_ other: MessageGap) -> Bool {
        guard let own = channels else { return false }
        let added = other.channels?.filter { !own.contains($0) }
        channels = added.flatMap { own.count + $0.count > Self.channelsMax ? nil : own + $0 }
        defer { hasKeyEvents = hasKeyEvents || other.hasKeyEvents }
        return added != [] || other.hasKeyEvents && !hasKeyEvents
    }

    func concerns(_ subscription: Subscription) -> Bool {
        guard !subscription.isOnSentinelPort, !SentinelChannels.contains(subscription) else {
            return false
        }
        guard let channels else { return true }
        let prefix = Self.keyEventPrefix
        guard subscription.kind == .pattern else {
            return channels.contains(subscription)
                || hasKeyEvents && subscription.name.starts(with: prefix)
        }
        let glob = Glob(subscription.name)
        let literal = subscription.name.prefix { !"*?[\\".utf8.contains($0) }
        return channels.contains { $0.kind == .channel && glob.matches($0.name) }
            || hasKeyEvents && zip(literal, prefix).allSatisfy(==)
    }
}

/// Sends this loop's messages to the other members, and reports to each what it has missed.
///
/// A report precedes every later message on the link, so a subscriber that stays connected has seen
/// no gap. The reachable members get a copy, in case this node stops before it can report. Confined
/// to its loop.
final class MessageGaps {
    private struct Entry {
        let node: NodeNumber
        var gap: MessageGap
        /// When the last message was missed. Later subscribers stay.
        var lastNs: UInt64
        /// Whether other members lack the latest state.
        var needsSharing = false
    }

    private unowned let desk: ClientDesk
    /// At most one for each member.
    private var entries: [Entry] = []

    init(_ desk: ClientDesk) { self.desk = desk }

    /// Sends a request with messages. Returns false, without calling `done`, if that is impossible.
    ///
    /// `done` gets nil after `request-timeout-ms`. The messages count as missed only after the
    /// stall wait, since a node that has paused still delivers them.
    func send(
        _ words: [[UInt8]], to node: NodeNumber, missing gap: MessageGap,
        done: @escaping (Reply?) -> Void
    ) -> Bool {
        let nowNs = desk.loop.now.monotonicNs
        let isSent =
            desk.host.canReach(node) && report(to: node)
            && desk.calls.start(
                words, on: node, deadlineNs: nowNs + timeoutMs * 1_000_000,
                send: { desk.host.send($0, to: node) }, done: done,
                outcome: (stallNs, { [self] in if !$0 { note(gap, of: node, atNs: nowNs) } }))
        if !isSent { note(gap, of: node, atNs: nowNs) }
        return isSent
    }

    /// - Parameter isShared: whether the other members know of it.
    func note(_ gap: MessageGap, of node: NodeNumber, atNs: UInt64, isShared: Bool = false) {
        if injected(.hidesMissedMessages) { return }
        guard !gap.isEmpty else { return }
        let index = entries.firstIndex { $0.node == node } ?? entries.count
        if index == entries.count { entries.append(Entry(node: node, gap: .init(), lastNs: atNs)) }
        let hasGrown = entries[index].gap.formUnion(gap)
        entries[index].lastNs = max(entries[index].lastNs, atNs)
        guard !isShared else { return }
        entries[index].needsSharing = true
        if hasGrown { share(at: index) }
    }

    /// Call it every second, and when a link has opened.
    func report() {
        guard !entries.isEmpty else { return }
        let topology = desk.host.topology
        entries.removeAll { [.lost, .removed].contains(topology.standing(of: $0.node)) }
        for node in entries.map(\.node) where desk.host.canReach(node) { _ = report(to: node) }
        for index in entries.indices where entries[index].needsSharing { share(at: index) }
    }

    /// Returns false if a report is due and cannot be sent.
    private func report(to node: NodeNumber) -> Bool {
        guard let index = entries.firstIndex(where: { $0.node == node }) else { return true }
        let entry = entries[index]
        let isSent = desk.call(node, words(of: entry), timeoutMs: timeoutMs) { [self] reply in
            if reply == nil { note(entry.gap, of: node, atNs: entry.lastNs, isShared: true) }
        }
        if isSent { entries.remove(at: index) }
        return isSent
    }

    private func share(at index: Int) {
        entries[index].needsSharing = false
        let (entry, host) = (entries[index], desk.host)
        for node in host.topology.members.map(\.number)
        where node != entry.node && node != host.number && host.canReach(node) {
            _ = host.send(desk.calls.unanswered(words(of: entry)), to: node)
        }
    }

    private func words(of entry: Entry) -> [[UInt8]] {
        let ageNs = desk.loop.now.monotonicNs - entry.lastNs
        return ChannelRequest.gap(entry.gap, entry.node, ageNs: ageNs).words
    }

    private var timeoutMs: UInt64 { UInt64(desk.configuration.requestTimeoutMs) }
    private var stallNs: UInt64 { UInt64(desk.rules.resolve(.init()).stallMs) * 1_000_000 }
}
