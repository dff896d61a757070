internal import MartletObjects
internal import MartletRESP
internal import MartletReplication

/// A write that its coordinator has stored, and has yet to replicate.
struct StoredWrite {
    let record: [UInt8]
    let reply: Reply
    let needs: WriteNeeds
    /// The key's payload size before the write.
    let size: Int
    let unreached: PlaceSet
    var isOverwrite = false
    /// See `WriteRound`.
    var isChosen = false
    /// Whether nobody is likely to wait for the replicas to merge it.
    var isDeferrable = false
    /// The round whose locks the replicas release as they merge it; 0 for none.
    var lockRound: UInt64 = 0
}

extension Replies {
    /// Applies a command's write to the local copy. Returns nil after rejecting the command.
    @inline(__always)
    mutating func apply(
        _ write: (mutation: ObjectMutation, reply: Reply), for command: PendingCommand,
        _ handle: CacheHandle, _ replicas: ReplicaSet, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> StoredWrite? {
        let (mutation, request) = (write.mutation, command.request)
        guard request.ticket == nil else {
            refuseTicket(of: request, &context)
            return nil
        }
        let unreached = context.routing.unreachedPlaces(of: replicas)
        let needs = WriteNeeds(mutation, of: request.operation)
        let size = needs.isPartial ? store.withObject(handle) { $0.payloadSize } : 0
        guard !rejectWrite(request, needs, size: size, replicas, unreached, &context),
            !(needs.consumes && rejectAfterFailure(command, replicas, &context))
        else { return nil }
        if store.isFallbackCopy(handle) { context.counters.fallbackWrites += 1 }
        let mayRetire = needs.isPartial && request.readsMajority(of: replicas)
        let (record, dot) =
            context.feed.isOn
            ? applyNotingChange(
                mutation, for: request, handle, mayRetire: mayRetire, &store, &context)
            : store.apply(mutation, to: handle, mayRetire: mayRetire, &context)
        guard !record.isEmpty else {
            rejectUnstored(request.origin, isCorrupt: store.isCorrupt(handle), &context)
            return nil
        }
        context.counters.writes += 1
        var reply = write.reply
        if case .dynamo(_, let seen) = mutation {
            let exceptionsMax = context.settings.tokenExceptionsMax
            reply = .bulk(
                store.withEntry(handle) {
                    Evaluator.token(of: &$0, seen: seen, dot, exceptionsMax: exceptionsMax)
                })
        }
        return StoredWrite(
            record: record, reply: reply, needs: needs, size: size, unreached: unreached,
            isOverwrite: mutation.isOverwrite)
    }
}
