internal import MartletEssentials
internal import MartletLogging
internal import MartletPlatform
internal import MartletRESP
internal import MartletSessions
internal import Synchronization

/// Counts the clients of all loops, and the memory their buffers take. Any thread.
final class ClientRegistry: ClientTotals {
    private let lastID = Atomic<Int64>(0)
    private let connected = Atomic<Int>(0)
    private let received = Atomic<UInt64>(0)
    private let rejected = Atomic<UInt64>(0)
    private let buffered = Atomic<Int>(0)
    private let isRelieving = Atomic<Bool>(false)
    private let evicted = Atomic<UInt64>(0)

    /// Ids are never reused and grow.
    func nextID() -> Int64 { lastID.wrappingAdd(1, ordering: .relaxed).newValue }

    /// Counts one client in; nil when there are `max` already.
    func add(max: Int) -> ClientSeat? {
        received.wrappingAdd(1, ordering: .relaxed)
        if connected.wrappingAdd(1, ordering: .relaxed).newValue <= max { return ClientSeat(self) }
        connected.wrappingSubtract(1, ordering: .relaxed)
        rejected.wrappingAdd(1, ordering: .relaxed)
        return nil
    }

    fileprivate func remove() { connected.wrappingSubtract(1, ordering: .relaxed) }

    func addBuffered(bytes: Int) { buffered.wrappingAdd(bytes, ordering: .relaxed) }

    /// Whether the caller is to look for the client that holds most: nobody else does already.
    func beginRelief() -> Bool {
        isRelieving.compareExchange(expected: false, desired: true, ordering: .relaxed).exchanged
    }

    func endRelief() { isRelieving.store(false, ordering: .relaxed) }

    func noteEviction() { evicted.wrappingAdd(1, ordering: .relaxed) }

    var count: Int { connected.load(ordering: .relaxed) }
    var receivedCount: UInt64 { received.load(ordering: .relaxed) }
    var rejectedCount: UInt64 { rejected.load(ordering: .relaxed) }
    /// Commands half received and replies half sent, of all clients together.
    var bufferedBytes: Int { buffered.load(ordering: .relaxed) }
    /// Clients closed because all together held too much.
    var evictedCount: UInt64 { evicted.load(ordering: .relaxed) }
}

/// One client's place among as many as may be connected. It is free again when nobody holds it.
final class ClientSeat: Sendable {
    private let registry: ClientRegistry

    fileprivate init(_ registry: ClientRegistry) { self.registry = registry }

    deinit { registry.remove() }
}
