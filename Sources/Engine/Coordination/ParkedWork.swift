internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Commands and peer requests that wait for the store, with their deadlines.
///
/// A request carries what is left of its sender's patience, and a replica counts it from the
/// request's arrival. What comes to its turn later is dropped and answered with `late`, which to
/// the coordinator is one more replica that has not done it. That saves the work where it is
/// scarce: a replica behind its disk would else serve only requests that have timed out already.
///
/// A late write is applied all the same when its object is in memory, since the costly part is
/// done then and the replicas are equal sooner. Otherwise it is dropped as a whole, and safely: its
/// coordinator has counted this replica as failed, so the write is there as a hint, or comes by a
/// repair.
struct ParkedWork: Sendable {
    enum Event: Sendable {
        case request(Request)
        /// - Parameter overwriter: the node that wants to know what the write leaves beside it.
        case write(
            LinkID, id: UInt64, wantsDurability: Bool, record: [UInt8], overwriter: NodeNumber?)
        case check(LinkID, id: UInt64, fingerprint: UInt64)
        indirect case cover(Covering)
    }

    struct Item: InFlight {
        let event: Event
        let sinceNs: UInt64
        let deadlineNs: UInt64
        fileprivate var load: UInt64 = 0
    }

    private var items = FlightTable<Item>()
    /// The first deadline of each load. Looked up and never iterated.
    private var wakesNs: [UInt64: UInt64] = [:]
    private var deadlines = DeadlineWheel(tickMs: ShardContext.tickMs)
    private(set) var coveringCount = 0

    /// Lets an event wait until its key is in memory; false if the store has no room for it.
    mutating func park(
        _ event: Event, for key: ObjectKey, deadlineNs: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let waiter = insert(event, deadlineNs: deadlineNs, context.now)
        let load = store.load(key, cells: .headOnly, for: waiter, from: event.source, &context)
        return assign(waiter, to: load, context.now)
    }

    /// The same for the key's hints.
    mutating func park(
        _ event: Event, forHintsOf key: ObjectKey, deadlineNs: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> (load: UInt64, isNew: Bool)? {
        let waiter = insert(event, deadlineNs: deadlineNs, context.now)
        let load = store.awaitHints(of: key, for: waiter, &context)
        return assign(waiter, to: load?.load, context.now) ? load : nil
    }

    private mutating func insert(_ event: Event, deadlineNs: UInt64, _ now: Now) -> LoadWaiter {
        if case .cover = event { coveringCount += 1 }
        let number = items.insert(
            Item(event: event, sinceNs: now.monotonicNs, deadlineNs: deadlineNs))
        return LoadWaiter(
            token: WaiterToken(owner: .coordination, number: number), bytes: event.size,
            awaitsRepair: event.awaitsRepair, sinceNs: now.monotonicNs)
    }

    private mutating func assign(_ waiter: LoadWaiter, to load: UInt64?, _ now: Now) -> Bool {
        let deadlineNs = items.update(waiter.token.number) { item in
            item.load = load ?? 0
            return item.deadlineNs
        }
        guard let load, let deadlineNs else {
            _ = remove(waiter.token)
            return false
        }
        if deadlineNs < wakesNs[load] ?? .max { wake(load, atNs: deadlineNs, now) }
        return true
    }

    private mutating func wake(_ load: UInt64, atNs: UInt64, _ now: Now) {
        wakesNs[load] = atNs
        deadlines.schedule(load, atNs: atNs, nowNs: now.monotonicNs)
    }

    /// Takes an event whose load has ended.
    mutating func take(_ token: WaiterToken) -> Item {
        let item = remove(token)
        wakesNs[item.load] = nil
        return item
    }

    private mutating func remove(_ token: WaiterToken) -> Item {
        guard token.owner == .coordination, let item = items.remove(token.number) else {
            fatalError("the store has reported a waiter twice, or to the wrong owner")
        }
        if case .cover = item.event { coveringCount -= 1 }
        return item
    }

    private func item(_ token: WaiterToken) -> Item? {
        token.owner == .coordination ? items[token.number] : nil
    }

    private func request(_ token: WaiterToken) -> Request? {
        if case .request(let request) = item(token)?.event { request } else { nil }
    }

    func firstDeadlineNs(of waiters: [LoadWaiter]) -> UInt64 {
        waiters.reduce(.max) { min($0, item($1.token)?.deadlineNs ?? .max) }
    }

    func hasCommand(among waiters: [LoadWaiter], from origin: Request.Origin) -> Bool {
        waiters.contains { request($0.token)?.origin.hasSource(of: origin) ?? false }
    }

    /// Takes the events that have timed out. Their loads go on.
    mutating func takeLate(_ now: Now, _ store: inout ReplicaStore) -> [Item] {
        guard store.loads.count > 0 else { return [] }
        var late: [Item] = []
        for load in deadlines.advance(toNs: now.monotonicNs) {
            guard var wakeNs = wakesNs.removeValue(forKey: load) else { continue }
            // Otherwise the deadline lay beyond the wheel.
            if wakeNs <= now.monotonicNs {
                let due = store.loads.cancel(load) {
                    item($0)?.deadlineNs ?? .max <= now.monotonicNs
                }
                late += due.map { remove($0.token) }
                wakeNs = firstDeadlineNs(of: store.loads.waiters(of: load))
            }
            if wakeNs < .max, store.loads.isAwaited(load) { wake(load, atNs: wakeNs, now) }
        }
        return late
    }

    /// Takes the commands that wait for keys at such positions. Other events keep waiting.
    mutating func takeCommands(where isConcerned: (Position) -> Bool, _ store: inout ReplicaStore)
        -> [Arrival]
    {
        let cancelled = store.loads.cancel(at: isConcerned) { request($0) != nil }
        return cancelled.compactMap { waiter in
            let item = remove(waiter.token)
            guard case .request(let request) = item.event else { return nil }
            return Arrival(request: request, atNs: item.sinceNs)
        }
    }
}

extension ParkedWork.Event {
    fileprivate var source: RequestSource? {
        switch self {
        case .request(let request): request.origin.source
        case .write(let link, _, _, _, _), .check(let link, _, _): .peer(link)
        case .cover: nil
        }
    }

    var isCheck: Bool { if case .check = self { true } else { false } }

    /// Background checks do not: two replicas with corrupt copies would wait for each other.
    fileprivate var awaitsRepair: Bool {
        if case .check(_, let id, _) = self { BackgroundRequestKind(of: id) == nil } else { true }
    }

    fileprivate var size: Int {
        switch self {
        case .request(let request): request.operation.payloadSize
        case .write(_, _, _, let record, _): record.count
        case .cover(let covering): covering.flight.record.count
        case .check: 0
        }
    }
}
