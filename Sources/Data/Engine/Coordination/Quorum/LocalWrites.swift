internal import MartletEssentials

/// The coordinator's own writes, until their batch is safe enough for them to count towards w.
/// Batches are written and synced in order, so two FIFOs do.
struct LocalWrites: Sendable {
    private var unwritten = FIFO<(batch: UInt64, id: UInt64)>()
    private var unsynced = FIFO<(batch: UInt64, id: UInt64)>()

    mutating func append(_ id: UInt64, batch: UInt64, isDurable: Bool) {
        if isDurable { unsynced.append((batch, id)) } else { unwritten.append((batch, id)) }
    }

    mutating func popSafe(written: UInt64, durable: UInt64) -> (id: UInt64, isDurable: Bool)? {
        if unsynced.first?.batch ?? .max <= durable {
            return unsynced.popFirst().map { ($0.id, true) }
        }
        guard unwritten.first?.batch ?? .max <= written else { return nil }
        return unwritten.popFirst().map { ($0.id, false) }
    }
}
