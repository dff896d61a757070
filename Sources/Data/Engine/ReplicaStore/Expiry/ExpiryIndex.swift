internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// A shard's keys by the time at which they expire, and how far `ExpirySweeper` has read them.
///
/// Invariant: where a partition's census is exact, each stored key with a TTL has an entry, written
/// in the key's own batch. There may be others, which the sweeper removes when they are due.
struct ExpiryIndex: Sendable {
    /// Every unread entry of an arc is at or after its cursor.
    private struct Cursor: Sendable {
        var dueMs = UInt64.max
        /// The next entry; nil for the first one of `dueMs`.
        var name: [UInt8]?
    }

    /// By arc.
    private var cursors: [Cursor]
    /// No cursor is earlier.
    private var earliestMs = UInt64.max
    private var lastArc = 0
    /// The cost of the records that were stored with a new entry, since the sweeper took it.
    var storedCost = 0

    init(_ partitioning: Partitioning) {
        cursors = Array(repeating: Cursor(), count: partitioning.count >> partitioning.doublings)
    }

    /// The arc may have an unread entry at this time: that one, if it is named.
    mutating func rewind(_ arc: Int, toMs dueMs: UInt64, name: [UInt8]? = nil) {
        guard dueMs <= cursors[arc].dueMs else { return }
        cursors[arc] = Cursor(dueMs: dueMs, name: dueMs < cursors[arc].dueMs ? name : nil)
        earliestMs = min(earliestMs, dueMs)
    }

    mutating func insert(_ entry: ExpiryEntry, _ context: inout ShardContext) {
        let partitioning = context.routing.partitioning
        context.write(.put(.trees, key: entry.name(partitioning), value: []))
        rewind(ExpiryEntry.arc(of: entry.key.position, partitioning), toMs: entry.dueMs)
    }

    func remove(_ entry: ExpiryEntry, _ context: inout ShardContext) {
        context.write(.delete(.trees, key: entry.name(context.routing.partitioning)))
    }

    /// Deletes all entries of an arc.
    mutating func remove(arc: Int, _ context: inout ShardContext) {
        guard exchange(&cursors[arc], with: Cursor()).dueMs < .max else { return }
        context.write(
            .deleteRange(
                .trees, from: ExpiryEntry.start(of: arc), to: ExpiryEntry.start(of: arc + 1)))
    }

    /// The next arc in turn that may have entries up to this time, and where they start. The caller
    /// rewinds it to what it leaves unread.
    mutating func takeDue(untilMs: UInt64) -> (arc: Int, dueMs: UInt64, from: [UInt8])? {
        guard earliestMs <= untilMs else { return nil }
        for _ in cursors.indices {
            lastArc = (lastArc + 1) % cursors.count
            guard cursors[lastArc].dueMs <= untilMs else { continue }
            let cursor = exchange(&cursors[lastArc], with: Cursor())
            let from = cursor.name ?? ExpiryEntry.start(of: lastArc, atMs: cursor.dueMs)
            return (lastArc, cursor.dueMs, from)
        }
        earliestMs = cursors.reduce(.max) { min($0, $1.dueMs) }
        return nil
    }
}

/// Keeping the expiry index and the key counts equal to the objects.
extension ReplicaStore {
    /// Call when the entry's record is stored or deleted, before the trees hear of it. Returns its
    /// former lifetime.
    ///
    /// - Parameter size: of the record.
    @inline(__always)
    mutating func noteLifetime(
        of handle: CacheHandle, named name: [UInt8], size: Int, isMerge: Bool,
        _ context: inout ShardContext
    ) -> Lifetime {
        let (before, formerMs) = cache.look(handle) { $0.noteLifetime() }
        var (after, dueMs) = cache.look(handle) { ($0.counted, $0.dueMs) }
        if injected(.countsMissMerges), isMerge { after = before }
        if injected(.expiryIndexMissesMerges), isMerge { dueMs = formerMs }
        if after != before {
            let key = cache[handle].key
            vnodes.note(
                at: key.position, context.routing.partitioning, from: before, to: after, trees.whole
            )
            trees.whole.note(key, name, from: before, to: after)
        }
        if dueMs != formerMs, context.routing.level >= .sixth {
            moveEntry(of: cache[handle].key, fromMs: formerMs, toMs: dueMs, size: size, &context)
        }
        return before
    }

    @inline(never)
    private mutating func moveEntry(
        of key: ObjectKey, fromMs: UInt64, toMs: UInt64, size: Int, _ context: inout ShardContext
    ) {
        if fromMs < .max { expiryIndex.remove(ExpiryEntry(key: key, dueMs: fromMs), &context) }
        guard toMs < .max else { return }
        expiryIndex.insert(ExpiryEntry(key: key, dueMs: toMs), &context)
        expiryIndex.storedCost += size + Pacer.recordCost
    }

    mutating func startExpiryIndex(_ context: ShardContext) {
        guard context.routing.level >= .sixth else { return }
        for partition in trees.whole.inUse {
            expiryIndex.rewind(partition.index >> context.routing.partitioning.doublings, toMs: 0)
        }
    }

    /// Deletes the entries of arcs that have become empty with these partitions.
    mutating func trimExpiryIndex(_ partitions: [PartitionID], _ context: inout ShardContext) {
        let doublings = context.routing.partitioning.doublings
        for arc in partitions.map({ $0.index >> doublings })
        where (arc << doublings..<(arc + 1) << doublings).allSatisfy({
            trees.whole[PartitionID(rawValue: UInt16($0))]?.total.count == 0
        }) {
            expiryIndex.remove(arc: arc, &context)
        }
    }

    /// Expires a key that the index has named. Returns when it is due next, and whether the store
    /// has thereby deleted the entry.
    mutating func expire(
        _ entry: ExpiryEntry, handle: CacheHandle, _ context: inout ShardContext
    ) -> (dueMs: UInt64, isDeleted: Bool) {
        let formerMs = cache[handle].dueMs
        expire(handle: handle, &context)
        // The record has flushed values, which `admit` has only dropped in memory.
        if context.routing.flushStamp > .zero,
            cache.look(
                handle,
                {
                    $0.digest != .none
                        && $0.digest != Self.digest(of: $0.object, at: entry.key.position)
                })
        {
            store(handle: handle, &context)
        }
        let dueMs = cache[handle].dueMs
        return (dueMs, formerMs == entry.dueMs && dueMs != formerMs)
    }
}
