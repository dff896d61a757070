internal import MartletAntiEntropy
internal import MartletCausality
internal import MartletEssentials
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// `DIMPORT`: values come in under the dots that they had elsewhere, where that is safe. See
/// "Imported keys" in docs/internals/replication.md.
extension Evaluator {
    /// The key is as the record has it, under the same dots.
    private static let kept = Reply.simple("KEPT")
    /// It shows the same already, under others.
    private static let same = Reply.simple("SAME")
    /// Nothing was done: the values need writes of their own.
    private static let unfit = Reply.simple("UNFIT")

    /// - Parameter shown: the object that it is judged by instead of the one in `handle`.
    @inline(never)
    static func evaluate(
        importing record: [UInt8], handle: CacheHandle, as shown: ObjectSnapshot?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Evaluation {
        let (actorsMax, nowMs) = (context.settings.contextActorsMax, context.now.wallMs)
        let decoded: Object?
        do {
            // Beside its siblings a key has a share or a deadline for each actor.
            let entriesMax = context.settings.siblingsMax + actorsMax
            decoded = try Object(importing: record, actorsMax: actorsMax, entriesMax: entriesMax)
        } catch {
            return .reply(.error("ERR invalid record: pass on what DEXPORT answered"))
        }
        guard var incoming = decoded, incoming.isLive(nowMs: nowMs) else {
            return .reply(Self.unfit)
        }
        if incoming.needsCollections, let refusal = refusalOfCollections(context) {
            return .reply(refusal)
        }
        let present = shown?.object ?? store.copy(of: handle)
        if present.stands(for: incoming, nowMs: nowMs) { return .reply(Self.kept) }
        if isWithinBounds(incoming, context),
            areDotsNew(incoming, present, handle: handle, &store, &context)
        {
            let latest = max(incoming.latestStamp, present.latestStamp)
            incoming.restamp { context.clock.nextStamp(after: latest, context.now) }
            // What is cut from a full context is forgotten, too; and the write adds an actor.
            if let result = present.replaced(by: incoming, nowMs: nowMs),
                result.context.actorCount < actorsMax
            {
                guard !context.isSpaceLow else { return .reply(CoordinationError.diskFull) }
                return .write(Self.kept, .imported(result))
            }
        }
        return .reply(present.showsSame(as: incoming, nowMs: nowMs) ? Self.same : Self.unfit)
    }

    /// Those of what clients write. Stamps are bounded more closely than those of peers: at the
    /// limit they would draw this node's clock to where the others refuse it.
    private static func isWithinBounds(_ incoming: Object, _ context: ShardContext) -> Bool {
        incoming.valueSizeMax <= context.settings.valueSizeMax
            && incoming.payloadSize <= context.settings.siblingBytesMax
            && (!incoming.needsCollections || incoming.payloadSize <= context.settings.valueSizeMax)
            && Incarnation.isPlausible(incoming.context.newestEpochMs(), wallMs: context.now.wallMs)
            && incoming.latestStamp.wallMs
                <= context.now.wallMs + clockDifferenceMsMax
    }

    /// Whether the dots that `present` does not know have never been here. One that was, and is
    /// forgotten, may be remembered as replaced by some replica, hint or old disk.
    private static func areDotsNew(
        _ incoming: Object, _ present: Object, handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard !store.isFallbackCopy(handle), present.context.hasRoom(for: incoming.context),
            present.latestStamp <= context.clock.stampLimit(context.now)
        else { return false }
        let key = store.withEntry(handle) { $0.key }
        let cutMs = store.trees.whole.watermarkMs(of: context.routing.partition(of: key))
        return incoming.events.allSatisfy { entry in
            present.context.contains(entry.dot)
                || entry.stamp.wallMs > cutMs && entry.stamp > context.routing.flushStamp
        }
    }
}
