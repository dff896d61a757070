internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// The writes that stay open although a node that they were sent to is unreachable.
struct SuspendedRequests: Sendable {
    struct Request: Hashable, Sendable {
        let id: UInt64
        let node: NodeNumber
    }

    /// Whether the connection that carried it has closed.
    private var isLost: [Request: Bool] = [:]

    @inline(__always) var isEmpty: Bool { isLost.isEmpty }

    var all: [Request] { isLost.keys.sorted { ($0.id, $0.node) < ($1.id, $1.node) } }

    mutating func add(_ request: Request, isLost: Bool) {
        self.isLost[request] = isLost || self.isLost[request] == true
    }

    /// Returns whether it has to be sent again.
    @discardableResult
    mutating func remove(_ request: Request) -> Bool { isLost.removeValue(forKey: request) == true }
}

/// Waiting for replicas that are silent (`SilentMembers`), for up to `Consistency.silenceMs`.
///
/// | The command          | While its quorum needs a silent replica                  |
/// |----------------------|----------------------------------------------------------|
/// | has not started      | waits in `Line.quorum`                                   |
/// | is in a read round   | starts again, and so waits there too                     |
/// | has sent its write   | keeps its round, and sends the write again if it is lost |
///
/// None of this decides safety: it only puts off a failure.
extension Coordination {
    private static let silenceReviewNs: UInt64 = 50_000_000

    /// Whether the command lacks its quorum now, and would have it with the silent replicas.
    @inline(never)
    static func awaitsSilentReplicas(
        _ request: Request, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> Bool {
        let ms = request.consistency.silenceMs
        // The later steps of a transaction have locks to release, and their driver repeats them.
        return ms > 0 && request.kind != .step
            && !hasQuorum(request, replicas, awaitingMs: 0, &context)
            && hasQuorum(request, replicas, awaitingMs: ms, &context)
    }

    /// Whether a replica has fallen silent during the round, and a command now has to wait for it.
    @inline(never)
    mutating func hasLostQuorum(during result: ReadRound.Result, _ context: inout ShardContext)
        -> Bool
    {
        queues.waitingLanes(of: result.queue).contains { lane in
            guard let head = queues.servedHead(of: lane) else { return false }
            let request = queues[head].command.request
            return !context.routing.access(to: request.key).isLogged
                && Self.awaitsSilentReplicas(request, result.replicas, &context)
        }
    }

    private static func hasQuorum(
        _ request: Request, _ replicas: ReplicaSet, awaitingMs ms: UInt32,
        _ context: inout ShardContext
    ) -> Bool {
        let (kind, key) = (request.operation.kind, request.key)
        let bounded = request.consistency.bounded(by: replicas.primaries)
        let absent = context.absentPlaces(of: replicas, forMs: ms)
        let primaries = replicas.primaries - absent.count(below: replicas.primaries)
        let needsPrimaries =
            request.operation.isDecision || request.needsMajority(of: replicas, context)
        if needsPrimaries,
            !replicas.isMajority(PlaceSet(first: replicas.holders).subtracting(absent))
        {
            return false
        }

        func fallbacks(inQuorumOf size: Int) -> Int {
            min(
                context.fallbacksAllowed(inQuorumOf: size, key, replicas),
                replicas.fallbacks.count { context.expects($0, forMs: 0) })
        }
        if primaries == 0, context.isOrdered(key), kind != .blindWrite { return false }
        if kind != .blindWrite,
            primaries < bounded.pr || primaries + fallbacks(inQuorumOf: bounded.r) < bounded.r
        {
            return false
        }
        guard kind != .read else { return true }
        let regions = request.regionQuorum(in: replicas).flatMap {
            replicas.remote?.shortfall(of: $0) { context.expects($0, forMs: ms) }
        }
        return regions == nil
            && request.writeShortfall(
                replicas, absent, fallbacks: fallbacks(inQuorumOf: bounded.w)) == nil
    }

    /// Fails a request to a node that has become unreachable, unless it goes on waiting.
    mutating func noteLost(
        request id: UInt64, at node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let request = SuspendedRequests.Request(id: id, node: node)
        guard !keepsWaiting(id, for: node, &context) else {
            return suspended.add(request, isLost: !context.routing.state(of: node).isLinked)
        }
        suspended.remove(request)
        if FlightKind(of: id) == .read { _ = reads.rounds.update(id) { $0.hasLostReplica = true } }
        noteFailure(of: id, at: node, nil, &store, &context)
    }

    /// Whether the request is a write whose outcome would become unknown if it failed at the node.
    private mutating func keepsWaiting(
        _ id: UInt64, for node: NodeNumber, _ context: inout ShardContext
    ) -> Bool {
        // A proposal and a forwarded write have their own ways to recover a lost response.
        let isLinked = context.routing.state(of: node).isLinked
        if FlightKind(of: id) == .forward {
            guard isLinked, let entry = forwarding.requests[id]?.entry,
                forwarding.requests[id]?.ticket == nil
            else { return false }
            let request = queues[entry].command.request
            return request.operation.kind != .read && !request.operation.isDecision
                && !request.isRecovery
                && request.operation.transactionStep?.mayBeRepeated != true
                && context.awaits(node, forMs: request.consistency.silenceMs)
        }
        guard FlightKind(of: id) == .write, let round = writes.rounds[id], !round.isAnswered,
            round.replicas.holderPlace(of: node) != nil,
            context.awaits(node, forMs: round.silenceMs)
        else { return false }
        guard !round.isProposed else { return isLinked }
        let w = round.quorum.requirement.w
        return context.fallbacksAllowed(inQuorumOf: w, round.key, round.replicas) == 0
            || !round.replicas.fallbacks.contains {
                round.place(of: $0) == nil && context.expects($0, forMs: 0)
            }
    }

    /// Continues what has waited for replicas that are back, or are no longer awaited.
    mutating func reviewSilence(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard context.now.monotonicNs >= nextSilenceReviewNs,
            !suspended.isEmpty || queues.first(in: .quorum) != nil
        else { return }
        nextSilenceReviewNs = context.now.monotonicNs + Self.silenceReviewNs
        for request in suspended.all {
            if context.routing.canReach(request.node) {
                guard suspended.remove(request) else { continue }
                sendAsOrdinaryWrite(request.id, to: request.node, &context)
            } else if !keepsWaiting(request.id, for: request.node, &context) {
                suspended.remove(request)
                backlog.items.append(.lost(request.id, by: request.node))
            }
        }
        notices.post(.wake(.quorum), &context)
    }
}
