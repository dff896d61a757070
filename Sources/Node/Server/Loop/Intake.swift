internal import MartletEngine

/// Commands and peers' messages that wait to be handed to the data plane as a group, so that the
/// cache misses of their lookups overlap: see `DataPlane.prefetch`.
///
/// A shard empties it when it is full, before any other event, and before the pass ends. Confined
/// to its loop.
struct Intake {
    /// More than a processor has loads in flight, and few enough to stay in its first-level cache.
    static let groupMax = 32

    private(set) var events: [ShardEvent] = []
    /// Of those events that look something up.
    private(set) var lookups: [Prefetch.Lookup] = []

    var isEmpty: Bool { events.isEmpty }

    /// Returns whether the group is full.
    mutating func append(_ event: consuming ShardEvent, _ lookup: Prefetch.Lookup?) -> Bool {
        events.append(event)
        if let lookup { lookups.append(lookup) }
        return events.count >= Self.groupMax
    }

    /// Moves an event out, since a copy would count references to all that it holds.
    mutating func take(at index: Int) -> ShardEvent {
        var event = ShardEvent.ticked
        swap(&event, &events[index])
        return event
    }

    mutating func clear() {
        let isSmall = events.count < 4096
        events.removeAll(keepingCapacity: isSmall)
        lookups.removeAll(keepingCapacity: isSmall)
    }
}
