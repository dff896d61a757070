internal import MartletObjects
internal import MartletQuery

/// The paused aggregations of a node. Any of its loops may go on with one.
struct Cursors: Sendable {
    typealias Cursor = Locked<QueryProgress<AggregatePage>>

    private static let (countMax, sizeMax) = (128, 128 << 20)

    private var paused: [(id: Int64, cursor: Cursor, size: Int, endMs: UInt64)] = []

    /// Returns false if there is no room for it.
    mutating func store(_ cursor: Cursor, as id: Int64, nowMs: UInt64) -> Bool {
        removeIdle(nowMs: nowMs)
        let (size, idleMs) = cursor.update {
            ($0.consumer.size, $0.consumer.aggregation.request.cursor?.idleMs ?? 0)
        }
        guard paused.count < Self.countMax, paused.reduce(size, { $0 + $1.size }) <= Self.sizeMax
        else { return false }
        paused.append((id, cursor, size, nowMs + UInt64(idleMs)))
        return true
    }

    mutating func take(_ id: Int64, ofIndex indexID: UInt32, nowMs: UInt64) -> Cursor? {
        removeIdle(nowMs: nowMs)
        let place = paused.firstIndex {
            $0.id == id && $0.cursor.update { $0.index.id == indexID }
        }
        return place.map { paused.remove(at: $0).cursor }
    }

    private mutating func removeIdle(nowMs: UInt64) { paused.removeAll { $0.endMs <= nowMs } }
}
