internal import MartletPlacement
internal import MartletRecords

/// Slots that this node keeps coordinating, although a move has made another node their primary.
///
/// A transaction that has started runs to its end on the same coordinator, with the replica sets
/// that it started with. That is safe for the same reason as for a single request in flight: writes
/// go to both the old and the new replicas until every holder has reported that it has nothing in
/// flight from an earlier epoch, and a pinned slot counts as such (`oldestEpoch`).
struct PinnedSlots: Sendable {
    private struct Pin {
        var slots: Set<UInt16>
        var routing: Routing
    }

    /// One for each topology change that found a transaction running, oldest first.
    private var pins: [Pin] = []

    @inline(__always)
    var isEmpty: Bool { pins.isEmpty }

    /// .max if no slot is pinned.
    var oldestEpoch: UInt64 { pins.first?.routing.epoch ?? .max }

    mutating func pin(_ slots: [UInt16], to routing: Routing) {
        if !slots.isEmpty { pins.append(Pin(slots: Set(slots), routing: routing)) }
    }

    mutating func unpin(_ slot: UInt16) {
        for index in pins.indices { pins[index].slots.remove(slot) }
        pins.removeAll { $0.slots.isEmpty }
    }

    /// Nil if the key's slot is not pinned.
    @inline(never)
    mutating func replicas(of key: ObjectKey) -> ReplicaSet? {
        pins.firstIndex { $0.slots.contains(key.position.slot) }
            .map { pins[$0].routing.replicas(of: key) }
    }
}
