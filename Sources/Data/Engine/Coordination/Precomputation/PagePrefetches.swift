internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects

/// The commands whose pages workers have been asked to read, by their sequence numbers.
struct PagePrefetches: Sendable {
    private static let countMax = 16_384
    /// Further commands read on the loop, which is then no slower than waiting for a worker.
    private static let pendingMax = 1024

    /// Looked up and never iterated.
    private var asked: Set<UInt64> = []
    fileprivate var pending: Set<UInt64> = []

    fileprivate mutating func begin(_ command: UInt64) -> Bool {
        guard pending.count < Self.pendingMax else { return false }
        if asked.count >= Self.countMax { asked = pending }
        return asked.insert(command).inserted && pending.insert(command).inserted
    }
}

/// Keeping the loop from waiting for pages.
///
/// Evaluation reads pages as it meets them, which is fastest while the kernel has them in memory.
/// Once one has had to come from the disk, a worker first runs each command on a snapshot. That has
/// no effect except to bring exactly the pages that it needs into the cache.
extension Coordination {
    /// Whether the command must wait for a worker, or for the repair of a corrupt page.
    @inline(__always)
    mutating func awaitsPages(
        _ command: PendingCommand, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        if store.isCorrupt(handle) { return true }
        if !precomputations.isEmpty || command.request.operation.mayProcessMuch,
            awaitsPrecomputation(command, handle, &store, &context)
        {
            return true
        }
        guard store.arePagesCold(context.now) else { return false }
        prefetchPages(for: command, handle, &store, &context)
        return prefetches.pending.contains(command.sequence)
    }

    @inline(never)
    mutating func prefetchPages(
        for command: PendingCommand, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (operation, object) = (command.request.operation, store.copy(of: handle))
        guard object.isPaged, operation.engineOperation == nil, !operation.searchesCollection,
            command.request.locking != .granted, prefetches.begin(command.sequence)
        else { return }
        let (result, settings, nowMs) = (
            BulkResult.prefetched(command: command.sequence), context.settings, context.now.wallMs
        )
        let partSize = command.request.mayStream ? settings.replyPartSize : .max
        let work = BulkWork.readPages(
            {
                let input = EvaluationInput(
                    object, nowMs: nowMs, valueSizeMax: settings.valueSizeMax,
                    collectionSizeMax: settings.collectionSizeMax, randomSeed: 0)
                if ReplySource(operation, input, partSize: partSize) != nil { return result }
                guard let mutation = operation.evaluate(input).mutation, case .edit = mutation
                else { return result }
                var trial = object
                let dot = Dot(actor: Actor(rawValue: 0), counter: 1)
                trial.write(mutation, dot: dot, stamp: object.latestStamp, nowMs: nowMs)
                return result
            }, otherwise: result)
        context.effects.append(.bulk(work, after: .none))
    }

    mutating func notePrefetched(
        _ command: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        prefetches.pending.remove(command)
        wake(.retry, &store, &context)
    }
}
