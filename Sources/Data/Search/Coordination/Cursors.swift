internal import MartletObjects
internal import MartletQuery

/// The paused aggregations of a node. Any of its loops may go on with one.
struct Cursors: Sendable {
    typealias Cursor = Locked<QueryProgress<AggregatePage>>

    /// The count is for each index, as in Redis.
    private static let (countMax, sizeMax) = (128, 128 << 20)

    private var paused: [(id: Int64, indexID: UInt32, cursor: Cursor, size: Int, endMs: UInt64)] =
        []

    /// Returns false if there is no room for it.
    mutating func store(_ cursor: Cursor, as id: Int64, nowMs: UInt64) -> Bool {
        removeIdle(nowMs: nowMs)
        let (indexID, rowsSize, request) = cursor.update {
            ($0.index.id, $0.consumer.size, $0.consumer.aggregation.request)
        }
        let size = rowsSize + request.size
        guard paused.count(where: { $0.indexID == indexID }) < Self.countMax,
            paused.reduce(size, { $0 + $1.size }) <= Self.sizeMax
        else { return false }
        paused.append((id, indexID, cursor, size, nowMs + UInt64(request.cursor?.idleMs ?? 0)))
        return true
    }

    mutating func take(_ id: Int64, ofIndex indexID: UInt32, nowMs: UInt64) -> Cursor? {
        removeIdle(nowMs: nowMs)
        let place = paused.firstIndex { $0.id == id && $0.indexID == indexID }
        return place.map { paused.remove(at: $0).cursor }
    }

    private mutating func removeIdle(nowMs: UInt64) { paused.removeAll { $0.endMs <= nowMs } }
}
