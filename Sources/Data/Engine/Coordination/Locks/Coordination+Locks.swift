internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// Locks that a round has taken and not yet released.
struct HeldLocks: Sendable {
    let round: UInt64
    let replicas: ReplicaSet
    let places: PlaceSet
    var isOfMajority = false
    /// See `RoundLocks`.
    var isProposing = false
    var ballot = Ballot.zero
}

/// A *locking round* is a quorum read that also waits for locks (`RoundLocks`).
///
/// It takes them one replica at a time and in one order, so that rounds cannot deadlock. Each grant
/// shows the replica's copy. The locks only make coordinators take turns: a round may restart at
/// any time, and never goes on without them. `Coordination+LockSets.swift` chooses where it locks.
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
        requestNextLock(of: id, &store, &context)
    }

    /// Requests the round's next lock, or all that remain: see `RoundLocks.isInOrder`.
    private mutating func requestNextLock(
        of id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let next = reads.rounds.update(id) { round in
            round.locks.takeDeferred(in: round.replicas, context.routing)
        }
        if let next, !next.isEmpty { requestLocks(at: next, of: id, &store, &context) }
    }

    private mutating func requestLocks(
        at places: PlaceSet, of id: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        _ = reads.rounds.update(id) { round in
            // As late as possible, so that it is above the ballots of the rounds that this one has
            // waited for.
            guard round.locks.needsBallot, round.locks.ballot.isZero,
                places != round.replicas.ownPlace
            else { return }
            round.locks.ballot = store.acceptor.promises.draw(
                above: store.highestBallot(of: round.handle, context), &context)
        }
        guard let round = reads.rounds[id] else { fatalError("the read has ended") }
        let (replicas, timeoutMs) = (round.replicas, context.remainingMs(until: round.deadlineNs))
        let hold = Hold(batch: store.batch(of: round.handle), isDurable: false)
        for place in 0..<replicas.holders where places.contains(place) {
            let claim = round.locks.mode.claim
            guard place == replicas.own else {
                let sinceNs = forwarding.clocks.leastNs(
                    replicas.nodes[place], atNs: max(1, round.startedNs),
                    nowNs: context.now.monotonicNs)
                let message = PeerMessage.lock(
                    id: id, key: PeerKey(round.key),
                    mode: LockMode(sinceNs: sinceNs, claim: claim, ballot: round.locks.ballot),
                    fingerprint: round.fingerprint, patienceMs: timeoutMs)
                context.send(
                    message, to: replicas.nodes[place], about: replicas,
                    after: context.batches.left(of: hold))
                continue
            }
            guard
                lockService.requestOwn(
                    id, on: round.key, round.locks, timeoutMs: timeoutMs, &context)
            else { continue }
            if claim != nil,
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
        guard reads.rounds.update(id, { $0.isAwaitingLocks }) == true else { return }
        noteGrant(id, by: node, &store, &context)
    }

    /// A replica has granted its lock and shown its copy.
    @inline(never)
    private mutating func noteGrant(
        _ id: UInt64, by node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let isOwn = node == context.routing.node
        let progress = reads.rounds.update(id) { round -> ReadQuorum.Effect? in
            guard let place = round.replicas.holderPlace(of: node), round.locks.noteGrant(at: place)
            else { return nil }
            // The other replicas were asked about this copy as it was at the start.
            if isOwn, case let own = store.withObject(round.handle, { $0.fingerprint }),
                own != round.fingerprint
            {
                round.differing.append((place, own))
            }
            return round.locks.awaited.isEmpty ? round.resume() : ReadQuorum.Effect.none
        }
        guard let effect = progress ?? nil else { return }
        requestNextLock(of: id, &store, &context)
        continueRead(id, with: effect, &store, &context)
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
                $0?.isAwaitingLocks == true
            }
        if hasWaited || refusal == .locked { return backOff(id, &store, &context) }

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
        guard !participant.branches.hasLocks(ofRound: result.id, on: key)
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
        let hold = context.batches.holdForStores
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
        for lane in queues.waitingLanes(of: result.queue) {
            for entry in queues.commands(in: lane)
            where queues[entry].command.request.claim?.mayWait == false
                || queues[entry].command.request.stableSinceNs != nil
            {
                respond(to: dequeue(entry).request.origin, TransactionStep.busy, &context)
            }
            if queues[lane].commands.count == 0 {
                queues.close(lane)
            } else {
                let head = queues.head(of: lane)
                queues[lockOf: head].wasRefused = true
                // Transactions that follow each other could refuse a round without locks for ever,
                // and a replica that has dropped an intent does so for a minute.
                if !result.isLocking, result.replicas.isHeldHere,
                    !queues[head].command.request.isTransactionStep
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
        HeldLocks(
            round: id, replicas: replicas, places: lockedPlaces, isOfMajority: isOfMajority,
            isProposing: isProposing, ballot: ballot)
    }
}
