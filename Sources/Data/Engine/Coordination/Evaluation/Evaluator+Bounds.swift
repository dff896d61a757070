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
        _ key: ObjectKey, _ object: Object, version: UInt64?, _ context: inout ShardContext
    ) -> Evaluation {
        guard let bound = context.bounds.index(of: key), context.bounds.all[bound].bound.evicts,
            object.isLive(nowMs: context.ttlClockMs),
            version == nil || version == object.lastingFingerprint
        else { return .reply(.integer(0)) }
        return .write(.integer(1), .plain(.delete))
    }

    /// Notes the use of the key. Refuses a write that adds data to a full bound, or that would make
    /// its key larger than the whole bound.
    ///
    /// A follower's writes are replication, and no eviction would make room for them.
    @inline(never)
    static func applyBound(
        to evaluation: Evaluation, of request: Request, on object: borrowing Object,
        _ context: inout ShardContext
    ) -> Evaluation {
        if case .reply(_, isFound: false) = evaluation { return evaluation }
        guard let bound = context.bounds.index(of: request.key) else { return evaluation }
        if case .write(_, let mutation) = evaluation, !context.routing.isFollowing {
            let (entry, nowMs) = (context.bounds.all[bound], context.ttlClockMs)
            let isRefused =
                entry.isFull && adds(mutation, of: request.operation, to: object, nowMs: nowMs)
                || exceeds(entry.bound.sizeMax, mutation, of: request, object, nowMs: nowMs)
            if isRefused { return .reply(TransactionStep.boundExceeded) }
        }
        if context.bounds.all[bound].bound.evicts, request.countsAsUse {
            context.bounds.all[bound].uses.note(request.key.position)
        }
        return evaluation
    }

    /// Whether the write's result is larger than `sizeMax`. Consumers are never refused.
    private static func exceeds(
        _ sizeMax: Int, _ mutation: ObjectMutation, of request: Request, _ object: borrowing Object,
        nowMs: UInt64
    ) -> Bool {
        guard WriteNeeds(mutation, of: request.operation).space == .growth else { return false }
        let room = sizeMax - request.key.bytes.count
        switch mutation {
        case .plain(.assign(let value, _, _)), .dynamo(let value?, _): return value.count > room
        case .plain(let plain): return object.wouldExceed(room, after: plain, nowMs: nowMs)
        case .imported(let imported): return imported.payloadSize > room
        case .dynamo(nil, _), .probe: return false
        }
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
