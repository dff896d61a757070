internal import MartletCausality
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// The rest of a `CorruptionRepair` in which replicas have sent only outlines.
struct CopiedRepair: Sendable {
    let key: ObjectKey
    /// The merge of what has arrived.
    var object: Object
    /// What the others have seen.
    var outlines: [(node: NodeNumber, context: CausalContext)]
}

/// Fetches the cells of a large collection from a replica whose patch or outline this one could
/// not complete.
///
/// The first request has only this replica's context, which is enough if the other's journal
/// reaches back to it. Otherwise the second has a sketch, and the response the ranges that differ.
/// If these are too many, a `CollectionCopy` follows.
struct CellFetches: MaintenanceJob {
    private enum Stage: Sendable {
        /// - Parameter own: the copy that the query describes.
        case query(own: Object, hasSketch: Bool)
        case copy(generation: UInt64)
    }

    private struct Fetch: Sendable {
        let source: CellSource
        var stage: Stage
        var repair: CopiedRepair?
        /// Of the request in flight.
        var query: [UInt8] = []
        var sentNs: UInt64 = 0
        var repeatNs = UInt64.max
    }

    private static let timeoutNs: UInt64 = 20_000_000_000
    /// Responses are short, so a request is repeated in case it was lost.
    private static let firstRepeatNs: UInt64 = 1_000_000_000
    /// The sketch of fewer cells is too small to be worth a round trip.
    private static let sketchedAtOnceMax = 1024
    /// Clients may be waiting for a short copy.
    private static let unpacedSteps = 32

    private(set) var wakeNs = UInt64.max
    private var fetches = RequestTable<Fetch>(.cells)
    /// Copies that wait for the pacer.
    private var paused: [Fetch] = []

    private var all: [Fetch] { fetches.entries.map(\.pending) + paused }

    func isRepairing(_ key: ObjectKey) -> Bool { all.contains { $0.repair?.key == key } }

    mutating func begin(
        _ source: CellSource, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // A topology change has cancelled its waiters.
        guard store.cellWaiters.isAwaited(source), !all.contains(where: { $0.source == source })
        else { return }
        guard let handle = store.peek(source.key), context.routing.canReach(source.node) else {
            return store.finishFetch(from: source, nil, &context)
        }
        context.counters.cellFetches += 1
        let own = store.copy(of: handle)
        let countMax = min(Self.sketchedAtOnceMax, 32 * (context.settings.inlineCellsMax - 1))
        let stage = Stage.query(own: own, hasSketch: own.cellCount <= countMax)
        send(Fetch(source: source, stage: stage), &store, &context)
    }

    /// Copies from the replica that has seen most, until nothing is missing.
    mutating func advance(
        _ repair: CopiedRepair, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var rest = repair
        rest.outlines.removeAll { repair.object.context.includes($0.context) }
        rest.outlines.sort { $0.context.eventCount < $1.context.eventCount }
        guard let node = rest.outlines.popLast()?.node else {
            return store.finishRepair(of: repair.key, repair.object, &context)
        }
        guard let generation = store.beginCopy(of: repair.key, isRemote: false, &context) else {
            return store.abandonRepair(of: repair.key, Object(), copies: 0, &context)
        }
        let source = CellSource(key: repair.key, node: node)
        send(
            Fetch(source: source, stage: .copy(generation: generation), repair: rest), &store,
            &context)
    }

    private mutating func send(
        _ fetch: Fetch, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var (query, hold): ([UInt8]?, Hold) = (nil, .none)
        switch fetch.stage {
        case .query(let own, let hasSketch): query = CellQuery(own, withSketch: hasSketch).encoded()
        case .copy(let generation):
            // A copy goes no faster than this disk.
            (query, hold) = (
                store.nextRequest(ofCopy: generation)?.encoded(), context.batches.holdForStores
            )
        }
        guard let query else { return finish(fetch, nil, &store, &context) }
        var fetch = fetch
        (fetch.query, fetch.sentNs) = (query, context.now.monotonicNs)
        fetch.repeatNs = fetch.sentNs + Self.firstRepeatNs
        let id = fetches.issue(
            fetch, to: [fetch.source.node], deadlineNs: fetch.sentNs + Self.timeoutNs)
        Self.request(fetch, id: id, after: hold, &context)
    }

    private static func request(
        _ fetch: Fetch, id: UInt64, after hold: Hold, _ context: inout ShardContext
    ) {
        let key = fetch.source.key
        context.send(
            .cellsWanted(id: id, key: PeerKey(key), query: fetch.query), to: fetch.source.node,
            about: context.routing.replicas(of: key), after: hold)
    }

    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // Late or duplicate.
        guard var fetch = fetches.accept(response.id, from: response.node)?.pending else { return }
        let fetched = FetchResponse(response.message)
        guard case .record(let record) = fetched else {
            // That the replica lacks the key is a result: asking again would not change it.
            let delta = fetched == .absent ? Delta(head: Object(), headRecord: nil) : nil
            return finish(fetch, delta, &store, &context)
        }
        context.pacer.spend(record.count)
        let isRemote = fetch.source.isRemote(context)
        switch fetch.stage {
        case .query(let own, let hasSketch):
            let delta = Delta(decoding: record, completedWith: own)
            if delta == nil, !hasSketch {
                fetch.stage = .query(own: own, hasSketch: true)
            } else if delta == nil, Object.isOutline(record: record.span), !own.isCorrupt,
                let generation = store.beginCopy(of: fetch.source.key, isRemote: isRemote, &context)
            {
                fetch.stage = .copy(generation: generation)
            } else {
                return finish(fetch, delta, &store, &context)
            }
        case .copy(let generation):
            let copy = store.advanceCopy(generation, by: record, &context)
            guard let copy, !copy.isComplete else {
                return finish(
                    fetch, copy.map { Delta(head: $0.pages.object, headRecord: nil) }, &store,
                    &context)
            }
            guard copy.step > Self.unpacedSteps else { break }
            // One long copy of a key is enough.
            let first = store.copies.arriving(fetch.source.key, includesRemote: isRemote)
            guard first?.generation == generation else {
                return finish(fetch, nil, &store, &context)
            }
            guard
                copy.isCatchingUp
                    || paused.isEmpty && context.mayWorkInBackground(orWakeAt: &wakeNs)
            else { return paused.append(fetch) }
        }
        send(fetch, &store, &context)
    }

    /// - Parameter delta: nil if it has failed.
    private mutating func finish(
        _ fetch: Fetch, _ delta: Delta?, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if delta == nil, case .copy(let generation) = fetch.stage {
            store.dropCopies(&context) { $0.generation == generation }
        }
        guard var repair = fetch.repair else {
            return store.finishFetch(from: fetch.source, delta, &context)
        }
        let (earlier, copied) = (repair.object, delta?.head)
        if var object = copied {
            if context.routing.flushStamp > .zero {
                object.dropEntries(upTo: context.routing.flushStamp)
            }
            _ = context.merge(object, into: &repair.object)
        }
        guard let copied, !copied.isCorrupt, !earlier.isCorrupt,
            context.clock.accepts(copied.latestStamp, context.now)
        else { return store.abandonRepair(of: repair.key, Object(), copies: 0, &context) }
        advance(repair, &store, &context)
    }

    mutating func noteLost(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for entry in fetches.fail(node) { finish(entry.pending, nil, &store, &context) }
    }

    /// It comes before the other jobs, which may be waiting for its copies.
    mutating func beginTick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        wakeNs = .max
        while !paused.isEmpty, context.mayWorkInBackground(orWakeAt: &wakeNs) {
            send(paused.removeFirst(), &store, &context)
        }
    }

    mutating func finishTick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        for entry in fetches.expire(nowNs) { finish(entry.pending, nil, &store, &context) }
        for entry in fetches.entries where entry.pending.repeatNs <= nowNs {
            fetches.update(entry.id) { $0.repeatNs = nowNs + (nowNs - $0.sentNs) }
            Self.request(
                entry.pending, id: entry.id, after: context.batches.holdForStores, &context)
        }
    }

    /// `DataPlane` cancels the waiters, and drops the copies.
    mutating func interrupt(_ change: Routing.Change, _: inout ShardContext) {
        fetches.cancel { change.concerns($0.source.key.position) }
        paused.removeAll { change.concerns($0.source.key.position) }
    }
}
