internal import MartletRecords

/// The keys that expire soonest, by the tick in which they do.
///
/// A key may be due too early, since its timer stays when its TTL is extended or removed. Above the
/// bound the latest timers are dropped, and the sweeper finds those keys.
struct ExpiryTimers: Sendable {
    /// About 100,000 keys of a shard.
    private static let bytesMax = 16 << 20

    /// The keys of `buckets`, ascending.
    private var ticks: [UInt64] = []
    /// Looked up and never iterated. No bucket is empty.
    private var buckets: [UInt64: [ObjectKey]] = [:]
    /// The earliest timer of each key. Looked up and never iterated.
    private var earliest: [ObjectKey: UInt64] = [:]
    private var bytes = 0

    var isEmpty: Bool { ticks.isEmpty }

    mutating func add(_ key: ObjectKey, deadlineMs: UInt64) {
        let tick = deadlineMs / ShardContext.tickMs + 1
        guard tick < earliest[key] ?? .max else { return }
        if buckets[tick] == nil { ticks.insert(tick, at: insertionIndex(of: tick)) }
        buckets[tick, default: []].append(key)
        earliest[key] = tick
        bytes += Self.size(of: key)
        while bytes > Self.bytesMax { _ = removeKey(at: ticks.count - 1) }
    }

    /// Removes a key whose time has come.
    mutating func takeDue(nowMs: UInt64) -> ObjectKey? {
        ticks.first ?? .max <= nowMs / ShardContext.tickMs ? removeKey(at: 0) : nil
    }

    private mutating func removeKey(at index: Int) -> ObjectKey {
        let tick = ticks[index]
        guard let key = buckets[tick]?.popLast() else { fatalError("a bucket of timers is empty") }
        if buckets[tick]?.isEmpty == true { buckets[ticks.remove(at: index)] = nil }
        if earliest[key] == tick { earliest[key] = nil }
        bytes -= Self.size(of: key)
        return key
    }

    private func insertionIndex(of tick: UInt64) -> Int {
        var (low, high) = (0, ticks.count)
        while low < high {
            let middle = (low + high) / 2
            if ticks[middle] < tick { low = middle + 1 } else { high = middle }
        }
        return low
    }

    private static func size(of key: ObjectKey) -> Int { key.bytes.count + 128 }
}
