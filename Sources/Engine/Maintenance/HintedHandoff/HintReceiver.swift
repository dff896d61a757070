internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// Taking over what others have kept for this node: a receiver's part, which sets the pace.
///
/// What holders send waits here, and is merged object by object as far as the background's share of
/// the shard goes, a little in every millisecond: a loop that took whole chunks as they come would
/// keep clients waiting meanwhile. A chunk is answered when its stores are past an fsync, and only
/// then will its holder send more.
///
/// Confined to its shard.
struct HintReceiver: Sendable {
    /// Chunks being merged or waiting for it: a few from each of some hundred holders.
    private static let chunksMax = 512
    /// With fewer, there is room for all that some holders may have under way.
    static let chunksFew = 64
    /// Bytes of their records; as many as of values that wait for the disk otherwise.
    private static let bytesMax = ShardSettings.parkedBytesMax

    /// From one fsync for chunks to the next. A disk that does little but sync keeps whoever writes
    /// to it waiting, and holders have enough under way to wait for this.
    private static let syncPauseNs: UInt64 = 25_000_000

    /// Not on the wire: the numbers only find what waits for a load.
    private var chunks = FlightTable<IncomingHandoff>(.handoff)
    /// Bytes of the records in them.
    private var bytes = 0
    /// Those that go on when background work may, in their order.
    private var waiting: [UInt64] = []
    /// Whether chunks that are merged wait for an fsync that was not asked for yet, and when the
    /// next one may be.
    private var isSyncWanted = false
    private var nextSyncNs: UInt64 = 0
    /// When work that waits for the pacer, or for that, may go on; .max when none does.
    private(set) var wakeNs = UInt64.max

    private mutating func mayWork(_ context: inout ShardContext) -> Bool {
        context.mayWorkInBackground(orWakeAt: &wakeNs)
    }

    mutating func receive(
        _ id: UInt64, _ entries: [HandoffEntry], link: LinkID?, _ shared: inout MaintenanceContext,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let handoff = IncomingHandoff(link: link, id: id, entries: entries)
        guard chunks.count < Self.chunksMax, bytes < Self.bytesMax else {
            return shared.refuse(handoff, .overloaded, &context)
        }
        bytes += handoff.bytes
        waiting.append(chunks.insert(handoff))
        goOn(&shared, &store, &context)
    }

    /// Called every tick.
    mutating func tick(
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        wakeNs = .max
        goOn(&shared, &store, &context)
        syncIfDue(&context)
    }

    /// Goes on with the chunks that wait, in turns, as far as background work may now.
    private mutating func goOn(
        _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        while let chunk = waiting.first, mayWork(&context) {
            waiting.removeFirst()
            goOn(chunk, &shared, &store, &context)
        }
    }

    /// Merges one object after the other, up to one whose own copy must be read first. Neighbours
    /// of it lie in the same block, so they are in memory when it is.
    mutating func goOn(
        _ chunk: UInt64, _ shared: inout MaintenanceContext, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard var handoff = chunks[chunk] else { return }
        while handoff.next < handoff.entries.count {
            guard mayWork(&context) else {
                waiting.append(chunk)
                return suspend(handoff, chunk)
            }
            let entry = handoff.entries[handoff.next]
            let key = ObjectKey(entry.key)
            guard context.routing.replicas(of: key).isStoredHere else {
                handoff.refuse(.notReplica)
                continue
            }
            guard let handle = store.find(key, &context) else {
                suspend(handoff, chunk)
                if !shared.park(.handoff(chunk), for: key, &store, &context) {
                    interrupt(chunk, .overloaded, &shared, &context)
                }
                return
            }
            context.pacer.spend(entry.record.count + Pacer.recordCost)
            guard let object = try? Object(decoding: entry.record) else {
                context.counters.corruptRecords += 1
                handoff.refuse(.corrupt)
                continue
            }
            // Nobody kept hints that are older than a purge: these come from a disk of the past.
            var delta = Delta(head: object, headRecord: entry.record)
            if handoff.isHint, !injected(.mergesThePast) {
                store.dropPurged(of: &delta, handle: handle, context)
            }
            if let refusal = store.merge(delta, into: handle, .pushed, &context) {
                handoff.refuse(PeerMessage.Refusal(refusal))
                continue
            }
            if handoff.isHint { context.counters.hintsTaken += 1 }
            handoff.batch = max(handoff.batch, store.batch(of: handle))
            handoff.next += 1
        }
        finish(handoff, chunk, &shared, &context)
    }

    private mutating func suspend(_ handoff: IncomingHandoff, _ chunk: UInt64) {
        _ = chunks.update(chunk) { $0 = handoff }
    }

    private mutating func remove(_ chunk: UInt64) -> IncomingHandoff? {
        guard let handoff = chunks.remove(chunk) else { return nil }
        bytes -= handoff.bytes
        return handoff
    }

    private mutating func finish(
        _ handoff: IncomingHandoff, _ chunk: UInt64, _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) {
        _ = remove(chunk)
        // What the holder of a hint removes now may have counted for somebody's dw. Who has found a
        // difference removes nothing, and finds it again if it is lost.
        let hold = Hold(batch: handoff.batch, isDurable: handoff.isHint)
        if handoff.isHint, !context.settings.acknowledgesDurable, !context.batches.isReached(hold) {
            isSyncWanted = true
            syncIfDue(&context)
        }
        let isKeepingUp = chunks.count < Self.chunksFew
        let window = isKeepingUp ? HintDelivery.windowBytesMax : HintDelivery.windowBytesMin
        let answer = PeerMessage.handedOver(
            id: handoff.id, windowBytes: UInt64(window), refused: handoff.refused)
        // This node's own are removed by the same batch, or a later one.
        guard let link = handoff.link else {
            return shared.notices.post(.ownHintsAnswered(answer), &context)
        }
        let left = injected(.handsOverBeforeStoring) ? .none : context.batches.left(of: hold)
        context.effects.append(.answer(link, answer, after: left))
    }

    /// Asks for the fsync that finished chunks wait for, unless there was one just now.
    private mutating func syncIfDue(_ context: inout ShardContext) {
        guard isSyncWanted else { return }
        guard context.now.monotonicNs >= nextSyncNs else {
            wakeNs = min(wakeNs, nextSyncNs)
            return
        }
        isSyncWanted = false
        nextSyncNs = context.now.monotonicNs + Self.syncPauseNs
        context.effects.append(.requestSync)
    }

    /// The own copy of the object that is next cannot be had. One that is corrupt does not hold up
    /// the others.
    mutating func interrupt(
        _ chunk: UInt64, _ refusal: PeerMessage.Refusal, _ shared: inout MaintenanceContext,
        _ context: inout ShardContext
    ) {
        if refusal == .corrupt {
            _ = chunks.update(chunk) { $0.refuse(.unreadable) }
            waiting.append(chunk)
        } else if let handoff = remove(chunk) {
            shared.refuse(handoff, refusal, &context)
        }
    }

    /// Everything is flushed: holders are to look anew what there is to send.
    mutating func refuseAll(_ shared: inout MaintenanceContext, _ context: inout ShardContext) {
        let all = waiting
        waiting = []
        for chunk in all { interrupt(chunk, .epoch, &shared, &context) }
    }
}

extension IncomingHandoff {
    /// Whether it was kept for this node, and not found by comparing.
    fileprivate var isHint: Bool { BackgroundRequestKind(of: id) == nil }

    /// Leaves out the entry that is next.
    fileprivate mutating func refuse(_ reason: PeerMessage.Refusal) {
        refused.append(HandoffRefusal(index: next, reason: reason))
        next += 1
    }
}

extension MaintenanceContext {
    fileprivate mutating func refuse(
        _ handoff: IncomingHandoff, _ refusal: PeerMessage.Refusal, _ context: inout ShardContext
    ) {
        guard let link = handoff.link else {
            return notices.post(.ownHintsAnswered(.refused(id: handoff.id, refusal)), &context)
        }
        context.refuse(handoff.id, refusal, link)
    }

}
