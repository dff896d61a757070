internal import MartletEssentials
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

    private mutating func mayWork(_ scope: inout Scope) -> Bool {
        scope.mayWorkInBackground(orWakeAt: &wakeNs)
    }

    mutating func receive(
        _ id: UInt64, _ entries: [HandoffEntry], link: LinkID?, _ objects: inout ObjectStore,
        _ scope: inout Scope
    ) {
        let handoff = IncomingHandoff(link: link, id: id, entries: entries)
        guard chunks.count < Self.chunksMax, bytes < Self.bytesMax else {
            return scope.refuse(handoff, .overloaded)
        }
        bytes += handoff.bytes
        waiting.append(chunks.insert(handoff))
        goOn(&objects, &scope)
    }

    /// Called every tick.
    mutating func tick(_ objects: inout ObjectStore, _ scope: inout Scope) {
        wakeNs = .max
        goOn(&objects, &scope)
        syncIfDue(&scope)
    }

    /// Goes on with the chunks that wait, in turns, as far as background work may now.
    private mutating func goOn(_ objects: inout ObjectStore, _ scope: inout Scope) {
        while let chunk = waiting.first, mayWork(&scope) {
            waiting.removeFirst()
            goOn(chunk, &objects, &scope)
        }
    }

    /// Merges one object after the other, up to one whose own copy must be read first. Neighbours
    /// of it lie in the same block, so they are in memory when it is.
    mutating func goOn(_ chunk: UInt64, _ objects: inout ObjectStore, _ scope: inout Scope) {
        guard var handoff = chunks[chunk] else { return }
        while handoff.next < handoff.entries.count {
            guard mayWork(&scope) else {
                waiting.append(chunk)
                return suspend(handoff, chunk)
            }
            let entry = handoff.entries[handoff.next]
            let key = ObjectKey(entry.key)
            guard scope.routing.replicas(of: key).isStoredHere else {
                handoff.refuse(.notReplica)
                continue
            }
            guard let slot = objects.find(key, &scope) else {
                suspend(handoff, chunk)
                if !objects.park(.handoff(chunk), for: key, &scope) {
                    interrupt(chunk, .overloaded, &scope)
                }
                return
            }
            scope.pacer.spend(entry.record.count + Pacer.recordCost)
            guard var object = try? Object(decoding: entry.record) else {
                scope.counters.corruptRecords += 1
                handoff.refuse(.corrupt)
                continue
            }
            // Nobody kept hints that are older than a purge: these come from a disk of the past.
            let isWhole =
                !handoff.isHint || scope.bug == .mergesThePast
                || !objects.leaveOutPurged(of: &object, slot: slot, scope)
            let record = isWhole ? entry.record : object.encoded()
            if let refusal = objects.merge(object, record, slot: slot, &scope) {
                handoff.refuse(refusal)
                continue
            }
            if handoff.isHint { scope.counters.hintsTaken += 1 }
            handoff.batch = max(handoff.batch, objects.cache[slot].batch)
            handoff.next += 1
        }
        finish(handoff, chunk, &scope)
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
        _ handoff: IncomingHandoff, _ chunk: UInt64, _ scope: inout Scope
    ) {
        _ = remove(chunk)
        // What the holder of a hint removes now may have counted for somebody's dw. Who has found a
        // difference removes nothing, and finds it again if it is lost.
        let hold = Hold(batch: handoff.batch, isDurable: handoff.isHint)
        if handoff.isHint, !scope.settings.acknowledgesDurable, !scope.batches.isReached(hold) {
            isSyncWanted = true
            syncIfDue(&scope)
        }
        let isKeepingUp = chunks.count < Self.chunksFew
        let window = isKeepingUp ? HintDelivery.windowBytesMax : HintDelivery.windowBytesMin
        let answer = PeerMessage.handedOver(
            id: handoff.id, windowBytes: UInt64(window), refused: handoff.refused)
        // This node's own are removed by the same batch, or a later one.
        guard let link = handoff.link else {
            return scope.errands.append(.ownHintsAnswered(answer))
        }
        let left = scope.bug == .handsOverBeforeStoring ? .none : scope.batches.left(of: hold)
        scope.effects.append(.answer(link, answer, after: left))
    }

    /// Asks for the fsync that finished chunks wait for, unless there was one just now.
    private mutating func syncIfDue(_ scope: inout Scope) {
        guard isSyncWanted else { return }
        guard scope.now.monotonicNs >= nextSyncNs else {
            wakeNs = min(wakeNs, nextSyncNs)
            return
        }
        isSyncWanted = false
        nextSyncNs = scope.now.monotonicNs + Self.syncPauseNs
        scope.effects.append(.requestSync)
    }

    /// The own copy of the object that is next cannot be had. One that is corrupt does not hold up
    /// the others.
    mutating func interrupt(
        _ chunk: UInt64, _ refusal: PeerMessage.Refusal, _ scope: inout Scope
    ) {
        if refusal == .corrupt {
            _ = chunks.update(chunk) { $0.refuse(.unreadable) }
            waiting.append(chunk)
        } else if let handoff = remove(chunk) {
            scope.refuse(handoff, refusal)
        }
    }

    /// Everything is flushed: holders are to look anew what there is to send.
    mutating func refuseAll(_ scope: inout Scope) {
        let all = waiting
        waiting = []
        for chunk in all { interrupt(chunk, .epoch, &scope) }
    }
}

extension IncomingHandoff {
    /// Whether it was kept for this node, and not found by comparing.
    fileprivate var isHint: Bool { QuestionKind(of: id) == nil }

    /// Leaves out the entry that is next.
    fileprivate mutating func refuse(_ reason: PeerMessage.Refusal) {
        refused.append(HandoffRefusal(index: next, reason: reason))
        next += 1
    }
}

extension Scope {
    fileprivate mutating func refuse(_ handoff: IncomingHandoff, _ refusal: PeerMessage.Refusal) {
        guard let link = handoff.link else {
            return errands.append(.ownHintsAnswered(.refused(id: handoff.id, refusal)))
        }
        refuse(handoff.id, refusal, link)
    }

    /// Whether background work may go on now. If not, `wakeNs` is no later than when it may.
    mutating func mayWorkInBackground(orWakeAt wakeNs: inout UInt64) -> Bool {
        if pacer.grant(nowNs: now.monotonicNs) > 0 { return true }
        wakeNs = min(wakeNs, pacer.nextGrantNs(nowNs: now.monotonicNs))
        return false
    }
}
