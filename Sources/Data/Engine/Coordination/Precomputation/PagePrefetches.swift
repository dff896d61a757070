internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects

/// Keeps the loop from waiting for pages. Commands are known by their sequence numbers.
///
/// Evaluation reads pages as it meets them, which is fastest while the kernel has them in memory.
/// Once one has had to come from the disk, a worker first runs each command on a snapshot. That has
/// no effect except to bring exactly the pages that it needs into the cache.
struct PagePrefetches: Sendable {
    private static let countMax = 16_384
    /// Further commands read on the loop, which is then no slower than waiting for a worker.
    private static let pendingMax = 1024

    /// Looked up and never iterated.
    private var asked: Set<UInt64> = []
    var pending: Set<UInt64> = []

    private mutating func begin(_ command: UInt64) -> Bool {
        guard pending.count < Self.pendingMax else { return false }
        if asked.count >= Self.countMax { asked = pending }
        return asked.insert(command).inserted && pending.insert(command).inserted
    }

    @inline(never)
    mutating func prefetchPages(
        for command: PendingCommand, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (operation, object) = (command.request.operation, store.copy(of: handle))
        guard object.isPaged, operation.engineOperation == nil, !operation.searchesCollection,
            begin(command.sequence)
        else { return }
        let (result, settings, nowMs) = (
            BulkResult.prefetched(command: command.sequence), context.settings, context.now.wallMs
        )
        let partSize = command.request.streamsReply ? settings.replyPartSize : .max
        let work = BulkWork.readPages(
            {
                var input = EvaluationInput(
                    object, nowMs: nowMs, valueSizeMax: settings.valueSizeMax,
                    collectionSizeMax: settings.collectionSizeMax, randomSeed: 0)
                input.plainStringSizeMax = settings.plainStringSizeMax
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
}
