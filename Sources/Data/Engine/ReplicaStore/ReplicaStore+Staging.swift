internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletRecords

/// The private copy of an object on which a transaction or a proposal writes.
///
/// Its writes have real dots, so its record can be merged by any node, any number of times. This
/// node must therefore not give those dots to other writes while the record may still be merged.
struct StagedObject: Sendable {
    let base: Object
    var entry: CacheEntry
    /// This node's last dot in it; nil without writes.
    fileprivate(set) var lastDot: Dot?
    let isBaseSpilled: Bool
    /// What the cache entry had stored then.
    fileprivate let baseDigest: KeyMark
    /// The time that its writes have seen.
    fileprivate var writtenMs = UInt64.max
    /// The record of all its writes, if a worker has made the last one.
    fileprivate var record: [UInt8]?
    /// Whether it is on pages that a worker has made, and so shares none with the base.
    fileprivate var isRewritten = false
    /// Whether `record` is another proposal's, which `entry` lacks.
    fileprivate(set) var isAdopted = false

    @inline(__always)
    fileprivate init(_ object: Object, of cached: inout CacheEntry) {
        (base, entry) = (object, CacheEntry(key: cached.key, object: object))
        (isBaseSpilled, baseDigest) = (cached.spill != nil, cached.digest)
        entry.usedSeconds = cached.usedSeconds
    }

    var isCorrupt: Bool { base.isCorrupt || entry.object.isCorrupt }
    /// Whether its writes create or delete the key, which `DBSIZE` shows without a read.
    var changesExistence: Bool { base.hasValue != entry.object.hasValue }

    /// See `ReplicaStore.size(of:isPassSpent:)`.
    @inline(__always)
    func size(isPassSpent: Bool) -> Int {
        guard isPassSpent else { return isBaseSpilled ? 0 : entry.object.payloadSize }
        return max(entry.object.payloadSize, entry.object.pagedString?.count ?? 0)
    }

    /// Makes the record of another proposal its own. Returns false if that is corrupt.
    mutating func adopt(_ other: [UInt8], at ballot: Ballot, in scope: UInt8) -> Bool {
        record = try? Object.restamp(other) { $0.advance(to: ballot, in: scope) }
        isAdopted = true
        return record != nil
    }

    /// Call after the last write.
    mutating func stamp(_ version: Versions.Version) {
        entry.object.versions.raise(to: version)
        record = record.flatMap { try? Object.restamp($0) { $0.raise(to: version) } }
    }

    /// The base's expiry, if the writes came before it and have moved or removed it.
    var avertedExpiry: KeyExpiry? {
        guard case .until(let atMs) = base.lifetime, writtenMs < atMs,
            entry.object.lifetime != .until(atMs)
        else { return nil }
        return KeyExpiry(key: entry.key, atMs: atMs)
    }
}

/// Writes that are made now and stored later, or never.
extension ReplicaStore {
    /// Reserves the key's next dots, until `endStaging`.
    mutating func beginStaging(_ handle: CacheHandle, isProposal: Bool = false) -> StagedObject {
        let staged = withEntry(handle) { StagedObject($0.object, of: &$0) }
        invariant(!stagedKeys.contains(staged.entry.key), "two transactions stage one key")
        stagedKeys.insert((true, isProposal), for: staged.entry.key)
        return staged
    }

    /// False once this node has written the key itself, which only a failure allows. The staged
    /// object must then get no more writes.
    @inline(__always)
    func isUndisturbed(_ key: ObjectKey) -> Bool {
        stagedKeys.index(of: key).map { stagedKeys.values[$0].isUndisturbed } ?? false
    }

    mutating func markProposed(_ key: ObjectKey) {
        if let index = stagedKeys.index(of: key) { stagedKeys.values[index].isProposed = true }
    }

    /// Whether this replica counts as accepting a proposal of its own.
    @inline(__always)
    func blocksProposals(_ key: ObjectKey) -> Bool {
        if injected(.acceptsBesideOwnProposal) { return false }
        return !stagedKeys.isEmpty
            && stagedKeys.index(of: key).map { stagedKeys.values[$0].isProposed } == true
    }

    /// Whether the entry is still the staged object's base.
    @inline(__always)
    mutating func isUnchanged(since staged: borrowing StagedObject, _ handle: CacheHandle) -> Bool {
        cache.look(handle) {
            $0.digest == staged.baseDigest && $0.object.context == staged.base.context
        }
    }

    mutating func stage(
        _ mutation: Mutation, in staged: inout StagedObject, nowMs: UInt64, mayRetire: Bool,
        _ context: inout ShardContext
    ) {
        let nowMs = context.ttlClockMs(at: nowMs)
        let dot = nextDot(of: staged, seen: nil, &context)
        (staged.lastDot, staged.writtenMs, staged.record) = (dot, nowMs, nil)
        if !context.precomputed.isEmpty,
            let write = context.takePrecomputed(
                mutation, dot: dot, on: staged.entry.object, staged.entry.key)
        {
            (staged.entry.object, staged.record) = (write.object, write.record)
            if copies.keep(holding: write.object, untilNs: .max) { staged.isRewritten = true }
            return
        }
        let stamp = context.clock.nextStamp(after: staged.entry.object.latestStamp, context.now)
        if mayRetire, case .edit = mutation {
            retirement.apply(to: &staged.entry.object, of: staged.entry.key, &context)
        }
        let rules = retirement.rules(for: mutation, on: &staged.entry, isLocked: true, &context)
        staged.entry.object.write(mutation, dot: dot, stamp: stamp, nowMs: nowMs, rules: rules)
    }

    @inline(__always)
    private mutating func nextDot(
        of staged: borrowing StagedObject, seen: CausalContext?, _ context: inout ShardContext
    ) -> Dot {
        if dots.hasUndecided { dots.retireUndecided(of: staged.entry.key) }
        let last = staged.entry.object.latestDot(of: context.settings.node)
        return dots.next(after: last, seen: seen, context.now, into: &context.effects)
    }

    /// The same for a write that supersedes what its client has seen.
    mutating func stage(
        _ value: [UInt8]?, seen: Sighting, in staged: inout StagedObject,
        _ context: inout ShardContext
    ) {
        let dot = nextDot(of: staged, seen: seen.context, &context)
        (staged.lastDot, staged.writtenMs, staged.record) = (dot, context.ttlClockMs, nil)
        let stamp = context.clock.nextStamp(after: staged.entry.object.latestStamp, context.now)
        let rules = retirement.rules(for: .delete, on: &staged.entry, isLocked: true, &context)
        staged.entry.object.write(value, seen: seen, dot: dot, stamp: stamp, rules: rules)
        if staged.entry.object.entries.count > 1 { context.counters.siblingsMade += 1 }
    }

    /// Returns a function that makes a write on `staged` off the loop, under the dot that the key's
    /// next write will get. It reserves nothing.
    mutating func precomputation(
        on staged: StagedObject, into pages: PagedCollection, _ context: inout ShardContext
    ) -> @Sendable (Mutation, inout Precomputed) -> Void {
        let dot = nextDot(of: staged, seen: nil, &context)
        let stamp = context.clock.nextStamp(after: staged.entry.object.latestStamp, context.now)
        var entry = staged.entry
        let rules = retirement.rules(for: .delete, on: &entry, isLocked: true, &context)
        return { [settings = context.settings] mutation, result in
            var staged = staged
            staged.record = nil
            staged.entry.object.write(
                mutation, dot: dot, stamp: stamp, nowMs: result.nowMs, rules: rules)
            guard let record = Self.record(of: staged) else { return }
            (result.event, result.record) = ((dot, stamp), record)
            result.rewrite(staged.entry.object, for: record, into: pages, settings)
        }
    }

    /// The record of the staged writes; a patch if the collection is large. Nil if a page is
    /// corrupt.
    static func record(of staged: StagedObject) -> [UInt8]? {
        if let record = staged.record { return record }
        let object = staged.entry.object
        let changes: CellChanges? =
            if !staged.isBaseSpilled || object.cellCount <= 1 {
                nil
            } else if staged.isRewritten {
                CellChanges(from: staged.base, to: object, countMax: object.cellCount)
            } else {
                CellChanges(worthKeepingFrom: staged.base, to: object)
            }
        let record =
            changes.map {
                ObjectPatch.encode(outline: object.outline(), base: staged.base.context, $0)
            } ?? object.encoded()
        return staged.isCorrupt ? nil : record
    }

    /// Whether `commit` needs no merge.
    mutating func canCommit(
        _ staged: StagedObject, to handle: CacheHandle, _ context: inout ShardContext
    ) -> Bool {
        !isWatched(handle) && isUnchanged(since: staged, handle)
            && !staged.isCorrupt && !isCorrupt(handle)
            && staged.entry.object.context.actorCount <= context.settings.contextActorsMax
            && context.clock.accepts(staged.entry.object.latestStamp, context.now)
    }

    /// Stores the staged object. Returns what `store` does, or the record that a worker has made.
    ///
    /// - Parameter record: the result of `record(of:)`, if known.
    mutating func commit(
        _ staged: StagedObject, record: [UInt8]?, to handle: CacheHandle,
        _ context: inout ShardContext
    ) -> [UInt8] {
        snapshotBeforeChange(handle)
        let expiring = context.feed.isOn ? expiringCopy(handle, &context) : nil
        cache.look(handle) { $0.object = staged.entry.object }
        if let expiring { noticeExpiry(of: expiring, mergedInto: handle, &context) }
        let whole = record.flatMap { ObjectPatch.isPatch($0) ? nil : $0 }
        let stored = store(handle: handle, given: whole, change: .event, &context)
        if stored.isEmpty, cache[handle].spill == nil { cache[handle].object = staged.base }
        return stored.isEmpty ? stored : staged.record ?? stored
    }

    /// Stores the staged object, or merges it if the entry has changed. Returns whether it could.
    mutating func commitOrMerge(
        _ staged: StagedObject, record: [UInt8], to handle: CacheHandle,
        _ context: inout ShardContext
    ) -> Bool {
        if staged.isAdopted {
            guard let delta = withObject(handle, { Delta(decoding: record, completedWith: $0) })
            else { return false }
            snapshotBeforeChange(handle)
            return merge(delta, into: handle, .fetched, &context) == nil
        }
        if canCommit(staged, to: handle, &context) {
            return !commit(staged, record: record, to: handle, &context).isEmpty
        }
        guard !staged.isCorrupt else { return false }
        snapshotBeforeChange(handle)
        return merge(
            delta(of: staged, record: record, for: handle), into: handle, .fetched, &context) == nil
    }

    /// What to merge into an entry that is no longer the staged object's base.
    mutating func delta(of staged: StagedObject, record: [UInt8], for handle: CacheHandle) -> Delta
    {
        let isPatch = ObjectPatch.isPatch(record)
        var delta = Delta(head: staged.entry.object, headRecord: isPatch ? nil : record)
        if isPatch, withObject(handle, { $0.context.includes(staged.base.context) }) {
            delta.change = .patch([])
        }
        return delta
    }

    /// - Parameter mayBeMerged: whether its record may be merged although this node has not.
    mutating func endStaging(_ staged: StagedObject, mayBeMerged: Bool) {
        if let index = stagedKeys.index(of: staged.entry.key) { stagedKeys.remove(at: index) }
        if staged.isRewritten { copies.release(staged.entry.key) }
        if let expiry = staged.avertedExpiry, let dot = staged.lastDot,
            let handle = peek(expiry.key),
            withObject(handle, { $0.context.contains(dot) })
        {
            expiries.retract(expiry)
        }
        if mayBeMerged, let dot = staged.lastDot { dots.noteInDoubt(ownEpochMs: dot.actor.epochMs) }
    }
}

/// Writes without a reservation: those of workers, and those to linearizable keys, which are stored
/// once their log has committed them.
extension ReplicaStore {
    /// - Parameter object: the key's state if that is ahead of the store.
    mutating func privateCopy(of handle: CacheHandle, as object: Object?) -> StagedObject {
        withEntry(handle) { cached in
            let object = object.map { cached.spill?.paged?.rebased($0) ?? $0 }
            var staged = StagedObject(object ?? cached.object, of: &cached)
            staged.entry.size = cached.size
            return staged
        }
    }
}

extension StagedObject {
    /// Makes a write under `Actor.log`.
    mutating func write(
        _ mutation: ObjectMutation, counter: UInt64, nowMs: UInt64, _ context: inout ShardContext
    ) -> Dot {
        let latest = min(entry.object.latestStamp, context.clock.stampLimit(context.now))
        let (dot, stamp) = (
            entry.object.advanceLog(to: counter),
            context.clock.nextStamp(after: latest, context.now)
        )
        let rules = WriteRules.level5(mayRace: false)
        switch mutation {
        case .plain(let plain):
            entry.object.write(plain, dot: dot, stamp: stamp, nowMs: nowMs, rules: rules)
        case .dynamo(let value, let seen):
            entry.object.write(value, seen: seen, dot: dot, stamp: stamp, rules: rules)
        case .probe: entry.object.note(dot)
        case .imported: fatalError("a linearizable key imports no dots")
        }
        (lastDot, writtenMs) = (dot, nowMs)
        return dot
    }
}
