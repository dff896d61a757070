internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// What a stage gives the next one, or the `Step` that ends the attempt.
enum Passage<Result> {
    case pass(Result)
    case stop(Coordination.Step)
}

/// The stages of a command, in the one order in which every command passes them:
///
///     route      which node coordinates it
///     admit      whether this node is fit to
///     load       the key's object
///     isolate    what it must not overtake
///     execute    by its kind: evaluate it, or start the round that it needs
///
/// Each stage lets the command pass, or returns the `Step` that ends the attempt. A write then goes
/// on to `replicate` and `answer`. Steps that need only their branch skip them: see `takeStep`.
extension Coordination {

    mutating func attempt(
        _ command: PendingCommand, isCleared: Bool, _ turn: Turn, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step {
        let (replicas, handle): (ReplicaSet, CacheHandle)
        switch route(command, isCleared: isCleared, turn, &store, &context) {
        case .pass(let found): replicas = found
        case .stop(let step): return step
        }
        if let step = admit(command, replicas, &store, &context) { return step }
        guard !command.request.isHosted else {
            participant.hosted.start(command.request, replicas, &replies, &context)
            return .done
        }
        switch load(command, replicas, turn, &store, &context) {
        case .pass(let found): handle = found
        case .stop(let step): return step
        }
        if let step = isolate(command, handle, replicas, &store, &context) { return step }
        return execute(command, handle, replicas, &store, &context)
    }

    // MARK: Route

    /// Passes the key's replicas if this node coordinates the command among them.
    @inline(__always)
    private mutating func route(
        _ command: PendingCommand, isCleared: Bool, _ turn: Turn, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Passage<ReplicaSet> {
        invariant(command.sequence != 0, "a command runs that has left its queue")
        if let step = checkBarriers(of: command, isCleared: isCleared, &context) {
            return .stop(step)
        }
        if doubts.holdsBack(command.request, &context) { return .stop(.wait(.doubt)) }
        if forwarding.branchHost(for: command.request, &context) != nil { return .stop(.forward) }
        if context.routing.linearizable.isUsed, !command.request.bypassesLog,
            let step = routeLogged(command, turn, &store, &context)
        {
            return .stop(step)
        }
        let replicas = context.routing.replicas(of: command.request.key)
        if context.routing.hasUnreachable,
            let step = routeAroundFailures(command, replicas, &context)
        {
            return .stop(step)
        }
        guard !replicas.isServedHere,
            let step = routeElsewhere(command.request, replicas, turn, &store, &context)
        else { return .pass(replicas) }
        return .stop(step)
    }

    /// Some member cannot be reached. Nil if that does not hold the command up.
    @inline(never)
    private mutating func routeAroundFailures(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> Step? {
        if command.awaitsVerdict(replicas, &context) { return .wait(.retry) }
        if command.request.awaitsSilentReplicas(replicas, &context) { return .wait(.quorum) }
        let request = command.request
        guard context.routing.isMajorityGone(replicas) else { return nil }
        // Only then may a transaction commit without its decision.
        if request.operation.isDecision, request.mayBeForwarded,
            !context.routing.canReachMajority(of: replicas)
        {
            replies.rejectForQuorum(request.origin, TransactionStep.unavailable, &context)
            return .done
        }
        // A primary may reach those that this node cannot.
        guard request.needsMajority(of: replicas, context),
            replicas.isServedHere || !request.mayBeForwarded
                || !context.routing.canReachPrimary(of: replicas)
        else { return nil }
        replies.rejectForQuorum(request.origin, CoordinationError.noMajority, &context)
        return .done
    }

    /// This node is no verified primary of the key. Returns nil if it coordinates as a fallback,
    /// from its hints. A forwarded command is never forwarded again.
    @inline(never)
    private mutating func routeElsewhere(
        _ request: Request, _ replicas: ReplicaSet, _ turn: Turn, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step? {
        if !ownWrites.isEmpty, ownWrites.contains(ConnectionKey(request.origin, request.key)) {
            return .wait(.ownWrite)
        }
        let canForward = request.mayBeForwarded && context.routing.canReachPrimary(of: replicas)
        if replicas.isUnverified, replicas.isHeldHere {
            if canForward { return .forward }
            replies.refuse(request, CoordinationError.unverified, .unreadable, &context)
            return .done
        }
        // A pipeline that has started on the fallback copy stays there, to see its own writes.
        let hasStarted = turn.handle.map { store.isFallbackCopy($0) } ?? false
        let mayStart = !canForward && context.isSloppy(request.key, replicas)

        if replicas.own != nil, mayStart || hasStarted { return nil }
        if request.mayBeForwarded { return .forward }
        replies.refuse(request, CoordinationError.topologyChanging, .epoch, &context)
        return .done
    }

    // MARK: Admit

    @inline(__always)
    private mutating func admit(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step? {
        invariant(replicas.own != nil, "a command was routed to a node without a place")
        let isPrimary = replicas.isServedHere
        if isPrimary, store.hasLaggingKeys || context.space.isLow || context.disk.isStalled,
            let step = deferToFitterPeer(command, replicas, &store, &context)
        {
            return step
        }
        if !isPrimary, command.request.operation.kind != .read,
            !store.hints.hasRoomForSoleCopies(context)
        {
            replies.rejectForQuorum(command.request.origin, CoordinationError.hintsFull, &context)
            return .done
        }
        guard clockJudgement == .sound else {
            // This replica's intents block their keys until it has recovered them.
            if isPrimary, command.request.mayBeForwarded, command.request.isRecoveryStep,
                !participant.branches.contains(command.request.key),
                context.routing.canReachPrimary(of: replicas)
            {
                return .forward
            }
            return awaitsClock(command, context.now)
                ? .wait(.retry) : refuseForClock(command.request, &context)
        }
        if isPrimary, startupLinks.isWaiting,
            startupLinks.delays(command, replicas, nowNs: context.now.monotonicNs)
        {
            return .wait(.retry)
        }
        return nil
    }

    // MARK: Load

    /// Passes the key's entry once the command can use it without holding up the loop.
    @inline(__always)
    private mutating func load(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ turn: Turn,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Passage<CacheHandle> {
        guard replicas.isServedHere else {
            return loadFallbackCopy(of: command.request.key, turn, &store, &context)
        }
        return loadStoredCopy(
            for: command, needsRead: command.needsRead(replicas), turn, &store, &context)
    }

    /// - Parameter needsRead: if the command has waited for that, it keeps its place until it is
    ///   evaluated.
    @inline(__always)
    mutating func loadStoredCopy(
        for command: PendingCommand, needsRead: @autoclosure () -> Bool, _ turn: Turn,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Passage<CacheHandle> {
        let awaited = turn.handle.flatMap { store.isFallbackCopy($0) ? nil : $0 }
        let found = awaited ?? store.find(command.request.key, &context)
        if context.work.isPressed {
            let line = HeavyWork.line(
                for: command.request.operation,
                size: found.map { store.size(of: $0, isPassSpent: context.work.isSpent) },
                hasTurn: turn.isGranted || awaited != nil && needsRead(), context)
            if let line { return .stop(.wait(line)) }
        }
        guard let handle = found else { return .stop(.load(ofHints: false)) }
        // It waits for the repair of a corrupt page, or for a worker.
        if store.isCorrupt(handle)
            || (!precomputations.isEmpty || command.request.operation.mayProcessMuch)
                && precomputations.awaitsPrecomputation(command, handle, &locks, &store, &context)
        {
            return .stop(.wait(.retry))
        }
        guard store.arePagesCold(context.now) else { return .pass(handle) }
        prefetches.prefetchPages(for: command, handle, &store, &context)
        return prefetches.pending.contains(command.sequence) ? .stop(.wait(.retry)) : .pass(handle)
    }
    @inline(never)
    private mutating func loadFallbackCopy(
        of key: ObjectKey, _ turn: Turn, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Passage<CacheHandle> {
        guard store.hints.isKnown(key) else { return .stop(.load(ofHints: true)) }
        if turn.handle.map({ store.isFallbackCopy($0) }) != true {
            context.counters.fallbackCommands += 1
        }
        let handle = store.openFallbackCopy(of: key, &context)
        closeFallbackCopy(&store)
        fallbackCopy = handle
        return .pass(handle)
    }

    @inline(__always)
    mutating func closeFallbackCopy(_ store: inout ReplicaStore) {
        if let handle = fallbackCopy.take() { store.unpin(handle) }
    }

    // MARK: Isolate

    /// Keeps the command behind the key's writes whose outcome this node does not know yet.
    @inline(__always)
    private mutating func isolate(
        _ command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step? {
        invariant(
            store.isFallbackCopy(handle) != replicas.isServedHere,
            "a primary uses a fallback copy, or a fallback a stored one")
        guard !store.hasMergedRemoteValue(handle), !proposer.contains(command.request.key)
        else { return .awaitWrite }
        if let sinceNs = command.request.stableSinceNs,
            !locks.isStable(command.request.key, sinceNs: sinceNs, handle, &store, &context)
        {
            replies.respond(to: command.request.origin, TransactionStep.busy, &context)
            return .done
        }
        if locks.intents.doubtCount > 0,
            let step = locks.awaitDecision(command.request, &replies, &context)
        {
            return step
        }
        if command.request.isRecovery {
            return replies.rejectRecovery(command.request, replicas, &context) ? .done : nil
        }
        if !store.acceptor.isEmpty,
            let step = awaitIntent(command, handle, replicas, &store, &context)
        {
            return step
        }
        guard !replies.failedWrites.isEmpty else { return nil }
        return probeQuorum(before: command, handle, replicas, &store, &context)
    }

    /// Rule 7. Nil unless this replica's own intent holds the command up.
    @inline(never)
    private mutating func awaitIntent(
        _ command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step? {
        let request = command.request
        if injected(.readsPassIntents) { return nil }
        // A round that locks waits for it anyway.
        guard let intent = store.acceptor[request.key], replicas.isHeldHere,
            request.operation.readsReplicas,
            !request.continuesBranch, !command.needsLock(replicas)
        else { return nil }
        // Less than a majority promises nothing. It still shows a write that this replica has
        // acknowledged, unless the notice has to cross the WAN or is overdue.
        guard request.readsMajority(of: replicas) else {
            return intent.isOverdue || context.isGlobal(request.key) ? nil : .awaitWrite
        }
        guard intent.isOverdue else { return .awaitWrite }
        guard context.usesMajorities(replicas) else { return nil }
        guard request.stableSinceNs != nil else { return .lock(handle, replicas) }
        replies.respond(to: request.origin, TransactionStep.busy, &context)
        return .done
    }

    // MARK: Execute

    @inline(__always)
    private mutating func execute(
        _ command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step {
        switch command.request.kind {
        case .begin: return attemptBegin(command, on: handle, replicas, &store, &context)
        case .step:
            attemptStep(command, on: handle, replicas, &store, &context)
            return .done
        case .optimisticRead: break
        case _ where locks.meetsTransaction(command) && replicas.isHeldHere:
            return .lock(handle, replicas)
        case .stateDependent where command.needsRead(replicas):
            if mayEvaluateWithoutLocks(command, handle, replicas, &store, &context),
                let step = executeDirectly(command, handle, replicas, &store, &context)
            {
                return step
            }
        // A write with a causal context or a lower quorum is outside the guarantee.
        case .plain
        where !command.needsRead(replicas) && context.usesMajorities(replicas)
            && command.request.isOrderedAssignment(among: replicas, context):
            guard mayProposeAtOnce(command.request.key, replicas, &store, context) else {
                return .lock(handle, replicas)
            }
            return executeDirectly(command, handle, replicas, &store, &context)
                ?? .lock(handle, replicas)
        case .plain, .streamedRead, .stateDependent: break
        case .transaction: fatalError("a forwarded transaction has loaded its key")
        }
        guard command.needsRead(replicas) else {
            runAlone(command, on: handle, replicas, &store, &context)
            return .done
        }
        invariant(
            !command.passesIntent(of: store.acceptor, replicas), "rule 7: a read passes an intent")
        if !stalledPeers.isEmpty, command.awaitsStalledReplica(of: replicas, context) {
            return .wait(.retry)
        }
        // A pipeline of `SET` and `GET` needs no read rounds. The overwrite has not been sent yet,
        // so it will supersede every write that was acknowledged before the read arrived.
        if context.batches.hasStores, command.request.operation.kind == .read,
            command.request.stableSinceNs == nil,
            case let id = writes.unsentOverwrite(of: handle, &store, context), id != 0, !isFull
        {
            var reading = Reading(hasWritten: true, lastWrite: id)
            if evaluate(command, on: handle, replicas, after: &reading, &store, &context) != nil {
                return .done
            }
        }
        return .read(handle, replicas)
    }

    /// Evaluates a write for a direct proposal. Nil if it needs a locking round after all, as does
    /// a state-dependent command that seems to change nothing.
    @inline(__always)
    private mutating func executeDirectly(
        _ command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step? {
        let operation = command.request.operation
        // Without ballots, a pop whose outcome is unknown has lost its element.
        let mayConsume = context.routing.usesBallots || !command.request.locksKey
        guard mayConsume || !operation.removesData else { return nil }
        var reading = Reading(hasSeenAll: command.request.locksKey)
        guard
            case .run(let evaluation) = evaluate(
                command, on: handle, replicas, after: &reading, &store, &context)
        else { return nil }
        if case .write(let reply, .plain(let mutation)) = evaluation {
            // Other commands show only now that they take elements, as `XREADGROUP` does.
            guard mayConsume || !WriteNeeds(.plain(mutation), of: operation).consumes else {
                return nil
            }
            return .propose(
                DirectWrite(mutation: mutation, reply: reply, handle: handle, replicas: replicas))
        }
        guard !command.request.locksKey else { return nil }
        perform(evaluation, for: command, handle, replicas, &store, &context)
        return .done
    }
}
