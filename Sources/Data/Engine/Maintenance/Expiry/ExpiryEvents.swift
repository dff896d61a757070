internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Publishes `expired` and `hexpired` for keys whose home is this node, once the other replicas
/// have confirmed the expiry.
///
/// The home may have missed a write that extended the TTL, or that replaced or deleted the key. A
/// replica agrees if it has seen the same expiry, or knows no write that the expired copy lacked.
/// Otherwise it objects. An event needs a majority and no objection.
struct ExpiryEvents: MaintenanceJob {
    private struct Check: Sendable {
        let copy: ExpiredCopy
        /// How many more replicas have to agree.
        var missing = 0
        /// Since when most members have been reachable, but not most of the key's replicas.
        var degradedNs: UInt64?
        var hasInvalidated = false

        var key: ObjectKey { copy.expiry.key }

        var events: [KeyEvent] {
            if copy.endsWithFields { return [.fieldsExpired, .deleted] }
            return copy.expiry.isOfFields ? [.fieldsExpired] : [.expired]
        }
    }

    /// Healthy replicas respond within a tick.
    private static let timeoutMs: UInt32 = 1000
    private static let retryNs: UInt64 = 100_000_000
    /// Members redial an absent node once a second.
    private static let connectingNs: UInt64 = 3_000_000_000
    /// Checks in flight, and retries in one tick.
    private static let batchMax = 256
    /// Enough for all of `ExpiryTimers` at once. Further events are lost.
    private static let bytesMax = 32 << 20

    private var requests = RequestTable<Check>(.expiry)
    /// Those that wait for room in `requests`.
    private var ready = FIFO<Check>()
    private var postponed = FIFO<(check: Check, untilNs: UInt64)>()
    private var bytes = 0

    mutating func begin(
        _ copy: ExpiredCopy, _ inFlight: some InFlightRequests, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        bytes += copy.expiry.size
        guard bytes <= Self.bytesMax else {
            return end(Check(copy: copy), isConfirmed: false, &store, &context)
        }
        admit(Check(copy: copy), inFlight, &store, &context)
    }

    /// Call at each tick.
    mutating func retry(
        _ inFlight: some InFlightRequests, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard bytes > 0 else { return }
        let nowNs = context.now.monotonicNs
        for entry in requests.expire(nowNs) { decide(entry.pending, &store, &context) }
        for _ in 0..<Self.batchMax {
            guard let first = postponed.first, first.untilNs <= nowNs else { break }
            _ = postponed.popFirst()
            admit(first.check, inFlight, &store, &context)
        }
        sendReady(countMax: Self.batchMax, &store, &context)
    }

    mutating func receive(
        _ response: PeerResponse, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var agrees: Bool?
        let entry = requests.accept(response.id, from: response.node) { check in
            agrees = Self.agrees(response.message, with: check.copy, &store, &context)
            if agrees == true { check.missing -= 1 }
        }
        // Late or duplicate.
        guard let entry else { return }
        if agrees == false {
            requests.cancel(entry.id)
            end(entry.pending, isConfirmed: false, &store, &context)
        } else if entry.waiting.isEmpty {
            decide(entry.pending, &store, &context)
        }
        sendReady(countMax: 1, &store, &context)
    }

    mutating func noteLost(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for entry in requests.fail(node) where entry.waiting.isEmpty {
            decide(entry.pending, &store, &context)
        }
    }

    private mutating func admit(
        _ check: Check, _ inFlight: some InFlightRequests, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // A needless invalidation is harmless, so tracking alone needs no confirmation.
        guard !context.feed.wanted(check.events).isEmpty else {
            return end(check, isConfirmed: false, &store, &context)
        }
        // No key expires while a transaction holds it. Once it is written, that one has ended.
        if inFlight.mayCommitWrite(to: check.key) || store.acceptor.contains(check.key),
            store.peek(check.key).map({ store.copy(of: $0).context == check.copy.context }) ?? true
        {
            return postpone(check, &context)
        }
        ready.append(check)
        sendReady(countMax: 1, &store, &context)
    }

    private mutating func sendReady(
        countMax: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for _ in 0..<countMax {
            guard requests.entries.count < Self.batchMax, let check = ready.popFirst() else {
                return
            }
            send(check, &store, &context)
        }
    }

    private mutating func send(
        _ check: Check, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var check = check
        let replicas = context.routing.replicas(of: check.key)
        // A node that was cut off took itself for the home of all its keys.
        guard context.home(of: check.key) == context.routing.node else {
            return end(check, isConfirmed: false, &store, &context)
        }
        if injected(.publishesOwnExpiry) { return decide(check, &store, &context) }
        let others = replicas.nodes[..<replicas.primaries].filter {
            $0 != context.routing.node && !context.routing.isLost($0)
        }
        let reachable = others.filter { context.routing.canReach($0) }
        let asked = reachable.filter { !context.routing.isSuspect($0) }
        let nowNs = context.now.monotonicNs
        let majority = (others.count + 1) / 2 + 1
        check.missing = min(others.count, replicas.isUnverified ? majority : majority - 1)
        // Clients that read the key get their replies from the remaining replicas, too.
        let isDegraded = reachable.count < check.missing && Self.reachesMajority(context.routing)
        check.degradedNs = isDegraded ? check.degradedNs ?? nowNs : nil
        if let sinceNs = check.degradedNs, nowNs >= sinceNs + Self.connectingNs {
            check.missing = reachable.count
        }
        guard asked.count >= check.missing,
            !context.confirmation.mayBeBehindPurge(replicas.partition)
        else { return postpone(check, &context) }
        guard !asked.isEmpty else { return decide(check, &store, &context) }
        let id = requests.issue(
            check, to: asked, deadlineNs: context.deadlineNs(timeoutMs: Self.timeoutMs))
        let message = PeerMessage.check(
            id: id, key: PeerKey(check.key), fingerprint: check.copy.expiry.word,
            patienceMs: Self.timeoutMs)
        for node in asked { context.send(message, to: node, about: replicas) }
    }

    private static func reachesMajority(_ routing: Routing) -> Bool {
        let near = routing.members.filter { !routing.regions.isRemote($0) && !routing.isLost($0) }
        return 2 * near.count { $0 == routing.node || routing.canReach($0) } > near.count
    }

    /// Nil if the replica has refused the request.
    private static func agrees(
        _ response: PeerMessage, with copy: ExpiredCopy, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool? {
        if case .same = response { return true }
        guard let theirs = FetchResponse(response)?.head else { return nil }
        guard theirs.isUnknown else { return copy.context.includes(theirs.context) }
        // Every replica knew a value from before the watermark, so this one has purged it.
        let partition = context.routing.partition(of: copy.expiry.key)
        return copy.latestStamp.wallMs > store.trees.whole.watermarkMs(of: partition)
    }

    /// No replica has objected.
    private mutating func decide(
        _ check: Check, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard check.missing <= 0 else { return postpone(check, &context) }
        // This node may have stored a write from before the expiry since it found that.
        let own = store.peek(check.key).map { store.copy(of: $0) }
        let expiry = check.copy.expiry
        let isAverted = own.map { expiry.isAverted(in: $0, liveAtMs: expiry.atMs + 1) } ?? false
        end(
            check, isConfirmed: !isAverted && check.copy.latestStamp > context.routing.flushStamp,
            &store,
            &context)
    }

    /// Client caches do not wait for the decision.
    private mutating func postpone(_ check: Check, _ context: inout ShardContext) {
        var check = check
        if !exchange(&check.hasInvalidated, with: true) {
            emit([], of: check.key, &context)
        }
        postponed.append((check, context.now.monotonicNs + Self.retryNs))
    }

    private mutating func end(
        _ check: Check, isConfirmed: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        bytes -= check.copy.expiry.size
        invariant(bytes >= 0, "an expiry was decided twice")
        let isRetracted = store.expiries.undecided.remove(check.copy.expiry) == nil
        guard !isRetracted, isConfirmed || !check.hasInvalidated else { return }
        let events = isConfirmed ? context.feed.wanted(check.events) : []
        emit(events, of: check.key, &context)
    }

    private func emit(_ events: [KeyEvent], of key: ObjectKey, _ context: inout ShardContext) {
        context.emit(
            KeyChange(key: key, events: events, isRegional: context.isLocal(key)), after: .none)
    }
}
