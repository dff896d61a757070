internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Fetches values that this replica dropped at their expiry time, before it learned of a concurrent
/// write that keeps the key alive.
///
/// A replica that learned of the write first still has the value. Merkle digests ignore expiry, so
/// anti-entropy cannot see that difference. The other replicas of all regions are asked in turn.
struct DroppedValues: MaintenanceJob {
    private struct Search: Sendable {
        let value: DroppedValue
        /// The replicas that do not have it.
        var tried: [NodeNumber] = []
        var retries = 0
        /// How often all replicas have been asked.
        var passes = 0
        var dueNs: UInt64 = 0

        var size: Int { value.key.bytes.count + 160 }
    }

    /// The value may be large, and in another region.
    private static let timeoutMs: UInt32 = 10_000
    private static let retryNs: UInt64 = 1_000_000_000
    /// The write may still be on its way to a replica that has not seen the TTL.
    private static let passesMax = 5
    /// How long a value that no replica has is not searched for again.
    private static let restNs: UInt64 = 600_000_000_000
    /// Requests and loads in flight, and searches that one tick advances.
    private static let batchMax = 32
    /// A search that is dropped for lack of room starts again at the key's next load or scrub.
    private static let bytesMax = 8 << 20

    /// Each is in exactly one of the collections below. Looked up and never iterated.
    private var known: Set<DroppedValue> = []
    private var bytes = 0
    private var ready = FIFO<Search>()
    private var postponed = FIFO<Search>()
    private var exhausted = FIFO<Search>()
    private var requests = RequestTable<Search>(.droppedValue)
    /// Responses that wait for this replica's copy, by request ID. Looked up and never iterated.
    private var loading: [UInt64: (search: Search, node: NodeNumber, copy: Object)] = [:]

    mutating func begin(_ value: DroppedValue, _ context: inout ShardContext) {
        guard known.insert(value).inserted else { return }
        let search = Search(value: value)
        bytes += search.size
        ready.append(search)
        while bytes > Self.bytesMax,
            let oldest = exhausted.popFirst() ?? postponed.popFirst() ?? ready.popFirst()
        {
            end(oldest)
        }
    }

    mutating func tick(_: Void, _ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard bytes > 0 else { return }
        let nowNs = context.now.monotonicNs
        func takeDue(_ queue: inout FIFO<Search>) -> Search? {
            queue.first.map { $0.dueNs <= nowNs } == true ? queue.popFirst() : nil
        }
        for entry in requests.expire(nowNs) { postpone(entry.pending, &context) }
        // The next tick is soon enough.
        var wakeNs = UInt64.max
        for _ in 0..<Self.batchMax {
            if let search = takeDue(&exhausted) { end(search) }
            if let search = takeDue(&postponed) { ready.append(search) }
            guard !ready.isEmpty, requests.entries.count + loading.count < Self.batchMax,
                context.mayWorkInBackground(orWakeAt: &wakeNs), let search = ready.popFirst()
            else { continue }
            send(search, &store, &context)
        }
    }

    private mutating func send(
        _ search: Search, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard isNeeded(search, &store, &context) else { return end(search) }
        let replicas = context.routing.allReplicas(of: search.value.key)
        let untried = replicas.nodes[..<replicas.primaries].filter {
            $0 != context.routing.node && !context.routing.isLost($0) && !search.tried.contains($0)
        }
        guard !untried.isEmpty else {
            if search.passes + 1 < Self.passesMax {
                return postpone(Search(value: search.value, passes: search.passes + 1), &context)
            }
            let dueNs = context.now.monotonicNs + Self.restNs
            return exhausted.append(Search(value: search.value, dueNs: dueNs))
        }
        let reachable = untried.filter { context.routing.canReach($0) }
        guard !reachable.isEmpty else { return postpone(search, &context) }
        // A replica that keeps refusing must not hide the others.
        let node = reachable[search.retries % reachable.count]
        let id = requests.issue(
            search, to: [node], deadlineNs: context.deadlineNs(timeoutMs: Self.timeoutMs))
        let request = FetchRequest(PeerKey(search.value.key), timeoutMs: Self.timeoutMs)
        context.send(request.message(id: id), to: node, about: replicas)
    }

    /// The records of a linearizable key change only through its log.
    private func isNeeded(
        _ search: Search, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let key = search.value.key
        guard context.routing.allReplicas(of: key).isStoredHere,
            !context.routing.access(to: key).isLogged
        else { return false }
        guard let handle = store.peek(key) else { return true }
        return DroppedValue(of: key, store.copy(of: handle), nowMs: context.ttlClockMs)
            == search.value
    }

    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // Late or duplicate.
        guard let search = requests.accept(response.id, from: response.node)?.pending else {
            return
        }
        guard isNeeded(search, &store, &context) else { return end(search) }
        guard let copy = FetchResponse(response.message)?.head else {
            return postpone(search, &context)
        }
        context.pacer.spend(copy.payloadSize + Pacer.bulkRecordCost)
        if let handle = store.peek(search.value.key) {
            restore(search, from: copy, of: response.node, handle, &store, &context)
        } else if KeyLoad.begin(search.value.key, task: response.id, &store, &context) {
            loading[response.id] = (search, response.node, copy)
        } else {
            postpone(search, &context)
        }
    }

    mutating func finishLoad(
        _ load: KeyLoad, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let (search, node, copy) = loading.removeValue(forKey: load.task) else {
            fatalError("a key was loaded for no search")
        }
        guard case .loaded(let handle) = load.outcome else { return postpone(search, &context) }
        guard isNeeded(search, &store, &context) else { return end(search) }
        restore(search, from: copy, of: node, handle, &store, &context)
    }

    /// Takes no events from the copy, so a late response cannot undo a purge or a flush.
    private mutating func restore(
        _ search: Search, from copy: Object, of node: NodeNumber, _ handle: CacheHandle,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var own = store.copy(of: handle)
        guard own.restoreValues(from: copy) else {
            return ready.append(
                Search(value: search.value, tried: search.tried + [node], passes: search.passes))
        }
        // If more values are missing, the store reports the key again.
        let refusal = store.merge(
            Delta(head: own, headRecord: nil), into: handle, .pushed, &context)
        if refusal == nil { end(search) } else { postpone(search, &context) }
    }

    mutating func noteLost(_ node: NodeNumber, _: inout ReplicaStore, _ context: inout ShardContext)
    {
        for entry in requests.fail(node) { postpone(entry.pending, &context) }
    }

    private mutating func postpone(_ search: Search, _ context: inout ShardContext) {
        var search = search
        search.retries += 1
        search.dueNs = context.now.monotonicNs + Self.retryNs
        postponed.append(search)
    }

    private mutating func end(_ search: Search) {
        let wasKnown = known.remove(search.value) != nil
        invariant(wasKnown, "a search has ended twice")
        bytes -= search.size
    }
}
