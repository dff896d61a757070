internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletReplication

/// Starting the read or locking round that a lane's head needs.
extension Coordination {
    /// Starts a round for the lane's head and every waiting command that can share it. Returns
    /// false if the head has left the lane without one.
    mutating func startRead(
        for lane: LaneID, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (head, queue) = (queues.head(of: lane), queues[lane].queue)
        // The round's messages would wait for the key's batch.
        if context.space.holdsBatches, store.batch(of: handle) > context.batches.written,
            queues[head].command.request.canRunElsewhere
        {
            replies.refuse(dequeue(head).request, CoordinationError.diskFull, .diskFull, &context)
            return false
        }
        let logged =
            logs.all.isEmpty || queues[head].command.request.bypassesLog
            ? nil : logs.consistency(ofLogged: queues[head].command.request, &context)
        let consistency = logged ?? queues[head].command.request.consistency
        var round = KeyRound(readingAmong: replicas)
        if logged == nil, queues[head].command.needsLock(replicas) {
            guard let plan = planLocks(for: head, replicas, &context) else {
                endWithoutMajority(dequeue(head), handle, replicas, &store, &context)
                return false
            }
            round = KeyRound(locking: plan, among: replicas)
        }
        let plan = reads.plan(
            round, consistency, for: queues[head].command.request, handle, &store, &context)
        if case .reject = plan.effect {
            replies.rejectForQuorum(dequeue(head).request.origin, plan.rejection, &context)
        } else if case .merge = plan.effect {
            // A fallback's hints are all that the command asks for.
            runAlone(dequeue(head), on: handle, replicas, &store, &context)
        } else if queues[head].timerNs == .max,
            queues[head].command.deadlineNs <= context.now.monotonicNs
        {
            // Its timeout is in the backlog already.
            replies.rejectRead(dequeue(head), nil, replicas, &context)
        } else {
            queues.park(lane, .key)
            var deadlineNs =
                logged != nil || queues[head].command.request.opensBranch
                ? queues.assignRead(onlyTo: head)
                : queues.assignRead(
                    on: queue, consistency, isLocking: plan.round.hasLocks, replicas)
            invariant(queues.isServed(head), "a read does not serve the command that started it")
            if plan.round.hasLocks {
                deadlineNs = queues[head].command.leaseEndNs(
                    of: plan.round, atLeastNs: deadlineNs, context)
            }
            let (asked, order) = (plan.asked, plan.order)
            var read = ReadRound(
                plan, for: queues[head].command, in: queue, handle, untilNs: deadlineNs, context.now
            )
            if logged != nil { read.logSerial = logs.serial(of: read.key, &context) }
            queues.begin(
                .reading(reads.start(read, asking: asked, in: order, &locks, &store, &context)),
                on: queue)
            return true
        }
        return false
    }

    mutating func planLocks(for id: EntryID, _ replicas: ReplicaSet, _ context: inout ShardContext)
        -> LockPlan?
    {
        let isContended = proposer.collisions.contended.contains(
            queues[id].command.request.key, context.now)
        return LockPlan(for: queues[id].command, replicas, isContended: isContended, &context)
    }

    /// Ends a command for which no majority is left to lock.
    ///
    /// A replica that has lost its copy may never accept a proposal again while another is gone. If
    /// such replicas are all that is in the way, a blind write is stored as if they were gone too.
    @inline(never)
    private mutating func endWithoutMajority(
        _ command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var (command, intact) = (command, PlaceSet())
        for place in 0..<replicas.holders
        where !command.lock.lostCopies.contains(place)
            && !context.routing.isGone(replicas.nodes[place])
        {
            intact.insert(place)
        }
        guard command.request.isBlindWrite, !replicas.isMajority(intact),
            !locks.meetsTransaction(command)
        else {
            return replies.rejectUnlocked(command, replicas, &context)
        }
        command.lock.need = .waived
        runAlone(command, on: handle, replicas, &store, &context)
    }
}
