internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletRecords

/// What is known about the change of an object that is being stored.
enum ObjectChange {
    /// One local event, which has touched exactly the cells that differ now.
    case event
    /// A merge of events that have touched at most these cells, besides those that differ.
    case patch([CellName])
    case other
}

/// Storing large collections, and describing them to other replicas.
/// docs/internals/collections.md has the design.
extension ReplicaStore {
    /// Fewer cell records are deleted one by one, since each range deletion slows reads.
    private static let rangeDeletionCellsMin = 256
    /// A collection of a few large elements spills from this size on.
    private static let inlineBytesMax = 8 << 10

    /// Adds the changed cells to the open batch.
    ///
    /// - Returns: the head record, nil if the object is stored inline; and the patch for replicas
    ///   that held the previous version, nil if they need the whole object. Nil if a page is
    ///   corrupt, or the patch too large to send: the entry then has its stored object again.
    @inline(never)
    mutating func storeCells(
        handle: CacheHandle, _ change: ObjectChange, _ context: inout ShardContext
    ) -> (head: [UInt8]?, patch: [UInt8]?)? {
        let (key, object) = cache.look(handle) { ($0.key, $0.object) }
        var spill = cache.look(handle) { $0.spill.take() }
        defer {
            if let spill { cache.look(handle) { ($0.spill, $0.object) = (spill, spill.stored) } }
        }
        guard spill?.isCorrupt != true else { return nil }
        if context.usesPages,
            object.hasMarks
                || object.context.replacedActorCount >= context.settings.replacedActorsMax
        {
            retirement.aged.insert(context.routing.partition(of: key))
        }
        // Half the limit keeps a queue that hovers around it from moving back and forth.
        let (count, divisor) = (object.cellCount, spill == nil ? 1 : 2)
        guard
            count > context.settings.inlineCellsMax / divisor
                || count > 1 && object.memorySize > Self.inlineBytesMax / divisor
        else {
            if object.isPaged {
                guard let inline = try? Object(decoding: object.encoded()) else { return nil }
                cache[handle].object = inline
            }
            if let old = spill.take() { deleteCells(of: old, &context) }
            return (nil, nil)
        }
        let copy = copies.complete(holding: object)
        var convertsAtOnce = false
        if copy == nil, spill?.isPaged == false, context.usesPages {
            convertsAtOnce = object.cellsSize <= context.settings.pageLimits.stepSize
            if !convertsAtOnce { beginConversion(of: key, object, &context) }
        }
        guard copy == nil, !convertsAtOnce, let old = spill?.stored,
            let changes = CellChanges(worthKeepingFrom: old, to: object)
        else {
            guard let new = newGeneration(of: object, from: copy, key, &context) else { return nil }
            if let old = exchange(&spill, with: new) { deleteCells(of: old, &context) }
            return (new.outline, nil)
        }
        // A cell takes at least two bytes for its lengths.
        if changes.size + 2 * changes.count > context.settings.recordSizeMax, case .event = change,
            !context.routing.allReplicas(of: key).isSole
        {
            return nil
        }
        var writes = PageWrites(batch: context.batches.open)
        guard spill?.paged?.store(object, changes, into: &writes) != false else { return nil }
        if injected(.keepsRemovedCells), count < old.cellCount { writes = PageWrites(batch: 0) }
        context.write(writes)
        if spill?.isPaged == false { Self.write(changes, prefix: spill?.prefix ?? [], &context) }
        let names: [CellName]? =
            switch change {
            case _ where spill?.mayJournal(changes.count) == false: nil
            case .event: changes.names
            case .patch(let names):
                names + changes.names.filter { names.count > 8 || !names.contains($0) }
            case .other: changes.count == 0 && old.context == object.context ? [] : nil
            }
        let stored = spill?.paged?.object ?? object
        spill?.advance(to: stored, touching: names)
        guard case .event = change, let head = spill?.outline else { return (spill?.outline, nil) }
        return (head, ObjectPatch.encode(outline: head, base: old.context, changes))
    }

    /// Stores the object under a generation that no leftover record has; nil if it is corrupt.
    ///
    /// - Parameter copy: holds most of its cells already.
    private mutating func newGeneration(
        of object: Object, from copy: PagedCollection?, _ key: ObjectKey,
        _ context: inout ShardContext
    ) -> Spill? {
        var writes = PageWrites(batch: context.batches.open)
        defer { context.write(writes) }
        if var copy {
            guard let changes = CellChanges(from: copy.object, to: object),
                copy.store(object, changes, into: &writes)
            else { return nil }
            copies.remove(copy, &context)
            return Spill(copy)
        }
        let (generation, prefix) = nextGeneration(of: key, context)
        if context.usesPages || object.isPaged, let pages {
            var paged = PagedCollection(generation: generation, prefix: prefix, pages)
            return paged.fill(with: object, into: &writes) ? Spill(paged) : nil
        }
        if let all = CellChanges(from: Object(), to: object) {
            Self.write(all, prefix: prefix, &context)
        }
        return Spill(object, generation: generation, prefix: prefix)
    }

    mutating func nextGeneration(of key: ObjectKey, _ context: borrowing ShardContext) -> (
        generation: UInt64, prefix: [UInt8]
    ) {
        generationCount += 1
        let run = Actor(node: context.settings.node, epochMs: context.settings.trustHorizonMs)
        let generation = Dot(actor: run, counter: generationCount).fingerprint(
            salt: context.now.monotonicNs)
        return (
            generation, RecordKey.cells(ofHead: RecordKey.head(of: key), generation: generation)
        )
    }

    func deleteCells(of spill: Spill, _ context: inout ShardContext) {
        let countMax = min(Self.rangeDeletionCellsMin, 8 * context.settings.inlineCellsMax)
        if let paged = spill.paged {
            var writes = PageWrites(batch: context.batches.open)
            if paged.object.cellCount <= 2 * countMax, paged.delete(into: &writes) {
                return context.write(writes)
            }
        } else if let all = CellChanges(from: spill.stored, to: Object(), countMax: countMax) {
            return Self.write(all, prefix: spill.prefix, &context)
        }
        context.deleteCells(under: spill.prefix)
    }

    /// Deletes the key's cell records of all generations. The next store writes them again.
    mutating func discardCells(handle: CacheHandle, _ context: inout ShardContext) {
        let (key, count) = cache.look(handle) { ($0.key, $0.object.cellCount) }
        guard cache.look(handle, { $0.spill.take() }) != nil || count > 1 || suspects.contains(key)
        else { return }
        deleteCells(of: key, except: nil, &context)
    }

    /// Spares the copies that are arriving.
    func deleteCells(of key: ObjectKey, except kept: [UInt8]?, _ context: inout ShardContext) {
        var range = RecordKey.allCells(ofHead: RecordKey.head(of: key))
        let spared =
            copies.incoming.filter { $0.key == key }.map(\.copy.pages.prefix)
            + (kept.map { [$0] } ?? [])
        for prefix in spared.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            context.write(.deleteRange(.objects, from: range.from, to: prefix))
            range.from = RecordKey.end(ofCells: prefix)
        }
        context.write(.deleteRange(.objects, from: range.from, to: range.to))
    }

    private static func write(
        _ changes: CellChanges, prefix: [UInt8], _ context: inout ShardContext
    ) {
        context.work.noteStored(bytes: changes.size + 128 * changes.count)
        changes.forEachRecord(prefix: prefix) { key, value in
            context.write(
                value.map { .put(.objects, key: key, value: $0) } ?? .delete(.objects, key: key))
        }
    }

    // MARK: Sending

    /// The record for a replica whose copy has this fingerprint. It is a patch or an outline if the
    /// collection is large.
    ///
    /// - Parameter object: the entry's object, or an earlier version of it.
    mutating func record(
        of object: Object, in handle: CacheHandle, for fingerprint: UInt64, _ context: ShardContext
    ) -> [UInt8] {
        guard let spill = cache.look(handle, { $0.spill }) else { return object.encodedForPeer() }
        if spill.stored.fingerprint == object.fingerprint,
            let patch = spill.patch(since: fingerprint)
        {
            return patch
        }
        return Self.isCheapToSend(object, context) ? object.encoded() : object.outline()
    }

    /// The response to a replica that could not complete a patch or an outline. An outline asks it
    /// for a sketch, and after that for a `CollectionCopy`.
    mutating func record(in handle: CacheHandle, for query: CellQuery, _ context: ShardContext)
        -> [UInt8]
    {
        let (object, spill) = cache.look(handle) { ($0.object, $0.spill) }
        guard let spill else { return object.isUnknown ? [] : object.encoded() }
        // With equal contexts the difference is none that events explain.
        if query.context != object.context, let patch = spill.patch(since: query.context) {
            return patch
        }
        if Self.isCheapToSend(object, context) { return object.encoded() }
        guard query.hasSketch else { return object.outline() }
        let sizeMax = object.isPaged ? 4 * context.settings.pageLimits.wholeSizeMax : .max
        let record =
            query.patch(to: object, sizeMax: sizeMax) ?? Self.wholeOrOutline(object, context)
        return spill.isCorrupt ? Object.invalidRecord : record
    }

    /// The whole object, unless it is so large that the receiver should copy it in steps.
    static func wholeOrOutline(_ object: Object, _ context: ShardContext) -> [UInt8] {
        context.usesPages && object.cellCount > 1
            && object.cellsSize > context.settings.pageLimits.wholeSizeMax
            ? object.outline() : object.encoded()
    }

    /// The object, if a fallback node may be sent all of it instead of a patch. Only then can it
    /// answer reads.
    @inline(never)
    mutating func snapshotForHint(_ handle: CacheHandle, _ context: borrowing ShardContext)
        -> ObjectSnapshot?
    {
        let object = copy(of: handle)
        return context.usesPages && !Self.isCheapToSend(object, context)
            ? nil : ObjectSnapshot(object)
    }

    /// Whether the whole object costs less than another round trip.
    static func isCheapToSend(_ object: Object, _ context: borrowing ShardContext) -> Bool {
        object.cellCount <= 1
            || object.cellCount <= 4 * context.settings.inlineCellsMax
                && object.memorySize <= 4 * inlineBytesMax
    }
}
