internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// The decoded objects that a shard holds in memory, bounded in bytes.
///
/// Every read and write goes through it: a write reads first, and is not in RocksDB until its pass
/// ends. Absent keys are cached too, so a new key costs one lookup. Replacement is CLOCK.
///
/// Invariant: a pinned or unwritten entry is never evicted, since a read would return stale data.
struct ObjectCache {

    /// An entry's cost besides its bytes: the entry, its callers' state (see `CacheHandle`), its
    /// share of the table, and two array headers.
    private static let overhead = MemoryLayout<CacheEntry>.stride + 24 + 16 + 2 * 48
    /// Eviction candidates per insertion, which bounds the pause.
    private static let evictionStepsMax = 32
    /// The size from which an object is listed in `large`.
    private static let largeMin = 64 << 10
    /// Large candidates per insertion, once the cache exceeds its bound by an eighth.
    private static let largeStepsMax = 512
    /// Reached only by merges that change nothing, and so write no batch.
    private static let discardedMax = 4096
    /// Slots come in pages, so that growing copies none: 1024 of them are 168 KiB.
    private static let pageBits = 10
    private static let pageMask = 1 << pageBits - 1

    private var pages: [[CacheEntry]] = []
    private(set) var slotCount = 0
    /// Open addressing on the position's low bits. An entry is a tag (more position bits) and a
    /// slot index, so a failed probe touches no slot.
    private var table: [UInt64]
    private var mask: Int
    private var free: [UInt32] = []
    private var hand = 0
    /// Slots of large objects, unordered. The clock hand would rarely reach them among small ones.
    private var large: [UInt32] = []
    private var largeHand = 0
    private(set) var bytes = 0
    private(set) var count = 0
    /// The next slot to check for keys that have moved away; nil without a sweep.
    private var sweepNext: Int?
    /// The next round of the sweep starts here.
    private var firstPinnedSlot: Int?
    /// Ranges that have moved away since the last complete sweep.
    private var unswept: [ClosedRange<Position>] = []
    /// Slots that background work has finished with since the last written batch.
    private var discarded: [Int] = []
    var bytesMax: Int

    private static let vacant = UInt64.max
    private static let tableSizeMin = 1024

    init(bytesMax: Int) {
        self.bytesMax = bytesMax
        mask = Self.tableSizeMin - 1
        table = [UInt64](repeating: Self.vacant, count: Self.tableSizeMin)
    }

    /// The slot of `key`, marked as used; nil when it is not held.
    mutating func find(_ key: ObjectKey) -> CacheHandle? {
        let tag = Self.tag(of: key.position)
        var probe = home(of: key.position)
        while true {
            let entry = table[probe]
            if entry == Self.vacant { return nil }
            if entry >> 32 == tag {
                let index = Int(UInt32(truncatingIfNeeded: entry))
                if pages[index >> Self.pageBits][index & Self.pageMask].key == key {
                    pages[index >> Self.pageBits][index & Self.pageMask].isUsedSince = true
                    return CacheHandle(index)
                }
            }
            probe = (probe + 1) & mask
        }
    }

    /// For prefetching: reads where a lookup of the position begins.
    @inline(__always)
    mutating func readFirstProbe(for position: Position) -> Int {
        Int(truncatingIfNeeded: table[home(of: position)])
    }

    /// For prefetching: the entry that a lookup would compare first. It may be another key's.
    @inline(__always)
    mutating func guess(at position: Position) -> CacheHandle? {
        var probe = home(of: position)
        while table[probe] != Self.vacant {
            if table[probe] >> 32 == Self.tag(of: position) {
                return CacheHandle(Int(UInt32(truncatingIfNeeded: table[probe])))
            }
            probe = (probe + 1) & mask
        }
        return nil
    }

    /// Accesses an entry in place. Call `resize` after changing its object.
    ///
    /// A getter, because this compiler miscompiles `_read` into a use after free. Inlined, it loads
    /// only the requested field.
    subscript(handle: CacheHandle) -> CacheEntry {
        @inline(__always) get { self[handle.index] }
        @inline(__always) _modify { yield &self[handle.index] }
    }

    private subscript(index: Int) -> CacheEntry {
        get { pages[index >> Self.pageBits][index & Self.pageMask] }
        _modify { yield &pages[index >> Self.pageBits][index & Self.pageMask] }
    }

    /// Accesses an entry without copying it. Only a mutating method guarantees that.
    @inline(__always)
    mutating func look<Result>(_ handle: CacheHandle, _ body: (inout CacheEntry) -> Result)
        -> Result
    {
        look(handle.index, body)
    }

    private mutating func look<Result>(_ index: Int, _ body: (inout CacheEntry) -> Result) -> Result
    {
        body(&pages[index >> Self.pageBits][index & Self.pageMask])
    }

    /// Inserts a key that is not cached.
    mutating func insert(
        _ key: ObjectKey, _ object: Object, spill: Spill? = nil, writtenBatch: UInt64
    ) -> CacheHandle {
        var cached = CacheEntry(key: key, object: object)
        cached.spill = spill
        cached.size = Self.size(of: &cached, bytesMax: bytesMax)
        evict(writtenBatch: writtenBatch, toFit: Int(cached.size))
        bytes += Int(cached.size)
        count += 1
        let index: Int
        if let reused = free.popLast() {
            index = Int(reused)
            invariant(!self[index].isOccupied, "the cache reused an occupied slot")
            self[index] = cached
        } else {
            index = slotCount
            if index & Self.pageMask == 0 {
                var page: [CacheEntry] = []
                page.reserveCapacity(1 << Self.pageBits)
                pages.append(page)
            }
            pages[index >> Self.pageBits].append(cached)
            slotCount += 1
        }
        if cached.size >= Self.largeMin { addLarge(index) }
        if 2 * count > mask + 1 {
            grow()
        } else {
            link(index)
        }
        return CacheHandle(index)
    }

    /// Accounts for a changed object, whose store is not written yet.
    mutating func resize(_ handle: CacheHandle, writtenBatch: UInt64) {
        let index = handle.index
        var (mustMove, bytesMax) = (false, bytesMax)
        bytes += look(index) { cached in
            let before = Int(cached.size)
            cached.size = Self.size(of: &cached, bytesMax: bytesMax)
            mustMove = (cached.size >= Self.largeMin) != (cached.largePlace >= 0)
            return Int(cached.size) - before
        }
        if mustMove {
            if self[index].largePlace < 0 { addLarge(index) } else { removeLarge(index) }
        }
        // Objects that grow in place insert nothing.
        evict(writtenBatch: writtenBatch)
    }

    /// Returns false if the entry is pinned or unwritten.
    mutating func evict(_ handle: CacheHandle, writtenBatch: UInt64) -> Bool {
        guard self[handle].pins == 0, self[handle].batch <= writtenBatch else { return false }
        remove(handle.index)
        return true
    }

    /// The entry is evicted once it is written, unless it is looked up before. Otherwise a backlog
    /// of hints would push out all of the clients' keys.
    mutating func discardIfReadAhead(_ handle: CacheHandle) {
        guard look(handle, { exchange(&$0.isReadAhead, with: false) }) else { return }
        self[handle].isUsedSince = false
        discarded.append(handle.index)
    }

    /// Those that cannot go yet are left to the clock hand.
    mutating func evictDiscarded(writtenBatch: UInt64) {
        while let index = discarded.popLast() { tryToEvict(index, writtenBatch) }
    }

    mutating func removeAll() {
        for index in 0..<slotCount {
            invariant(self[index].pins == 0, "the cache was emptied with a pinned entry")
        }
        self = ObjectCache(bytesMax: bytesMax)
    }

    /// Removes the unpinned entries whose position and last batch satisfy `isConcerned`.
    ///
    /// - Returns: the positions of concerned objects that stay because they are pinned.
    @discardableResult
    mutating func removeWritten(
        in slots: Range<Int>, where isConcerned: (Position, UInt64) -> Bool
    ) -> [Position] {
        removeUnpinned(in: slots, where: isConcerned).map { self[$0].key.position }
    }

    /// Returns the slots of the concerned entries that are pinned, ascending.
    private mutating func removeUnpinned(
        in slots: Range<Int>, where isConcerned: (Position, UInt64) -> Bool
    ) -> [Int] {
        var pinned: [Int] = []
        for index in slots {
            let isDue = look(index) { cached in
                cached.isOccupied && !cached.isFallback
                    && isConcerned(cached.key.position, cached.batch)
            }
            guard isDue else { continue }
            if self[index].pins == 0 { remove(index) } else { pinned.append(index) }
        }
        return pinned
    }

    /// Scans all slots.
    var hasPins: Bool { (0..<slotCount).contains { self[$0].pins > 0 } }

    var isSweeping: Bool { sweepNext != nil }

    /// These keys have moved away: the next calls of `sweep` evict them.
    mutating func beginSweep(of arcs: [ClosedRange<Position>]) {
        (sweepNext, firstPinnedSlot) = (0, nil)
        unswept += arcs
    }

    /// Whether keys that have moved away may still be cached in the range.
    func isUnswept(_ arc: ClosedRange<Position>) -> Bool { unswept.contains(where: arc.overlaps) }

    /// Visits up to `steps` slots and evicts keys that have moved away.
    mutating func sweep(_ steps: Int, where isGone: (Position) -> Bool) {
        // No sweep is running.
        guard let first = sweepNext else { return }
        let end = first + min(steps, slotCount - first)
        let pinned = removeUnpinned(in: first..<end) { position, _ in isGone(position) }
        firstPinnedSlot = firstPinnedSlot ?? pinned.first
        if end < slotCount {
            sweepNext = end
        } else {
            (sweepNext, firstPinnedSlot) = (firstPinnedSlot, nil)
            if sweepNext == nil { unswept = [] }
        }
    }

    /// A collection counts at most a quarter of the cache. Otherwise one that is not paged and
    /// outgrows the cache would be loaded again for every command.
    private static func size(of entry: inout CacheEntry, bytesMax: Int) -> Int32 {
        let size =
            overhead + entry.key.bytes.count + entry.object.residentSize
            + entry.object.versions.receiptsSize
            + 16 * (entry.object.context.actorCount - 1)
            + MemoryLayout<Entry>.stride * (entry.object.entries.count - 1)
            + MemoryLayout<CounterMark>.stride * entry.object.covered.count
            + (entry.indexed == nil ? 0 : IndexedVersion.overhead)
        guard let journalSize = entry.spill?.journalSize else { return Int32(clamping: size) }
        return Int32(clamping: min(size + journalSize, max(bytesMax / 4, overhead)))
    }

    private func home(of position: Position) -> Int {
        // The upper bits are the slot, which a shard has few of; the hash is in the lower ones.
        Int(truncatingIfNeeded: position.rawValue) & mask
    }

    private static func tag(of position: Position) -> UInt64 {
        position.rawValue >> 18 & 0xFFFF_FFFF
    }

    private mutating func link(_ index: Int) {
        let position = self[index].key.position
        var probe = home(of: position)
        while table[probe] != Self.vacant { probe = (probe + 1) & mask }
        table[probe] = Self.tag(of: position) << 32 | UInt64(index)
    }

    /// Doubles the table and links every slot again.
    private mutating func grow() {
        mask = 2 * mask + 1
        table = [UInt64](repeating: Self.vacant, count: mask + 1)
        for index in 0..<slotCount where self[index].isOccupied { link(index) }
    }

    /// Evicts what insertions could not, because it was pinned or unwritten. Call it regularly.
    mutating func settle(writtenBatch: UInt64) {
        if discarded.count > Self.discardedMax { evictDiscarded(writtenBatch: writtenBatch) }
        if bytes > bytesMax { evict(writtenBatch: writtenBatch) }
    }

    private mutating func evict(writtenBatch: UInt64, toFit size: Int = 0) {
        var steps = 0
        while bytes + size > bytesMax, steps < Self.evictionStepsMax, slotCount > 0 {
            steps += 1
            hand = hand + 1 < slotCount ? hand + 1 : 0
            tryToEvict(hand, writtenBatch)
        }
        guard bytes + size - bytesMax > bytesMax / 8 else { return }
        steps = 0
        while bytes + size > bytesMax, steps < Self.largeStepsMax, !large.isEmpty {
            steps += 1
            largeHand = largeHand + 1 < large.count ? largeHand + 1 : 0
            tryToEvict(Int(large[largeHand]), writtenBatch)
        }
    }

    private mutating func tryToEvict(_ index: Int, _ writtenBatch: UInt64) {
        guard self[index].isOccupied, self[index].pins == 0, self[index].batch <= writtenBatch
        else { return }
        if self[index].isUsedSince {
            self[index].isUsedSince = false
        } else {
            remove(index)
        }
    }

    private mutating func addLarge(_ index: Int) {
        self[index].largePlace = Int32(large.count)
        large.append(UInt32(index))
    }

    /// Moves the last element into the gap.
    private mutating func removeLarge(_ index: Int) {
        let place = Int(self[index].largePlace)
        // Small entries are not listed.
        guard place >= 0 else { return }
        let last = large.removeLast()
        self[index].largePlace = -1
        guard place < large.count else { return }
        large[place] = last
        self[Int(last)].largePlace = Int32(place)
    }

    /// Removes a slot; later entries of its probe run move back (Knuth 6.4, algorithm R).
    private mutating func remove(_ index: Int) {
        invariant(self[index].isOccupied && self[index].pins == 0, "removed a free or pinned entry")
        var probe = home(of: self[index].key.position)
        while UInt32(truncatingIfNeeded: table[probe]) != UInt32(index) {
            probe = (probe + 1) & mask
        }
        var hole = probe
        var next = (probe + 1) & mask
        while table[next] != Self.vacant {
            let moved = Int(UInt32(truncatingIfNeeded: table[next]))
            let wanted = home(of: self[moved].key.position)
            if (next - wanted) & mask >= (next - hole) & mask {
                table[hole] = table[next]
                hole = next
            }
            next = (next + 1) & mask
        }
        table[hole] = Self.vacant
        removeLarge(index)
        bytes -= Int(self[index].size)
        count -= 1
        invariant(count >= 0 && bytes >= 0, "the cache's count or size is negative")
        self[index] = CacheEntry(
            key: ObjectKey(position: Position(rawValue: 0), bytes: []), object: Object())
        self[index].isOccupied = false
        free.append(UInt32(index))
    }
}

extension ObjectKey {
    /// The cache key of the fallback copy. No real key has it, since a position follows from the
    /// key's bytes.
    var ofFallback: ObjectKey {
        ObjectKey(position: Position(rawValue: ~position.rawValue), bytes: bytes)
    }
}

/// One key in the cache.
struct CacheEntry {
    var key: ObjectKey
    var object: Object
    /// The batch that holds the last store of this object; 0 when it came from storage.
    var batch: UInt64 = 0
    /// What the partition's Merkle tree has counted for the key.
    var digest = KeyMark.none
    var size: Int32 = 0
    /// See `isShared`.
    var sharedUntilMs: UInt32 = 0
    /// The lifetime in the partition's key count. The object's may change several times before it
    /// is stored.
    var counted = Lifetime.over
    /// The time of its entry in the expiry index; .max for none.
    var dueMs = UInt64.max
    /// Requests in flight that hold the entry's handle.
    var pins: Int32 = 0
    /// The object before its first change since `retainSnapshot`.
    var snapshot: ObjectSnapshot?
    /// Nil if the head record holds the whole object.
    var spill: Spill?
    /// Nil unless the key is under an index and has held a collection.
    var indexed: IndexedVersion?
    var wantsSnapshot = false
    var isWatched = false
    /// Whether a merge has left an entry of another node since the watch began.
    var hasMergedRemoteValue = false
    /// Whether the object has not been stored again since `trackChanges`.
    var isUnchanged = false
    /// Whether a majority has durable intents of all that `batch` and other unsynced batches
    /// change.
    var isBacked = false
    var isUsedSince = true
    /// Whether it was loaded for background work that has not used it yet.
    var isReadAhead = false
    var isOccupied = true
    /// Made from hints, for a key of which this node is no primary. Never stored.
    var isFallback = false
    /// The last client access, in seconds since 1970, rounded up; 0 if unknown.
    var usedSeconds: UInt32 = 0
    /// The index in `large`, or -1.
    fileprivate var largePlace: Int32 = -1

    init(key: ObjectKey, object: Object) {
        self.key = key
        self.object = object
    }

    /// Takes the object's lifetime for the stored one. Returns the former `counted` and `dueMs`.
    mutating func noteLifetime() -> (Lifetime, dueMs: UInt64) {
        let before = (counted, dueMs)
        counted = object.lifetime
        dueMs = ExpiryEntry.dueMs(of: object, key, counted)
        return before
    }

    /// Clears the object, whose record `batch` deletes. Returns its digest and `node`'s latest
    /// epoch.
    mutating func purge(
        in batch: UInt64, by node: NodeNumber
    ) -> (ObjectKey, KeyMark, ownEpochMs: UInt64) {
        defer {
            object = Object()
            digest = .none
            (isUnchanged, isBacked) = (false, false)
            self.batch = batch
        }
        return (key, digest, object.context.newestEpochMs(of: node))
    }

}

/// Names a cache entry while it is pinned, or until the cache next changes. Indices are dense, so
/// callers can keep state of their own in an array; entries are charged 24 bytes for that.
struct CacheHandle: Sendable, Equatable {
    private let raw: UInt32

    fileprivate init(_ index: Int) { raw = UInt32(truncatingIfNeeded: index) }

    var index: Int { Int(raw) }
}
