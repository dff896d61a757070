internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// The objects of a shard: in memory, on their way there, and into the pass's batch.
///
/// Whoever works on one has its slot, which stays where it is as long as it is pinned. Reads and
/// writes of the key that are under way are noted there: they have to know of each other.
///
/// Confined to its shard.
struct ObjectStore: Sendable {
    private(set) var cache: ObjectCache
    var doubtful = DoubtfulMemory()
    private(set) var vnodes = Vnodes()
    /// An owner of its own: what is stored changes it.
    var trees: Forest
    /// The same.
    var parked = ParkedEvents()
    private(set) var siblings = SiblingArrivals()
    /// Whether a start has found partitions that may be others' by now.
    var mayHoldOthers = false

    init(_ settings: ShardSettings, _ partitioning: Partitioning) {
        cache = ObjectCache(bytesMax: settings.cacheBytesMax)
        trees = Forest(partitioning, loop: settings.shard, loops: settings.shards)
    }

    // MARK: Finding

    /// The slot of the key's object; nil where it is not in memory.
    @inline(__always)
    mutating func find(_ key: ObjectKey, _ scope: inout Scope) -> Int? {
        guard let slot = cache.find(key) else {
            scope.counters.cacheMisses += 1
            return nil
        }
        scope.counters.cacheHits += 1
        // It may have been read, or written, when the members took a later time for the present.
        if scope.dots.isBehind(scope.now) { settleStamps(slot: slot, &scope) }
        return slot
    }

    /// The same without counting it, for what no client asks for.
    mutating func look(for key: ObjectKey) -> Int? { cache.find(key) }

    /// What commands come to on the object in `slot`: see `ObjectCache.Slot.evaluate`.
    mutating func evaluate(
        _ request: Request, slot: Int, as shown: ReadObject? = nil, _ scope: inout Scope
    ) -> Evaluation {
        if case .dynamoImport(let record) = request.operation.engineOperation {
            return evaluate(importing: record, slot: slot, as: shown, &scope)
        }
        return cache.look(slot) { slot in
            if slot.size >= scope.work.bounds.sizeMin, request.operation.kind == .read {
                scope.work.spend(request.operation.workload(onValueOf: Int(slot.size)))
            }
            return slot.evaluate(request, as: shown, &scope)
        }
    }

    func size(slot: Int?) -> Int { slot.map { Int(cache[$0].size) } ?? 0 }

    /// Looks at an object where it lies.
    @inline(__always)
    mutating func look<Result>(at slot: Int, _ body: (Object) -> Result) -> Result {
        cache.look(slot) { body($0.object) }
    }

    mutating func token(slot: Int, seen: Sighting, _ dot: Dot, exceptionsMax: Int) -> [UInt8] {
        cache.look(slot) { $0.token(seen: seen, dot, exceptionsMax: exceptionsMax) }
    }

    /// Calls `body` while the slot cannot be anybody else's.
    mutating func pin(_ slot: Int) { cache.look(slot) { $0.pins += 1 } }

    mutating func unpin(_ slot: Int) { cache.look(slot) { $0.pins -= 1 } }

    // MARK: What waits for the disk

    /// Whether commands on the key are under way that have not been evaluated.
    mutating func isBusy(_ key: ObjectKey) -> Bool {
        guard let slot = cache.find(key) else { return parked.isAwaited(key) }
        return cache[slot].reader != 0 || cache[slot].isContested
    }

    /// A load has come back: takes the object in; nil where nobody waits for it any more.
    mutating func finishLoad(
        _ token: UInt64, _ outcome: ReadOutcome, _ scope: inout Scope
    ) -> Load? {
        guard let (key, waiting) = parked.take(token) else { return nil }
        // Others have healed the record while it was read.
        if let slot = cache.find(key) {
            pin(slot)
            return .ready(slot: slot, waiting)
        }
        var object = Object()
        var mark = KeyMark.none
        let isStale = vnodes.isStale(token, of: scope.routing.partition(of: key))
        switch isStale ? .value(nil) : outcome {
        case .unreadable: return .unreadable(key, waiting)
        case .overloaded:
            scope.counters.overloads += 1
            return .refused(waiting)
        case .values(let values):
            guard let bytes = values.first ?? nil else { break }
            if let decoded = try? Object(decoding: bytes) {
                object = decoded
                mark = object.mark(at: key.position, scope.bug)
            } else if scope.bug != .takesCorruptForAbsent {
                return .unreadable(key, waiting)
            }
            // Earlier releases left it behind where they ended between hearing of a flush and
            // dropping what it covers.
            if scope.routing.flushStamp > .zero {
                object.dropEntries(upTo: scope.routing.flushStamp)
            }
        }
        let slot = cache.insert(key, object, writtenBatch: evictableBatch(&scope))
        // What was read may be written and not yet durable.
        cache[slot].batch = scope.batches.written
        cache[slot].mark = mark
        _ = cache.look(slot) { $0.noteLifetime() }
        settleStamps(slot: slot, &scope)
        pin(slot)
        return .ready(slot: slot, waiting)
    }

    // MARK: Writing

    /// Makes the dotted write on the object in `slot`, stores it and returns the record for the
    /// other replicas, and the dot.
    mutating func write(
        _ mutation: ObjectMutation, slot: Int, _ scope: inout Scope
    ) -> (record: [UInt8], dot: Dot) {
        keepForReader(slot: slot, &scope)
        let stamp = nextStamp(slot: slot, &scope)
        let dot: Dot
        switch mutation {
        case .plain(let plain):
            dot = nextDot(slot: slot, seen: nil, &scope)
            if scope.bug == .setCoversNothing, case .assign(let value, _) = plain {
                cache[slot].object.write(value, seen: Sighting(), dot: dot, stamp: stamp)
            } else {
                cache[slot].object.write(plain, dot: dot, stamp: stamp, nowMs: scope.now.wallMs)
            }
        case .dynamo(let value, let seen):
            dot = nextDot(slot: slot, seen: seen.context, &scope)
            let covered =
                scope.bug == .none ? seen : scope.bug.covers(seen, of: cache[slot].object)
            cache[slot].object.write(value, seen: covered, dot: dot, stamp: stamp)
            if cache[slot].object.entries.count > 1 { scope.counters.siblingsMade += 1 }
        case .imported(let object):
            // The event takes this node past actors of its number that have come along.
            dot = nextDot(slot: slot, seen: object.context, &scope)
            _ = cache[slot].object.merge(object)
            cache[slot].object.note(dot)
        }
        if scope.bug == .tombstoneDropsContext, !cache[slot].object.hasValue {
            cache[slot].object = Object()
        }
        // Whole: a replica that has what the write covers must hear so, and cuts by itself.
        let actorsMax = scope.settings.contextActorsMax
        let whole = cache.look(slot) {
            $0.object.context.actorCount > actorsMax ? $0.object.encoded() : nil
        }
        prune(slot: slot, &scope)
        let record = store(slot: slot, &scope)
        if record.count >= scope.work.bounds.sizeMin {
            scope.work.spend(Operation.storingCost * record.count)
        }
        return (whole ?? record, dot)
    }

    /// A stamp greater than all that the object holds and all that the shard has taken in.
    private mutating func nextStamp(slot: Int, _ scope: inout Scope) -> Timestamp {
        var latest = cache.look(slot) { $0.object.latestStamp }
        if latest > scope.dots.stampLimit(scope.now) {
            settle(slot: slot, &scope)
            latest = cache.look(slot) { $0.object.latestStamp }
        }
        return scope.dots.nextStamp(after: latest, scope.now)
    }

    private mutating func nextDot(
        slot: Int, seen: CausalContext?, _ scope: inout Scope
    ) -> Dot {
        guard !cache[slot].isStandIn else {
            return scope.dots.nextOfStandIn(
                for: cache[slot].key, cache[slot].object.context, seen: seen, scope.now)
        }
        let node = scope.settings.node
        let last = cache.look(slot) { slot in
            slot.object.context.latestActor(of: node).map {
                Dot(actor: $0, counter: slot.object.context.highestCounter(of: $0))
            }
        }
        return scope.dots.next(after: last, seen: seen, scope.now, into: &scope.effects)
    }

    /// Puts the object in `slot` into this pass's batch and returns its record.
    ///
    /// - Parameter given: the record, where it is known already.
    @discardableResult
    private mutating func store(
        slot: Int, given: [UInt8]? = nil, _ scope: inout Scope
    ) -> [UInt8] {
        let record = given ?? cache.look(slot) { $0.object.encoded() }
        if !doubtful.isEmpty { distrustMark(slot: slot, scope) }
        let batch = scope.batches.open
        cache.look(slot) { ($0.writer, $0.batch) = (0, batch) }
        scope.batches.noteStore()
        guard !cache[slot].isStandIn else {
            // Only hints bring it to the disk: this pass's batch has this node's.
            cache.resize(slot, writtenBatch: scope.batches.written)
            return record
        }
        cache.resize(slot, writtenBatch: evictableBatch(&scope))
        let (before, after) = cache.look(slot) { $0.noteLifetime() }
        if after != before, scope.bug != .countsMissMerges || given == nil {
            // Whoever comes first to what is past its deadline: the sweeper, or another write.
            if case .until(let deadlineMs) = before, deadlineMs <= scope.now.wallMs {
                scope.counters.expirations += 1
            }
            vnodes.note(
                cache[slot].key.position, scope.routing.partitioning, from: before, to: after,
                nowMs: scope.now.wallMs, trees.whole)
        }
        let name = RecordKey.head(of: cache[slot].key)
        let (position, old, new) = cache.look(slot) { slot in
            let mark = slot.object.mark(at: slot.key.position, scope.bug)
            defer { slot.mark = mark }
            return (slot.key.position, slot.mark, mark)
        }
        for _ in 0..<scope.bug.timesCounted(isMerged: given != nil) {
            trees.note(position, name, from: old, to: new, scope.bug)
        }
        scope.noteForPurges(position, from: old, to: new)
        scope.effects.append(.write(.put(.objects, key: name, value: record)))
        return record
    }

    /// The batch up to which slots may be evicted.
    private func evictableBatch(_ scope: inout Scope) -> UInt64 {
        scope.bug == .evictsUnwritten ? .max : scope.batches.written
    }

    /// Makes up for what could not be evicted when it should have been. Called every tick.
    mutating func settleMemory(_ scope: inout Scope) {
        cache.settle(writtenBatch: scope.batches.written)
    }

    /// Cuts the context of the object in `slot` to its bound.
    private mutating func prune(slot: Int, _ scope: inout Scope) {
        let actorsMax = scope.settings.contextActorsMax
        guard cache.look(slot, { $0.object.context.actorCount > actorsMax }) else { return }
        if scope.bug == .prunesLiveActors,
            let oldest = cache[slot].object.entries.map(\.stamp).min()
        {
            cache[slot].object.dropEntries(upTo: oldest)
        }
        let own = cache[slot].object.context.epochsMs(of: scope.settings.node)
        let pruned = cache[slot].object.pruneContext(to: actorsMax)
        guard pruned > 0 else { return }
        scope.counters.actorsPruned += UInt64(pruned)
        let left = cache[slot].object.context.epochsMs(of: scope.settings.node)
        if let cut = own.last(where: { !left.contains($0) }) { scope.dots.noteCut(ownEpochMs: cut) }
    }

    // MARK: Stamps that no clock can have given

    /// The object in `slot` was just read. What an earlier release has let in under stamps that
    /// nobody else takes would be refused by all others for as long; settled, it can be merged, and
    /// gives way to any value that was written with a right clock.
    mutating func settleStamps(slot: Int, _ scope: inout Scope) {
        guard scope.dots.isClockSound else { return }
        let limit = scope.dots.stampLimit(scope.now)
        guard cache.look(slot, { $0.object.latestStamp }) > limit else { return }
        settle(slot: slot, &scope)
        store(slot: slot, &scope)
    }

    private mutating func settle(slot: Int, _ scope: inout Scope) {
        scope.counters.stampsSettled += 1
        let (limit, settled) = (scope.dots.stampLimit(scope.now), scope.dots.settledStamp)
        cache.look(slot) { _ = $0.object.settleStamps(past: limit, to: settled) }
    }

    // MARK: Merging

    /// Joins a peer's object into the one in `slot`; returns why not, if it must not.
    ///
    /// - Parameter record: what `incoming` was decoded from: stored as it is when the join is that,
    ///   which it is unless both sides know what the other does not.
    /// - Parameter isAnswer: it came as the answer to a read, which goes on when the disk is nearly
    ///   full.
    mutating func merge(
        _ incoming: Object, _ record: [UInt8], slot: Int, isAnswer: Bool = false,
        _ scope: inout Scope
    ) -> PeerMessage.Refusal? {
        noteForPurges(incoming, slot: slot, &scope)
        guard scope.dots.accepts(incoming.latestStamp, scope.now) else {
            scope.counters.stampsRefused += 1
            return .clock
        }
        let flushStamp = scope.routing.flushStamp
        guard flushStamp > .zero else {
            return join(incoming, record, slot: slot, isAnswer, &scope)
        }
        var rest = incoming
        rest.dropEntries(upTo: flushStamp)
        let isWhole = rest.entries.count == incoming.entries.count
        return join(rest, isWhole ? record : nil, slot: slot, isAnswer, &scope)
    }

    /// The same with what no flush has covered.
    private mutating func join(
        _ incoming: Object, _ record: [UInt8]?, slot: Int, _ isAnswer: Bool,
        _ scope: inout Scope
    ) -> PeerMessage.Refusal? {
        if scope.isSpaceLow, !isAnswer, incoming.isLive(nowMs: scope.now.wallMs) {
            return .diskFull
        }
        // What no frame could carry any more would keep this node from all others.
        guard cache.look(slot, { $0.object.canJoin(incoming) }) else { return .overloaded }
        let wasCut =
            !cache[slot].isStandIn && cache.noticeAmnesia(incoming.context, slot: slot, &scope)
        if !isAnswer { keepForReader(slot: slot, &scope) }
        cache.look(slot) { siblings.note(incoming, into: $0.object, at: $0.key.position) }
        guard scope.merge(incoming, into: &cache[slot].object) else { return nil }
        if cache[slot].overwriter != 0 { noteContest(slot: slot, &scope) }
        // A read merges all copies before it lets anything expire: see `ReadCoordinator`.
        if !isAnswer { cache[slot].object.expire(nowMs: scope.expiredMs) }
        if wasCut { renewActor(slot: slot, &scope) }
        prune(slot: slot, &scope)
        let isIncoming = record != nil && cache.look(slot) { $0.object == incoming }
        store(slot: slot, given: isIncoming ? record : nil, &scope)
        return nil
    }

    /// Lets this node go on with the key under an actor that was never used.
    private mutating func renewActor(slot: Int, _ scope: inout Scope) {
        scope.counters.actorsRenewed += 1
        let knownMs = cache[slot].object.context.newestEpochMs(of: scope.settings.node)
        cache[slot].object.note(scope.dots.fresh(pastEpochMs: knownMs, scope.now))
    }

    /// Takes in what others hold of a key whose own record cannot be read, and returns its slot,
    /// pinned.
    mutating func heal(_ key: ObjectKey, _ object: Object, _ scope: inout Scope) -> Int {
        scope.counters.recordsHealed += 1
        if let slot = cache.find(key) {
            // The disk has given it after all, to somebody who came later and may have written.
            pin(slot)
            _ = merge(object, object.encoded(), slot: slot, &scope)
            return slot
        }
        let slot = cache.insert(key, object, writtenBatch: scope.batches.written)
        pin(slot)
        if scope.bug != .trustsTreesOfDamage { trees.each { $0.doubt(key.position) } }
        if scope.bug != .healsUnderOldActor { renewActor(slot: slot, &scope) }
        prune(slot: slot, &scope)
        store(slot: slot, &scope)
        return slot
    }

    /// Stores the object in `slot` once more: its record is damaged.
    mutating func rewrite(slot: Int, _ scope: inout Scope) {
        scope.counters.recordsHealed += 1
        let position = cache[slot].key.position
        trees.each { $0.doubt(position) }
        store(slot: slot, &scope)
    }

    // MARK: Tombstones

    /// Deletes the tombstone in `slot`: all replicas do. What this node writes to the key later has
    /// an actor that the key has never had.
    mutating func purge(slot: Int, _ scope: inout Scope) {
        scope.counters.tombstonesPurged += 1
        let actor = remove(slot: slot, &scope)
        if scope.bug != .purgeReusesActors { scope.dots.notePurged(ownEpochMs: actor) }
    }

    /// Deletes the record in `slot`, and returns the latest epoch of this node that it had.
    mutating func remove(slot: Int, _ scope: inout Scope) -> UInt64 {
        if !doubtful.isEmpty { distrustMark(slot: slot, scope) }
        let batch = scope.batches.open
        let (key, mark, actor) = cache.look(slot) { $0.purge(in: batch, by: scope.settings.node) }
        let name = RecordKey.head(of: key)
        if scope.bug != .treesOutlivePurge {
            trees.note(key.position, name, from: mark, to: .none)
        }
        let (before, after) = cache.look(slot) { $0.noteLifetime() }
        vnodes.note(
            key.position, scope.routing.partitioning, from: before, to: after,
            nowMs: scope.now.wallMs, trees.whole)
        cache.resize(slot, writtenBatch: evictableBatch(&scope))
        scope.write(.delete(.objects, key: name))
        return actor
    }

    /// Takes actors of members that are gone out of the context in `slot`: all replicas do.
    mutating func retireDeparted(slot: Int, _ scope: inout Scope) {
        let actors = look(at: slot) { scope.retirable(in: $0) }
        guard !actors.isEmpty else { return }
        scope.counters.actorsRetired += UInt64(actors.count)
        cache[slot].object.retire(actors)
        store(slot: slot, &scope)
    }

    /// Merges what a replica that has purged more holds of the key, and drops what is not known to
    /// it, and older than its cut. Not of a tombstone, which that one may have missed: it does no
    /// harm, and goes as others do. Returns false where somebody works on the object.
    mutating func settlePast(
        slot: Int, cutMs: UInt64, _ theirs: Object, _ record: [UInt8], _ scope: inout Scope
    ) -> Bool {
        guard cache.look(slot, { $0.isIdle }) else { return false }
        var rest = cache[slot].object
        if rest.hasValue, rest.forgetEntries(untilMs: cutMs, notIn: theirs.context) {
            let ownMs = look(at: slot) { $0.context.newestEpochMs(of: scope.settings.node) }
            if rest.entries.isEmpty {
                purge(slot: slot, &scope)
            } else {
                scope.dots.notePurged(ownEpochMs: ownMs)
                cache[slot].object = rest
                store(slot: slot, &scope)
            }
        }
        // What cannot be taken now is missing like anything else that was missed.
        if !theirs.isUnknown { _ = merge(theirs, record, slot: slot, &scope) }
        return true
    }

    // MARK: What is under way on a key

    /// A read of the key asks replicas: what they are asked to compare with is kept where the
    /// object changes meanwhile.
    mutating func beginRead(_ id: UInt64, slot: Int) { cache.look(slot) { $0.reader = id } }

    /// The object is about to change by something else than the answers to the read under way.
    private mutating func keepForReader(slot: Int, _ scope: inout Scope) {
        guard cache[slot].reader != 0, scope.bug != .readsShowUnderWay else { return }
        cache.look(slot) { $0.keepForReader() }
    }

    /// What was compared is older than what others hold.
    mutating func forgetCompared(slot: Int) { cache.look(slot) { $0.compared = nil } }

    /// Returns what replicas were asked to compare with, where the object has changed since, and
    /// whether an overwrite has been put above others since, or has removed them: then what they
    /// were asked for may show what came before it.
    mutating func endRead(slot: Int) -> (compared: ReadObject?, isOverruled: Bool) {
        cache.look(slot) { $0.endRead() }
    }

    /// See `endRead`.
    mutating func overruleRead(slot: Int) { cache.look(slot) { $0.isOverruled = $0.reader != 0 } }

    /// A write has made the object in `slot` what it is.
    ///
    /// - Parameter isAwaited: it is an overwrite that may yet have to remove something: the slot is
    ///   pinned until `letGo`.
    mutating func noteWrite(_ id: UInt64, slot: Int, isAwaited: Bool) {
        cache.look(slot) { $0.noteWrite(id, isAwaited: isAwaited) }
    }

    /// Something was merged into the object in `slot` while an overwrite made here is under way: if
    /// it is still there beside that, it may have to go.
    @inline(never)
    private mutating func noteContest(slot: Int, _ scope: inout Scope) {
        guard scope.bug != .actsInContests else { return }
        let node = scope.settings.node
        cache.look(slot) { slot in
            let isContested = slot.object.entries.contains { $0.dot.actor.node != node }
            if isContested { slot.isContested = true }
        }
    }

    /// Nobody waits any more for the overwrite `id` of the object in `slot`. Returns whether
    /// somebody may have.
    mutating func letGo(of slot: Int, _ id: UInt64) -> Bool {
        cache.look(slot) { $0.letGo(id) }
    }

    /// Puts an overwrite's value above others where that is enough, and leaves out of `rest` what
    /// need not be removed then.
    mutating func lift(above rest: inout Overwrite.Rest, leavesValue: Bool, slot: Int) {
        cache.look(slot) { $0.lift(above: &rest, leavesValue: leavesValue) }
    }

    /// The slot with all that this node's hints tell of a key that it is no primary of, pinned: no
    /// store that waits keeps it from being evicted.
    ///
    /// What an earlier command has left in it may be older than what was delivered since, so it
    /// counts only while somebody works on it.
    ///
    /// - Parameter batch: the one with the last change of these hints.
    mutating func openStandIn(
        of key: ObjectKey, _ object: Object, batch: UInt64, _ scope: inout Scope
    ) -> Int {
        let written = scope.batches.written
        guard let slot = cache.find(key.ofStandIn) else {
            let slot = cache.insert(key.ofStandIn, object, writtenBatch: written)
            cache[slot].isStandIn = true
            cache[slot].pins = 1
            cache[slot].batch = batch
            return slot
        }
        cache[slot].batch = max(cache[slot].batch, batch)
        if cache[slot].pins == 0 {
            cache[slot].object = object
        } else {
            keepForReader(slot: slot, &scope)
            _ = cache[slot].object.merge(object, nowMs: scope.expiredMs)
        }
        pin(slot)
        cache.resize(slot, writtenBatch: written)
        return slot
    }

    // MARK: Deadlines and flushes

    mutating func expire(slot: Int, _ scope: inout Scope) {
        let nowMs = scope.expiredMs
        guard cache[slot].object.wantsExpiry(nowMs: nowMs) else { return }
        guard !cache[slot].isStandIn else { return cache[slot].object.expire(nowMs: nowMs) }
        cache[slot].object.expire(nowMs: nowMs)
        if scope.bug == .expiryDropsEntries {
            cache[slot].object.dropEntries(upTo: cache[slot].object.latestStamp)
        }
        store(slot: slot, &scope)
    }

    mutating func recount(
        _ partition: PartitionID, _ found: KeyCensus?, _ scope: inout Scope
    ) {
        vnodes.recount(partition, scope.routing.partitioning, found, nowMs: scope.now.wallMs)
    }

    /// Everything that this shard has stored is deleted in this pass's batch.
    mutating func dropAll(_ scope: inout Scope) {
        if scope.bug != .flushKeepsMemory { cache.removeAll() }
        if scope.bug != .treesOutliveFlush { trees.each { $0.dropAll() } }
        vnodes.dropAll(
            scope.routing.partitioning, batch: scope.batches.open, nowMs: scope.now.wallMs)
    }

    /// The same of some partitions, but for their objects in memory.
    mutating func forget(_ partitions: [PartitionID], _ scope: inout Scope) {
        let (partitioning, nowMs) = (scope.routing.partitioning, scope.now.wallMs)
        for partition in partitions {
            trees.each { $0.drop(partition) }
            vnodes.drop(partition, partitioning, batch: scope.batches.open, nowMs: nowMs)
        }
        scope.batches.noteStore()
    }

    /// Objects at these positions leave the memory little by little.
    mutating func beginSweep(of arcs: [ClosedRange<Position>]) { cache.beginSweep(of: arcs) }

    /// The same at once, however long that takes.
    mutating func removeFromMemory(where isGone: (Position) -> Bool) {
        cache.removeWritten(in: 0..<cache.slotCount) { position, _ in isGone(position) }
    }

    mutating func split(_ split: Split, _ scope: Scope) {
        trees.each { $0.split(split, scope.bug) }
        vnodes.split(split)
        doubtful.split(split)
    }

    /// Lets objects go of keys that are others' now.
    mutating func sweepMemory(_ steps: Int, where isGone: (Position) -> Bool) {
        cache.sweep(steps, where: isGone)
    }

    /// The same of those that may hide what the disk has lost.
    mutating func sweepDoubtful(_ steps: Int, _ partitioning: Partitioning) {
        if !doubtful.isEmpty { doubtful.sweep(steps, partitioning, &cache) }
    }

    mutating func noteWritten(_ batch: UInt64) {
        vnodes.noteWritten(batch, lastLoad: parked.lastToken)
    }
}
