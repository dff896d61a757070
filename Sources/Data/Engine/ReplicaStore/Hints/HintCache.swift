internal import MartletEssentials
internal import MartletObjects
internal import MartletRecords

/// Decoded hints of recently written keys. A new hint is merged with the stored one, which is not
/// in RocksDB until its pass ends.
///
/// Invariant: an entry holds every hint of its key, and is not evicted until its last change is
/// written, since a read would return stale data.
struct HintCache: Sendable {
    /// One key's hint for one node.
    struct Copy: Sendable {
        let target: NodeNumber
        var object: Object
        /// Bytes of its key and value, as they are stored; 0 before the first write.
        var size: Int
    }

    struct KeyHints: Sendable {
        var copies: [Copy] = []
        /// The batch of the last change; 0 if unchanged.
        var batch: UInt64 = 0

        fileprivate var size: Int { copies.reduce(0) { $0 + $1.size } }

        /// The merge of all copies.
        func merged(_ context: inout ShardContext) -> Object {
            var object = Object()
            for copy in copies { _ = context.merge(copy.object, into: &object) }
            object.expire(nowMs: context.ttlClockMs)
            return object
        }
    }

    static let countMax = 8192
    /// In stored bytes, so that large values cannot exhaust memory.
    static let bytesMax = 8 << 20
    /// Eviction candidates per insertion.
    private static let evictionStepsMax = 8

    /// Looked up by key and never iterated.
    private var entries: [ObjectKey: KeyHints] = [:]
    /// Keys in insertion order, from `head` on.
    private var order: [ObjectKey] = []
    private var head = 0

    private(set) var bytes = 0

    var count: Int { entries.count }
    private var isFull: Bool { count >= Self.countMax || bytes >= Self.bytesMax }

    subscript(key: ObjectKey) -> KeyHints? { entries[key] }

    mutating func insert(_ key: ObjectKey, _ entry: KeyHints, writtenBatch: UInt64) {
        evict(writtenBatch: writtenBatch)
        invariant(bytes >= 0, "the hint cache's size is negative")
        bytes += entry.size
        if let replaced = entries.updateValue(entry, forKey: key) {
            bytes -= replaced.size
        } else {
            order.append(key)
        }
    }

    /// Updates an entry in place; nil if the key is not cached.
    mutating func update<Result>(
        _ key: ObjectKey, _ body: (inout KeyHints) -> Result
    ) -> Result? {
        guard let before = entries[key]?.size else { return nil }
        defer { bytes += (entries[key]?.size ?? 0) - before }
        return body(&entries[key, default: KeyHints()])
    }

    mutating func removeAll() { self = HintCache() }

    private mutating func evict(writtenBatch: UInt64) {
        var steps = 0
        while isFull, steps < Self.evictionStepsMax, head < order.count {
            steps += 1
            let key = order[head]
            head += 1
            if let entry = entries[key], entry.batch > writtenBatch {
                order.append(key)
            } else {
                bytes -= entries.removeValue(forKey: key)?.size ?? 0
            }
        }
        guard head >= Self.countMax else { return }
        order.removeSubrange(0..<head)
        head = 0
    }
}
