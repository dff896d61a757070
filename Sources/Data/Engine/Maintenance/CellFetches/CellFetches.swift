internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords

/// Fetches the cells of a large collection from a replica whose patch or outline this one could not
/// complete.
///
/// The first request has only this replica's context, which is enough if the other's journal
/// reaches back to it. Otherwise the second has a sketch, and the response the ranges that differ.
struct CellFetches: MaintenanceJob {
    private struct Fetch: Sendable {
        let source: CellSource
        /// The copy that the query describes.
        let own: Object
        let hasSketch: Bool
    }

    /// The response may be the whole collection, which its sender may have to load first.
    private static let timeoutNs: UInt64 = 20_000_000_000
    /// The sketch of fewer cells is too small to be worth a round trip.
    private static let sketchedAtOnceMax = 1024

    private var fetches = RequestTable<Fetch>(.cells)

    mutating func begin(
        _ source: CellSource, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // A topology change has cancelled its waiters.
        guard store.cellWaiters.isAwaited(source),
            !fetches.entries.contains(where: { $0.pending.source == source })
        else { return }
        guard let handle = store.peek(source.key), context.routing.canReach(source.node) else {
            return store.finishFetch(from: source, nil, &context)
        }
        context.counters.cellFetches += 1
        let own = store.copy(of: handle)
        let countMax = min(Self.sketchedAtOnceMax, 32 * (context.settings.inlineCellsMax - 1))
        send(Fetch(source: source, own: own, hasSketch: own.cellCount <= countMax), &context)
    }

    private mutating func send(_ fetch: Fetch, _ context: inout ShardContext) {
        let (key, node) = (fetch.source.key, fetch.source.node)
        let id = fetches.issue(
            fetch, to: [node], deadlineNs: context.now.monotonicNs + Self.timeoutNs)
        let query = CellQuery(fetch.own, withSketch: fetch.hasSketch).encoded()
        context.send(
            .cellsWanted(id: id, key: PeerKey(key), query: query), to: node,
            about: context.routing.replicas(of: key))
    }

    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // Late or duplicate.
        guard let fetch = fetches.accept(response.id, from: response.node)?.pending else { return }
        let fetched = FetchResponse(response.message)
        guard case .record(let record) = fetched else {
            // That the replica lacks the key is a result: asking again would not change it.
            let delta = fetched == .absent ? Delta(head: Object(), headRecord: nil) : nil
            return store.finishFetch(from: fetch.source, delta, &context)
        }
        context.pacer.spend(record.count)
        let delta =
            ObjectPatch.isPatch(record)
            ? (try? ObjectPatch(decoding: record)).flatMap { Delta($0, completedWith: fetch.own) }
            : (try? Object(decoding: record)).map { Delta(head: $0, headRecord: record) }
        guard delta == nil, !fetch.hasSketch else {
            return store.finishFetch(from: fetch.source, delta, &context)
        }
        send(Fetch(source: fetch.source, own: fetch.own, hasSketch: true), &context)
    }

    mutating func noteLost(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for entry in fetches.fail(node) {
            store.finishFetch(from: entry.pending.source, nil, &context)
        }
    }

    mutating func finishTick(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for entry in fetches.expire(context.now.monotonicNs) {
            store.finishFetch(from: entry.pending.source, nil, &context)
        }
    }

    /// `DataPlane` cancels the waiters.
    mutating func interrupt(_ change: Routing.Change, _: inout ShardContext) {
        fetches.cancel { change.concerns($0.source.key.position) }
    }
}
