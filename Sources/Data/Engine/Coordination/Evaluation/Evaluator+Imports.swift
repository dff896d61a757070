internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// `DIMPORT`: values keep their original dots where that is safe. See "Imported keys" in
/// docs/internals/replication.md.
extension Evaluator {
    /// The key now matches the record, with the same dots.
    private static let kept = Reply.simple("KEPT")
    /// The key already has the same values, with other dots.
    private static let same = Reply.simple("SAME")
    /// Nothing was imported: the values need ordinary writes.
    static let unfit = Reply.simple("UNFIT")

    /// - Parameter shown: the object to compare with instead of the cached one.
    @inline(never)
    static func evaluate(
        importing record: [UInt8], handle: CacheHandle, as shown: ObjectSnapshot?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Evaluation {
        let (actorsMax, nowMs) = (context.settings.contextActorsMax, context.now.wallMs)
        let decoded: Object?
        do {
            // Besides its siblings, a key has a counter share or an expiry time for each actor.
            let entriesMax = context.settings.siblingsMax + actorsMax
            decoded = try Object(importing: record, actorsMax: actorsMax, entriesMax: entriesMax)
        } catch {
            return .reply(.error("ERR invalid record: pass the reply of DEXPORT unchanged"))
        }
        guard var incoming = decoded, incoming.isLive(nowMs: nowMs) else {
            return .reply(Self.unfit)
        }
        let present = shown?.object ?? store.copy(of: handle)
        // Comparing them would read all of it into memory.
        guard !present.isPaged || present.cellsSize <= 8 * record.count + 1 << 20 else {
            return .reply(Self.unfit)
        }
        if present.stands(for: incoming, nowMs: nowMs) { return .reply(Self.kept) }
        if !incoming.needsOrdinaryWrites, isWithinBounds(incoming, context),
            areDotsNew(incoming, present, handle: handle, &store, &context)
        {
            let latest = max(incoming.latestStamp, present.latestStamp)
            incoming.restamp { context.clock.nextStamp(after: latest, context.now) }
            // Pruning a full context would forget dots, and the write adds an actor.
            if let result = present.replaced(by: incoming, nowMs: nowMs),
                result.context.actorCount < actorsMax
            {
                return .write(Self.kept, .imported(result))
            }
        }
        return .reply(present.showsSame(as: incoming, nowMs: nowMs) ? Self.same : Self.unfit)
    }

    /// Applies the limits of client writes. Timestamps have a tighter bound than those from peers,
    /// which would advance this node's clock to where other nodes reject it.
    private static func isWithinBounds(_ incoming: Object, _ context: ShardContext) -> Bool {
        incoming.valueSizeMax <= context.settings.valueSizeMax
            && incoming.payloadSize
                <= (incoming.needsCollections
                    ? context.settings.collectionSizeMax : context.settings.siblingBytesMax)
            && Incarnation.isPlausible(incoming.context.newestEpochMs(), wallMs: context.now.wallMs)
            && incoming.latestStamp.wallMs
                <= context.now.wallMs + clockDifferenceMsMax
    }

    /// Whether the dots that `present` lacks were never stored in this cluster. A replica, a hint
    /// or an old directory may remember a purged or flushed dot as superseded.
    private static func areDotsNew(
        _ incoming: Object, _ present: Object, handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard !store.isFallbackCopy(handle), present.context.hasRoom(for: incoming.context),
            present.latestStamp <= context.clock.stampLimit(context.now)
        else { return false }
        let key = store.withEntry(handle) { $0.key }
        let watermarkMs = store.trees.whole.watermarkMs(of: context.routing.partition(of: key))
        return incoming.events.allSatisfy { entry in
            present.context.contains(entry.dot)
                || entry.stamp.wallMs > watermarkMs && entry.stamp > context.routing.flushStamp
        }
    }
}
