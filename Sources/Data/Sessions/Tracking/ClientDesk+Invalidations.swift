internal import MartletRESP

/// A loop's tracking clients, and those that others redirect to.
extension ClientDesk {
    func wakeTrackers(_ loops: [Int]) {
        for loop in loops { node.onDesk(loop) { $0.deliverInvalidations() } }
    }

    /// Hands this loop's invalidations to their sessions.
    func deliverInvalidations() {
        guard let inbox = shared.trackedKeys.take(index) else { return }
        if inbox.invalidatesAll { for session in trackers.values { session.hold(.everything) } }
        for (client, invalidation) in inbox.items { trackers[client]?.hold(invalidation) }
    }

    /// For all clients of the node: after a flush, or if an invalidation may be lost.
    public func invalidateEverything() {
        let (loops, table) = shared.trackedKeys.invalidateAll()
        guard !loops.isEmpty else { return }
        wakeTrackers(loops)
        node.discard(table)
    }

    /// This loop's shard has carried out a `FLUSHALL`.
    public func noteFlush(stamp: UInt64) {
        if shared.trackedKeys.noteFlush(stamp: stamp, on: index, of: node.shardCount) {
            invalidateEverything()
        }
    }

    /// Follows the settings and renews the lease: every second, and after a change of settings.
    func maintainFeed() {
        feed.refresh()
        announcer.renew()
        if index == 0 {
            wakeTrackers(shared.trackedKeys.trim(keysMax: configuration.trackedKeysMax))
        }
        for session in trackers.values {
            if let tracking = session.tracking, exchange(&tracking.hasGap, with: false) {
                session.hold(.everything)
            }
            session.releaseInvalidations(isOverdue: true)
        }
    }

    /// A client of this loop, unless it has gone.
    func session(at target: SessionTracking.Target) -> ClientSession? {
        let session = sessions.session(
            of: RequestNumber(loop: index, session: target.index, sequence: 0))
        return session?.info.id == target.id && session?.state.isOpen == true ? session : nil
    }

    /// Writes messages that `tracker` redirects to a client of this loop.
    func redirect(
        _ messages: [Reply], to target: SessionTracking.Target, from tracker: SessionTracking.Target
    ) {
        guard let session = session(at: target) else {
            return node.onDesk(tracker.loop) { $0.trackers[tracker.id]?.noteGone(target) }
        }
        session.push(invalidating: messages, isRedirected: true)
    }
}
