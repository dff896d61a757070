internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Locks that a round has taken and not yet released.
struct HeldLocks: Sendable {
    let round: UInt64
    let replicas: ReplicaSet
    let places: PlaceSet
    var isOfMajority = false
}

/// The coordinator's side of `ordered` mode.
///
/// A command that depends on its key's value reads it in a *locking round*: a quorum read that also
/// waits for a lock at every responsive holder (`RoundLocks`). The locks are released behind the
/// command's write, on the same connections. A plain `SET` takes no lock unless it finds one at its
/// own coordinator, and a read never does.
///
/// The command always runs where it is coordinated. So when a replica fails, the round goes on
/// without its lock, and no outcome is unknown.
extension Coordination {
    /// The longest wait for a lock at a node that is suspect already.
    private static let suspectWaitNs: UInt64 = 100_000_000

    /// Whether the command is a plain `SET` that must wait for the lock, since somebody has it.
    @inline(__always)
    mutating func meetsLock(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> Bool {
        if injected(.overwritesLockedKeys) { return false }
        guard !lockService.keyLocks.isEmpty, command.lock.need == .none,
            command.request.kind == .plain, command.request.operation.kind == .blindWrite
        else { return false }
        let key = command.request.key
        return replicas.canLock && lockService.keyLocks.contains(key) && keptLocks[key] == nil
            && context.isOrdered(key)
    }
    /// Makes such a `SET` wait for a locking round, but no longer than the round waits for locks.
    mutating func requireLock(for id: EntryID, _ context: inout ShardContext) {
        queues[lockOf: id].need = .behindLock
        queues.update(id) { $0.consistency = $0.consistency.withoutReadQuorum }
        let command = queues[id].command
        let waitNs = context.lockWaitNs(timeoutMs: command.request.consistency.timeoutMs)
        queues.setTimer(of: id, atNs: min(command.deadlineNs, context.now.monotonicNs + waitNs))
    }

    /// Lets a `SET` whose timer has run out go ahead without the lock. Returns whether it was one.
    mutating func waiveLock(for id: EntryID, _ context: inout ShardContext) -> Bool {
        let request = queues[id].command.request
        guard queues[lockOf: id].need == .behindLock,
            case let replicas = context.routing.replicas(of: request.key),
            !locksMajority(request, replicas, context)
        else { return false }
        let waitedNs = context.now.monotonicNs - queues[id].command.arrivedNs
        if case let waitNs = context.lockWaitNs(timeoutMs: request.consistency.timeoutMs),
            waitedNs < waitNs
        {
            let command = queues[id].command
            queues.setTimer(of: id, atNs: min(command.deadlineNs, command.arrivedNs + waitNs))
            return false
        }
        guard !lockService.meetsTransaction(queues[id].command) else {
            lockService.queueBehindTransaction(id, &queues, &context)
            return false
        }
        context.counters.lockTimeouts += 1
        queues[lockOf: id].need = .waived
        return true
    }

    // MARK: Acquiring

    /// Chooses where a round locks, and makes its quorum wait for those places.
    @inline(never)
    mutating func planLocks(
        for command: PendingCommand, _ replicas: ReplicaSet, _ quorum: inout ReadQuorum,
        _ context: inout ShardContext
    ) -> RoundLocks {
        let request = command.request
        guard keptLocks[request.key] == nil || request.kind == .begin else {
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

    /// Requests the locks of a round that has just started.
    @inline(never)
    mutating func beginLocking(
        _ id: UInt64, _ locks: RoundLocks, _ replicas: ReplicaSet, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        context.counters.lockRounds += 1
        for place in 0..<replicas.primaries
        where locks.places.contains(place) && place != replicas.own {
            _ = reads.latencies.noteRequest(to: replicas.nodes[place], nowNs: nowNs)
        }
        guard !locks.isOfMajority else { return requestNextLock(of: id, &store, &context) }
        reads.deadlines.schedule(id, atNs: locks.untilNs, nowNs: nowNs)
        requestLocks(at: locks.places.subtracting(locks.deferred), of: id, &store, &context)
    }

    mutating func requestLocks(
        at places: PlaceSet, of id: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let round = reads.rounds[id] else { fatalError("the read has ended") }
        let (replicas, timeoutMs) = (round.replicas, context.remainingMs(until: round.deadlineNs))
        let hold = Hold(batch: store.batch(of: round.handle), isDurable: false)
        for place in 0..<replicas.holders where places.contains(place) {
            var mode = round.locks.mode
            if !round.locks.isOfMajority {
                mode = LockMode(
                    isExclusive: round.locks.arbiters.contains(place), mode.arbiters,
                    claim: mode.claim)
            } else if place != replicas.own {
                let sinceNs = forwarding.clocks.leastNs(
                    replicas.nodes[place], atNs: max(1, round.startedNs),
                    nowNs: context.now.monotonicNs)
                mode = LockMode(majoritySinceNs: sinceNs, claim: mode.claim)
            }
            guard place == replicas.own else {
                let message = PeerMessage.lock(
                    id: id, key: PeerKey(round.key), mode: mode,
                    fingerprint: round.fingerprint, patienceMs: timeoutMs)
                context.send(
                    message, to: replicas.nodes[place], about: replicas,
                    after: context.batches.left(of: hold))
                continue
            }
            guard
                lockService.requestOwn(
                    id, on: round.key, mode: mode, timeoutMs: timeoutMs, &context)
            else { continue }
            if mode.claim != nil,
                queues[round.queue].laneCount > 1
                    || queues[round.queue].waiting.first.map({ queues[$0].commands.count > 1 })
                        == true
            {
                notices.post(.claimArrived(round.key), &context)
            }
            grantLocks(on: round.key, &store, &context)
        }
    }

    /// A holder has granted or refused its lock, or has become unreachable.
    @inline(__always)
    mutating func noteLockResponse(
        _ id: UInt64, from node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        switch reads.rounds.look(id, { $0?.isAwaitingLocks == true ? $0?.locks.isOfMajority : nil })
        {
        case true: continueMajority(id, after: node, &store, &context)
        case false: continueLocking(id, after: node, &store, &context)
        case nil: break
        }
    }

    @inline(never)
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

    /// A reachable replica has not shown its copy: it is catching up, corrupt or overloaded. If the
    /// round has relied on it, the commands try again in one that does not.
    mutating func noteMissingCopy(of node: NodeNumber, in id: UInt64) {
        guard let round = reads.rounds[id], round.isAwaitingLocks, round.locks.reliesOnArbiter,
            let place = round.replicas.holderPlace(of: node), round.locks.arbiters.contains(place),
            round.locks.awaited.contains(place)
        else { return }
        if injected(.trustsUnreadableArbiter) { return }
        _ = reads.rounds.update(id) { $0.isStale = true }
        for lane in queues.waitingLanes(of: round.queue) {
            queues[lockOf: queues.head(of: lane)].asksArbiterFirst = true
        }
    }

    /// Goes on without the locks that have not been granted in time.
    mutating func giveUpLocking(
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

    // MARK: Releasing

    /// Releases the locks of a round that has ended, unless a transaction has taken them over.
    @inline(__always)
    mutating func releaseLocks(
        of result: ReadRound.Result, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard !result.lockedPlaces.isEmpty else { return }
        let key = queues[result.queue].key
        guard keptLocks.isEmpty || keptLocks[key]?.round != result.id,
            !participant.branches.hasLocks(ofRound: result.id, on: key)
        else { return }
        release(result.heldLocks, on: key, &store, &context)
    }

    /// Keeps the round's locks until the transaction on the key's slot has ended.
    mutating func keepLocks(of result: ReadRound.Result, on key: ObjectKey) {
        if injected(.releasesWatchedKeys) { return }
        // The transaction has the lock already, or this node is the only holder by now.
        guard !result.lockedPlaces.isEmpty else { return }
        let earlier = keptLocks.updateValue(result.heldLocks, forKey: key)
        invariant(earlier == nil, "a transaction has locked a key twice")
        replies.transactions.noteLocked(key)
    }

    mutating func releaseKeptLocks(
        on keys: [ObjectKey], _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for key in keys {
            guard let locks = keptLocks.removeValue(forKey: key) else {
                fatalError("a transaction has lost its lock")
            }
            release(locks, on: key, &store, &context)
        }
    }

    @inline(never)
    mutating func release(
        _ locks: HeldLocks, on key: ObjectKey, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (replicas, message) = (locks.replicas, PeerMessage.unlock(locks.round, PeerKey(key)))
        // It must not overtake the writes that were made under the lock.
        var hold = context.batches.holdForStores
        if injected(.unlocksBeforeWriting) { hold = .none }
        for place in 0..<replicas.holders where locks.places.contains(place) {
            if place == replicas.own {
                unlock(key, of: KeyLocks.Owner(round: locks.round, link: nil), &store, &context)
            } else {
                context.send(message, to: replicas.nodes[place], about: replicas, after: hold)
            }
        }
    }

    // MARK: Backing off

    /// How often a round that waits for a transaction checks whether that is still so.
    static let claimCheckNs: UInt64 = 100_000_000

    /// Whether an arbiter has not taken the lock of a round that involves a transaction. The
    /// round's other locks name that arbiter, so they would not exclude anybody.
    ///
    /// One that keeps refusing is left out of the next rounds.
    mutating func lacksArbiter(
        _ id: UInt64, _ node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ context: inout ShardContext
    ) -> Bool {
        // A replica that cannot read the key has granted the lock first.
        guard lockService.keyLocks.claimCount > 0, refusal != .unreadable, refusal != .corrupt,
            let round = reads.rounds[id], round.isAwaitingLocks,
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

    /// A replica has refused or delayed the round, perhaps for a lock or an intent that this node
    /// does not know of. The round gives up its other locks, so that nobody waits for it, and its
    /// commands try again after a tick.
    mutating func backOff(_ id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext)
    {
        guard reads.rounds.look(id, { $0?.isDetached == false }) else { return }
        logs.reads[id] = nil
        let result = reads.end(
            id, hasSucceeded: false, nowNs: context.now.monotonicNs, &context.counters)
        _ = store.releaseSnapshot(result.handle)
        releaseLocks(of: result, &store, &context)
        let usesMajorities = context.usesMajorities(result.replicas)
        for lane in queues.waitingLanes(of: result.queue) {
            for entry in queues.commands(in: lane)
            where queues[entry].command.request.claim?.mayWait == false
                || usesMajorities && queues[entry].command.request.stableSinceNs != nil
            {
                respond(to: dequeue(entry).request.origin, TransactionStep.busy, &context)
            }
            if queues[lane].commands.count == 0 {
                queues.close(lane)
            } else {
                let head = queues.head(of: lane)
                queues[lockOf: head].wasRefused = true
                // Transactions that follow each other could refuse a read for ever.
                if usesMajorities, !result.isLocking,
                    queues[head].command.request.operation.kind == .read,
                    locksMajority(queues[head].command.request, result.replicas, context)
                {
                    queues[lockOf: head].need = .behindTransaction
                }
                park(lane, in: .retry, &context)
            }
        }
        queues.endState(of: result.queue)
        store.unpin(result.handle)
    }
}

extension ReadRound.Result {
    var heldLocks: HeldLocks {
        HeldLocks(round: id, replicas: replicas, places: lockedPlaces, isOfMajority: isOfMajority)
    }
}
