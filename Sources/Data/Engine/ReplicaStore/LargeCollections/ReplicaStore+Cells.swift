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

/// Storing collections with a record for each cell, and describing them to other replicas.
/// docs/internals/collections.md has the design.
extension ReplicaStore {
    /// Fewer cell records are deleted one by one, since each range deletion slows reads.
    private static let rangeDeletionCellsMin = 256
    /// A collection of a few large elements spills from this size on.
    private static let inlineBytesMax = 8 << 10

    /// Adds the changed cells to the open batch.
    ///
    /// - Returns: the head record, nil if the object is stored inline; and the patch for replicas
    ///   that held the previous version, nil if they need the whole object.
    @inline(never)
    mutating func storeCells(
        handle: CacheHandle, _ change: ObjectChange, _ context: inout ShardContext
    ) -> (head: [UInt8]?, patch: [UInt8]?) {
        let (key, object) = cache.look(handle) { ($0.key, $0.object) }
        var spill = cache.look(handle) { $0.spill.take() }
        defer { cache.look(handle) { $0.spill = spill } }
        // Half the limit keeps a queue that hovers around it from moving back and forth.
        let (count, divisor) = (object.cellCount, spill == nil ? 1 : 2)
        let isLarge =
            count > context.settings.inlineCellsMax / divisor
            || count > 1 && object.memorySize > Self.inlineBytesMax / divisor
        let changes =
            isLarge
            ? spill.flatMap { CellChanges(from: $0.stored, to: object, countMax: count) } : nil
        guard let changes, let base = spill?.stored.context else {
            if let old = spill { deleteCells(of: old, &context) }
            spill = isLarge ? Self.spill(object, of: key, after: spill, &context) : nil
            return (spill.map { object.outline(generation: $0.generation) }, nil)
        }
        Self.write(changes, prefix: spill?.prefix ?? [], &context)
        let head = object.outline(generation: spill?.generation ?? 0)
        switch change {
        case .event:
            spill?.advance(to: object, touching: changes.names)
            return (head, ObjectPatch.encode(outline: head, base: base, changes))
        case .patch(var names):
            names += changes.names.filter { names.count > 8 || !names.contains($0) }
            spill?.advance(to: object, touching: names)
        case .other: spill?.advance(to: object, touching: nil)
        }
        return (head, nil)
    }

    /// Writes every cell, under a generation that no leftover record has.
    private static func spill(
        _ object: Object, of key: ObjectKey, after old: Spill?, _ context: inout ShardContext
    ) -> Spill {
        let generation =
            old.map { $0.generation &+ 1 } ?? object.fingerprint ^ context.now.monotonicNs
        let prefix = RecordKey.cells(ofHead: RecordKey.head(of: key), generation: generation)
        if let all = CellChanges(from: Object(), to: object) {
            write(all, prefix: prefix, &context)
        }
        return Spill(object, generation: generation, prefix: prefix)
    }

    func deleteCells(of spill: Spill, _ context: inout ShardContext) {
        let countMax = min(Self.rangeDeletionCellsMin, 8 * context.settings.inlineCellsMax)
        if let all = CellChanges(from: spill.stored, to: Object(), countMax: countMax) {
            return Self.write(all, prefix: spill.prefix, &context)
        }
        context.write(
            .deleteRange(.objects, from: spill.prefix, to: RecordKey.end(ofCells: spill.prefix)))
    }

    /// Deletes the key's cell records of all generations. The next store writes them again.
    mutating func discardCells(handle: CacheHandle, _ context: inout ShardContext) {
        let (key, count) = cache.look(handle) { ($0.key, $0.object.cellCount) }
        guard cache.look(handle, { $0.spill.take() }) != nil || count > 1 else { return }
        let range = RecordKey.allCells(ofHead: RecordKey.head(of: key))
        context.write(.deleteRange(.objects, from: range.from, to: range.to))
    }

    private static func write(
        _ changes: CellChanges, prefix: [UInt8], _ context: inout ShardContext
    ) {
        context.work.noteStored(bytes: changes.size + 128 * changes.count)
        changes.forEachRecord(prefix: prefix) { key, value in
            if injected(.keepsRemovedCells), value == nil { return }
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
        guard let spill = cache.look(handle, { $0.spill }) else { return object.encoded() }
        if spill.stored.fingerprint == object.fingerprint,
            let patch = spill.patch(since: fingerprint)
        {
            return patch
        }
        return Self.isCheapToSend(object, context) ? object.encoded() : object.outline()
    }

    /// The response to a replica that could not complete a patch or an outline. An outline asks it
    /// for a sketch.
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
        return query.hasSketch ? query.patch(to: object) ?? object.encoded() : object.outline()
    }

    /// Whether the whole object costs less than another round trip.
    static func isCheapToSend(_ object: Object, _ context: ShardContext) -> Bool {
        object.cellCount <= 1
            || object.cellCount <= 4 * context.settings.inlineCellsMax
                && object.memorySize <= 4 * inlineBytesMax
    }
}
