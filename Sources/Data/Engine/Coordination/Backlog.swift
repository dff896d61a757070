internal import MartletEssentials

/// Timeouts and failures that have yet to be handled.
///
/// A lost node or a stall can end every request of a shard at once, each with a reply to send and
/// hints to keep. A pass handles a bounded number of them, so that other clients do not wait.
struct Backlog: Sendable {
    enum Item: Sendable {
        /// The timer of a queued command has run out.
        case timer(EntryID, sequence: UInt64)
        /// The response to a read or a forwarded command is later than usual.
        case slow(UInt64)
        /// A time that a read or write round has scheduled.
        case due(UInt64)
        /// The node will not respond to the request.
        case lost(UInt64, by: NodeNumber)
        /// A topology change has ended a write that some replicas may lack.
        indirect case interrupted(WriteRound)
    }

    /// Between two passes that handle items.
    static let pauseNs: UInt64 = 1_000_000

    var items = FIFO<Item>()
    /// When to handle more; .max if nothing is left.
    var wakeNs = UInt64.max

    /// After a flush, interrupted writes need no hints.
    mutating func discardWrites() {
        for _ in 0..<items.count {
            guard let item = items.popFirst() else { break }
            if case .interrupted = item { continue }
            items.append(item)
        }
    }
}

extension Coordination {
    /// Collects and handles the timeouts that are due.
    mutating func tickRequests(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        // Commands come before their rounds, so that no round starts for one that has timed out.
        for (id, sequence) in queues.takeDueTimers(nowNs: nowNs) {
            backlog.items.append(.timer(id, sequence: sequence))
        }
        let (slow, late) = reads.takeDue(nowNs: nowNs)
        for id in slow { addToBacklog(.slow(id)) }
        for id in late { addToBacklog(.due(id)) }
        for id in writes.takeDue(nowNs: nowNs) { addToBacklog(.due(id)) }
        for id in forwarding.hedgeTimes.advance(toNs: nowNs) { addToBacklog(.slow(id)) }
        drainBacklog(&store, &context)
    }

    /// Fails every request that waits for a node which has become unreachable.
    mutating func noteLost(
        _ node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        context.lostNs[node] = context.now.monotonicNs
        stalledPeers.remove(node, &context)
        logs.expireLocks { $0.driver == node }
        participant.dropBranches(ofDrivers: { $0 == node }, &locks, &store, &context)
        participant.preparations.noteLost(node, &replies, &context)
        locks.dropLocks(of: node, &context)
        let ids =
            reads.rounds.ids.filter { reads.rounds[$0]?.awaitedNodes.contains(node) == true }
            + writes.rounds.ids.filter { id in writes.rounds.look(id) { $0?.awaits(node) == true } }
            + forwarding.requests.ids.filter { forwarding.requests[$0]?.awaits(node) == true }
        for id in ids { backlog.items.append(.lost(id, by: node)) }
        drainBacklog(&store, &context)
    }

    /// Fails a request to a node that has become unreachable, unless it goes on waiting.
    private mutating func noteLost(
        request id: UInt64, at node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let request = SuspendedRequests.Request(id: id, node: node)
        guard !keepsWaiting(id, for: node, &context) else {
            return suspended.add(request, isLost: !context.routing.state(of: node).isLinked)
        }
        suspended.remove(request)
        if FlightKind(of: id) == .read { reads.noteLostReplica(of: id) }
        noteFailure(of: id, at: node, nil, &store, &context)
    }
    @inline(__always)
    private mutating func addToBacklog(_ item: Backlog.Item) {
        if isPending(item) { backlog.items.append(item) }
    }

    /// Most requests have ended long before their timers.
    @inline(__always)
    private mutating func isPending(_ item: Backlog.Item) -> Bool {
        switch item {
        case .timer(let id, let sequence): queues[id].command.sequence == sequence
        case .slow(let id), .due(let id), .lost(let id, _):
            reads.rounds.holds(id) || writes.rounds.holds(id) || forwarding.requests.holds(id)
        case .interrupted: true
        }
    }

    mutating func drainBacklog(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        var budget = context.settings.endingsMax
        while budget > 0, let item = backlog.items.popFirst() {
            guard isPending(item) else { continue }
            budget -= 1
            switch item {
            case .timer(let id, _): expire(id, &store, &context)
            case .slow(let id) where FlightKind(of: id) == .forward:
                forwarding.hedgeForward(id, &logs, &queues, &context)
            case .slow(let id):
                conclude(reads.wake(id, isSlow: true, &store, &context), &store, &context)
            case .due(let id) where FlightKind(of: id) == .write:
                guard !writes.wake(id, &replies, &store, &context),
                    let index = proposer.index(of: id, &writes)
                else { continue }
                conclude(proposer.abandon(index, &writes, &replies, &store, &context), &context)
            case .due(let id):
                conclude(reads.wake(id, isSlow: false, &store, &context), &store, &context)
            case .lost(let id, let node): noteLost(request: id, at: node, &store, &context)
            case .interrupted(let round): writes.keepHints(of: round, &context)
            }
        }
        backlog.wakeNs = backlog.items.isEmpty ? .max : context.now.monotonicNs + Backlog.pauseNs
    }
}
