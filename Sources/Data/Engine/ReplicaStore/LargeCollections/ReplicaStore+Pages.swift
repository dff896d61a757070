internal import MartletEssentials
internal import MartletObjects
internal import MartletRecords

/// The keys in whose records corruption was found. A paged collection may open nevertheless, so
/// its next load must be told to fail, which starts the repair.
struct SuspectKeys: Sendable {
    /// Older ones are found again.
    private static let countMax = 1024

    private var entries: [(key: ObjectKey, remains: PagedCollection?)] = []
    /// Cached collections with a corrupt page, which wait to be evicted.
    fileprivate var cached: [ObjectKey] = []

    func contains(_ key: ObjectKey) -> Bool { entries.contains { $0.key == key } }

    /// Its intact pages need not be fetched.
    func remains(of key: ObjectKey) -> PagedCollection? { entries.first { $0.key == key }?.remains }

    mutating func insert(_ key: ObjectKey, remains: PagedCollection? = nil) {
        entries = entries.suffix(Self.countMax - 1).filter { $0.key != key } + [(key, remains)]
    }

    mutating func remove(where isRemoved: (ObjectKey) -> Bool) {
        if !entries.isEmpty { entries.removeAll { isRemoved($0.key) } }
    }
}

/// The page cache's share of memory, opening paged collections, and corrupt pages.
extension ReplicaStore {
    /// With more deltas, a collection is opened by a worker and then folded.
    private static let quickDeltasMax = 8
    private static let coldNs: UInt64 = 1_000_000_000

    /// Whether a page has lately had to come from the disk, and not from the kernel's cache.
    func arePagesCold(_ now: Now) -> Bool { now.monotonicNs < coldUntilNs }

    @inline(__always)
    mutating func isCorrupt(_ handle: CacheHandle) -> Bool {
        cache.look(handle) { $0.spill?.isCorrupt ?? false }
    }

    /// Returns the collection, unless a worker opens it. The load then ends with `finishAssembly`.
    mutating func open(_ head: PagedHead, for token: UInt64, _ context: inout ShardContext)
        -> AssemblyOutcome?
    {
        guard let pages else { return .unreadable }
        if head.outline.deltaCount ?? 0 <= Self.quickDeltasMax, !arePagesCold(context.now) {
            return .paged(head.open(pages))
        }
        loads.noteAssembly(token, generation: head.outline.cellGeneration ?? 0)
        let work = BulkWork.readPages(
            { .assembled(token: token, .paged(head.open(pages))) },
            otherwise: .assembled(token: token, .overloaded))
        context.effects.append(.bulk(work, after: .none))
        return nil
    }

    /// Makes the next load of a collection that has just been loaded cheap.
    mutating func tidy(_ handle: CacheHandle, _ context: inout ShardContext) {
        guard context.usesPages, context.space.allows(.bulkCopy),
            context.routing.holds(cache[handle].key)
        else { return }
        if let paged = cache[handle].spill?.paged {
            var writes = PageWrites(batch: context.batches.open)
            guard
                paged.deltaCount > Self.quickDeltasMax
                    || paged.object.residentSize > context.settings.pageLimits.stepSize,
                paged.deltaCount > 0,
                cache.look(handle, { $0.spill?.fold(into: &writes) }) == true,
                let outline = cache[handle].spill?.outline
            else { return }
            context.write(writes)
            // The next store may fail, and the deltas are gone.
            context.write(
                .put(.objects, key: RecordKey.head(of: cache[handle].key), value: outline))
            (cache[handle].batch, cache[handle].isBacked) = (context.batches.open, false)
        }
        store(handle: handle, &context)
    }

    /// Returns the keys to repair. Called every tick.
    mutating func tickPages(_ context: inout ShardContext) -> [ObjectKey] {
        guard let report = pages?.takeReport() else { return [] }
        // Pages and objects are each entitled to half, and may use what the other leaves.
        let total = context.settings.cacheBytesMax
        pages?.resize(to: max(total / 2, total - cache.bytes))
        cache.bytesMax = max(total / 2, total - report.size)
        if report.hasWaitedForDisk { coldUntilNs = context.now.monotonicNs + Self.coldNs }
        tickCopies(&context)
        var evicted: [ObjectKey] = []
        for key in exchange(&suspects.cached, with: [])
            + report.corrupt.compactMap(RecordKey.owner(of:))
        {
            // Otherwise it was a copy that is not in use.
            guard let handle = peek(key), isCorrupt(handle) else { continue }
            if cache.evict(handle, writtenBatch: context.batches.written) {
                evicted.append(key)
            } else {
                suspects.cached.append(key)
            }
        }
        return evicted
    }

    /// Brings all cells of a cached collection into memory, so that they can be written again.
    /// Returns false, and has the key repaired from other replicas, if that is not possible.
    mutating func detachFromPages(_ handle: CacheHandle, _ context: inout ShardContext) -> Bool {
        guard let paged = cache[handle].spill?.paged else { return true }
        if paged.object.cellsSize <= context.settings.pageLimits.wholeSizeMax,
            let whole = try? Object(decoding: cache[handle].object.encoded())
        {
            cache[handle].object = whole
            return true
        }
        // It may be only the head record that is corrupt.
        store(handle: handle, &context)
        paged.markCorrupt()
        return false
    }
}
