internal import MartletCommands
internal import MartletEngineInterface
internal import MartletRESP

/// Announces to all loops and members which changes this node is interested in.
///
/// Only loop 0 talks to the members, so that they get its announcements in order. Confined to its
/// loop.
public final class FeedAnnouncer {
    private unowned let desk: ClientDesk
    private var announced = FeedInterest.none
    /// Whether every reachable member has responded to the last announcement.
    private var wasHeard = true

    init(_ desk: ClientDesk) { self.desk = desk }

    /// Answers a request with OK once all loops and reachable members follow this node's interest.
    public func announce(answering number: UInt64) {
        let node = desk.node
        node.gather(origin: 0, { $0.feed.refresh() }) { first, _ in
            first.announcer.tellMembers { node.answer(number, .ok) }
        }
    }

    /// Calls `done` once all loops follow the leases and the settings.
    public func refreshLoops(done: @escaping () -> Void) {
        let done = desk.resuming { _ in done() }
        desk.node.gather(origin: desk.index, { $0.feed.refresh() }) { _, _ in done(.ok) }
    }

    /// Renews or ends the lease. Called every second, and when a member connects.
    func renew() {
        if desk.index == 0 { tellMembers {} }
    }

    private func tellMembers(done: @escaping () -> Void) {
        let (interest, wasTracking) = (desk.ownFeedInterest, announced.tracks)
        guard interest.isOn || announced.isOn else { return done() }
        announced = interest
        desk.askMembers(FeedRequest.interest(interest).words) { [weak desk] members in
            guard let desk else { return }
            // A silent member may be writing without the lease, until it responds again.
            let isInDoubt = members.isComplete != desk.announcer.wasHeard
            desk.announcer.wasHeard = members.isComplete
            if isInDoubt || wasTracking && members.replies.contains(where: { $0 != .integer(1) }) {
                desk.invalidateEverything()
            }
            done()
        }
    }
}

extension ClientDesk {

    var ownFeedInterest: FeedInterest {
        FeedInterest(
            events: node.keyEventClasses,
            tracks: shared.trackedKeys.counts.clients > 0)
    }
}
