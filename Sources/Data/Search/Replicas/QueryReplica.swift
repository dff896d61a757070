internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletQuery
internal import MartletRESP
internal import MartletRecords

/// A replica's side of the queries on one loop. Confined to that loop.
final class QueryReplica {
    /// A lead holds its page until the checkers have answered. Further leads wait while so many
    /// pages are being read, or those that are held take so many bytes.
    private static let (readingMax, heldSizeMax) = (8, 16 << 20)
    private static let waitingMax = 4096

    let host: any QueryHost
    let indexes: NodeIndexes
    private var lastMap: ReplicaMap?
    private var (readingCount, heldSize) = (0, 0)
    private var waiting = FIFO<() -> Void>()
    /// Keeps reads that fail at once from nesting.
    private var isAdmitting = false

    init(_ host: any QueryHost, _ indexes: NodeIndexes) {
        (self.host, self.indexes) = (host, indexes)
    }

    /// Of the loop's current topology.
    var map: ReplicaMap {
        if let lastMap, lastMap.topology.epoch == host.epoch { return lastMap }
        let map = ReplicaMap(host.topology, at: host.number)
        lastMap = map
        return map
    }

    func failure(_ cause: QueryFailure.Cause) -> QueryFailure {
        QueryFailure(node: host.number, cause: cause)
    }

    // MARK: Other nodes' requests

    func serve(_ words: [[UInt8]], done: @escaping (Reply) -> Void) {
        do {
            var reader = ByteReader(words.count > 1 ? words[1] : [])
            let kind = try reader.readByte()
            let task = try QueryTask(from: &reader, arguments: words.dropFirst(2))
            guard let index = indexes.index(task.indexID) else {
                return done(Result<Difference, _>.failure(failure(.moved)).reply)
            }
            let query = try IndexQuery(task.arguments, on: index)
            if kind == Assignment.kind {
                let run = LeadRun(try Assignment(from: &reader), of: task, query, self)
                return run.begin { done($0.reply) }
            }
            let asked = try CheckRequest(from: &reader, leafCount: query.request.leaves.count)
            let order = PageOrder(
                query: query, task: task, own: asked.check, positions: asked.positions,
                isLead: false, driver: asked.driver)
            check(order, against: asked.digests) { done($0.reply) }
        } catch {
            done(.error("ERR a peer has sent a malformed query request"))
        }
    }

    private func check(
        _ order: PageOrder, against theirs: [UInt64],
        done: @escaping (Result<Difference, QueryFailure>) -> Void
    ) {
        let share = map.share(of: order.own)
        read(
            order,
            { order, page in
                let own = page.digests(for: order.own, share)
                let buckets = own.indices.reduce(UInt64(0)) {
                    own[$1] == theirs[$1] ? $0 : $0 | 1 << $1
                }
                return Difference(
                    buckets: buckets, versions: page.versions(in: buckets, for: order.own, share),
                    disputed: page.disputed, next: page.next, unindexed: page.unindexed)
            }, done: done)
    }

    // MARK: Reading

    /// Has a worker read a page of this node's own records, and then run `use` on it.
    func read<Value: Sendable>(
        _ given: PageOrder, _ use: @escaping @Sendable (PageOrder, CandidatePage) -> Value,
        done: @escaping (Result<Value, QueryFailure>) -> Void
    ) {
        let (map, task) = (map, given.task)
        // Later pages need only the writes that were acknowledged before the first.
        let isCurrent =
            given.positions.lowerBound != Position.ring.lowerBound
            || map.topology.epoch >= task.fence && !map.isFenced(given.own.slots, at: task.epoch)
        guard host.isEpochConfirmed, isCurrent, given.own.node == host.number, map.isHeld(given.own)
        else {
            return done(.failure(failure(.moved)))
        }
        var order = given
        order.flushStamp = map.topology.flushStamp
        order.spansRegions = map.topology.regions.areSeveral
        host.gatherPendingKeys(in: order.positions) { [self, order, indexes] pending in
            guard let pending else { return done(.failure(failure(.unreadable))) }
            host.compute {
                let view = indexes.view(of: task.indexID)
                var reader = CandidateReader(order, view, indexes.limits)
                return (
                    reader.read(disputing: pending).map { use(reader.order, $0) }, view.resetEpoch
                )
            } done: { [self] found in
                guard let (result, resetEpoch) = found else {
                    return done(.failure(failure(.overloaded)))
                }
                // A partition that was dropped before the worker read it looks empty.
                guard resetEpoch <= host.epoch, self.map === map || self.map.isHeld(order.own)
                else {
                    return done(.failure(failure(.moved)))
                }
                done(result)
            }
        }
    }

    // MARK: The memory of leads

    /// Runs `read` once there is room for a page. It must call `noteRead`. Returns false if too
    /// many wait.
    func admit(_ read: @escaping () -> Void) -> Bool {
        guard waiting.count < Self.waitingMax else { return false }
        waiting.append(read)
        hold(0)
        return true
    }

    func noteRead() {
        readingCount -= 1
        hold(0)
    }

    /// - Parameter size: negative once a page is released.
    func hold(_ size: Int) {
        heldSize += size
        guard !exchange(&isAdmitting, with: true) else { return }
        while readingCount < Self.readingMax, heldSize < Self.heldSizeMax,
            let read = waiting.popFirst()
        {
            readingCount += 1
            read()
        }
        isAdmitting = false
    }
}
