internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletReplication

/// What happens to a round that locks with an arbiter.
enum ArbiterEvent {
    case began
    /// A holder has granted or refused its lock, or has become unreachable.
    case responded(NodeNumber)
    /// The refusal is nil if the connection broke.
    case failed(NodeNumber, PeerMessage.Refusal?)
    /// A reachable replica has not shown its copy: it is catching up, corrupt or overloaded.
    case lackedCopy(NodeNumber)
    case timerFired
    case timedOut
}

/// `ordered` mode without majorities: below feature level 5, and while a majority of a key's
/// primaries is gone.
///
/// A round asks every responsive holder for a lock, and continues without those that fail or stay
/// silent. Its command is stored before it is sent, and the locks are released behind that write.
/// So it never has to wait for a majority, but a delay can make two commands concurrent.
///
/// `planArbiterRound` makes a round, and everything after that enters through `stepArbiter`.
extension Coordination {
    /// The longest wait for a lock at a node that is suspect already.
    private static let suspectWaitNs: UInt64 = 100_000_000
    /// How often a round that waits for a transaction checks whether that is still so.
    private static let claimCheckNs: UInt64 = 100_000_000

    /// Chooses where a round locks, and makes its quorum wait for those places.
    @inline(never)
    mutating func planArbiterRound(
        for command: PendingCommand, _ replicas: ReplicaSet, _ quorum: inout ReadQuorum,
        _ context: inout ShardContext
    ) -> RoundLocks {
        let request = command.request
        guard replies.transactions.keptLocks(on: request.key) == nil || request.kind == .begin
        else {
            var locks = RoundLocks()
            locks.isLocking = true
            return locks
        }
        var (places, waitNs) = (
            PlaceSet(), context.lockWaitNs(timeoutMs: request.consistency.timeoutMs)
        )
        // A strict transaction cannot do without the locks of a majority.
        let needsStalled =
            !stalledPeers.isEmpty && request.kind == .begin
            && context.routing.isStrict(request.key)
            && 2
                * replicas.nodes[..<replicas.primaries].count {
                    $0 == context.routing.node
                        || context.routing.canReach($0) && !stalledPeers.contains($0)
                } <= replicas.primaries
        for place in 0..<replicas.holders {
            let node = replicas.nodes[place]
            if place != replicas.own {
                guard context.routing.canReach(node), needsStalled || !stalledPeers.contains(node)
                else { continue }
                if context.routing.isSuspect(node) {
                    waitNs = min(waitNs, Self.suspectWaitNs)
                }
                if place < replicas.primaries { _ = quorum.askAlso(place) }
            }
            places.insert(place)
        }
        quorum.hold()
        var locks = RoundLocks(at: places, of: replicas)
        locks.untilNs = context.now.monotonicNs + waitNs
        locks.mode = LockMode(
            isExclusive: false, locks.arbiterNodes(of: replicas), claim: request.claim)
        // An arbiter that lags or is full may lack the previous holder's write.
        var afterArbiters = command.lock.asksArbiterFirst
        for place in 0..<replicas.holders
        where locks.arbiters.contains(place)
            && context.routing.fitness(of: replicas.nodes[place]) != .serving
        {
            afterArbiters = true
        }
        locks.orderRequests(own: replicas.own, afterArbiters: afterArbiters)
        locks.followsTransaction =
            lockService.keyLocks.claimCount > 0
            && lockService.keyLocks.claimsEndNs(on: request.key) != nil
        // The timeout of a queued command includes its wait for transactions.
        let queuedNs =
            command.lock.need == .behindTransaction
            ? UInt64(request.consistency.timeoutMs) * 1_000_000 : 0
        // Nodes may disagree about the arbiter for long, and the key must stay writable.
        if command.lock.wasRefused, request.kind != .begin, !locks.followsTransaction,
            context.routing.featureLevel >= .intents,
            context.now.monotonicNs >= command.arrivedNs + max(waitNs / 2, queuedNs / 4)
        {
            context.counters.lockTimeouts += 1
            locks.mode = .plain(isExclusive: false, Arbiters())
        }
        return locks
    }

    /// Returns true if the event needs no handling as that of an ordinary read.
    @discardableResult
    @inline(never)
    mutating func stepArbiter(
        _ event: ArbiterEvent, in id: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard let round = reads.rounds[id], round.isAwaitingLocks, !round.locks.isOfMajority else {
            return false
        }
        switch event {
        case .began:
            reads.deadlines.schedule(id, atNs: round.locks.untilNs, nowNs: context.now.monotonicNs)
            requestLocks(at: round.locks.requested, of: id, &store, &context)
        case .responded(let node): continueLocking(id, after: node, &store, &context)
        case .failed(let node, let refusal):
            guard lacksArbiter(round, id, node, refusal, &context) else { return false }
            backOff(id, &store, &context)
        case .lackedCopy(let node):
            noteMissingCopy(of: node, in: round, id)
            return false
        case .timerFired: checkWait(of: round, id, &store, &context)
        case .timedOut:
            // Its commands have timers of their own, which a renewed lease has extended.
            guard isBehindTransaction(round) else { return false }
            _ = stalledPeers.probe(for: round, &context)
            backOff(id, &store, &context)
        }
        return true
    }

    private mutating func continueLocking(
        _ id: UInt64, after node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let isLost = node != context.routing.node && !context.routing.canReach(node)
        let progress = reads.rounds.update(id) { round -> (PlaceSet, ReadQuorum.Effect) in
            // A fallback has responded to a check.
            guard let place = round.replicas.holderPlace(of: node) else {
                return (PlaceSet(), .none)
            }
            // The commands try again with the next arbiter.
            if isLost, round.locks.arbiters.contains(place) { round.isStale = true }
            let next = round.locks.noteResponse(from: place)
            return (next, round.locks.awaited.isEmpty ? round.resume() : .none)
        }
        guard let (next, effect) = progress else { fatalError("the read has ended") }
        if lockService.keyLocks.claimCount > 0 {
            lockService.noteLockResponse(from: node, in: id, &reads, context)
        }
        if !next.isEmpty { requestLocks(at: next, of: id, &store, &context) }
        continueRead(id, with: effect, &store, &context)
    }

    /// If the round has relied on the node's copy, the commands try again in one that does not.
    private mutating func noteMissingCopy(of node: NodeNumber, in round: ReadRound, _ id: UInt64) {
        guard round.locks.reliesOnArbiter, let place = round.replicas.holderPlace(of: node),
            round.locks.arbiters.contains(place),
            round.locks.awaited.contains(place)
        else { return }
        if injected(.trustsUnreadableArbiter) { return }
        _ = reads.rounds.update(id) { $0.isStale = true }
        for lane in queues.waitingLanes(of: round.queue) {
            queues[lockOf: queues.head(of: lane)].asksArbiterFirst = true
        }
    }

    /// Continues without the locks that have not been granted in time.
    private mutating func stopWaiting(
        _ id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let (silent, unasked) = reads.rounds.update(id, { $0.locks.giveUp() }),
            let round = reads.rounds[id]
        else { fatalError("the read has ended") }
        context.counters.lockTimeouts += 1
        var hasLostArbiter = false
        for place in 0..<round.replicas.holders
        where silent.contains(place) && place != round.replicas.own {
            let node = round.replicas.nodes[place]
            stalledPeers.add(node, owing: id, on: round.key, &context)
            context.noteTimeout(of: node)
            if round.locks.arbiters.contains(place) { hasLostArbiter = true }
        }
        requestLocks(at: unasked, of: id, &store, &context)
        let effect = reads.rounds.update(id) { round in
            if hasLostArbiter { round.isStale = true }
            return round.resume()
        }
        continueRead(id, with: effect, &store, &context)
    }

    private mutating func checkWait(
        of round: ReadRound, _ id: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        var dueNs = nowNs < round.locks.untilNs ? round.locks.untilNs : .max
        // A replica that waits for a transaction has not stalled.
        if dueNs == .max, isBehindTransaction(round) {
            let isStalled = stalledPeers.probe(for: round, &context)
            // With the arbiter's lock, this round is what the transactions wait for.
            guard round.locks.isAwaitingArbiter, !isStalled else {
                return backOff(id, &store, &context)
            }
            dueNs = nowNs + Self.claimCheckNs
        }
        reads.deadlines.schedule(id, atNs: min(dueNs, round.deadlineNs), nowNs: nowNs)
        if dueNs == .max { stopWaiting(id, &store, &context) }
    }

    private mutating func isBehindTransaction(_ round: ReadRound) -> Bool {
        lockService.keyLocks.claimsEndNs(on: round.key, except: round.locks.mode.claim?.id) != nil
    }

    /// Whether an arbiter has not taken the lock of a round that involves a transaction. The
    /// round's other locks name that arbiter, so they would not exclude anybody.
    ///
    /// One that keeps refusing is left out of the next rounds.
    private mutating func lacksArbiter(
        _ round: ReadRound, _ id: UInt64, _ node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ context: inout ShardContext
    ) -> Bool {
        // A replica that cannot read the key has granted the lock first.
        guard lockService.keyLocks.claimCount > 0, refusal != .unreadable, refusal != .corrupt,
            let place = round.replicas.holderPlace(of: node), round.locks.arbiters.contains(place),
            round.locks.awaited.contains(place),
            lockService.keyLocks.claimsEndNs(on: round.key) != nil
        else { return false }
        let nowNs = context.now.monotonicNs
        let arrivals = queues.waitingLanes(of: round.queue).map {
            queues[queues.head(of: $0)].command.arrivedNs
        }
        let waitNs = context.lockWaitNs(timeoutMs: round.consistency.timeoutMs)
        if context.routing.canReach(node), nowNs >= (arrivals.min() ?? nowNs) + waitNs {
            stalledPeers.add(node, owing: id, on: round.key, &context)
        }
        return true
    }

}
