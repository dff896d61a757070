internal import MartletCausality
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// Serves coordinators' writes and digest checks from this node's copy of an object, or as a
/// fallback from its hints.
struct ReplicaService: Sendable {
    /// By the number of their `WaiterToken`.
    var hintRequests = FlightTable<HintRequest>()
    var notices = Outbox<CoordinationNotice>()
    var parkedChecks = ParkedChecks()
    var proposals = ReceivedSequences()

    /// Merges a write or a read repair, and responds once it is as durable as requested.
    /// Returns false, without a response, for a patch that this replica cannot complete.
    static func take(
        _ write: StoreWaiters.PeerWrite, handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        switch receive(write.record, from: write.node, for: handle, &store, &context) {
        case .incomplete: return false
        case .delta(let delta): _ = merge(delta, of: write, handle: handle, &store, &context)
        case .corrupt:
            context.counters.corruptRecords += 1
            context.refuse(write.id, .corrupt, write.link)
        }
        context.counters.replicaWrites += 1
        return true
    }

    /// Decodes a record, unless a worker has done that.
    @inline(__always)
    static func receive(
        _ record: [UInt8], from node: NodeNumber, for handle: CacheHandle,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> ReplicaStore.Received {
        let precomputed =
            context.precomputed.isEmpty
            ? nil
            : context.precomputed.takeObject(of: record, on: store.withEntry(handle) { $0.key })
        return precomputed.map { .delta(Delta(head: $0, headRecord: nil)) }
            ?? store.receive(record, from: node, for: handle)
    }

    /// Returns false if the store has refused it.
    @inline(__always)
    static func merge(
        _ delta: Delta, of write: StoreWaiters.PeerWrite, handle: CacheHandle,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (id, link) = (write.id, write.link)
        var overwrite: Overwrite?
        if write.wantsReport, store.withObject(handle, { $0.holdsMore(than: delta.head.context) }) {
            overwrite = Overwrite(leaving: delta.head, by: write.node)
        }
        let wasKnown = overwrite.map { overwrite in
            store.withObject(handle) { $0.context.contains(overwrite.dot) }
        }
        let source: Delta.Source = write.usesReserve ? .needed : .pushed
        if let refusal = store.merge(delta, into: handle, source, &context) {
            context.refuse(id, PeerMessage.Refusal(refusal), link)
            return false
        }
        context.noteArrival(of: store.withEntry(handle) { $0.key }, from: write.node)
        // The sender wants no response.
        guard id != 0 else { return true }
        let isDurable = context.settings.acknowledgesDurable || write.wantsDurability
        if isDurable { context.syncSoon() }
        var waits = isDurable
        if injected(.answersBeforeSync) { waits = false }
        var answer = PeerMessage.wrote(id: id, isDurable: isDurable)
        if let overwrite, let wasKnown,
            let record = report(
                on: overwrite, wasKnown: wasKnown, handle: handle,
                wholeSizeMax: context.settings.pageLimits.wholeSizeMax, &store)
        {
            answer = .wroteBeside(id: id, isDurable: isDurable, wasKnown: wasKnown, record: record)
        }
        let hold = Hold(batch: store.batch(of: handle), isDurable: waits)
        context.effects.append(.answer(link, answer, after: hold))
        return true
    }

    /// The object's record; nil if the merged `overwrite` has superseded all earlier values.
    ///
    /// - Parameter wholeSizeMax: a paged collection with more bytes of cells is sent without them.
    private static func report(
        on overwrite: Overwrite, wasKnown: Bool, handle: CacheHandle, wholeSizeMax: Int,
        _ store: inout ReplicaStore
    ) -> [UInt8]? {
        var object = store.copy(of: handle)
        if object.isPaged, object.cellsSize > wholeSizeMax {
            object = overwrite.withoutCells(object, wasKnown: wasKnown) ?? object
        }
        let rest = overwrite.rest(in: object, wasKnown: wasKnown)
        let position = store.withEntry(handle) { $0.key.position }
        if rest.others.isEmpty,
            store.siblings.areAll(rest.registers, after: overwrite.dot, at: position)
        {
            return nil
        }
        return object.encodedForPeer()
    }

    /// Responds with `same` if the digest matches, and with the object otherwise.
    ///
    /// - Parameter intent: the open one that the response shows.
    static func compare(
        _ check: StoreWaiters.PeerCheck, showing intent: AcceptedProposal?,
        handle: CacheHandle, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (id, link, fingerprint, sinceNs) = (
            check.id, check.link, check.fingerprint, check.sinceNs
        )
        // The response would wait for space, and the coordinator can ask another replica.
        if context.space.holdsBatches, store.batch(of: handle) > context.batches.written,
            BackgroundRequestKind(of: id) == nil
        {
            return context.refuse(id, .diskFull, link)
        }
        guard !store.isCorrupt(handle) else { return context.refuse(id, .unreadable, link) }
        context.counters.replicaReads += 1
        var hold = store.holdToShow(handle, context)
        if injected(.checksBeforeSync) { hold.isDurable = false }
        var (copy, raised) = ([UInt8]?.none, Ballot.zero)
        let isYoung = sinceNs != 0 && store.mayHaveChanged(handle, sinceNs: sinceNs, &context)
        if isYoung || store.withObject(handle, { $0.fingerprint != fingerprint }),
            BackgroundRequestKind(of: id) != .expiry
                || !store.confirmsExpiry(of: handle, word: fingerprint)
        {
            copy = record(for: id, fingerprint, handle, &store, context)
        }
        if !check.ballot.isZero {
            let promised = store.promise(atLeast: check.ballot, for: handle, &context)
            if promised != check.ballot { raised = promised }
            hold = store.acceptor.promises.covering(hold, context)
            // The round may count it as an acceptance.
            if intent != nil, let own = store.acceptor[store.withEntry(handle) { $0.key }] {
                hold = context.batches.hold(hold, and: own.hold)
            }
        }
        var answer = copy.map { PeerMessage.differs(id: id, record: $0) } ?? .same(id: id)
        if intent != nil || !raised.isZero {
            // No frame carries both. The intent has all that is chosen, and the copy passes for one
            // that is behind.
            if let intent, intent.record.count + (copy?.count ?? 0) > context.settings.recordSizeMax
            {
                copy = []
            }
            answer = .shown(id: id, ShownCopy(raised: raised, intent: intent, record: copy))
        }
        context.effects.append(.answer(link, answer, after: context.batches.left(of: hold)))
    }

    @inline(never)
    private static func record(
        for id: UInt64, _ fingerprint: UInt64, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: ShardContext
    ) -> [UInt8] {
        let object = store.copy(of: handle)
        guard !object.isUnknown else { return [] }
        // Other background work has no usable copy to complete a patch with.
        guard [nil, .inquiry, .expiry].contains(BackgroundRequestKind(of: id)) else {
            return ReplicaStore.wholeOrOutline(object, context)
        }
        return store.record(of: object, in: handle, for: fingerprint, context)
    }

    /// Responds to a replica that lacks cells of a large collection.
    static func sendCells(
        _ query: [UInt8], _ id: UInt64, handle: CacheHandle, link: LinkID,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if let request = try? CopyRequest(decoding: query) {
            return serve(request, id, handle: handle, link: link, &store, &context)
        }
        guard let query = try? CellQuery(decoding: query) else {
            return context.refuse(id, .corrupt, link)
        }
        let record = store.record(in: handle, for: query, context)
        context.counters.cellBytesSent += UInt64(record.count)
        context.work.noteStored(bytes: record.count)
        let hold = Hold(
            batch: store.batch(of: handle), isDurable: context.settings.acknowledgesDurable)
        context.effects.append(
            .answer(link, .differs(id: id, record: record), after: context.batches.left(of: hold)))
    }

    /// Why an unverified partition refuses a check; nil if it serves it.
    static func refusal(
        ofCheck id: UInt64, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> PeerMessage.Refusal? {
        let mayBeBehindPurge = context.confirmation.mayBeBehindPurge(replicas.partition)
        return switch BackgroundRequestKind(of: id) {
        case nil, .expiry: .unreadable
        // An old directory may lack keys that were not purged, and hold keys that were.
        case .past: context.routing.unverified.hasOnlyMissedPurge(replicas.partition) ? nil : .late
        // A replica with a corrupt copy gets this one, or each would wait for the other. While this
        // one may hold purged values, `late` keeps the requester from counting it as lost.
        case .rescue: mayBeBehindPurge ? .late : nil
        case .some: mayBeBehindPurge ? .unreadable : nil
        }
    }
}
