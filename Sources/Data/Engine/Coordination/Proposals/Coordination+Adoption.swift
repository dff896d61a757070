internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// What a round does about the promises and intents of its replicas.
extension Coordination {
    /// What follows once a round has the locks that it has asked for.
    enum Opening {
        /// No intent is open, and its commands may be evaluated.
        case clear
        /// It has proposed an open intent again, and that proposal has its locks.
        case adopted
        case restart
    }

    /// A replica has raised the round's ballot, or has an intent whose notice is overdue.
    @inline(never)
    mutating func noteShown(
        _ shown: ShownCopy, of id: UInt64, by node: NodeNumber, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        store.acceptor.promises.observe(max(shown.raised, shown.intent?.ballot ?? .zero), &context)
        if let round = reads.rounds[id], !round.isDetached,
            let place = round.replicas.holderPlace(of: node)
        {
            if round.locks.needsBallot {
                let isCurrent = reads.rounds.update(id) { round in
                    if shown.intent?.ballot ?? .zero > round.locks.intent?.ballot ?? .zero {
                        round.locks.intent = shown.intent
                    }
                    return round.locks.raise(
                        to: shown.raised, at: place, own: round.replicas.ownPlace)
                }
                guard isCurrent == true else {
                    store.acceptor.promises.overtake(shown.raised, &context)
                    return failRead(id, nil, &store, &context)
                }
            } else if shown.intent != nil,
                context.hasMajority(round.replicas)
                    && 2 * round.consistency.r > round.replicas.primaries
                    || 2 * round.consistency.pr > round.replicas.primaries
            {
                // Its commands lock the key next, which adopts the intent.
                return backOff(id, &store, &context)
            }
        }
        let response = shown.record.map { PeerMessage.differs(id: id, record: $0) } ?? .same(id: id)
        noteResponse(response, from: node, &store, &context)
    }

    /// Adds this replica's promise to those of the round, and adopts the highest open intent.
    mutating func open(
        _ result: ReadRound.Result, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Opening {
        let (handle, key) = (result.handle, queues[result.queue].key)
        guard store.promise(result.ballot, for: handle, &context) else { return .restart }
        guard result.intent != nil || store.acceptor.contains(key) else { return .clear }
        let versions = store.withObject(handle) { $0.versions }
        var highest = [result.intent, store.openIntent(of: handle, &context)].compactMap(\.self)
            .filter { !versions.closes($0.ballot, in: $0.scope, of: key, context) }.max {
                $0.ballot < $1.ballot
            }
        if injected(.skipsAdoption) { highest = nil }
        guard let intent = highest else { return .clear }
        collisions.contended.note(key, context.now)
        guard result.hasMajority, intent.ballot < result.ballot else { return .restart }
        var request = Request.settlement(of: key, context)
        request.classify(&context)
        guard !isFull(for: request), store.holdsBase(of: intent.record, handle) else {
            delayLanes(of: key, &context)
            return .restart
        }
        let command = PendingCommand(
            request: request, arrivedNs: context.now.monotonicNs, sequence: lastSequence)
        let draft = beginDraft(for: command, handle, result.heldLocks, &store, &context)
        let isIntact = proposals.table.values[draft.index].staged.adopt(
            intent.record, at: result.ballot, in: context.scope(of: key))
        invariant(isIntact, "an intent was not checked before it was adopted")
        context.counters.proposalsAdopted += 1
        unassignLanes(of: result.queue)
        propose(draft, &store, &context)
        return .adopted
    }

    /// An intent could not be adopted, and trying again at once would spin.
    mutating func delayLanes(of key: ObjectKey, _ context: inout ShardContext) {
        for lane in queues.queue(of: key).map(queues.waitingLanes) ?? [] {
            queues[lockOf: queues.head(of: lane)].wasOutvoted = true
            park(lane, in: .retry, &context)
        }
    }

    /// Has the intents decided that have stayed open for a second.
    mutating func finishIntents(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        store.acceptor.dropMoved(&context)
        for key in store.acceptor.review(&context)
        where !store.dropIfPurged(intentOf: key, &context) {
            guard let ballot = store.acceptor[key]?.proposal.ballot else { continue }
            let replicas = context.routing.replicas(of: key)
            var left = PlaceSet()
            for place in 0..<replicas.holders where !context.routing.isLost(replicas.nodes[place]) {
                left.insert(place)
            }
            // The only replica is a majority. And once a majority is lost for good, this may be the
            // last copy of an acknowledged write.
            if replicas.holders == 1 || !replicas.isMajority(left) {
                mergeIntent(of: key, chosenAt: ballot, &store, &context)
            } else if context.hasMajority(replicas) {
                settle(key, &store, &context)
            }
        }
    }

    /// Without room for the key's load, the intent stays open and is finished later.
    mutating func mergeIntent(
        of key: ObjectKey, chosenAt ballot: Ballot, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard store.acceptor.contains(key) else { return }
        if let handle = store.peek(key) {
            return store.mergeIntent(chosenAt: ballot, handle, &context)
        }
        _ = storeWaiters.add(.chosen(ballot), bytes: 0, nowNs: context.now.monotonicNs) {
            store.load(key, for: $0, &context)
        }
    }

    /// Nil unless this replica's own intent holds the command up.
    @inline(never)
    mutating func awaitIntent(
        _ command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step? {
        let request = command.request
        if injected(.readsPassIntents) { return nil }
        // A round that locks waits for it anyway, and less than a majority promises nothing.
        guard let intent = store.acceptor[request.key], replicas.isHeldHere, request.kind != .step,
            command.needsRead(replicas), !command.needsLock(replicas),
            request.readsMajority(of: replicas)
        else { return nil }
        guard intent.isOverdue else { return .awaitWrite }
        guard context.usesMajorities(replicas) else { return nil }
        guard request.stableSinceNs != nil else { return .lock(handle, replicas) }
        respond(to: request.origin, TransactionStep.busy, &context)
        return .done
    }
}
