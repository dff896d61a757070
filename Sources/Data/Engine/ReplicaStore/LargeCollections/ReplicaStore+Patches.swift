internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRecords

/// A large collection and the replica that its missing cells are fetched from.
struct CellSource: Sendable, Equatable {
    let key: ObjectKey
    let node: NodeNumber

    /// Whether the key is local, and the replica in another region.
    func isRemote(_ context: borrowing ShardContext) -> Bool {
        guard context.routing.regions.isRemote(node) else { return false }
        return context.isLocal(key)
    }
}

/// The waiters whose patches this replica cannot complete, and what has been fetched for them.
struct CellWaiters: Sendable {
    /// A replica that is further behind refuses writes, and anti-entropy repairs it.
    fileprivate static let sourcesMax = 256
    fileprivate static let waitersMax = 16_384
    /// For a waiter that has to wait for the pacer too.
    static let keptNs: UInt64 = 2_000_000_000

    /// Oldest first. Each pins its entry, which would otherwise be evicted if it is very large.
    fileprivate var waiting:
        [(source: CellSource, handle: CacheHandle, waiters: [LoadWaiter], bytes: Int)] = []
    fileprivate var fetched: [(source: CellSource, delta: Delta, untilNs: UInt64)] = []
    /// The fetches to start.
    var wanted = Outbox<CellSource>()

    func isAwaited(_ source: CellSource) -> Bool { waiting.contains { $0.source == source } }

    @inline(__always) var isFetching: Bool { !waiting.isEmpty }

    func isFetching(_ key: ObjectKey, _ context: borrowing ShardContext) -> Bool {
        for entry in waiting where entry.source.key == key && !entry.source.isRemote(context) {
            return true
        }
        return false
    }

    mutating func tick(nowNs: UInt64) {
        if !fetched.isEmpty { fetched.removeAll { $0.untilNs <= nowNs } }
    }
}

/// Receiving records that may be patches or outlines.
extension ReplicaStore {
    /// How often a waiter's cells are fetched. The sender may write more during a fetch.
    static let fetchesMax: UInt8 = 3

    enum Received {
        case delta(Delta)
        /// This replica is too far behind: call `awaitCells`, and then try again.
        case incomplete
        case corrupt
    }

    /// Decodes a record that `node` has sent for the entry.
    @inline(__always)
    mutating func receive(_ record: [UInt8], from node: NodeNumber, for handle: CacheHandle)
        -> Received
    {
        guard !ObjectPatch.isPatch(record) else { return complete(record, from: node, for: handle) }
        let object =
            Object.isWholeCollection(record: record.span)
            ? withObject(handle) { try? Object(decoding: record, after: $0) }
            : try? Object(decoding: record)
        guard let object else { return .corrupt }
        return .delta(Delta(head: object, headRecord: record))
    }

    @inline(never)
    private mutating func complete(
        _ record: [UInt8], from node: NodeNumber, for handle: CacheHandle
    )
        -> Received
    {
        guard let patch = try? ObjectPatch(decoding: record) else { return .corrupt }
        if let delta = withObject(handle, { Delta(patch, completedWith: $0) }) {
            return .delta(delta)
        }
        // What was fetched is a later state of the same replica.
        let source = CellSource(key: withEntry(handle) { $0.key }, node: node)
        let index = cellWaiters.fetched.firstIndex {
            $0.source == source && $0.delta.head.context.includes(patch.head.context)
        }
        return index.map { .delta(cellWaiters.fetched.remove(at: $0).delta) } ?? .incomplete
    }

    /// What the last fetch from `node` has brought, whether or not it completes a patch.
    mutating func takeFetched(_ key: ObjectKey, from node: NodeNumber) -> Delta? {
        cellWaiters.fetched.firstIndex { $0.source == CellSource(key: key, node: node) }
            .map { cellWaiters.fetched.remove(at: $0).delta }
    }

    /// Queues a waiter until the entry's missing cells have come from `node`. Returns false if too
    /// much waits. The result is reported like that of a load.
    mutating func awaitCells(
        of handle: CacheHandle, from node: NodeNumber, for waiter: LoadWaiter,
        _ context: inout ShardContext
    ) -> Bool {
        guard !isFallbackCopy(handle), !isCorrupt(handle) else { return false }
        let source = CellSource(key: withEntry(handle) { $0.key }, node: node)
        let isFarBehind = copies.isFarBehind(
            source.key, includesRemote: source.isRemote(context), context.now)
        guard let index = cellWaiters.waiting.firstIndex(where: { $0.source == source }) else {
            guard cellWaiters.waiting.count < CellWaiters.sourcesMax, !isFarBehind else {
                return false
            }
            pin(handle)
            cellWaiters.waiting.append((source, handle, [waiter], waiter.bytes))
            cellWaiters.wanted.post(source, &context)
            return true
        }
        guard cellWaiters.waiting[index].waiters.count < (isFarBehind ? 2 : CellWaiters.waitersMax),
            cellWaiters.waiting.reduce(0, { $0 + $1.bytes }) < context.settings.parkedBytesMax
        else { return false }
        cellWaiters.waiting[index].waiters.append(waiter)
        cellWaiters.waiting[index].bytes += waiter.bytes
        return true
    }

    /// Takes the waiters at such positions. The caller cancels their fetches.
    mutating func cancelCellWaiters(at isConcerned: (Position) -> Bool) -> [LoadWaiter] {
        cellWaiters.fetched.removeAll { isConcerned($0.source.key.position) }
        let cancelled = cellWaiters.waiting.filter { isConcerned($0.source.key.position) }
        cellWaiters.waiting.removeAll { isConcerned($0.source.key.position) }
        for entry in cancelled { unpin(entry.handle) }
        return cancelled.flatMap(\.waiters)
    }

    /// Ends a fetch. The waiters merge the result themselves, each by its own rules.
    ///
    /// - Parameter delta: nil if the fetch has failed.
    mutating func finishFetch(
        from source: CellSource, _ delta: Delta?, _ context: inout ShardContext
    ) {
        guard let index = cellWaiters.waiting.firstIndex(where: { $0.source == source }) else {
            fatalError("nothing waits for the fetched cells")
        }
        let (_, handle, waiters, _) = cellWaiters.waiting.remove(at: index)
        var outcome = LoadResult.Outcome.failed(.refused)
        if let delta {
            cellWaiters.fetched.removeAll { $0.source == source }
            cellWaiters.fetched.append(
                (source, delta, context.now.monotonicNs + CellWaiters.keptNs))
            outcome = .loaded(handle)
        } else {
            noteLag(behind: source, context)
            unpin(handle)
        }
        reports.post(LoadResult(key: source.key, outcome: outcome, waiters: waiters), &context)
    }
}
