internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords

/// Commands on keys that have a size bound.
extension Evaluator {
    /// Replies 1 if it deletes the key. The bound may have gone while the request waited.
    @inline(never)
    static func evict(
        _ key: ObjectKey, _ object: Object, version: UInt64, _ context: inout ShardContext
    ) -> Evaluation {
        guard let bound = context.bounds.index(of: key), context.bounds.all[bound].bound.evicts,
            object.isLive(nowMs: context.ttlClockMs), object.lastingFingerprint == version
        else { return .reply(.integer(0)) }
        return .write(.integer(1), .plain(.delete))
    }

    /// Notes the use of the key, and refuses a write that adds data to a full bound.
    ///
    /// A follower's writes are replication, and no eviction would make room for them.
    @inline(never)
    static func applyBound(
        to evaluation: Evaluation, of request: Request, on object: borrowing Object,
        _ context: inout ShardContext
    ) -> Evaluation {
        if case .reply(_, isFound: false) = evaluation { return evaluation }
        guard let bound = context.bounds.index(of: request.key) else { return evaluation }
        let isTooLarge = request.operation.payloadSize > context.bounds.all[bound].bound.sizeMax
        if context.bounds.all[bound].isFull || isTooLarge, !context.routing.isFollowing,
            case .write(_, let mutation) = evaluation,
            adds(mutation, of: request.operation, to: object, nowMs: context.ttlClockMs)
        {
            return .reply(TransactionStep.boundExceeded)
        }
        if context.bounds.all[bound].bound.evicts, request.operation.countsAsAccess {
            context.bounds.all[bound].uses.note(request.key.position)
        }
        return evaluation
    }

    private static func adds(
        _ mutation: ObjectMutation, of operation: Operation, to object: borrowing Object,
        nowMs: UInt64
    ) -> Bool {
        switch WriteNeeds(mutation, of: operation).space {
        // A write to a hash removes its expired fields.
        case .growth:
            object.expiredFieldCount(nowMs: nowMs) * object.meanCellSize
                < max(1, operation.payloadSize)
        // `XGROUP CREATE` with `MKSTREAM`.
        case .bookkeeping: !object.isLive(nowMs: nowMs) && !operation.mayUseReserve
        case .deletion, .removal, .expiry: false
        }
    }

    @inline(__always)
    static func bounded(
        _ evaluation: consuming Evaluation, _ request: Request, on object: borrowing Object,
        _ context: inout ShardContext
    ) -> Evaluation {
        if context.bounds.isEmpty { return evaluation }
        return applyBound(to: evaluation, of: request, on: object, &context)
    }
}
