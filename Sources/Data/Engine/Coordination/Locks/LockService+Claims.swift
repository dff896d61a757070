internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// What a transaction's locks do to other commands.
///
/// A transaction locks every reachable replica of a key, so each coordinator knows of it. Every
/// command that finds such a lock takes a lock itself, which puts it in the arbiter's queue.
extension Coordination {
    /// How often a round that waits for a transaction checks whether that is still so.
    static let claimCheckNs: UInt64 = 100_000_000
    /// The longest wait for transactions.
    private static let waitMsMax: UInt32 = 60_000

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
            $0.consistency.timeoutMs = min($0.consistency.timeoutMs + extraMs, Self.waitMsMax)
        }
    }

    private func waitForClaimsMs(_ request: Request, _ now: Now) -> UInt32 {
        guard case .client = request.origin,
            let endNs = keyLocks.claimsEndNs(on: request.key, except: request.claim?.id)
        else { return 0 }
        return UInt32(
            min((endNs - min(endNs, now.monotonicNs)) / 1_000_000, UInt64(Self.waitMsMax)))
    }

    /// Nil unless the command has to wait for the decision of a transaction in doubt.
    @inline(never)
    mutating func awaitDecision(_ request: Request, _ context: inout ShardContext) -> Step? {
        guard request.locking != .exempt, intents.blocks(request.key, isOrdered: true, &context)
        else { return nil }
        guard request.claim?.mayWait == false else { return .wait(.retry) }
        respond(to: request.origin, TransactionStep.busy, &context)
        return .done
    }

    /// Whether a round's result may lack a committed write of which this replica has the intent.
    @inline(never)
    mutating func hasMissedIntent(
        _ result: ReadRound.Result, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let key = queues[result.queue].key
        guard intents.contains(key) else { return false }
        return intents.blocks(key, isOrdered: true, &context)
            || !result.lockedPlaces.isEmpty
                && intents.isPrepared(key, beyond: store.copy(of: result.handle))
    }

    /// A command's timer has run out. Returns whether it waits for a transaction, and gets more
    /// time. Forwarded commands are refused instead, so that their sender grants that and sends
    /// them again.
    mutating func outwaitTransaction(
        _ id: EntryID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (command, lane) = (queues[id].command, queues[id].lane)
        let (key, queue) = (command.request.key, queues[lane].queue)
        guard context.routing.featureLevel >= .intents, command.request.locking != .exempt else {
            return false
        }
        let isHeld =
            intents.isWorthWaiting(for: key) || logs.isLockedByRunningTransaction(key)
            || isPrecomputing(key)
        guard case .peer = command.request.origin else {
            guard isHeld, command.request.consistency.timeoutMs < Self.waitMsMax else {
                return false
            }
            extendTimeouts(in: lane, by: max(context.settings.requestTimeoutMs, 100), context.now)
            queues.setTimer(of: id, atNs: queues[id].command.deadlineNs)
            return true
        }
        guard isHeld || keyLocks.claimsEndNs(on: key, except: command.request.claim?.id) != nil
        else { return false }
        for entry in queues.commands(in: lane) {
            refuse(dequeue(entry).request, CoordinationError.lockTimeout, .locked, &context)
        }
        queues.close(lane)
        if queues.queue(of: key) != nil { endWaitIfUnneeded(queue, &store) }
        return true
    }

    /// Leaves each of the lane's commands at least this long from now.
    mutating func extendTimeouts(in lane: LaneID, by ms: UInt32, _ now: Now) {
        for id in queues.commands(in: lane) {
            let waitedMs = (now.monotonicNs - queues[id].command.arrivedNs) / 1_000_000
            let timeoutMs = min(UInt32(clamping: waitedMs + UInt64(ms)), Self.waitMsMax)
            queues.update(id) {
                $0.consistency.timeoutMs = max($0.consistency.timeoutMs, timeoutMs)
            }
        }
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

    /// A transaction's lock has gone. The waits and leases of the key's other locks start now.
    mutating func noteClaimReleased(
        on key: ObjectKey, _ context: inout ShardContext
    ) {
        keyLocks.renew(on: key, context.now)
        guard let queue = queues.queue(of: key), case .reading(let id) = queues[queue].state else {
            return
        }
        let nowNs = context.now.monotonicNs
        _ = reads.rounds.update(id) { round in
            let waitNs = context.lockWaitNs(timeoutMs: round.consistency.timeoutMs)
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
        let waitNs = context.lockWaitNs(timeoutMs: round.consistency.timeoutMs)
        if context.routing.canReach(node), nowNs >= (arrivals.min() ?? nowNs) + waitNs {
            stalledPeers.add(node, owing: id, nowNs: nowNs)
        }
        return true
    }

    /// A replica has refused the round for a lock or an intent that this node may not know of. The
    /// round gives up its other locks, so that nobody waits for it, and its commands try again
    /// after a tick.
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
            where queues[entry].command.request.claim?.mayWait == false {
                respond(to: dequeue(entry).request.origin, TransactionStep.busy, &context)
            }
            if queues[lane].commands.count == 0 {
                queues.close(lane)
            } else {
                queues.update(queues.head(of: lane)) { $0.wasRefused = true }
                park(lane, in: .retry, &context)
            }
        }
        queues.endState(of: result.queue)
        store.unpin(result.handle)
    }

}
