internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Quorum reads whose replicas are slow, fail or differ: hedging, read repair and timeouts.
extension Coordination {
    /// Does what the round's quorum asks for, until it waits or ends.
    mutating func continueRead(
        _ id: UInt64, with first: ReadQuorum.Effect?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        var next = first
        while case .ask(let place) = next {
            let isAsked = ask(place, of: id, &store, &context)
            if !isAsked { addFallbacks(to: id, &context) }
            next = reads.rounds.update(id) {
                isAsked ? $0.quorum.advance() : $0.quorum.apply(.failed(place))
            }
        }
        switch next ?? .none {
        case .none, .ask: break
        case .merge: repairCopies(of: id, &store, &context)
        case .answer: finishRead(id, &store, &context)
        case .reject(let shortfall): failRead(id, shortfall, &store, &context)
        }
    }

    private mutating func readRound(_ id: UInt64) -> ReadRound {
        guard let round = reads.rounds[id] else { fatalError("the read has ended") }
        return round
    }

    /// Asks one more replica; false if it is unreachable.
    @discardableResult
    private mutating func ask(
        _ place: Int, of id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let round = readRound(id)
        let (node, nowNs) = (round.replicas.nodes[place], context.now.monotonicNs)
        guard node != context.routing.node, context.routing.canReach(node) else { return false }
        _ = reads.rounds.update(id) { round in
            round.lastAsked = (place, nowNs)
            if round.merged != nil { round.askedWithMerged.insert(place) }
        }
        let check = PeerMessage.check(
            id: id, key: PeerKey(round.key),
            fingerprint: round.merged?.fingerprint ?? round.fingerprint,
            patienceMs: context.remainingMs(until: round.deadlineNs),
            sinceNs: forwarding.clocks.leastNs(node, atNs: round.sinceNs, nowNs: nowNs))
        let hold = Hold(batch: store.batch(of: round.handle), isDurable: false)
        context.send(check, to: node, about: round.replicas, after: context.batches.left(of: hold))
        let slowNs = reads.latencies.noteRequest(to: node, nowNs: nowNs)
        reads.hedgeTimes.schedule(id, atNs: nowNs + slowNs, nowNs: nowNs)
        return true
    }

    /// Also asks a replica that reads have been avoiding, to notice when it has recovered.
    mutating func probe(
        _ place: Int, of id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard reads.hedgeBudget.spend() else { return }
        context.counters.probes += 1
        let next = reads.rounds.update(id) { round in
            round.probe = place
            return round.quorum.askAlso(place)
        }
        if case .ask = next { ask(place, of: id, &store, &context) }
    }

    /// Lets a round ask the fallbacks that may count, once no primary is left to ask.
    mutating func addFallbacks(to id: UInt64, _ context: inout ShardContext) {
        _ = reads.rounds.update(id) { round in
            guard !round.isDetached, !round.hasFallbacks, !round.quorum.canAskMore else { return }
            guard round.sinceNs == 0 || context.atomicity(of: round.key) == .available else {
                return
            }
            let places = context.fallbacksToRead(
                inQuorumOf: round.consistency.r, round.key, round.replicas)
            round.hasFallbacks = !places.isEmpty
            for place in places { round.quorum.append(place) }
        }
    }

    // MARK: Read repair

    /// Merges the object of a replica whose digest differed. Only then does its response count.
    ///
    /// - Parameter fetches: how often the response has waited for missing cells.
    mutating func mergeCopy(
        _ record: [UInt8], of id: UInt64, from node: NodeNumber, fetches: UInt8,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // A late response.
        guard let round = reads.rounds[id] else { return }
        guard !round.isDetached else { return noteRead(id, .same, from: node, &store, &context) }
        if fetches == 0 { context.counters.mismatches += 1 }
        var response = ReadRound.Response.failed
        switch record.isEmpty ? nil : store.receive(record, from: node, for: round.handle) {
        case nil: response = .differs(Object().fingerprint)
        case .corrupt: context.counters.corruptRecords += 1
        case .incomplete:
            let work = StoreWaiters.Work.copy(
                read: id, from: node, record: record, fetches: fetches + 1)
            if fetches < ReplicaStore.fetchesMax,
                storeWaiters.awaitCells(
                    for: work, of: round.handle, from: node, &store, &context)
            {
                return
            }
            if round.replicas.isHeldHere, !store.isCorrupt(round.handle) {
                store.noteLag(behind: CellSource(key: round.key, node: node), context)
            }
            guard !abandonIfCatchingUp(id, &store, &context) else { return }
        case .delta(var delta):
            let fingerprint = delta.fingerprint
            // The hints of a fallback with a restored directory may hold purged values.
            if round.replicas.isHeldHere, round.replicas.primaryPlace(of: node) == nil {
                store.dropPurged(of: &delta, handle: round.handle, context)
            }
            if store.merge(delta, into: round.handle, .fetched, &context) == nil {
                response = .differs(fingerprint)
            }
        }
        noteRead(id, response, from: node, &store, &context)
        noteLockResponse(id, from: node, &store, &context)
    }

    /// Enough replicas have responded, and some differed. With r > n/2 the reply waits until r
    /// replicas hold the merged object; otherwise the repair follows it.
    private mutating func repairCopies(
        of id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (round, nowNs) = (readRound(id), context.now.monotonicNs)
        let served = queues.waitingLanes(of: round.queue).compactMap { queues.servedHead(of: $0) }
        // Its commands have timed out.
        guard let first = served.first else { return finishRead(id, &store, &context) }
        store.discardSnapshot(round.handle)
        // Other replicas may have dropped an expired payload already. This must follow the merges,
        // since a sibling that lives longer keeps the others.
        store.expire(handle: round.handle, &context)
        let merged = ObjectSnapshot(store.copy(of: round.handle))
        let behind = round.places(behind: merged)
        if injected(.skipsReadRepair) { return finishRead(id, &store, &context) }
        guard !behind.isEmpty else { return finishRead(id, &store, &context) }
        let request = queues[first].command.request
        if round.locks.isOfMajority, avoidFarBehind(behind, of: id, for: first, &store, &context) {
            return
        }
        // This trial can spend the pass. The write is then postponed and repairs nothing, so
        // without a repair every later round would end the same way.
        if case .write = Evaluator.evaluate(request, handle: round.handle, &store, &context),
            !isTooHeavyForPass(first, round.handle, &store, &context),
            canReplicate(request, in: round, behind: behind, &store, &context)
        {
            return finishRead(id, isReplicated: false, &store, &context)
        }
        var repairsFirst = 2 * round.consistency.r > round.replicas.primaries
        if injected(.repairsAfterAnswer) { repairsFirst = false }
        guard repairsFirst else {
            if reads.beginBackgroundRepair(of: round.key, by: id) {
                _ = reads.rounds.update(id) { $0.quorum.end(behind: behind) }
                send(merged, to: behind, of: id, &store, &context)
                context.counters.backgroundRepairs += UInt64(behind.count)
            }
            return finishRead(id, &store, &context)
        }
        reads.endBackgroundRepair(of: round.key, nowNs: nowNs)
        let next = reads.rounds.update(id) { round in
            (round.merged, round.repairStartedNs) = (merged, nowNs)
            return round.quorum.settle(behind: behind)
        }
        send(merged, to: behind, of: id, &store, &context)
        context.counters.repairs += UInt64(behind.count)
        reads.hedgeTimes.schedule(id, atNs: nowNs + ReadRound.slowRepairNs, nowNs: nowNs)
        continueRead(id, with: next, &store, &context)
    }

    /// Whether the request's write can reach its quorum without a repair. The write of a large
    /// collection is a patch, which a replica that is far behind cannot store. A pop would then
    /// fail after it has taken its element.
    private mutating func canReplicate(
        _ request: Request, in round: ReadRound, behind: PlaceSet, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        if injected(.writesBesideLaggingReplica) { return true }
        let replicas = round.replicas
        var (ready, isAnyFar) = (0, false)
        for place in 0..<replicas.primaries where round.quorum.isCounted(place) {
            if behind.contains(place),
                store.isFarBehind(round.fingerprint(at: place), round.handle, context)
            {
                isAnyFar = true
            } else if context.routing.fitness(of: replicas.nodes[place]) != .unreachable {
                ready += 1
            }
        }
        let consistency =
            round.locks.isOfMajority
            ? request.consistency.withMajorities(of: replicas) : request.consistency
        return !isAnyFar || ready >= consistency.bounded(by: replicas.primaries).w
    }

    /// Repairs a replica that has responded after the merge.
    mutating func repair(
        _ place: Int, of id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let merged = readRound(id).merged else { fatalError("nothing has been merged") }
        var behind = PlaceSet()
        behind.insert(place)
        send(merged, to: behind, of: id, &store, &context)
        context.counters.repairs += 1
    }

    /// Only primaries are repaired: a fallback holds the key for another node.
    private mutating func send(
        _ merged: ObjectSnapshot, to behind: PlaceSet, of id: UInt64, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let round = readRound(id)
        let hold = Hold(batch: store.batch(of: round.handle), isDurable: false)
        // The key would otherwise stay unreadable until space returns.
        let usesReserve =
            !context.fullPeers.isEmpty
            && 1 + context.countPeersWithSpace(in: round.replicas)
                < max(round.consistency.r, round.consistency.pr)
        for place in 0..<round.replicas.primaries where behind.contains(place) {
            let theirs = round.fingerprint(at: place)
            let message = PeerMessage.write(
                id: id, key: PeerKey(round.key), wantsDurability: false,
                record: store.record(of: merged.object, in: round.handle, for: theirs, context),
                usesReserve: usesReserve)
            context.send(
                message, to: round.replicas.nodes[place], about: round.replicas, after: hold)
        }
    }

    // MARK: Timeouts and failure

    /// Times a round out, or hedges it if its replicas are slow.
    mutating func wakeRead(
        _ id: UInt64, isSlow: Bool, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (round, nowNs) = (readRound(id), context.now.monotonicNs)
        guard nowNs < round.deadlineNs else {
            // The commands that have time left try again.
            if round.isAwaitingLocks { return failRead(id, nil, &store, &context) }
            for node in round.awaitedNodes { context.noteTimeout(of: node) }
            let repairs = (0..<round.replicas.primaries).count(where: round.quorum.isRepairing)
            context.counters.repairsFailed += UInt64(repairs)
            if round.isDetached { return reads.discard(id, nowNs: nowNs) }
            return failRead(id, round.quorum.shortfall, &store, &context)
        }

        if !isSlow || !round.isDeadlineScheduled {
            _ = reads.rounds.update(id) { $0.isDeadlineScheduled = true }
            reads.deadlines.schedule(id, atNs: round.deadlineNs, nowNs: nowNs)
        }
        guard isSlow, !round.isDetached, round.quorum.canAskMore else { return }
        let dueNs = round.hedgeNs(reads.latencies)
        if nowNs < dueNs { return reads.hedgeTimes.schedule(id, atNs: dueNs, nowNs: nowNs) }
        if injected(.answersLateReads) { return finishRead(id, &store, &context) }
        guard reads.hedgeBudget.spend() else {
            context.counters.hedgesDenied += 1
            let retryNs = nowNs + PeerLatencies.hedgeRetryNs
            return reads.hedgeTimes.schedule(id, atNs: retryNs, nowNs: nowNs)
        }
        context.counters.hedges += 1
        let next = reads.rounds.update(id) { round in
            let next = round.quorum.apply(.slow)
            if case .ask(let place) = next { round.hedge = place }
            return next
        }
        continueRead(id, with: next, &store, &context)
    }

    /// The node may have restarted, and forgotten that it must refuse rounds from before it has
    /// dropped an intent.
    mutating func restartRounds(
        including node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for id in reads.rounds.ids {
            guard let round = reads.rounds[id], !round.isDetached, logs.reads[id] == nil,
                round.replicas.holderPlace(of: node) != nil
            else { continue }
            failRead(id, nil, &store, &context)
        }
    }
    /// Rejects the served commands that need the read, unless they outlast the stall that has ended
    /// it. The others go on without it.
    ///
    /// - Parameter shortfall: nil to reject none: all are attempted again.
    mutating func failRead(
        _ id: UInt64, _ shortfall: ReadQuorum.Shortfall?, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let isStall = reads.rounds.look(id) { [nowNs = context.now.monotonicNs] in
            $0.map { $0.hasLostReplica || nowNs >= $0.deadlineNs } ?? false
        }
        let result = reads.end(
            id, hasSucceeded: false, nowNs: context.now.monotonicNs, &context.counters)
        _ = store.releaseSnapshot(result.handle)
        let isLogged = logs.reads.removeValue(forKey: id) != nil
        forEachServedLane(of: result.queue) { this, lane in
            var next = this.queues[lane].commands.first
            while let shortfall, let id = next, this.queues.isServed(id) {
                next = this.queues.next(after: id)
                guard this.queues[id].command.needsRead(result.replicas),
                    !isStall || !this.queues[id].command.outlastsStall(context.now)
                else { continue }
                this.rejectRead(this.dequeue(id), shortfall, result.replicas, &context)
            }
            this.queues.unassignRead(from: lane)
            // On a linearizable key every command needs the read, and would repeat it at once.
            if isLogged, this.queues[lane].commands.count > 0 {
                this.queues.park(lane, .line(.retry))
            }
        }
        releaseLocks(of: result, &store, &context)
        wake(result.queue, Turn(handle: result.handle), &store, &context)
        store.unpin(result.handle)
    }

    /// - Parameter shortfall: nil if no round has served the command.
    mutating func rejectRead(
        _ command: PendingCommand, _ shortfall: ReadQuorum.Shortfall?, _ replicas: ReplicaSet,
        _ context: inout ShardContext
    ) {
        var consistency = command.request.consistency
        if command.needsLock(replicas), locksMajority(command.request, replicas, context) {
            consistency = consistency.withMajorities(of: replicas)
        }
        let bounded = consistency.bounded(by: replicas.primaries)
        let shortfall =
            shortfall
            ?? ReadQuorum.Shortfall(
                unaskedOf: bounded.r, pr: bounded.pr, isPrimary: replicas.isHeldHere)
        let arePrimaries = shortfall.kind == .primaries
        // The round may have been for another command, which needs more replicas.
        let required = min(shortfall.required, arePrimaries ? bounded.pr : bounded.r)
        // With enough responses, a primary has waited for a lock, and a fallback for a response
        // that knows the key.
        let reply =
            shortfall.answered >= required
            ? replicas.isHeldHere ? CoordinationError.lockTimeout : CoordinationError.unknownKey
            : CoordinationError.noQuorum(
                shortfall.answered, of: required, arePrimaries: arePrimaries,
                ns: context.now.monotonicNs - command.arrivedNs,
                mayHaveRun: command.request.operation.kind != .read
                    && !context.usesMajorities(replicas))
        rejectForQuorum(command.request.origin, reply, &context)
    }

    /// Cancels the rounds that a topology change concerns.
    mutating func interruptReads(
        where isConcerned: (ReadRound) -> Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        for id in reads.rounds.ids where isConcerned(readRound(id)) {
            if readRound(id).isDetached {
                reads.discard(id, nowNs: nowNs)
                continue
            }
            let result = reads.end(id, hasSucceeded: false, nowNs: nowNs, &context.counters)
            _ = store.releaseSnapshot(result.handle)
            store.unpin(result.handle)
            releaseLocks(of: result, &store, &context)
            interruptLanes(of: result.queue, &context)
        }
    }
}
