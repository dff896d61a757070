internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// This shard's replicas: the object cache, loads, dots, merges, Merkle trees and hints.
///
/// The store knows none of its callers. They name an object by a `CacheHandle`, and wait for one
/// with a `WaiterToken`, which comes back in a `LoadResult`. Every change goes into the open batch.
///
/// Confined to its shard.
struct ReplicaStore: Sendable {
    var cache: ObjectCache
    var loads = LoadQueue()
    var readsAhead: [ReadAhead] = []
    var cellWaiters = CellWaiters()
    var lagging = LaggingKeys()
    let pages: PageCache?
    var copies = CollectionCopies()
    var retirement = ActorRetirement()
    var suspects = SuspectKeys()
    var coldUntilNs: UInt64 = 0
    var generationCount: UInt64 = 0
    var scans = RangeScans()
    var purgeCredit = PurgeCredit()
    var dots: DotSource
    var acceptor = Acceptor()
    var trees: Forest
    var hints = HintStore()
    var changes = ChangeFilter()
    var staleEntries = StaleEntries()
    var lastSweptTick: UInt64 = 0
    var expiryTimers = ExpiryTimers()
    var expiryIndex: ExpiryIndex
    var ingestions = Ingestions()
    var expiries = RecentExpiries()
    var accounts = BoundAccounts()
    var indexer: (any ShardIndexer)?
    /// `indexer.isActive`, which every load and store asks.
    var hasIndexes = false
    var journals = ShardJournals(FoundJournals())
    /// Loads that end after a repair. `finishLoad` returns the others.
    var reports = Outbox<LoadResult>()
    /// The keys whose changes go to `changedKeys`. Looked up and never iterated.
    var reportedKeys: Set<ObjectKey> = []
    var changedKeys = Outbox<ObjectKey>()
    var droppedValues = Outbox<DroppedValue>()
    /// The keys that have a `StagedObject`, and whether it is undisturbed.
    var stagedKeys = KeyTable<(isUndisturbed: Bool, isProposed: Bool)>()
    var recentChanges = RecentChanges()
    var vnodes = Vnodes()
    private(set) var siblings = SiblingArrivals()
    private var highWaterMark: TimestampHighWaterMark
    /// Whether startup found partitions that may have moved to other nodes.
    var mayHoldUnownedPartitions = false

    init(_ settings: ShardSettings, _ partitioning: Partitioning) {
        dots = DotSource(settings)
        highWaterMark = TimestampHighWaterMark(earlierMs: settings.stampsUsedMs)
        cache = ObjectCache(bytesMax: settings.cacheBytesMax)
        pages = settings.pageStorage.map {
            PageCache($0, sizeMax: settings.cacheBytesMax / 2, limits: settings.pageLimits)
        }
        trees = Forest(partitioning, loop: settings.shard, loops: settings.shards)
        expiryIndex = ExpiryIndex(partitioning)
    }

    // MARK: Finding

    /// Returns nil if the key is not cached.
    @inline(__always)
    mutating func find(_ key: ObjectKey, _ context: inout ShardContext) -> CacheHandle? {
        guard let handle = cache.find(key) else {
            context.counters.cacheMisses += 1
            return nil
        }
        context.counters.cacheHits += 1
        // The entry may date from before the common clock went back.
        if context.clock.isBehind(context.now) { settleStamps(handle: handle, &context) }
        return handle
    }

    /// Like `find`, but counts neither a hit nor a miss.
    mutating func peek(_ key: ObjectKey) -> CacheHandle? { cache.find(key) }

    /// The size by which a command's work is estimated. Most commands on a large collection touch
    /// little of it, so it counts only once the pass has used up its budget.
    func size(of handle: CacheHandle, isPassSpent: Bool) -> Int {
        guard isPassSpent else { return cache[handle].spill == nil ? Int(cache[handle].size) : 0 }
        // Zeros are not stored, but they are read.
        return max(Int(cache[handle].size), cache[handle].object.pagedString?.count ?? 0)
    }

    /// Reads an object in place.
    @inline(__always)
    mutating func withObject<Result>(_ handle: CacheHandle, _ body: (Object) -> Result) -> Result {
        cache.look(handle) { body($0.object) }
    }

    /// Reads an entry in place. `body` may change only `usedSeconds` and `sharedUntilMs`.
    @inline(__always)
    mutating func withEntry<Result>(_ handle: CacheHandle, _ body: (inout CacheEntry) -> Result)
        -> Result
    {
        cache.look(handle, body)
    }

    mutating func copy(of handle: CacheHandle) -> Object { withObject(handle) { $0 } }

    mutating func isUnknown(of handle: CacheHandle) -> Bool { withObject(handle) { $0.isUnknown } }

    /// The batch with the last change of the object.
    @inline(__always)
    func batch(of handle: CacheHandle) -> UInt64 { cache[handle].batch }

    func digest(of handle: CacheHandle) -> KeyMark { cache[handle].digest }

    /// Whether the entry is made from hints, for a key of which this node is no primary.
    @inline(__always)
    func isFallbackCopy(_ handle: CacheHandle) -> Bool { cache[handle].isFallback }

    /// Keeps the entry in the cache, and its handle valid, until `unpin`.
    mutating func pin(_ handle: CacheHandle) { cache.look(handle) { $0.pins += 1 } }

    mutating func unpin(_ handle: CacheHandle) {
        cache.look(handle) { entry in
            invariant(entry.pins > 0, "the entry is not pinned")
            entry.pins -= 1
        }
    }

    // MARK: Writing

    /// Applies a local write under a new dot, and stores it. Returns the dot and the record for the
    /// other replicas, which is empty if a corrupt page or its size has prevented the write.
    mutating func apply(
        _ mutation: ObjectMutation, to handle: CacheHandle, mayRetire: Bool = false,
        _ context: inout ShardContext
    ) -> (record: [UInt8], dot: Dot) {
        snapshotBeforeChange(handle)
        if context.feed.isOn { noticeExpiry(of: handle, &context) }
        if !stagedKeys.isEmpty, isStaged(handle) { renewActor(handle: handle, &context) }
        if dots.hasUndecided { dots.retireUndecided(of: cache[handle].key) }
        let stamp = nextStamp(handle: handle, &context)
        let dot: Dot
        var change = ObjectChange.other
        var precomputed: [UInt8]?
        switch mutation {
        case .plain(let plain):
            change = .event
            dot = nextDot(handle: handle, seen: nil, &context)
            if !context.precomputed.isEmpty,
                let write = context.takePrecomputed(
                    plain, dot: dot, on: cache[handle].object, cache[handle].key)
            {
                (cache[handle].object, precomputed) = write
                break
            }
            if injected(.setCoversNothing), cache[handle].object.add(plain, dot, stamp) { break }
            if mayRetire, case let key = cache[handle].key {
                retirement.apply(to: &cache[handle].object, of: key, &context)
            }
            let rules = cache.look(handle) {
                retirement.rules(for: plain, on: &$0, isLocked: false, &context)
            }
            cache[handle].object.write(
                plain, dot: dot, stamp: stamp, nowMs: context.ttlClockMs, rules: rules)
        case .dynamo(let value, let seen):
            dot = nextDot(handle: handle, seen: seen.context, &context)
            var covered = seen
            if injected(.putIgnoresContext) { covered = Sighting() }
            if injected(.putCoversUnseen) { covered = cache[handle].object.sighting }
            let rules = cache.look(handle) {
                retirement.rules(for: .delete, on: &$0, isLocked: false, &context)
            }
            cache[handle].object.write(value, seen: covered, dot: dot, stamp: stamp, rules: rules)
            if cache[handle].object.entries.count > 1 { context.counters.siblingsMade += 1 }
        case .probe:
            change = .event
            dot = nextDot(handle: handle, seen: nil, &context)
            cache[handle].object.note(dot)
        case .imported(var object):
            object.versions = Versions()
            // The new dot moves this node past imported actors with its node number.
            dot = nextDot(handle: handle, seen: object.context, &context)
            _ = context.merge(object, into: &cache[handle].object)
            cache[handle].object.note(dot)
        }
        if injected(.tombstoneDropsContext) { cache[handle].object.forgetIfDeleted() }
        // Replicas get the context unpruned, so that they learn all that the write supersedes.
        let actorsMax = context.settings.contextActorsMax
        let whole = cache.look(handle) {
            $0.object.context.actorCount > actorsMax && !$0.object.needsCollections
                ? $0.object.encoded() : nil
        }
        prune(handle: handle, &context)
        var record = store(handle: handle, change: change, &context)
        if Object.isOutline(record: record.span) {
            record = precomputed ?? withObject(handle) { $0.encodedForPeer() }
        }
        context.work.noteStored(bytes: record.count)
        return (whole ?? record, dot)
    }

    @inline(never)
    mutating func isStaged(_ handle: CacheHandle) -> Bool {
        stagedKeys.contains(cache.look(handle) { $0.key })
    }

    /// A timestamp later than all in the object and all that the shard has accepted.
    private mutating func nextStamp(handle: CacheHandle, _ context: inout ShardContext) -> Timestamp
    {
        var latest = cache.look(handle) { $0.object.latestStamp }
        if latest > context.clock.stampLimit(context.now) {
            settle(handle: handle, &context)
            latest = cache.look(handle) { $0.object.latestStamp }
        }
        return context.clock.nextStamp(after: latest, context.now)
    }

    private mutating func nextDot(
        handle: CacheHandle, seen: CausalContext?, _ context: inout ShardContext
    ) -> Dot {
        guard !cache[handle].isFallback else {
            return dots.nextOfFallback(
                for: cache[handle].key, cache[handle].object.context, seen: seen, context.now)
        }
        let node = context.settings.node
        let last = cache.look(handle) { cached in
            cached.object.context.latestActor(of: node).map {
                Dot(actor: $0, counter: cached.object.context.highestCounter(of: $0))
            }
        }
        return dots.next(after: last, seen: seen, context.now, into: &context.effects)
    }

    /// Adds the object to the open batch. Returns its patch if it has one, or else its head record.
    /// Returns nothing, and undoes the change, if `storeCells` fails.
    ///
    /// - Parameter given: the encoded object, if known.
    @discardableResult
    mutating func store(
        handle: CacheHandle, given: [UInt8]? = nil, change: ObjectChange = .other,
        _ context: inout ShardContext
    ) -> [UInt8] {
        let hasCells = cache.look(handle) {
            ($0.object.needsCollections || $0.spill != nil) && !$0.isFallback
        }
        guard
            let (head, patch) = hasCells ? storeCells(handle: handle, change, &context) : (nil, nil)
        else { return [] }
        let record = head ?? given ?? cache.look(handle) { $0.object.encoded() }
        if !staleEntries.isEmpty { distrustDigest(handle: handle, context) }
        let batch = context.batches.open
        let isFallback = cache.look(handle) { entry in
            (entry.isUnchanged, entry.isBacked, entry.batch) = (false, false, batch)
            return entry.isFallback
        }
        context.batches.noteStore()
        guard !isFallback else {
            // A fallback copy reaches the disk only as a hint.
            cache.resize(handle, writtenBatch: context.batches.written)
            return record
        }
        cache.resize(handle, writtenBatch: evictableBatch(&context))
        let (name, position, old, new) = cache.look(handle) { cached in
            let digest = Self.digest(of: cached.object, at: cached.key.position)
            defer { cached.digest = digest }
            return (RecordKey.head(of: cached.key), cached.key.position, cached.digest, digest)
        }
        let isMerge = given != nil
        let before = noteLifetime(
            of: handle, named: name, size: record.count, isMerge: isMerge, &context)
        if !context.bounds.isEmpty { noteBoundedStore(handle, before: before, &context) }
        if hasIndexes { updateIndexes(handle, isMerge: isMerge, &context) }
        let isNewLifetime = cache[handle].counted != before
        if context.feed.isOn, isNewLifetime || withObject(handle, { $0.hasFieldTTLs }) {
            setExpiryTimer(of: handle, &context)
        }
        // The first change after an expiry counts it.
        if isNewLifetime, before.endMs ?? .max <= context.ttlClockMs {
            context.counters.expirations += 1
        }
        recentChanges.note(position, batch: batch)
        var counted = new
        if injected(.treesMissMerges), isMerge { counted = old }
        if injected(.treesCountTwice), isMerge { trees.note(position, name, from: old, to: new) }
        trees.note(position, name, from: old, to: counted)
        if old != new {
            changes.noteChange(
                at: position, isTombstone: new.isTombstone, context.routing.partitioning,
                context.now)
            if journals.isOn { journalChange(of: handle, isMerge: given != nil, &context) }
        }
        context.effects.append(.write(.put(.objects, key: name, value: record)))
        if !acceptor.isEmpty {
            let (key, versions) = withEntry(handle) { ($0.key, $0.object.versions) }
            acceptor.close(key, by: versions, &context)
        }
        if !reportedKeys.isEmpty { reportChange(handle: handle, &context) }
        if withObject(handle, { $0.hasDroppedValue }) { reportDroppedValue(of: handle, &context) }
        return patch ?? record
    }

    @inline(never)
    mutating func reportDroppedValue(of handle: CacheHandle, _ context: inout ShardContext) {
        let nowMs = context.ttlClockMs
        if let value = withEntry(handle, { DroppedValue(of: $0.key, $0.object, nowMs: nowMs) }) {
            droppedValues.post(value, &context)
        }
    }

    @inline(never)
    private mutating func reportChange(handle: CacheHandle, _ context: inout ShardContext) {
        let key = cache.look(handle) { $0.key }
        if reportedKeys.contains(key) { changedKeys.post(key, &context) }
    }

    @inline(__always)
    static func digest(of object: borrowing Object, at position: Position) -> KeyMark {
        if injected(.treesTellExpiry) { return object.digestWithExpiry(at: position) }
        return object.digest(at: position)
    }

    /// The last batch whose entries may be evicted.
    func evictableBatch(_ context: inout ShardContext) -> UInt64 {
        if injected(.evictsUnwritten) { return .max }
        return context.batches.written
    }

    /// Evicts what could not be evicted earlier. Called every tick.
    mutating func evictExcess(_ context: inout ShardContext) {
        cache.settle(writtenBatch: context.batches.written)
        cellWaiters.tick(nowNs: context.now.monotonicNs)
        lagging.tick(nowNs: context.now.monotonicNs)
    }

    /// Prunes the causal context to its bound.
    mutating func prune(handle: CacheHandle, _ context: inout ShardContext) {
        let actorsMax = context.settings.contextActorsMax
        guard cache.look(handle, { $0.object.context.actorCount > actorsMax }) else { return }
        if injected(.prunesLiveActors) { cache[handle].object.dropOldestEntry() }
        let own = cache[handle].object.context.epochsMs(of: context.settings.node)
        let pruned = cache[handle].object.pruneContext(to: actorsMax)
        // Every actor may still have a live entry.
        guard pruned > 0 else { return }
        context.counters.actorsPruned += UInt64(pruned)
        let left = cache[handle].object.context.epochsMs(of: context.settings.node)
        if let ms = own.last(where: { !left.contains($0) }) { dots.notePruned(ownEpochMs: ms) }
    }

    // MARK: Impossible timestamps

    /// Corrects timestamps that no clock can have issued, which an earlier release may have stored.
    /// Other nodes would refuse them; corrected, they merge and lose to any properly timed value.
    mutating func settleStamps(handle: CacheHandle, _ context: inout ShardContext) {
        // Without the common time, no timestamp can be judged.
        guard context.clock.isSound else { return }
        let limit = context.clock.stampLimit(context.now)
        guard cache.look(handle, { $0.object.latestStamp }) > limit else { return }
        settle(handle: handle, &context)
        store(handle: handle, &context)
    }

    private mutating func settle(handle: CacheHandle, _ context: inout ShardContext) {
        context.counters.stampsSettled += 1
        let (limit, settled) = (context.clock.stampLimit(context.now), context.clock.settledStamp)
        cache.look(handle) { _ = $0.object.settleStamps(past: limit, to: settled) }
    }

    // MARK: Merging

    /// Merges another replica's state into the entry; returns the reason if it must not.
    mutating func merge(
        _ delta: Delta, into handle: CacheHandle, _ source: Delta.Source = .pushed,
        _ context: inout ShardContext
    ) -> StoreRefusal? {
        if changes.comparingCount > 0 {
            let partition = context.routing.partition(of: cache[handle].key)
            changes.noteArrival(of: delta.head, at: cache[handle].object, in: partition)
        }
        if let refusal = refusal(toMerge: delta.head, into: handle, source, &context) {
            return refusal
        }
        let flushStamp = context.routing.flushStamp
        guard flushStamp > .zero, delta.head.hasEvent(upTo: flushStamp) else {
            return join(
                delta.head, delta.headRecord, delta.change, handle: handle, source,
                &context)
        }
        var rest = delta.head
        rest.dropEntries(upTo: flushStamp)
        guard !delta.head.isCorrupt else { return .overloaded }
        return join(rest, nil, .other, handle: handle, source, &context)
    }

    /// Why the object must not be merged into the entry; nil if it may.
    @inline(__always)
    mutating func refusal(
        toMerge incoming: Object, into handle: CacheHandle, _ source: Delta.Source,
        _ context: inout ShardContext
    ) -> StoreRefusal? {
        guard context.clock.accepts(incoming.latestStamp, context.now) else {
            context.counters.stampsRefused += 1
            return .clock
        }
        if !context.space.allows(.reserve), source != .fetched { return .diskFull }
        if !context.space.allows(.growth), source == .pushed,
            incoming.isLive(nowMs: context.now.wallMs),
            !cache.look(handle, { incoming.isCollection(smallerThan: $0.object) })
        {
            return .diskFull
        }
        // The result must still fit in a frame.
        return cache.look(handle) { $0.object.canJoin(incoming, isPaged: true) } ? nil : .overloaded
    }

    /// Merges an object that has no flushed entries.
    private mutating func join(
        _ incoming: Object, _ record: [UInt8]?, _ change: ObjectChange, handle: CacheHandle,
        _ source: Delta.Source, _ context: inout ShardContext
    ) -> StoreRefusal? {
        let isFetched = source == .fetched
        let wasPruned =
            !cache[handle].isFallback && noticeAmnesia(incoming.context, handle: handle, &context)
        if !isFetched { snapshotBeforeChange(handle) }
        cache.look(handle) { siblings.note(incoming, into: $0.object, at: $0.key.position) }
        let expiring = context.feed.isOn ? expiringCopy(handle, &context) : nil
        let before = cache.look(handle) { incoming.isPaged || $0.spill != nil ? $0.object : nil }
        let isChanged = cache[handle].object.mergeReplica(incoming, context)
        if let before, !isChanged || before.isCorrupt || incoming.isCorrupt {
            // An equal result may be on other pages.
            cache[handle].object = before
            return before.isCorrupt || incoming.isCorrupt ? .overloaded : nil
        }
        guard isChanged else { return nil }
        if cache[handle].isWatched { noteWatchedMerge(handle, by: context.settings.node) }

        if let expiring { noticeExpiry(of: expiring, mergedInto: handle, &context) }
        if context.feed.isOn, !isFetched { noticeExpiry(of: handle, &context) }
        if !isFetched, context.clock.isShared {
            cache[handle].object.expire(nowMs: context.expiredMs)
        }
        if wasPruned { renewActor(handle: handle, &context) }
        prune(handle: handle, &context)
        let isIncoming = record != nil && cache.look(handle) { $0.object == incoming }
        let stored = store(
            handle: handle, given: isIncoming ? record : nil, change: change, &context)
        guard stored.isEmpty, let before else { return nil }
        cache[handle].object = before
        return .overloaded
    }

    /// Continues the key under a new actor.
    mutating func renewActor(handle: CacheHandle, _ context: inout ShardContext) {
        context.counters.actorsRenewed += 1
        if let index = stagedKeys.index(of: cache[handle].key) {
            stagedKeys.values[index].isUndisturbed = false
        }
        let knownMs = cache[handle].object.context.newestEpochMs(of: context.settings.node)
        cache[handle].object.note(dots.fresh(pastEpochMs: knownMs, context.now))
    }

    /// Replaces an unreadable record by other replicas' state. Returns the entry, pinned; nil
    /// if that state is corrupt by now.
    mutating func replaceUnreadable(
        _ key: ObjectKey, _ object: Object, _ context: inout ShardContext
    ) -> CacheHandle? {
        guard !object.isCorrupt else { return nil }
        context.counters.recordsRepaired += 1
        invariant(peek(key) == nil, "a key was loaded while it was being repaired")
        noteCaching(at: key.position)
        let handle = cache.insert(key, object, writtenBatch: context.batches.written)
        pin(handle)
        invalidateTrees(at: key.position)
        // A count may have read the head since the load failed, if only a page is corrupt.
        accounts.invalidate(context.routing.partition(of: key))
        // The indexes may have a row for the lost record.
        if hasIndexes { cache[handle].indexed = IndexedVersion(Object(), batch: 0) }
        renewActor(afterLossOf: handle, &context)
        prune(handle: handle, &context)
        discardCells(handle: handle, &context)
        // The lost record may have been newer.
        if journals.isOn { journals.note(key, &context) }
        guard store(handle: handle, &context).isEmpty else { return handle }
        unpin(handle)
        _ = cache.evict(handle, writtenBatch: .max)
        return nil
    }

    private mutating func invalidateTrees(at position: Position) {
        if injected(.trustsTreesOfDamage) { return }
        trees.each { $0.invalidate(position) }
    }

    /// The count of this node's dots was lost with the record.
    private mutating func renewActor(afterLossOf handle: CacheHandle, _ context: inout ShardContext)
    {
        if injected(.healsUnderOldActor) { return }
        renewActor(handle: handle, &context)
    }

    /// Stores a cached object again because its record is corrupt.
    mutating func rewrite(handle: CacheHandle, _ context: inout ShardContext) {
        guard detachFromPages(handle, &context) else { return }
        context.counters.recordsRepaired += 1
        let position = cache[handle].key.position
        trees.each { $0.invalidate(position) }
        discardCells(handle: handle, &context)
        store(handle: handle, &context)
    }

    // MARK: Tombstones

    /// Purges a tombstone, as all replicas do. Later local writes to the key use a new actor.
    mutating func purge(handle: CacheHandle, _ context: inout ShardContext) {
        context.counters.tombstonesPurged += 1
        let actor = remove(handle: handle, &context)
        if injected(.purgeReusesActors) { return }
        dots.notePurged(ownEpochMs: actor)
    }

    /// The same, unless a deletion has left a TTL. Only that is dropped then, on all replicas
    /// before a later round can purge the rest.
    mutating func purgeOrDropTTL(handle: CacheHandle, _ context: inout ShardContext) {
        guard withObject(handle, { [nowMs = context.expiredMs] in $0.hasLeftoverTTL(nowMs: nowMs) })
        else { return purge(handle: handle, &context) }
        cache[handle].object.dropLeftovers()
        store(handle: handle, &context)
    }

    /// Deletes the record in `handle`, and returns the latest epoch of this node that it had.
    mutating func remove(handle: CacheHandle, _ context: inout ShardContext) -> UInt64 {
        acceptor.promises.forget(version: withObject(handle) { $0.versions.highest }, &context)
        if !staleEntries.isEmpty { distrustDigest(handle: handle, context) }
        if let spill = cache.look(handle, { $0.spill.take() }) { deleteCells(of: spill, &context) }
        let batch = context.batches.open
        let (key, held, actor) = cache.look(handle) {
            $0.purge(in: batch, by: context.settings.node)
        }
        let name = RecordKey.head(of: key)
        var digest = held
        if injected(.treesOutlivePurge) { digest = .none }
        let before = noteLifetime(of: handle, named: name, size: 0, isMerge: false, &context)
        trees.note(key.position, name, from: digest, to: .none)
        if !context.bounds.isEmpty { noteBoundedStore(handle, before: before, &context) }
        if hasIndexes { updateIndexes(handle, isMerge: false, &context) }
        cache.resize(handle, writtenBatch: evictableBatch(&context))
        context.write(.delete(.objects, key: name))
        return actor
    }

    /// Removes departed members' actors from the context, as all replicas do.
    mutating func retireDeparted(handle: CacheHandle, _ context: inout ShardContext) {
        let actors = withObject(handle) {
            Self.retirableActors(in: $0, departed: context.routing.departed)
        }
        // Nothing is left to retire.
        guard !actors.isEmpty else { return }
        context.counters.actorsRetired += UInt64(actors.count)
        cache[handle].object.retire(actors)
        store(handle: handle, &context)
    }

    /// Drops values older than the watermark that a replica which has purged more does not know,
    /// and merges that replica's state. A tombstone stays, since that replica may have missed it.
    /// Returns false if the entry is in use.
    mutating func catchUpWithPurge(
        handle: CacheHandle, watermarkMs: UInt64, _ theirs: Delta, _ context: inout ShardContext
    ) -> Bool {
        guard isIdle(handle) else { return false }
        var rest = cache[handle].object
        if rest.hasValue, rest.forgetEntries(untilMs: watermarkMs, notIn: theirs.head.context) {
            let ownMs = withObject(handle) { $0.context.newestEpochMs(of: context.settings.node) }
            let isEmpty = !rest.containsEvent { _ in true }
            guard !isCorrupt(handle) else { return false }
            if journals.isOn { journalChange(of: handle, isMerge: true, &context) }
            if isEmpty {
                purge(handle: handle, &context)
            } else {
                dots.notePurged(ownEpochMs: ownMs)
                cache[handle].object = rest
                store(handle: handle, &context)
            }
        }
        // Anti-entropy repeats a merge that is refused, and brings the cells of an outline.
        if !theirs.head.isUnknown, theirs.head.cellGeneration == nil {
            _ = merge(theirs, into: handle, .pushed, &context)
        }
        return !isCorrupt(handle)
    }

    // MARK: Overwrites and fallback copies

    /// Ranks an overwrite's value above its siblings if that suffices, and removes from `rest` what
    /// then need not be superseded.
    mutating func lift(above rest: inout Overwrite.Rest, leavesValue: Bool, handle: CacheHandle) {
        cache.look(handle) { entry in
            if leavesValue, entry.object.lift(above: rest.registers, preferring: rest.unseen) {
                rest.registers = []
            } else {
                rest.spareLosers(in: entry.object)
            }
        }
    }

    /// Returns the pinned fallback copy of a key: the merge of this node's hints. What an earlier
    /// command has left in the entry counts only while it is pinned, since it may predate delivered
    /// hints.
    mutating func openFallbackCopy(of key: ObjectKey, _ context: inout ShardContext) -> CacheHandle
    {
        let (object, batch) = hints.object(of: key, &context)
        let written = context.batches.written
        guard let handle = cache.find(key.ofFallback) else {
            let handle = cache.insert(key.ofFallback, object, writtenBatch: written)
            cache[handle].isFallback = true
            cache[handle].pins = 1
            cache[handle].batch = batch
            return handle
        }
        cache[handle].batch = max(cache[handle].batch, batch)
        if cache[handle].pins == 0 {
            cache[handle].object = object
        } else {
            snapshotBeforeChange(handle)
            _ = context.merge(object, into: &cache[handle].object)
        }
        pin(handle)
        cache.resize(handle, writtenBatch: written)
        return handle
    }

    // MARK: Expiry and flushes

    mutating func expire(handle: CacheHandle, _ context: inout ShardContext) {
        let nowMs = context.expiredMs
        guard cache[handle].object.wantsExpiry(nowMs: nowMs) else {
            // It has not expired, or its payload is gone already.
            if context.feed.isOn, withObject(handle, { $0.hasFieldTTLs && $0.hasValue }) {
                noticeExpiry(of: handle, &context)
            }
            return
        }
        guard !cache[handle].isFallback else { return cache[handle].object.expire(nowMs: nowMs) }
        if context.feed.isOn { noticeExpiry(of: handle, &context) }
        guard context.clock.isShared else { return }
        cache[handle].object.expire(nowMs: nowMs)
        if injected(.expiryDropsEntries) { cache[handle].object.dropAllEntries() }
        store(handle: handle, &context)
    }

    /// Resets the in-memory state when the open batch deletes all of the shard's data.
    mutating func dropAll(_ context: inout ShardContext) {
        dropCopies(&context) { _ in true }
        acceptor.dropAll(&context)
        emptyCache()
        emptyTrees()
        vnodes.dropAll(context.routing.partitioning, batch: context.batches.open)
        noteDeletion(of: context.routing.partitioning.all.filter(context.isOfThisShard), &context)
    }

    private mutating func emptyCache() {
        if injected(.flushKeepsMemory) { return }
        cache.removeAll()
    }

    private mutating func emptyTrees() {
        if injected(.treesOutliveFlush) { return }
        trees.each { $0.dropAll() }
    }

    /// Resets the trees and counts of partitions whose records are deleted in this batch.
    mutating func forget(_ partitions: [PartitionID], _ context: inout ShardContext) {
        let partitioning = context.routing.partitioning
        dropCopies(&context) { partitions.contains(partitioning.partition(of: $0.key.position)) }
        for partition in partitions {
            trees.each { $0.drop(partition) }
            vnodes.drop(partition, context.routing.partitioning, batch: context.batches.open)
        }
        noteDeletion(of: partitions, &context)
        context.batches.noteStore()
    }

    private mutating func noteDeletion(of partitions: [PartitionID], _ context: inout ShardContext)
    {
        trimExpiryIndex(partitions, &context)
        undoIngestions(into: partitions, context.routing.partitioning)
    }

    mutating func split(_ split: Split, _ context: inout ShardContext) {
        let unverified = split.earlier.all.filter {
            context.routing.unverified.contains(split.parts(of: $0)[0])
        }
        UnverifiedRecords.rename(unverified.map(split.earlier.name), &context)
        hints.split(split, &context)
        trees.each { $0.split(split) }
        vnodes.split(split)
        staleEntries.split(split)
    }

    mutating func noteWritten(_ batch: UInt64) {
        pages?.noteWritten(batch)
        cache.evictDiscarded(writtenBatch: batch)
        vnodes.noteWritten(batch, lastLoad: loads.lastNumber)
    }

    // MARK: Batches

    /// Adds the Merkle tree log, the journal and the timestamp high-water mark to the batch.
    mutating func finishBatch(
        adding add: (WriteBatch.Change) -> Void, _ context: inout ShardContext
    ) {
        logTrees(adding: add, context)
        if journals.hasWrites { journals.finishBatch(adding: add, context) }
        if context.clock.isSound { highWaterMark.settle(context.clock, context.now) }
        let latestMs = context.clock.latestStamp(context.now).wallMs
        if let change = highWaterMark.change(covering: latestMs, context.settings) { add(change) }
    }

    private mutating func logTrees(
        adding add: (WriteBatch.Change) -> Void, _ context: borrowing ShardContext
    ) {
        if injected(.treesComeLate), context.batches.open % 2 == 0 { return }
        let format = TreeLog.Format(context.routing.level)
        trees.each { $0.close(format, into: add) }
    }

    /// No timestamp that this shard has issued or accepted is later, nor is the last flush.
    func latestStampMs(_ context: ShardContext) -> UInt64 {
        if injected(.watermarkFollowsClock) { return context.now.wallMs }
        let storedMs = highWaterMark.boundMs(context.clock, context.now)
        return max(context.clock.latestStamp(context.now).wallMs, storedMs)
    }
}
