internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletRecords

/// Bringing objects into memory.
extension ReplicaStore {
    /// Waiters that may join the repair of one key.
    private static let repairWaitersMax = 1024

    /// Queues a waiter for a key that is not cached. Returns the number of the load, or nil if too
    /// much waits or the partition is being streamed in.
    ///
    /// - Parameter source: whose share of disk reads it uses; nil for the node's own.
    mutating func load(
        _ key: ObjectKey, for waiter: LoadWaiter,
        from source: RequestSource? = nil, _ context: inout ShardContext
    ) -> UInt64? {
        guard hasRoomToWait(&context), !context.routing.isStreaming(key) else { return nil }
        let (load, isNew) = loads.append(waiter, for: key)
        if isNew, !ingestions.holdsBack(load, at: key.position) {
            read(key, as: load, for: source, &context)
        }
        return load
    }

    func read(
        _ key: ObjectKey, as load: UInt64, for source: RequestSource?, _ context: inout ShardContext
    ) {
        var names = InlineFirst<[UInt8]>()
        names.append(RecordKey.head(of: key))
        context.effects.append(.read(names, ReadToken(.objects, load), for: source, after: .none))
    }

    /// Queues a waiter for the key's fallback copy, within the same bounds. For a new load the
    /// caller reads the hints, and then takes the waiters from `loads`.
    mutating func awaitHints(
        of key: ObjectKey, for waiter: LoadWaiter, _ context: inout ShardContext
    ) -> (load: UInt64, isNew: Bool)? {
        hasRoomToWait(&context) ? loads.append(waiter, for: key.ofFallback) : nil
    }

    private mutating func hasRoomToWait(_ context: inout ShardContext) -> Bool {
        let isFull =
            loads.count >= context.settings.parkedMax
            || loads.bytes >= context.settings.parkedBytesMax
        if isFull { context.counters.overloads += 1 }
        return !isFull
    }

    /// Has a worker read the cell records of an outline, and returns their number. The load then
    /// ends with `finishAssembly`.
    mutating func beginAssembly(
        of key: ObjectKey, _ outline: [UInt8], _ token: UInt64, _ context: inout ShardContext
    ) -> Int? {
        guard let head = try? Object(head: outline), let generation = head.cellGeneration,
            let work = Assembling(head: RecordKey.head(of: key), outline, token: token)
        else { return nil }
        loads.noteAssembly(token, generation: generation)
        context.effects.append(.bulk(.assemble(work), after: .none))
        return head.cellCount
    }

    mutating func finishAssembly(
        _ token: UInt64, _ outcome: AssemblyOutcome, _ context: inout ShardContext
    ) -> LoadResult? {
        guard let key = loads.key(of: token) else { return nil }
        switch outcome {
        case .whole(let object):
            let generation = loads.generation(of: token) ?? 0
            let prefix = RecordKey.cells(ofHead: RecordKey.head(of: key), generation: generation)
            return finishLoad(
                token, .value(nil),
                assembled: Spill(object, generation: generation, prefix: prefix), &context)
        case .paged(let paged) where paged.isCorrupt || suspects.contains(key):
            suspects.insert(key, remains: paged)
            return finishLoad(token, .unreadable, &context)
        case .paged(let paged):
            return finishLoad(token, .value(nil), assembled: Spill(paged), &context)
        case .unreadable: return finishLoad(token, .unreadable, &context)
        case .overloaded: return finishLoad(token, .overloaded, &context)
        }
    }

    /// Handles the result of a read. Returns nil if every waiter was cancelled.
    mutating func finishLoad(
        _ token: UInt64, _ outcome: ReadOutcome, assembled: Spill? = nil,
        _ context: inout ShardContext
    ) -> LoadResult? {
        guard let (key, waiting) = loads.take(token) else { return nil }
        let sinceNs = waiting.first?.sinceNs ?? .max
        // A read may succeed after one has failed, but the repair would overwrite what followed.
        if loads.awaitingRepair.contains(where: { $0.key == key }) {
            return holdForRepair(key, waiting, &context)
        }
        var object: Object?
        var spill: Spill?
        let isStale = vnodes.isStale(token, of: context.routing.partition(of: key))
        switch isStale ? .value(nil) : outcome {
        case .unreadable: return holdForRepair(key, waiting, &context)
        case .overloaded:
            context.counters.overloads += 1
            return LoadResult(
                key: key, outcome: .failed(.refused), waiters: waiting, sinceNs: sinceNs)
        case .values(let values):
            if let assembled, !isStale {
                (object, spill) = (assembled.stored, assembled)
            } else {
                guard let bytes = values.first ?? nil else { break }
                guard let decoded = try? Object(decoding: bytes) else {
                    if injected(.takesCorruptForAbsent) { break }
                    return holdForRepair(key, waiting, &context)
                }
                object = decoded
            }
        }
        suspects.remove { $0 == key }
        let isSpilled = spill != nil
        let handle = admit(key, object, spill: spill.take(), &context)
        pin(handle)
        if isSpilled { tidy(handle, &context) }
        return LoadResult(key: key, outcome: .loaded(handle), waiters: waiting, sinceNs: sinceNs)
    }

    /// Caches what the disk has for a key; `stored` is nil if that is nothing.
    mutating func admit(
        _ key: ObjectKey, _ stored: Object?, spill: Spill? = nil, _ context: inout ShardContext
    ) -> CacheHandle {
        var (object, digest) = (stored ?? Object(), KeyMark.none)
        if stored != nil { digest = Self.digest(of: object, at: key.position) }
        // Earlier releases left flushed entries behind if they stopped during a flush.
        if context.routing.flushStamp > .zero {
            object.dropEntries(upTo: context.routing.flushStamp)
        }
        noteCaching(at: key.position)
        let handle = cache.insert(key, object, spill: spill, writtenBatch: evictableBatch(&context))
        // What was read may be written and not yet durable.
        let written = context.batches.written
        cache.look(handle) { entry in
            (entry.batch, entry.digest) = (written, digest)
            _ = entry.noteLifetime()
        }
        if !context.bounds.isEmpty { noteBoundedLoad(handle) }
        if hasIndexes { noteIndexedLoad(handle, context) }
        if context.feed.isOn { setExpiryTimer(of: handle, &context) }
        if withObject(handle, { $0.hasDroppedValue }) { reportDroppedValue(of: handle, &context) }
        settleStamps(handle: handle, &context)
        return handle
    }

    // MARK: Unreadable records

    /// Keeps the waiters that await a repair until `finishRepair` or `abandonRepair`, and reports
    /// the others. The receiver of the report starts the repair.
    private mutating func holdForRepair(
        _ key: ObjectKey, _ waiters: [LoadWaiter], _ context: inout ShardContext
    ) -> LoadResult {
        let held = waiters.filter(\.awaitsRepair)
        if let index = loads.awaitingRepair.firstIndex(where: { $0.key == key }) {
            let room = max(0, Self.repairWaitersMax - loads.awaitingRepair[index].waiters.count)
            loads.awaitingRepair[index].waiters += held.prefix(room)
            let failure = LoadFailure.unrepaired(Object(), copies: 0)
            reports.post(
                LoadResult(
                    key: key, outcome: .failed(failure), waiters: Array(held.dropFirst(room))),
                &context)
        } else {
            loads.awaitingRepair.append((key, held))
        }
        return LoadResult(
            key: key, outcome: .failed(.unreadable), waiters: waiters.filter { !$0.awaitsRepair },
            sinceNs: waiters.first?.sinceNs ?? .max)
    }

    func waitersAwaitingRepair(of key: ObjectKey) -> [LoadWaiter] {
        loads.awaitingRepair.first { $0.key == key }?.waiters ?? []
    }

    /// Replaces an unreadable record by the merge of enough other replicas' copies.
    mutating func finishRepair(of key: ObjectKey, _ object: Object, _ context: inout ShardContext) {
        // A load in flight has read the old record, and would start another repair.
        loads.joinRepair(of: key)
        guard let handle = replaceUnreadable(key, object, &context) else {
            return abandonRepair(of: key, Object(), copies: 0, &context)
        }
        endRepair(of: key, .loaded(handle), &context)
    }

    /// - Parameter object: the merge of the `copies` that did arrive.
    mutating func abandonRepair(
        of key: ObjectKey, _ object: Object, copies: Int, _ context: inout ShardContext
    ) {
        endRepair(of: key, .failed(.unrepaired(object, copies: copies)), &context)
    }

    /// Fails the waiters of a repair, except those of background work.
    mutating func abandonClients(awaitingRepairOf key: ObjectKey, _ context: inout ShardContext) {
        guard let index = loads.awaitingRepair.firstIndex(where: { $0.key == key }) else {
            fatalError("the key is not being repaired")
        }
        let clients = loads.awaitingRepair[index].waiters.filter { $0.token.owner == .coordination }
        loads.awaitingRepair[index].waiters.removeAll { $0.token.owner == .coordination }
        let failure = LoadFailure.unrepaired(Object(), copies: 0)
        reports.post(LoadResult(key: key, outcome: .failed(failure), waiters: clients), &context)
    }

    private mutating func endRepair(
        of key: ObjectKey, _ outcome: LoadResult.Outcome, _ context: inout ShardContext
    ) {
        invariant(loads.awaitingRepair.contains { $0.key == key }, "the key is not being repaired")
        reports.post(
            LoadResult(key: key, outcome: outcome, waiters: waitersAwaitingRepair(of: key)),
            &context)
        loads.awaitingRepair.removeAll { $0.key == key }
        suspects.remove { $0 == key }
    }
}
