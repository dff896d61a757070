internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// Locks that a round has taken and not yet released.
struct HeldLocks: Sendable {
    let round: UInt64
    let replicas: ReplicaSet
    let places: PlaceSet
    var isOfMajority = false
    /// Whether a slot transaction keeps them until it ends.
    var isKept = false
}

/// What both protocols of `ordered` mode do alike in a *locking round*, which is a quorum read that
/// also waits for locks (`RoundLocks`): requesting them, releasing them and backing off.
///
/// `Coordination+MajorityLocks.swift` and `Coordination+Arbiter.swift` have the protocols.
extension Coordination {
    // MARK: Acquiring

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
        stepArbiter(.began, in: id, &store, &context)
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
        switch reads.rounds.update(id, { $0.isAwaitingLocks ? $0.locks.isOfMajority : nil }) ?? nil
        {
        case true: continueMajority(id, after: node, &store, &context)
        case false: stepArbiter(.responded(node), in: id, &store, &context)
        case nil: break
        }
    }

    /// A replica has refused a read's request, or has become unreachable.
    @inline(never)
    mutating func noteFailure(
        ofRead id: UInt64, at node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if refusal == .busy { return backOff(behindTransaction: id, &store, &context) }
        // Its request has waited in line until the round's timeout, or for a newer topology.
        let hasWaited =
            (refusal == .late || refusal == .epoch)
            && reads.rounds.look(id) {
                $0?.isAwaitingLocks == true && $0?.locks.isOfMajority == true
            }
        if hasWaited || refusal == .locked { return backOff(id, &store, &context) }
        if stepArbiter(.failed(node, refusal), in: id, &store, &context) { return }
        if refusal == .unreadable || refusal == .corrupt { noteLostCopy(of: node, in: id) }
        noteRead(id, .failed, from: node, &store, &context)
        noteLockResponse(id, from: node, &store, &context)
    }

    // MARK: Releasing

    /// Releases the locks of a round that has ended, unless a transaction has taken them over.
    @inline(__always)
    mutating func releaseLocks(
        of result: ReadRound.Result, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard !result.lockedPlaces.isEmpty else { return }
        let key = queues[result.queue].key
        guard replies.transactions.keptLocks(on: key)?.round != result.id,
            !participant.branches.hasLocks(ofRound: result.id, on: key)
        else { return }
        release(result.heldLocks, on: key, &store, &context)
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
        // Transactions that follow each other could refuse a round without locks for ever, and a
        // replica that has dropped an intent does so for a minute.
        let mustLock = context.routing.featureLevel >= .proposals
        for lane in queues.waitingLanes(of: result.queue) {
            for entry in queues.commands(in: lane)
            where queues[entry].command.request.claim?.mayWait == false
                || mustLock && queues[entry].command.request.stableSinceNs != nil
            {
                respond(to: dequeue(entry).request.origin, TransactionStep.busy, &context)
            }
            if queues[lane].commands.count == 0 {
                queues.close(lane)
            } else {
                let head = queues.head(of: lane)
                queues[lockOf: head].wasRefused = true
                if mustLock, !result.isLocking, result.replicas.isHeldHere,
                    case let request = queues[head].command.request, !request.isTransactionStep,
                    replies.transactions.keptLocks(on: request.key) == nil
                {
                    lockService.queueBehindTransaction(head, &queues, &context)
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
