internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// The path of a quorum read: `startRead` asks r − 1 replicas to compare digests, `noteRead` counts
/// their responses, and `finishRead` evaluates the commands that the round serves.
///
/// Slow, failed and differing replicas are handled in `Coordination+ReadRecovery.swift`.
extension Coordination {
    /// Starts a round for the lane's head and every waiting command that can share it. Returns
    /// false if the head has left the lane without one.
    mutating func startRead(
        for lane: LaneID, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (head, queue) = (queues.head(of: lane), queues[lane].queue)
        let (key, nowNs) = (queues[queue].key, context.now.monotonicNs)
        // The round's messages would wait for the key's batch.
        if context.space.holdsBatches, store.batch(of: handle) > context.batches.written,
            queues[head].command.request.canRunElsewhere
        {
            refuse(dequeue(head).request, CoordinationError.diskFull, .diskFull, &context)
            return false
        }
        let logged =
            logs.all.isEmpty || queues[head].command.request.bypassesLog
            ? nil : logs.consistency(ofLogged: queues[head].command.request, &context)
        let consistency = logged ?? queues[head].command.request.consistency
        var (bounded, locks) = (consistency.bounded(by: replicas.primaries), RoundLocks())
        let needsLock = logged == nil && queues[head].command.needsLock(replicas)
        if needsLock {
            guard let planned = planLocks(for: queues[head].command, replicas, &context) else {
                endWithoutMajority(dequeue(head), handle, replicas, &store, &context)
                return false
            }
            var quorum = consistency
            if replicas.isMajority(planned.places) {
                quorum = consistency.withMajorities(of: replicas)
            } else if queues[head].command.request.operation.kind == .blindWrite {
                quorum = consistency.withoutReadQuorum
            }
            (bounded, locks) = (quorum.bounded(by: replicas.primaries), planned)
        }
        let (isUnknown, fingerprint) = store.withObject(handle) { ($0.isUnknown, $0.fingerprint) }
        var (quorum, order) = planRead(for: head, bounded, isUnknown: isUnknown, replicas, &context)
        if locks.isLocking {
            locks.places.each { if $0 < replicas.primaries { _ = quorum.askAlso($0) } }
            quorum.hold()
        }
        var (asked, next) = (PlaceSet(), quorum.advance())
        while case .ask(let place) = next {
            asked.insert(place)
            next = quorum.advance()
        }
        if case .reject = next {
            let reply = Self.unreachable(bounded, order, replicas)
            rejectForQuorum(dequeue(head).request.origin, reply, &context)
            return false
        }
        reads.hedgeBudget.noteRead()
        if case .merge = next {
            // A fallback's hints are all that the command asks for.
            evaluate(dequeue(head), on: handle, replicas, &store, &context)
            return false
        }
        // Its timeout is in the backlog already.
        if queues[head].timerNs == .max, queues[head].command.deadlineNs <= nowNs {
            rejectRead(dequeue(head), nil, replicas, &context)
            return false
        }
        queues.park(lane, .key)
        var deadlineNs =
            logged != nil || queues[head].command.request.kind == .begin
            ? queues.assignRead(onlyTo: head)
            : queues.assignRead(on: queue, consistency, isLocking: locks.isLocking, replicas)
        // It is also the lease of the locks.
        if !locks.places.isEmpty {
            let isGlobal = locks.isOfMajority && context.isGlobal(key)
            if case let command = queues[head].command, command.request.consistency.stallMs > 0 {
                deadlineNs = command.attemptEndNs(context.now)
            }
            deadlineNs = max(
                deadlineNs,
                context.deadlineNs(
                    timeoutMs: isGlobal ? Self.globalRoundMs : context.settings.requestTimeoutMs))
        }
        invariant(queues.isServed(head), "a read does not serve the command that started it")
        let sinceNs = queues[head].command.request.stableSinceNs ?? 0
        let id = reads.rounds.insert(
            ReadRound(
                quorum: quorum, key: key, replicas: replicas, queue: queue, handle: handle,
                consistency: bounded, askedAtStart: asked.union(locks.places), startedNs: nowNs,
                deadlineNs: deadlineNs, fingerprint: fingerprint, sinceNs: sinceNs, locks: locks))
        queues.begin(.reading(id), on: queue)
        if logged != nil { logs.noteLoggedRead(id, of: key, among: reads.rounds, &context) }
        store.pin(handle)
        store.retainSnapshot(handle)
        let timeoutMs = context.remainingMs(until: deadlineNs)
        // It must not overtake the key's last write, or the copies would differ needlessly.
        let hold = context.batches.left(of: Hold(batch: store.batch(of: handle), isDurable: false))
        var hedgeNs = deadlineNs
        for index in 0..<order.count where asked.contains(order[index]) {
            let node = replicas.nodes[order[index]]
            reads.latencies.noteChosen(node, inPass: context.pass, nowNs: nowNs)
            hedgeNs = min(hedgeNs, nowNs + reads.latencies.noteRequest(to: node, nowNs: nowNs))
            let check = PeerMessage.check(
                id: id, key: PeerKey(key), fingerprint: fingerprint, patienceMs: timeoutMs,
                sinceNs: forwarding.clocks.leastNs(node, atNs: sinceNs, nowNs: nowNs))
            context.send(check, to: node, about: replicas, after: hold)
        }
        reads.hedgeTimes.schedule(id, atNs: hedgeNs, nowNs: nowNs)
        if !locks.places.isEmpty {
            beginLocking(id, locks, replicas, &store, &context)
        } else if let place = reads.latencies.placeToProbe(in: order, of: replicas, nowNs: nowNs),
            !asked.contains(place)
        {
            probe(place, of: id, &store, &context)
        }
        return true
    }

    /// Chooses the replicas to ask, fittest and fastest first. Fallbacks may make up for primaries
    /// that are gone: they respond from their hints, and count for r but not for pr.
    @inline(__always)
    private mutating func planRead(
        for id: EntryID, _ bounded: Consistency, isUnknown: Bool, _ replicas: ReplicaSet,
        _ context: inout ShardContext
    ) -> (ReadQuorum, PlaceList) {
        // Neighbouring positions start with different replicas.
        let position = queues[id].command.request.key.position.rawValue
        let start = (replicas.own ?? 0) + 1 + Int(truncatingIfNeeded: position & 1)
        var order = reads.latencies.order(of: replicas, from: start, doesFade: false, &context)
        var (r, pr) = (bounded.r, bounded.pr)
        if !replicas.isHeldHere {
            // A fallback's own copy counts only in place of an unreachable primary. It needs a
            // second copy if it has no hint, and a primary's before a write.
            pr = max(pr, min(r, order.count))
            let mayWrite = queues[id].command.request.operation.kind != .read
            if isUnknown || mayWrite && order.count > 0 { r = max(r, 2) }
        }
        if 1 + order.count < r {
            let key = queues[id].command.request.key
            for place in context.fallbacksToRead(inQuorumOf: bounded.r, key, replicas) {
                order.append(place)
            }
            r = max(bounded.r, min(r, 1 + order.count))
        }
        if injected(.readsBelowQuorum) { (r, pr) = (max(1, r - 1), pr > 1 ? pr - 1 : pr) }
        if injected(.ignoresPr) { pr = 0 }
        let own = replicas.own ?? 0
        return (
            ReadQuorum(own: own, order: order, primaries: replicas.primaries, r: r, pr: pr), order
        )
    }

    private static func unreachable(
        _ bounded: Consistency, _ order: PlaceList, _ replicas: ReplicaSet
    ) -> Reply {
        guard 1 + order.count >= bounded.r else {
            return CoordinationError.unreachable(
                1 + order.count, of: bounded.r, arePrimaries: false)
        }
        let count = order.count(below: replicas.primaries) + (replicas.isHeldHere ? 1 : 0)
        return CoordinationError.unreachable(count, of: bounded.pr, arePrimaries: true)
    }

    /// A replica has responded to a check or a read repair, or has failed.
    mutating func noteRead(
        _ id: UInt64, _ response: ReadRound.Response, from node: NodeNumber,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if case .failed = response {
            let isReachable = context.routing.canReach(node)
            guard !restartLocking(id, failedAt: node, isUnfit: isReachable, &store, &context)
            else { return }

            addFallbacks(to: id, &context)
        }
        // A late response.
        guard let progress = reads.rounds.update(id, { $0.apply(response, from: node) }) ?? nil
        else { return }
        let nowNs = context.now.monotonicNs
        if case .failed = response {
            if progress.wasPending {
                reads.latencies.noteResponse(node, askedNs: nil, nowNs: nowNs)
            }
            if progress.wasRepairing { context.counters.repairsFailed += 1 }
        } else if progress.wasPending {
            reads.latencies.noteResponse(node, askedNs: progress.askedNs, nowNs: nowNs)
            if case .behind(let place) = progress.event { repair(place, of: id, &store, &context) }
        }
        if progress.isOver { return reads.discard(id, nowNs: nowNs) }
        if case .answer = progress.next { return finishRead(id, &store, &context) }
        continueRead(id, with: progress.next, &store, &context)
    }

    /// Evaluates the commands that the round serves, and wakes the rest of the queue.
    ///
    /// - Parameter isReplicated: false if the copies differed and were not repaired. Only writes
    ///   can then go on, which carry the merged object to every replica.
    mutating func finishRead(
        _ id: UInt64, isReplicated: Bool = true, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var result = reads.end(
            id, hasSucceeded: true, nowNs: context.now.monotonicNs, &context.counters)
        invariant(queues[result.queue].state == .reading(id), "the queue awaits another read")
        // Writes that have arrived since the start may not be replicated yet.
        let atStart = store.releaseSnapshot(result.handle)
        result.shown = result.showsCurrent ? nil : result.shown ?? atStart
        let isLogged = !logs.reads.isEmpty && logs.finishLoggedRead(result, &context)
        var isUsable =
            !isLogged && !result.isStale && !store.hasMergedRemoteValue(result.handle)
            && mayUseLocks(of: result)
            && !(context.routing.hasUnreachable && hasLostQuorum(during: result, &context))
            && (lockService.intents.isEmpty
                || !lockService.hasMissedIntent(result, &queues, &store, &context))
        let opening = isUsable && !result.ballot.isZero ? open(result, &store, &context) : .clear
        if opening != .clear { isUsable = false }
        if isUsable, isReplicated, !result.isOfMajority || result.hasMajority {
            forEachServedLane(of: result.queue) { $0.answerReads(in: $1, result, &store, &context) }
        }
        var (hasWritten, lastWrite, isProposed) = (!isReplicated, UInt64(0), false)
        if result.isProposing {
            isProposed =
                opening == .adopted
                || isUsable
                    && runUnderMajority(result, isReplicated: isReplicated, &store, &context)
            unassignLanes(of: result.queue)
        } else {
            forEachServedLane(of: result.queue) { this, lane in
                if isUsable {
                    this.runRest(of: lane, result, &hasWritten, &lastWrite, &store, &context)
                }
                if case .read = this.queues[lane].wait { this.queues.unassignRead(from: lane) }
            }
        }
        if !isProposed { releaseLocks(of: result, &store, &context) }
        wake(result.queue, Turn(handle: result.handle), &store, &context)
        store.unpin(result.handle)
    }

    /// Whether no other write of this node's replica can come between the round and its own.
    @inline(__always)
    private mutating func mayUseLocks(of result: ReadRound.Result) -> Bool {
        guard result.isLocking else { return true }
        let key = queues[result.queue].key
        guard !proposals.table.contains(key) else { return false }
        if injected(.proposesWithoutOwnLock) { return !participant.branches.contains(key) }
        return hasOwnLock(ofRound: result.id, on: key)
    }

    /// Closes the lanes that `body` empties.
    @inline(__always)
    mutating func forEachServedLane(of queue: QueueID, _ body: (inout Coordination, LaneID) -> Void)
    {
        var next = queues[queue].waiting.first
        while let lane = next {
            next = queues.next(after: lane)
            guard case .read = queues[lane].wait else { continue }
            body(&self, lane)
            if queues[lane].commands.count == 0 { queues.close(lane) }
        }
    }

    /// Answers the reads at the front of a lane. They come before all writes of the same round, so
    /// that they can show what r replicas hold.
    private mutating func answerReads(
        in lane: LaneID, _ result: ReadRound.Result, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var next = queues[lane].commands.first
        while let id = next, queues.isServed(id) {
            next = queues.next(after: id)
            let isRead = queues[id].command.request.operation.kind == .read
            if injected(.readsOvertakeWrites), !isRead { continue }
            guard isRead, !postponeIfHeavy(id, result.handle, &store, &context) else { return }
            if let sinceNs = queues[id].command.request.stableSinceNs {
                // The replicas were asked about no time, or a later one: it needs its own round.
                guard result.sinceNs != 0, result.sinceNs <= sinceNs else { return }
                guard result.isUnanimous else {
                    respond(to: dequeue(id).request.origin, TransactionStep.busy, &context)
                    continue
                }
            }
            evaluate(
                dequeue(id), on: result.handle,
                after: Reading(shown: result.shown, hasPrimary: result.hasPrimary),
                result.replicas, &store, &context)
        }
    }

    /// Runs a lane's served writes and what follows them. A reply that would show an unreplicated
    /// write is attached to that write, or else waits for the next round.
    @inline(never)
    private mutating func runRest(
        of lane: LaneID, _ result: ReadRound.Result, _ hasWritten: inout Bool,
        _ lastWrite: inout UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (handle, count) = (result.handle, queues[lane].commands.count)
        while let id = queues.servedHead(of: lane) {
            if postponeIfHeavy(id, handle, &store, &context) { return }
            let command = queues[id].command
            let request = command.request
            // Its write must be a proposal, or wait for one or for a transaction.
            if request.operation.kind != .read,
                locksMajority(request, result.replicas, context) || request.isRecovery
                    || proposals.table.contains(request.key)
                    || !result.isLocking && result.replicas.isHeldHere
                        && lockService.meetsTransaction(command)
                    || context.routing.hasUnreachable
                        && context.routing.isMajorityGone(result.replicas)
                        && request.needsMajority(of: result.replicas, context)
            {
                // The key has become `ordered` since it arrived, and another read would not help.
                if request.kind == .plain, request.operation.kind == .readModifyWrite,
                    request.operation.readsReplicas, context.isOrdered(request.key)
                {
                    queues.update(id) { $0.kind = .stateDependent }
                }
                break
            }
            if request.kind == .begin {
                participant.beginBranch(
                    for: dequeue(id), handle, result, &replies, &store, &context)
                continue
            }
            if request.stableSinceNs != nil { break }
            let needsRead = command.needsRead(result.replicas)
            var scope = EvaluationScope()
            var evaluation = Evaluator.evaluate(
                request, handle: handle, in: scope, &store, &context)
            let error = Self.fallbackError(
                request, evaluation, handle, hasPrimary: result.hasPrimary, &store)
            if let error {
                rejectForQuorum(dequeue(id).request.origin, error, &context)
                continue
            }
            if case .reply = evaluation, needsRead {
                if lastWrite != 0, lastWrite == lastWrites.write(of: handle, &store),
                    attach(command, evaluation, to: lastWrite, &context)
                {
                    _ = dequeue(id)
                    continue
                }
                if hasWritten { break }
                if let shown = result.shown {
                    scope.shown = shown
                    evaluation = Evaluator.evaluate(
                        request, handle: handle, in: scope, &store, &context)
                    guard case .reply = evaluation else { break }
                }
            } else {
                hasWritten = true
            }
            perform(evaluation, for: dequeue(id), handle, result.replicas, &store, &context)
            if hasWritten { lastWrite = lastWrites.write(of: handle, &store) }
        }
        // Lanes that got nothing from this round go first in the next.
        if queues[lane].commands.count < count { queues.park(lane, .key) }
    }

    /// Moves a served command's lane to the next pass if this one has no room for the command.
    @inline(__always)
    mutating func postponeIfHeavy(
        _ id: EntryID, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard isTooHeavyForPass(id, handle, &store, &context) else { return false }
        if injected(.loadsChangeOrder) { queues.swapFirstTwo(in: queues[id].lane) }
        park(queues[id].lane, in: .nextPass, &context)
        return true
    }

    @inline(__always)
    func isTooHeavyForPass(
        _ id: EntryID, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard context.work.isSpent else { return false }
        let size = store.size(of: handle, isPassSpent: true)
        let work = queues[id].command.request.operation.workload(onValueOf: size)
        return work >= context.work.bounds.workMin
    }
}
