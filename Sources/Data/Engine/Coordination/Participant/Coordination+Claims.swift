internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// What a transaction's locks do to other commands, and how they end without its driver.
///
/// A transaction locks every reachable replica of a key, so each coordinator knows of it. Every
/// command that finds such a lock takes a lock itself, which puts it in the arbiter's queue.
extension Coordination {
    /// How often a round that waits for a transaction checks whether that is still so.
    static let claimCheckNs: UInt64 = 100_000_000
    /// Locks go after this long even if their transaction could not be recovered.
    private static let recoveryNsMax: UInt64 = 4_000_000_000

    // MARK: Other commands

    @inline(__always)
    func meetsTransaction(_ request: Request) -> Bool {
        if injected(.readsPassTransactions), request.operation.kind == .read { return false }
        return keyLocks.claimCount > 0 && request.locking != .queued && request.locking != .kept
            && keyLocks.claimsEndNs(on: request.key) != nil
    }

    /// Makes the command lock its key. If its client is here, it also waits for the transaction's
    /// whole lease, as it would wait for a script in Redis.
    mutating func queueBehindTransaction(_ id: EntryID, _ context: inout ShardContext) {
        let extraMs = waitForClaimsMs(queues[id].command.request, context.now)
        queues.update(id) { request in
            if request.operation.kind == .blindWrite {
                request.consistency = request.consistency.withoutReadQuorum
            }
            request.locking = .queued
            request.consistency.timeoutMs += extraMs
        }
    }

    /// The same for a transaction that waits for another, once.
    mutating func extendWaitOfClaim(_ id: EntryID, _ now: Now) {
        let command = queues[id].command
        guard command.request.locking == .claims, command.arrivedNs == now.monotonicNs else {
            return
        }
        let extraMs = waitForClaimsMs(command.request, now)
        queues.update(id) {
            $0.consistency.timeoutMs = min($0.consistency.timeoutMs + extraMs, 60_000)
        }
    }

    private func waitForClaimsMs(_ request: Request, _ now: Now) -> UInt32 {
        guard case .client = request.origin,
            let endNs = keyLocks.claimsEndNs(on: request.key, except: request.claim?.id)
        else { return 0 }
        return UInt32(min((endNs - min(endNs, now.monotonicNs)) / 1_000_000, 60_000))
    }

    /// Answers a `begin` that may not wait, if another transaction has or wants its key.
    mutating func rejectIfBusy(_ request: Request, _ context: inout ShardContext) -> Bool {
        guard isBusy(request) else { return false }
        respond(to: request.origin, TransactionStep.busy, &context)
        return true
    }

    private func isBusy(_ request: Request) -> Bool {
        if injected(.transactionsAlwaysWait) { return false }
        guard keyLocks.claimCount > 0 || logs.lockCount > 0,
            let step = request.operation.transactionStep,
            case .begin(_, _, mayWait: false) = step.kind
        else { return false }
        return keyLocks.claimsEndNs(on: request.key, except: step.id) != nil
            || logs.isLocked(request.key)
    }

    /// Another transaction has asked for the key. Those that may not wait for it, but are waiting,
    /// give up: it may be ahead of them at the arbiter.
    mutating func rejectBusySteps(
        on key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let queue = queues.queue(of: key) else { return }
        if case .reading(let id) = queues[queue].state {
            _ = reads.rounds.update(id) { $0.locks.followsTransaction = $0.locks.isLocking }
        }
        var lanes = queues.waitingLanes(of: queue)
        if logs.lockCount > 0 {
            let first = queues.first(in: logs.all[context.routing.partition(of: key).index].line)
            lanes +=
                first.map {
                    sequence(first: $0, next: queues.next(after:)).filter {
                        queues[$0].queue == queue
                    }
                } ?? []
        }
        for lane in lanes {
            for id in queues.commands(in: lane) where isBusy(queues[id].command.request) {
                respond(to: dequeue(id).request.origin, TransactionStep.busy, &context)
            }
            if queues[lane].commands.count == 0 { queues.close(lane) }
        }
        if queues.queue(of: key) != nil { endWaitIfUnneeded(queue, &store) }
    }

    /// `rejectBusySteps` misses lanes in most lines, so it runs again for a lane that leaves one.
    mutating func recheckBusySteps(
        in lane: LaneID, leaving line: Line, _ context: inout ShardContext
    ) {
        if case .log = line { return }
        guard keyLocks.claimCount > 0 || logs.lockCount > 0, queues[lane].commands.count > 1,
            queues.commands(in: lane).contains(where: { isBusy(queues[$0].command.request) })
        else { return }
        notices.post(.claimArrived(queues[queues[lane].queue].key), &context)
    }

    /// Whether the command is an `OptimisticRead` of a key that a transaction may have written.
    @inline(never)
    func isOverlapped(_ request: Request) -> Bool {
        guard case .optimisticRead(let sinceMs) = request.operation.engineOperation else {
            return false
        }
        return recentClaims.contains(request.key, sinceMs: sinceMs)
            || request.locking != .queued && keyLocks.claimsEndNs(on: request.key) != nil
    }

    /// A transaction's lock has gone. The waits and leases of the key's other locks start now.
    mutating func noteReleased(
        _ claim: TransactionClaim, on key: ObjectKey, _ context: inout ShardContext
    ) {
        if claim.mayWrite { recentClaims.note(key, nowMs: context.now.wallMs) }
        keyLocks.renew(on: key, context.now)
        guard let queue = queues.queue(of: key), case .reading(let id) = queues[queue].state else {
            return
        }
        let nowNs = context.now.monotonicNs
        _ = reads.rounds.update(id) { round in
            let waitNs = Self.lockWaitNs(timeoutMs: round.consistency.timeoutMs)
            round.locks.untilNs = max(round.locks.untilNs, nowNs + waitNs)
        }
    }

    /// Whether an arbiter has not taken the lock of a round that involves a transaction. The
    /// round's other locks name that arbiter, so they would not exclude anybody.
    ///
    /// One that keeps refusing is left out of the next rounds.
    mutating func lacksArbiter(
        _ id: UInt64, _ node: NodeNumber, _ refusal: PeerMessage.Refusal?,
        _ context: inout ShardContext
    ) -> Bool {
        // A replica that cannot read the key has granted the lock first.
        guard keyLocks.claimCount > 0, refusal != .unreadable, refusal != .corrupt,
            let round = reads.rounds[id], round.isAwaitingLocks,
            let place = round.replicas.holderPlace(of: node), round.locks.arbiters.contains(place),
            round.locks.awaited.contains(place), keyLocks.claimsEndNs(on: round.key) != nil
        else { return false }
        let nowNs = context.now.monotonicNs
        let arrivals = queues.waitingLanes(of: round.queue).map {
            queues[queues.head(of: $0)].command.arrivedNs
        }
        let waitNs = Self.lockWaitNs(timeoutMs: round.consistency.timeoutMs)
        if context.routing.canReach(node), nowNs >= (arrivals.min() ?? nowNs) + waitNs {
            stalledPeers.add(node, owing: id, nowNs: nowNs)
        }
        return true
    }

    /// A replica has refused the round's lock for one that this node may not know of. The round
    /// gives up its other locks, so that nobody waits for it, and its commands try again after a
    /// tick.
    mutating func backOff(_ id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext)
    {
        // It has ended, or has gone on without that replica.
        guard reads.rounds.look(id, { $0?.isAwaitingLocks ?? false }) else { return }
        let result = reads.end(
            id, hasSucceeded: false, nowNs: context.now.monotonicNs, &context.counters)
        _ = store.releaseSnapshot(result.handle)
        releaseLocks(of: result, &store, &context)
        for lane in queues.waitingLanes(of: result.queue) {
            for entry in queues.commands(in: lane)
            where queues[entry].command.request.claim?.mayWait == false {
                respond(to: dequeue(entry).request.origin, TransactionStep.busy, &context)
            }
            if queues[lane].commands.count == 0 {
                queues.close(lane)
            } else {
                park(lane, in: .retry, &context)
            }
        }
        queues.endState(of: result.queue)
        store.unpin(result.handle)
    }

    // MARK: Without the driver

    /// Has the lock's transaction decided and finished by this node, before the lock goes.
    mutating func recover(_ lock: KeyLocks.Lock, on key: ObjectKey, _ context: inout ShardContext) {
        invariant(lock.isGranted, "only a granted lock needs recovery")
        guard let id = lock.claim?.id, !lock.isRecovering else { return }
        let endNs = context.now.monotonicNs + Self.recoveryNsMax
        keyLocks.update(on: key) {
            if $0.owner == lock.owner { ($0.isRecovering, $0.expiresNs) = (true, endNs) }
        }
        context.counters.recoveries += 1
        if injected(.dropsLocksOfLostDrivers) {
            return keyLocks.update(on: key) { if $0.owner == lock.owner { $0.expiresNs = 0 } }
        }
        context.effects.append(.recoverTransaction(id))
    }

    mutating func noteRecovered(
        _ id: TransactionID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        unlockLogs(of: id, &context)
        for branch in branches.all where branch.id == id {
            endBranch(of: branch.key, mayCommit: true, &store, &context)
        }
        for (key, lock) in keyLocks.all where lock.claim?.id == id && lock.isRecovering {
            unlock(key, of: lock.owner, &store, &context)
        }
    }

    /// A branch that is not prepared can simply go, since its transaction cannot commit without it.
    /// Any other waits for its recovery, or for the end of that.
    mutating func expireBranches(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard !branches.isEmpty else { return }
        let nowNs = context.now.monotonicNs
        for branch in branches.expired(nowNs: nowNs) {
            guard branch.isPrepared, !branch.isRecovering else {
                endBranch(of: branch.key, mayCommit: true, &store, &context)
                continue
            }
            branches.beginRecovery(of: branch.key, untilNs: nowNs + Self.recoveryNsMax)
            context.effects.append(.recoverTransaction(branch.id))
        }
    }

    mutating func dropBranches(
        ofDriver node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        branches.driversLostNs[node] = context.now.monotonicNs
        logs.expireLocks { $0.driver == node }
        for branch in branches.all where branch.id.driver == node && !branch.isPrepared {
            endBranch(of: branch.key, mayCommit: false, &store, &context)
        }
    }

    /// A move waits for the branches of earlier epochs (`oldestEpoch`), so they can continue. After
    /// a flush, or on a replica that turns out to be unverified, what they have read is void.
    mutating func interruptBranches(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard change.isFlush || !change.isMove else { return }
        for branch in branches.all where change.concerns(branch.key.position) {
            // Its transaction may still commit, and must keep its locks until then.
            if change.onlyReorders(branch.key.position) { continue }
            endBranch(of: branch.key, mayCommit: true, &store, &context)
        }
    }

    /// Peers send no steps to a node that is stopping, so their branches would delay the stop and
    /// keep their keys locked for the whole lease.
    mutating func abandonPeersBranches(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        logs.expireLocks { [own = context.routing.node] in $0.driver != own }
        for branch in branches.all where branch.id.driver != context.routing.node {
            if branch.isPrepared {
                branches.shortenLease(of: branch, context.now)
            } else {
                endBranch(of: branch.key, mayCommit: false, &store, &context)
            }
        }
    }

}
