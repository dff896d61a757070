internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletRESP

extension Evaluator {
    /// What a command gets to see of `object`.
    @inline(__always)
    static func makeInput(_ object: borrowing Object, _ context: inout ShardContext)
        -> EvaluationInput
    {
        // The counters tell apart the commands of one pass, which share the time.
        let count = context.counters.reads &+ context.counters.writes
        var input = EvaluationInput(
            object, nowMs: context.now.wallMs, valueSizeMax: context.settings.valueSizeMax,
            collectionSizeMax: context.settings.collectionSizeMax,
            randomSeed: context.now.monotonicNs ^ count << 40,
            expires: !context.routing.isFollowing)
        input.replySizeMax = context.settings.replySizeMax
        if context.routing.level >= .sixth {
            input.plainStringSizeMax = context.settings.plainStringSizeMax
        }

        return input
    }

    /// What a command costs on a large collection is known only afterwards, mostly by its reply.
    @inline(never)
    static func evaluate(
        _ request: Request, onLarge entry: inout CacheEntry,
        in scope: EvaluationScope = EvaluationScope(),
        _ context: inout ShardContext
    ) -> Evaluation {
        let evaluation = evaluate(request, on: &entry, in: scope, &context)
        guard !entry.object.isCorrupt, scope.shown?.object.isCorrupt != true else {
            return .reply(CoordinationError.unreadable)
        }
        if request.operation.kind == .read, context.usesPages, entry.spill != nil,
            entry.object.expiredFieldCount(nowMs: context.ttlClockMs)
                > context.settings.inlineCellsMax, context.hashesToSweep.isEmpty
        {
            context.hashesToSweep.append(ExpiredHash(request.key, entry.object))
        }
        var work = 0
        if request.operation.searchesCollection {
            let size = min(entry.object.memorySize, context.settings.cacheBytesMax / 4)
            let isDocument = entry.object.collectionType == .document
            work =
                isDocument ? request.operation.workload(onValueOf: entry.object.payloadSize) : size
        }
        if request.operation.kind == .read, let string = entry.object.pagedString {
            work += request.operation.workload(
                onValueOf: min(string.count, SparseString.denseSizeMax))
        }
        switch evaluation {
        case .reply(let reply, _), .write(let reply, _):
            work += Operation.storingCost * reply.memorySize
        }
        if work >= context.work.bounds.workMin { context.work.spend(work) }
        return evaluation
    }
}
