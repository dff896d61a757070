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
        _ key: ObjectKey, cells: CellSelection, for waiter: LoadWaiter,
        from source: RequestSource? = nil, _ context: inout ShardContext
    ) -> UInt64? {
        guard hasRoomToWait(&context), !context.routing.isStreaming(key) else { return nil }
        let (load, isNew) = loads.append(waiter, for: key)
        if isNew {
            context.effects.append(
                .read(
                    cells.recordNames(of: key), ReadToken(.objects, load), for: source, after: .none
                ))
        }
        return load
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

    /// Handles the result of a read. Returns nil if every waiter was cancelled.
    mutating func finishLoad(
        _ token: UInt64, _ outcome: ReadOutcome, _ context: inout ShardContext
    ) -> LoadResult? {
        guard let (key, waiting) = loads.take(token) else { return nil }
        let sinceNs = waiting[0].sinceNs
        // A read may succeed after one has failed, but the repair would overwrite what followed.
        if loads.awaitingRepair.contains(where: { $0.key == key }) {
            return holdForRepair(key, waiting, &context)
        }
        var object = Object()
        var digest = KeyMark.none
        let isStale = vnodes.isStale(token, of: context.routing.partition(of: key))
        switch isStale ? .value(nil) : outcome {
        case .unreadable: return holdForRepair(key, waiting, &context)
        case .overloaded:
            context.counters.overloads += 1
            return LoadResult(
                key: key, outcome: .failed(.refused), waiters: waiting, sinceNs: sinceNs)
        case .values(let values):
            guard let bytes = values.first ?? nil else { break }
            guard let decoded = try? Object(decoding: bytes) else {
                if injected(.takesCorruptForAbsent) { break }
                return holdForRepair(key, waiting, &context)
            }
            object = decoded
            digest = Self.digest(of: object, at: key.position)
            // Earlier releases left flushed entries behind if they stopped during a flush.
            if context.routing.flushStamp > .zero {
                object.dropEntries(upTo: context.routing.flushStamp)
            }
        }
        let handle = cache.insert(key, object, writtenBatch: evictableBatch(&context))
        // What was read may be written and not yet durable.
        let written = context.batches.written
        cache.look(handle) { entry in
            (entry.batch, entry.digest) = (written, digest)
            _ = entry.noteLifetime()
        }
        settleStamps(handle: handle, &context)
        pin(handle)
        return LoadResult(key: key, outcome: .loaded(handle), waiters: waiting, sinceNs: sinceNs)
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
            sinceNs: waiters[0].sinceNs)
    }

    func waitersAwaitingRepair(of key: ObjectKey) -> [LoadWaiter] {
        loads.awaitingRepair.first { $0.key == key }?.waiters ?? []
    }

    /// Replaces an unreadable record by the merge of enough other replicas' copies.
    mutating func finishRepair(of key: ObjectKey, _ object: Object, _ context: inout ShardContext) {
        // A load in flight has read the old record, and would start another repair.
        loads.joinRepair(of: key)
        endRepair(of: key, .loaded(replaceUnreadable(key, object, &context)), &context)
    }

    /// - Parameter object: the merge of the `copies` that did arrive.
    mutating func abandonRepair(
        of key: ObjectKey, _ object: Object, copies: Int, _ context: inout ShardContext
    ) {
        endRepair(of: key, .failed(.unrepaired(object, copies: copies)), &context)
    }

    private mutating func endRepair(
        of key: ObjectKey, _ outcome: LoadResult.Outcome, _ context: inout ShardContext
    ) {
        invariant(loads.awaitingRepair.contains { $0.key == key }, "the key is not being repaired")
        reports.post(
            LoadResult(key: key, outcome: outcome, waiters: waitersAwaitingRepair(of: key)),
            &context)
        loads.awaitingRepair.removeAll { $0.key == key }
    }
}
