internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// The collections that are being copied in steps, to and from this shard.
struct CollectionCopies: Sendable {
    struct Incoming: Sendable {
        let key: ObjectKey
        var copy: CollectionCopy
        /// Set if it converts this replica's own cell records.
        var localSource: CopySource?
        let startedNs: UInt64
        var untilNs: UInt64
        /// Whether it brings another region's writes to a local key. This region's requests need
        /// none of them, and all its replicas may be copying at once, so they continue to serve.
        var isRemote = false

        var generation: UInt64 { copy.pages.generation }
    }

    static let countMax = 32
    /// The longest wait for the next step. A source holds a snapshot of the storage meanwhile.
    static let idleNs: UInt64 = 30_000_000_000
    /// After this time, requests no longer wait for a copy.
    private static let longNs: UInt64 = 200_000_000

    var incoming: [Incoming] = []
    var outgoing: [(copy: UInt64, source: CopySource, untilNs: UInt64)] = []

    mutating func add(_ new: Incoming, _ context: inout ShardContext) {
        incoming.append(new)
        context.write(.put(.meta, key: CopyMarker.key(of: new.copy.pages.prefix), value: []))
    }

    /// Call in the batch that deletes its pages or stores their head.
    mutating func remove(_ pages: PagedCollection, _ context: inout ShardContext) {
        incoming.removeAll { $0.generation == pages.generation }
        context.write(.delete(.meta, key: CopyMarker.key(of: pages.prefix)))
    }

    func complete(holding object: Object) -> PagedCollection? {
        incoming.first { $0.copy.isComplete && $0.copy.pages.holds(object) }?.copy.pages
    }

    /// Sets when the copy that holds `object` is dropped; false if there is none.
    ///
    /// - Parameter untilNs: .max keeps it until `release`.
    @discardableResult
    mutating func keep(holding object: Object, untilNs: UInt64) -> Bool {
        guard let index = incoming.firstIndex(where: { $0.copy.pages.holds(object) }) else {
            return false
        }
        incoming[index].untilNs = untilNs
        return true
    }

    mutating func release(_ key: ObjectKey) {
        for index in incoming.indices
        where incoming[index].key == key && incoming[index].localSource == nil
            && incoming[index].untilNs == .max
        {
            incoming[index].untilNs = 0
        }
    }

    /// The oldest copy of the key that is arriving from another replica.
    func arriving(_ key: ObjectKey, includesRemote: Bool) -> Incoming? {
        incoming.first {
            $0.key == key && $0.localSource == nil && !$0.copy.isComplete
                && (includesRemote || !$0.isRemote)
        }
    }

    /// Whether some key has been arriving for long, and this region's quorums miss it here.
    func isFarBehind(_ now: Now) -> Bool { incoming.contains { isFarBehind($0.key, now) } }

    /// Whether the key has been arriving from another replica for long.
    func isFarBehind(_ key: ObjectKey, includesRemote: Bool = false, _ now: Now) -> Bool {
        arriving(key, includesRemote: includesRemote)
            .map { $0.startedNs + Self.longNs < now.monotonicNs } ?? false
    }
}

extension ReplicaStore {
    // MARK: Receiving

    /// Returns the generation of the new copy; nil without room.
    mutating func beginCopy(of key: ObjectKey, isRemote: Bool, _ context: inout ShardContext)
        -> UInt64?
    {
        guard let pages, context.usesPages, context.space.allows(.bulkCopy),
            copies.incoming.count < CollectionCopies.countMax
        else { return nil }
        var earlier = copies.incoming.last { $0.key == key && $0.copy.isComplete }?.copy.pages
        if let handle = peek(key) {
            // A salvaged directory may have pages without a `CopyMarker`.
            deleteCells(of: key, except: cache[handle].spill?.prefix, &context)
            earlier = cache[handle].spill?.paged
        }
        let (generation, prefix) = nextGeneration(of: key, context)
        let copy = CollectionCopy(
            into: PagedCollection(generation: generation, prefix: prefix, pages),
            reusing: earlier ?? suspects.remains(of: key))
        let nowNs = context.now.monotonicNs
        copies.add(
            .init(
                key: key, copy: copy, startedNs: nowNs, untilNs: nowNs + CollectionCopies.idleNs,
                isRemote: isRemote), &context)
        return generation
    }

    /// Nil if the copy was dropped.
    mutating func nextRequest(ofCopy generation: UInt64) -> CopyRequest? {
        copies.incoming.firstIndex { $0.generation == generation }
            .map { copies.incoming[$0].copy.nextRequest() }
    }

    /// Stores one step. Returns the copy; nil if it has failed.
    mutating func advanceCopy(
        _ generation: UInt64, by response: [UInt8], _ context: inout ShardContext
    )
        -> CollectionCopy?
    {
        var writes = PageWrites(batch: context.batches.open)
        guard let index = copies.incoming.firstIndex(where: { $0.generation == generation }),
            context.space.allows(.bulkCopy),
            (try? copies.incoming[index].copy.receive(response, into: &writes)) != nil
        else { return nil }
        context.write(writes)
        let (key, copy) = (copies.incoming[index].key, copies.incoming[index].copy)
        // A repair may need a complete copy until it has a second one.
        for index in copies.incoming.indices where copies.incoming[index].key == key {
            let isOver = copy.isComplete && copies.incoming[index].copy.isComplete
            copies.incoming[index].untilNs =
                context.now.monotonicNs + (isOver ? CellWaiters.keptNs : CollectionCopies.idleNs)
        }
        return copy
    }

    /// Deletes the pages of copies that will not be merged.
    mutating func dropCopies(
        _ context: inout ShardContext, where isDropped: (CollectionCopies.Incoming) -> Bool
    ) {
        for dropped in copies.incoming where isDropped(dropped) {
            dropped.copy.pages.markCorrupt()
            context.deleteCells(under: dropped.copy.pages.prefix)
            copies.remove(dropped.copy.pages, &context)
        }
    }

    // MARK: Pages from workers

    /// A new generation of the key; nil if collections are not paged.
    mutating func emptyPages(of key: ObjectKey, _ context: borrowing ShardContext)
        -> PagedCollection?
    {
        guard let pages, context.usesPages else { return nil }
        let (generation, prefix) = nextGeneration(of: key, context)
        return PagedCollection(generation: generation, prefix: prefix, pages)
    }

    /// Takes a worker's pages as a complete copy, whose records the caller then stores. Returns
    /// false without room.
    mutating func addCopy(
        _ filled: PagedCollection, of key: ObjectKey, _ context: inout ShardContext
    ) -> Bool {
        guard context.routing.holds(key), context.space.allows(.bulkCopy),
            copies.incoming.count < CollectionCopies.countMax / 2
        else { return false }
        let nowNs = context.now.monotonicNs
        copies.add(
            .init(
                key: key, copy: CollectionCopy(complete: filled), startedNs: nowNs,
                untilNs: nowNs + CollectionCopies.idleNs), &context)
        return true
    }

    // MARK: Converting cell records

    /// Its cell records stay in use until the pages are complete.
    mutating func beginConversion(
        of key: ObjectKey, _ object: Object, _ context: inout ShardContext
    ) {
        guard let pages, context.space.allows(.bulkCopy),
            copies.incoming.count < CollectionCopies.countMax / 2,
            !copies.incoming.contains(where: { $0.key == key })
        else { return }
        let (generation, prefix) = nextGeneration(of: key, context)
        let empty = PagedCollection(generation: generation, prefix: prefix, pages)
        copies.add(
            .init(
                key: key, copy: CollectionCopy(into: empty, reusing: nil),
                localSource: CopySource(object, pages.limits), startedNs: 0, untilNs: .max),
            &context)
    }

    /// Takes one step of one conversion, and drops idle copies. Called every tick.
    mutating func tickCopies(_ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        copies.outgoing.removeAll { $0.untilNs <= nowNs }
        dropCopies(&context) { $0.untilNs <= nowNs }
        guard let index = copies.incoming.firstIndex(where: { $0.localSource != nil }),
            var source = copies.incoming[index].localSource,
            context.batches.written + 2 >= context.batches.last
        else { return }
        let key = copies.incoming[index].key
        var writes = PageWrites(batch: context.batches.open)
        copies.incoming[index].untilNs = 0
        guard let handle = peek(key), let spill = cache[handle].spill, !spill.isPaged,
            context.space.allows(.bulkCopy)
        else { return }
        if copies.incoming[index].copy.step == 0 {
            deleteCells(of: key, except: spill.prefix, &context)
        }
        guard
            copies.incoming[index].copy.advance(
                from: &source, current: cache[handle].object, into: &writes)
        else { return }
        context.write(writes)
        guard source.isDone else {
            return (copies.incoming[index].localSource, copies.incoming[index].untilNs) = (
                source, .max
            )
        }
        cache[handle].object = copies.incoming[index].copy.pages.object
        store(handle: handle, &context)
    }

}
