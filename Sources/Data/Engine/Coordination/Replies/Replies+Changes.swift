internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// The coordinator's side of the feed of changes.
///
/// A write's change waits in `unansweredChanges` and leaves just before its reply, whichever path
/// that takes. After an error the write may still be stored, so the change leaves without events.
extension Replies {
    /// `store.apply` while the feed is on.
    @inline(never)
    mutating func applyNotingChange(
        _ mutation: ObjectMutation, for request: Request, _ handle: CacheHandle, mayRetire: Bool,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> (record: [UInt8], dot: Dot) {
        let nowMs = context.now.wallMs
        let existed = store.withObject(handle) { $0.isLive(nowMs: nowMs) }
        let result = store.apply(mutation, to: handle, mayRetire: mayRetire, &context)
        var events: [KeyEvent] = []
        if !context.feed.events.isEmpty {
            let plain: Mutation? = if case .plain(let plain) = mutation { plain } else { nil }
            events = KeyEvent.all(
                of: request.operation, partOf: nil, plain, existed: existed,
                exists: store.withObject(handle) { $0.isLive(nowMs: nowMs) })
        }
        noteChange(by: request, events: events, context.feed)
        return result
    }

    mutating func noteChange(by request: Request, events: [KeyEvent], _ feed: FeedInterest) {
        unansweredChanges[request.origin] = KeyChange(key: request.key, events: feed.wanted(events))
    }

    /// Tracking begins. A client may yet read what the writes in flight replace.
    mutating func noteWritesInFlight(_ writes: borrowing QuorumWrites) {
        let rounds = writes.rounds
        for round in rounds.ids.compactMap({ rounds[$0] }) where !round.isAnswered {
            let writers = round.recipients.attached.filter(\.writes).map(\.command.request.origin)
            for origin in [round.recipients.origin] + writers where unansweredChanges[origin] == nil
            {
                unansweredChanges[origin] = KeyChange(key: round.key, events: [])
            }
        }
    }

    @inline(never)
    mutating func emitChange(
        of origin: Request.Origin, hasFailed: Bool, after hold: Hold, _ context: inout ShardContext
    ) {
        guard var change = unansweredChanges.removeValue(forKey: origin) else { return }
        if hasFailed { change.events = [] }
        if case .client(let number) = origin { change.client = number }
        context.emit(change, after: hold)
    }
}
