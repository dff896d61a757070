internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Timeouts of queued commands. Each ends by its own, whatever its lane waits for.
extension Coordination {
    /// A command's timer has run out.
    mutating func expire(_ id: EntryID, _ store: inout ReplicaStore, _ context: inout ShardContext)
    {
        let (lane, deadlineNs) = (queues[id].lane, queues[id].command.deadlineNs)
        let (wait, queue) = (queues[lane].wait, queues[lane].queue)
        if forwarding.isInFlight(queues[id].forward) {
            if deadlineNs <= context.now.monotonicNs,
                forwarding.laneOfTicketed(queues[id].forward, at: nil, &queues) != nil
            {
                return doubtBatch(of: lane, &store, &context)
            }
            guard let lane = forwarding.expireForward(id, &queues, &replies, &context) else {
                return
            }
            return advance(lane, Turn(), &store, &context)
        }
        if outwaitTransaction(id, &store, &context) { return }
        guard deadlineNs <= context.now.monotonicNs, !outlivesTimeout(id, &store) else {
            queues.setTimer(of: id, atNs: deadlineNs)
            // The timer was set for the limit of held writes.
            if wait == .line(.heldWrites) { advance(lane, Turn(), &store, &context) }
            return
        }
        let wasHead = queues.head(of: lane) == id
        rejectAsLate(id, &context)
        if queues[lane].commands.count == 0 {
            queues.close(lane)
        } else if wasHead, mayRunAfterTimeout(lane) {
            let handle = reads.round(of: queues[queue].state)?.handle
            advance(lane, Turn(handle: handle), &store, &context)
        }
        endWaitIfUnneeded(queue, &store)
    }

    /// The repair of a record answers the commands that wait for it. And a command that needs no
    /// read does not fail for the read ahead of it: it runs when that has ended.
    private mutating func outlivesTimeout(_ id: EntryID, _ store: inout ReplicaStore) -> Bool {
        let lane = queues[id].lane
        guard queues[lane].wait.isForKey else { return false }
        let state = queues[queues[lane].queue].state
        if case .loading(let token) = state { return !storeWaiters.isLoading(token, &store) }
        guard let round = reads.round(of: state), queues.head(of: lane) != id else { return false }
        return !queues[id].command.needsRead(round.replicas)
    }

    /// Whether the lane's new head may not need what the old one waited for.
    private mutating func mayRunAfterTimeout(_ lane: LaneID) -> Bool {
        guard queues[lane].wait.isForKey else {
            return queues[lane].wait == .line(.disk) || queues[lane].wait == .line(.heldWrites)
        }
        guard let round = reads.round(of: queues[queues[lane].queue].state) else { return false }
        return queues.servedHead(of: lane)
            .map { !queues[$0].command.needsRead(round.replicas) } ?? true
    }

    /// Rejects the commands at the front of a lane whose deadline has passed since the last tick.
    mutating func rejectLateHeads(of lane: LaneID, _ context: inout ShardContext) {
        while let head = queues[lane].commands.first,
            queues[head].command.deadlineNs <= context.now.monotonicNs
        {
            rejectAsLate(head, &context)
        }
    }

    /// Answers a command with an error that names what its lane has waited for.
    private mutating func rejectAsLate(_ id: EntryID, _ context: inout ShardContext) {
        let (lane, isServed) = (queues[queues[id].lane], queues.isServed(id))
        let command = dequeue(id)
        let request = command.request
        switch lane.wait {
        case .nothing, .line(.restart): fatalError("a running lane has timed out")
        case .key, .read:
            let state = queues[lane.queue].state
            if case .loading = state {
                context.counters.lateDrops += 1
                let ns = context.now.monotonicNs - command.arrivedNs
                replies.refuse(request, CoordinationError.diskTimeout(ns: ns), .late, &context)
            } else if let round = reads.round(of: state), command.needsRead(round.replicas) {
                if isServed { for node in round.awaitedNodes { context.noteTimeout(of: node) } }
                let shortfall = isServed ? round.quorum.shortfall : nil
                replies.rejectRead(command, shortfall, round.replicas, &context)
            } else if proposer.contains(request.key) || context.routing.usesBallots {
                replies.rejectForQuorum(request.origin, CoordinationError.stillFailing, &context)
            } else {
                replies.rejectUnasked(command, mayHaveRun: true, &context)
            }

        case .forwardedBatch, .line(.ownWrite), .line(.quorum):
            replies.rejectUnasked(command, mayHaveRun: false, &context)
        case .line(.doubt):
            replies.rejectForQuorum(request.origin, CoordinationError.stillFailing, &context)
        case .line(.retry) where replies.failedWrites.awaitsProbe(request, &context):
            replies.rejectForQuorum(request.origin, CoordinationError.stillFailing, &context)
        case .line(.retry)
        where locks.intents.contains(request.key) || command.lock.busyUntilNs > 0:
            replies.rejectForQuorum(
                request.origin,
                .error("NOQUORUM", .notDone, "the key is locked by an unfinished transaction"),
                &context)
        case .line(.retry)
        where command.awaitsStalledReplica(of: context.routing.replicas(of: request.key), context):
            replies.rejectRead(command, nil, context.routing.replicas(of: request.key), &context)
        case .line(.retry) where command.lock.wasOutvoted || command.lock.wasRefused:
            replies.rejectForQuorum(request.origin, CoordinationError.lockTimeout, &context)
        case .line(.log), .line(.retry):
            replies.rejectForQuorum(request.origin, CoordinationError.logBusy, &context)
        case .line(.heldWrites):
            replies.respond(to: request.origin, CoordinationError.writesHeld, &context)
        case .line(.epochGate):
            context.counters.quorumFailures += 1
            replies.refuse(request, CoordinationError.epochUnconfirmed, .late, &context)
        case .line(.nextPass), .line(.disk):
            if case .peer = request.origin { return replies.dropLate(request.origin, &context) }
            context.counters.overloads += 1
            replies.respond(to: request.origin, CoordinationError.noTurn, &context)
        }
    }

    /// A command's timer has run out. Returns whether it waits for a transaction, and gets more
    /// time. Forwarded commands are refused instead, so that their sender grants that and sends
    /// them again.
    private mutating func outwaitTransaction(
        _ id: EntryID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (command, lane) = (queues[id].command, queues[id].lane)
        let (key, queue) = (command.request.key, queues[lane].queue)
        guard !command.request.continuesBranch else { return false }
        let isHeld =
            locks.intents.isWorthWaiting(for: key) || logs.isLockedByRunningTransaction(key)
            || precomputations.isPrecomputing(key) || isInLine(command, &context)
        guard case .peer = command.request.origin else {
            guard isHeld, command.request.consistency.waitMs < KeyQueues.waitMsMax else {
                return false
            }
            queues.extendTimeouts(in: lane, by: context.settings.extensionMs, context.now)
            queues.setTimerToOutwait(id, context)
            return true
        }
        guard
            isHeld
                || locks.keyLocks.claimsEndNs(on: key, except: command.request.claim?.id)
                    != nil
        else { return false }
        for entry in queues.commands(in: lane) {
            replies.refuse(dequeue(entry).request, CoordinationError.lockTimeout, .locked, &context)
        }
        queues.close(lane)
        if queues.queue(of: key) != nil { endWaitIfUnneeded(queue, &store) }
        return true
    }

    /// Whether the command waits for its turn among coordinators that are making progress.
    private mutating func isInLine(_ command: PendingCommand, _ context: inout ShardContext) -> Bool
    {
        if context.now.monotonicNs < command.lock.busyUntilNs { return true }
        let key = command.request.key
        guard context.isGlobal(key),
            command.request.consistency.timeoutMs >= context.settings.requestTimeoutMs / 2,
            let queue = queues.queue(of: key),
            proposer.contains(key)
                || reads.round(of: queues[queue].state)?.round.plan.isOfMajority == true
        else { return false }
        let replicas = context.routing.replicas(of: key)
        return replicas.isMajority(
            context.routing.peers(in: replicas, asFitAs: .noSpace).union(replicas.ownPlace))
    }

    // MARK: Heavy work

    /// Gives deferred steps and postponed lanes their turns, as far as the pass has room.
    mutating func resumeHeavyWork(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard heavyWork.wakeNs <= context.now.monotonicNs else { return }
        if !heavyWork.areStepsFirst { resumeLanes(&store, &context) }
        while !context.work.isSpent, let key = nextDeferredKey {
            resumeSteps(of: key, &store, &context)
        }
        if heavyWork.areStepsFirst { resumeLanes(&store, &context) }
        heavyWork.endTurn(
            nowNs: context.now.monotonicNs,
            awaitsPass: queues.first(in: .nextPass) != nil || nextDeferredKey != nil,
            awaitsDisk: queues.first(in: .disk) != nil)
    }

    private var nextDeferredKey: ObjectKey? {
        deferredSteps.firstKey { !precomputations.isPrecomputing($0) }
    }

    private mutating func resumeLanes(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        let (nowNs, bounds) = (context.now.monotonicNs, context.work.bounds)
        // A command that starts with a load or a read spends nothing until that has ended.
        var planned = context.work.spent
        while max(planned, context.work.spent) < bounds.passMax {
            let stalled = queues.first(in: .disk).flatMap {
                let isReady = workload(ofHeadOf: $0, &store, context).bytes < context.work.writeMax
                return isReady ? $0 : nil
            }
            guard let lane = stalled ?? queues.first(in: .nextPass) else { break }
            rejectLateHeads(of: lane, &context)
            if let head = queues[lane].commands.first {
                let work = workload(ofHeadOf: lane, &store, context)
                planned += max(work.bytes, work.isCached ? bounds.leastOfOne : bounds.workMin)
                // The node that forwarded a command keeps counting from its arrival.
                switch queues[lane].source {
                case .client, .shard: queues.restartTimeout(of: head, nowNs: nowNs)
                case .peer: break
                }
            }
            locks.recheckBusySteps(in: lane, leaving: .nextPass, &logs, &queues, &context)
            advance(lane, Turn(isGranted: true), &store, &context)
        }
    }

    private mutating func workload(
        ofHeadOf lane: LaneID, _ store: inout ReplicaStore, _ context: borrowing ShardContext
    ) -> (
        bytes: Int, isCached: Bool
    ) {
        let request = queues[queues.head(of: lane)].command.request
        let handle = store.peek(request.key)
        let size = handle.map { store.size(of: $0, isPassSpent: false) } ?? 0
        return (HeavyWork.workload(of: request.operation, size: size, context), handle != nil)
    }
}
