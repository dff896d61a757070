internal import MartletRecords

/// The feed of changes, for keyspace notifications and client tracking.
extension DataPlane {
    /// Keeps a tick short when many keys expire at once: 100,000 a second.
    private static let expiriesPerTickMax = 1000

    mutating func follow(_ interest: FeedInterest) {
        if interest.tracks, !context.feed.tracks {
            coordination.replies.noteWritesInFlight(coordination.writes)
        }
        if !interest.wantsExpiry { store.expiryTimers = ExpiryTimers() }
        context.feed = interest
    }

    mutating func expireDueKeys() {
        for _ in 0..<Self.expiriesPerTickMax {
            guard let key = context.readsBeforeExpiry.takeDue(nowMs: context.expiredMs) else {
                break
            }
            context.emit(KeyChange(key: key, events: []), after: .none)
        }
        guard !store.expiryTimers.isEmpty else { return }
        for key in store.takeDueExpiries(countMax: Self.expiriesPerTickMax, &context) {
            maintenance.expire(key, &store, &context)
        }
    }
}
