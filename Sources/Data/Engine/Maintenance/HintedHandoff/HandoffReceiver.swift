internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// A chunk of objects that this replica has missed, being merged one after the other.
struct IncomingHandoff: InFlight {
    /// Where the response goes; nil for hints that this node has kept itself.
    let link: LinkID?
    let node: NodeNumber
    let id: UInt64
    let entries: [HandoffEntry]
    /// The index of the next entry.
    var next = 0
    /// The nodes that were asked for the cells which that entry builds on.
    var sources: [NodeNumber] = []
    var refused: [HandoffRefusal] = []
    /// The batch that holds the last of the stores.
    var batch: UInt64 = 0
    /// Whether its local copies have been requested, and the load that reads them, if any.
    var hasReadAhead = false
    var load: UInt64?

    fileprivate var bytes: Int { entries.reduce(0) { $0 + $1.record.count } }

    /// Whether these are hints, and not differences that a comparison has found.
    fileprivate var isHint: Bool { BackgroundRequestKind(of: id) == nil }

    /// Skips the next entry.
    fileprivate mutating func refuse(_ reason: PeerMessage.Refusal) {
        refused.append(HandoffRefusal(index: next, reason: reason))
        (next, sources) = (next + 1, [])
    }

    /// Who may still have those cells. The holder of a hint has only the patch.
    fileprivate func untriedSources(of key: ObjectKey, _ context: inout ShardContext)
        -> [NodeNumber]
    {
        guard isHint else { return sources.count < ReplicaStore.fetchesMax ? [node] : [] }
        let replicas = context.routing.allReplicas(of: key)
        return replicas.nodes[..<replicas.holders].filter {
            $0 != context.routing.node && !context.routing.isLost($0) && !sources.contains($0)
        }
    }
}

/// Merges what hinted handoff and anti-entropy send to this replica, and so sets their pace.
///
/// A chunk's keys are neighbours, so a worker reads their local copies together. The objects are
/// then merged a few at a time, as the pacer allows: whole chunks would keep clients waiting. Hints
/// are acknowledged after an fsync, and only then are more sent.
struct HandoffReceiver: MaintenanceJob {
    /// A few from each of some hundred holders.
    private static let chunksMax = 512
    /// With fewer, there is room for the full windows of several holders.
    static let chunksFew = 128
    /// As many as of the values that wait for the disk otherwise.
    private static let bytesMax = ShardSettings.parkedBytesMax
    /// Between two fsyncs for chunks. A disk that does little but sync delays every writer, and
    /// holders have enough in flight to wait this long.
    private static let syncPauseNs: UInt64 = 50_000_000
    /// Chunks whose local copies are read at once.
    private static let readsAheadMax = 4

    var outbox = Outbox<MaintenanceNotice>()
    private(set) var wakeNs = UInt64.max
    /// Each is either in `waiting`, or waits for a load under its number.
    private var chunks = FlightTable<IncomingHandoff>(.handoff)
    private var bytes = 0
    /// The chunks that wait for the pacer, in order.
    private var waiting: [UInt64] = []
    /// Whether merged chunks wait for an fsync that has not been requested yet.
    private var isSyncWanted = false
    private var nextSyncNs: UInt64 = 0

    mutating func serve(
        _ handoff: IncomingHandoff, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard chunks.count < Self.chunksMax, bytes < Self.bytesMax else {
            return respond(to: handoff, .refused(id: handoff.id, .overloaded), &context)
        }
        // They are all of one partition.
        if handoff.isHint, let first = handoff.entries.first,
            store.awaitsRefill(ObjectKey(first.key), context)
        {
            let refused = handoff.entries.indices.map {
                HandoffRefusal(index: $0, reason: .refilling)
            }
            return respond(
                to: handoff, .handedOver(id: handoff.id, windowBytes: 0, refused: refused), &context
            )
        }
        bytes += handoff.bytes
        waiting.append(chunks.insert(handoff))
        mergeWaiting(&store, &context)
    }

    mutating func tick(_: Void, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        mergeWaiting(&store, &context)
        syncIfDue(context.now.monotonicNs, &context.effects)
    }

    mutating func finishLoad(
        _ load: KeyLoad, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch load.outcome {
        case .loaded: merge(load.task, &store, &context)
        case .failed(.corrupt):
            // One corrupt record does not hold up the others.
            _ = chunks.update(load.task) { $0.refuse(.unreadable) }
            waiting.append(load.task)
        case .failed(let refusal): refuse(load.task, refusal, &context)
        }
    }

    /// After a flush, holders have to look again at what there is to send.
    mutating func interrupt(_ change: Routing.Change, _ context: inout ShardContext) {
        guard change.isFlush else { return }
        for chunk in exchange(&waiting, with: []) { refuse(chunk, .epoch, &context) }
    }

    mutating func mergeWaiting(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        while let first = waiting.first, context.mayWorkInBackground(orWakeAt: &wakeNs) {
            for chunk in waiting.prefix(Self.readsAheadMax) {
                _ = chunks.update(chunk) { handoff in
                    guard !exchange(&handoff.hasReadAhead, with: true) else { return }
                    let keys = handoff.entries.lazy.map { ObjectKey($0.key) }
                    handoff.load = store.readAhead(keys, &context)
                }
            }
            if let load = chunks[first]?.load, store.isReadingAhead(load) { return }
            merge(waiting.removeFirst(), &store, &context)
        }
    }

    /// Merges objects up to one whose local copy has to be loaded.
    private mutating func merge(
        _ chunk: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard var handoff = chunks[chunk] else { fatalError("a chunk has ended while it waited") }
        while handoff.next < handoff.entries.count {
            guard context.mayWorkInBackground(orWakeAt: &wakeNs) else {
                _ = chunks.update(chunk) { $0 = handoff }
                return waiting.insert(chunk, at: 0)
            }
            let entry = handoff.entries[handoff.next]
            let key = ObjectKey(entry.key)
            guard context.routing.allReplicas(of: key).isStoredHere else {
                handoff.refuse(.notReplica)
                continue
            }
            guard let handle = store.find(key, &context) else {
                _ = chunks.update(chunk) { $0 = handoff }
                if KeyLoad.begin(key, task: chunk, awaitsRepair: true, &store, &context) { return }
                return refuse(chunk, .overloaded, &context)
            }
            context.pacer.spend(entry.record.count + Pacer.bulkRecordCost)
            store.cache.discardIfReadAhead(handle)
            if handoff.isHint, let source = handoff.sources.last,
                !Self.mergeFetched(key, from: source, handle, &store, &context)
            {
                handoff.refuse(.overloaded)
                continue
            }
            var delta: Delta
            var isNeededAgain = false
            switch store.receive(entry.record, from: handoff.node, for: handle) {
            case .delta(let received): delta = received
            case .corrupt:
                context.counters.corruptRecords += 1
                handoff.refuse(.corrupt)
                continue
            case .incomplete:
                let untried = handoff.untriedSources(of: key, &context)
                let source = untried.first { !handoff.isHint || context.routing.canReach($0) }
                if let source {
                    handoff.sources.append(source)
                    _ = chunks.update(chunk) { $0 = handoff }
                    let waiter = KeyLoad.waiter(for: chunk, context.now)
                    if store.awaitCells(of: handle, from: source, for: waiter, &context) { return }
                }
                // Clients get what the patch alone can give. Its hint stays while the base may
                // return.
                guard source == nil, handoff.isHint,
                    let object = try? ObjectPatch(decoding: entry.record).detached(
                        onto: store.copy(of: handle))
                else {
                    handoff.refuse(.overloaded)
                    continue
                }
                (delta, isNeededAgain) = (Delta(head: object, headRecord: nil), !untried.isEmpty)
            }
            // A purge waits for all hints, so older ones come from a directory that was restored.
            var mayBePurged = handoff.isHint
            if injected(.mergesThePast) { mayBePurged = false }
            if injected(.purgesBeforeHints) { mayBePurged = false }
            if mayBePurged { store.dropPurged(of: &delta, handle: handle, context) }
            if let refusal = store.merge(delta, into: handle, .pushed, &context)
                ?? (isNeededAgain ? .overloaded : nil)
            {
                handoff.refuse(PeerMessage.Refusal(refusal))
                continue
            }
            if handoff.isHint { context.counters.hintsTaken += 1 }
            context.noteArrival(of: key, from: handoff.node)
            handoff.batch = max(handoff.batch, store.batch(of: handle))
            (handoff.next, handoff.sources) = (handoff.next + 1, [])
        }
        _ = remove(chunk)
        if handoff.isHint, handoff.refused.isEmpty,
            HintDelivery.isFull(count: handoff.entries.count, bytes: handoff.bytes)
        {
            outbox.post(.antiEntropy(.hintBacklog(context.routing.node)), &context)
        }
        // The holder deletes a hint now, and it may have counted for a write's dw. Anti-entropy
        // deletes nothing, and finds the difference again if it is lost.
        var hold = Hold(batch: handoff.batch, isDurable: handoff.isHint)
        if handoff.isHint, !context.settings.acknowledgesDurable, !context.batches.isReached(hold) {
            isSyncWanted = true
            syncIfDue(context.now.monotonicNs, &context.effects)
        }
        hold = context.batches.left(of: hold)
        if injected(.handsOverBeforeStoring) { hold = .none }
        let isKeepingUp = chunks.count < Self.chunksFew
        let window = HintDelivery.windowBytes(forRate: isKeepingUp ? context.pacer.rate : 0)
        let response = PeerMessage.handedOver(
            id: handoff.id, windowBytes: UInt64(window), refused: handoff.refused)
        respond(to: handoff, response, after: hold, &context)
    }

    private static func mergeFetched(
        _ key: ObjectKey, from source: NodeNumber, _ handle: CacheHandle,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard var delta = store.takeFetched(key, from: source) else { return false }
        store.dropPurged(of: &delta, handle: handle, context)
        return store.merge(delta, into: handle, .pushed, &context) == nil
    }

    private mutating func remove(_ chunk: UInt64) -> IncomingHandoff {
        guard let handoff = chunks.remove(chunk) else { fatalError("a chunk has ended twice") }
        bytes -= handoff.bytes
        invariant(chunks.count > 0 || bytes == 0, "bytes are counted without a chunk")
        return handoff
    }

    private mutating func refuse(
        _ chunk: UInt64, _ refusal: PeerMessage.Refusal, _ context: inout ShardContext
    ) {
        let handoff = remove(chunk)
        respond(to: handoff, .refused(id: handoff.id, refusal), &context)
    }

    private mutating func respond(
        to handoff: IncomingHandoff, _ message: PeerMessage, after hold: Hold = .none,
        _ context: inout ShardContext
    ) {
        guard let link = handoff.link else {
            // No hold: this node's own hints are deleted by the same batch, or a later one.
            let response = PeerResponse(
                id: handoff.id, node: context.routing.node, message: message)
            return outbox.post(.hintedHandoff(.localResponse(response)), &context)
        }
        if let refusal = message.refusal { return context.refuse(handoff.id, refusal, link) }
        context.effects.append(.answer(link, message, after: hold))
    }

    private mutating func syncIfDue(_ nowNs: UInt64, _ effects: inout [ShardEffect]) {
        guard isSyncWanted else { return }
        guard nowNs >= nextSyncNs else { return wakeNs = min(wakeNs, nextSyncNs) }
        (isSyncWanted, nextSyncNs) = (false, nowNs + Self.syncPauseNs)
        effects.append(.requestSync)
    }
}
