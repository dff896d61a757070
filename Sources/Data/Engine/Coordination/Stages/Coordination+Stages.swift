internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRecords

/// The stages of a command, in the one order in which every command passes them:
///
///     route      which node coordinates it
///     admit      whether this node is fit to
///     load       the key's object
///     isolate    what it must not overtake
///     execute    by its kind: evaluate it, or start the round that it needs
///
/// Each stage lets the command pass, or returns the `Step` that ends the attempt. A write then goes
/// on to `replicate` and `answer`.
extension Coordination {
    private enum Passage<Result> {
        case pass(Result)
        case stop(Step)
    }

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
        if !doubts.isEmpty, awaitsDoubt(command.request, &context) { return .stop(.wait(.doubt)) }
        if forwarding.branchHost(for: command.request, &context) != nil { return .stop(.forward) }
        if context.routing.linearizable.isUsed, !command.request.bypassesLog,
            let step = attemptLogged(command, turn, &store, &context)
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
        if Self.awaitsVerdict(command, replicas, &context) { return .wait(.retry) }
        if Self.awaitsSilentReplicas(command.request, replicas, &context) { return .wait(.quorum) }
        let request = command.request
        guard context.routing.isMajorityGone(replicas) else { return nil }
        // Only then may a transaction commit without its decision.
        if request.operation.isDecision, request.mayBeForwarded,
            !context.routing.canReachMajority(of: replicas)
        {
            rejectForQuorum(request.origin, TransactionStep.unavailable, &context)
            return .done
        }
        // A primary may reach those that this node cannot.
        guard request.needsMajority(of: replicas, context),
            replicas.isServedHere || !request.mayBeForwarded
                || !context.routing.canReachPrimary(of: replicas)
        else { return nil }
        rejectForQuorum(request.origin, CoordinationError.noMajority, &context)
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
            refuse(request, CoordinationError.unverified, .unreadable, &context)
            return .done
        }
        // A pipeline that has started on the fallback copy stays there, to see its own writes.
        let hasStarted = turn.handle.map { store.isFallbackCopy($0) } ?? false
        let mayStart = !canForward && context.isSloppy(request.key, replicas)

        if replicas.own != nil, mayStart || hasStarted { return nil }
        if request.mayBeForwarded { return .forward }
        refuse(request, CoordinationError.topologyChanging, .epoch, &context)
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
        if isPrimary, let step = deferIfUnfit(command, replicas, &store, &context) { return step }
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
        let awaited = turn.handle.flatMap { store.isFallbackCopy($0) ? nil : $0 }
        let found = awaited ?? store.find(command.request.key, &context)
        if context.work.isPressed {
            // A command that has waited for a read keeps its place until it is evaluated.
            let hasTurn = turn.isGranted || awaited != nil && command.needsRead(replicas)
            let line = HeavyWork.line(
                for: command.request.operation,
                size: found.map { store.size(of: $0, isPassSpent: context.work.isSpent) },
                hasTurn: hasTurn, context.work)
            if let line { return .stop(.wait(line)) }
        }
        guard let handle = found else { return .stop(.load(ofHints: false)) }
        return awaitsPages(command, handle, &store, &context) ? .stop(.wait(.retry)) : .pass(handle)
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
        guard !store.hasMergedRemoteValue(handle), !proposals.table.contains(command.request.key)
        else { return .awaitWrite }
        if command.request.stableSinceNs != nil,
            !isStable(command.request, handle, &store, &context)
        {
            respond(to: command.request.origin, TransactionStep.busy, &context)
            return .done
        }
        if lockService.intents.doubtCount > 0,
            let step = lockService.awaitDecision(command.request, &replies, &context)
        {
            return step
        }
        if command.request.isRecovery {
            return recoverWithoutRound(command.request, replicas, &context)
        }
        if !store.acceptor.isEmpty,
            let step = awaitIntent(command, handle, replicas, &store, &context)
        {
            return step
        }
        guard !replies.failedWrites.isEmpty else { return nil }
        return probeQuorum(before: command, handle, replicas, &store, &context)
    }

    // MARK: Execute

    @inline(__always)
    private mutating func execute(
        _ command: PendingCommand, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step {
        switch command.request.kind {

        case .begin, .step: return attemptStep(command, on: handle, replicas, &store, &context)
        case .plain, .streamedRead, .optimisticRead, .stateDependent: break
        }
        if let sinceNs = command.request.stableSinceNs {
            if command.needsRead(replicas),
                batch(read: command, sinceNs: sinceNs, handle, replicas, &store, &context)
            {
                return .done
            }
        } else if lockService.meetsTransaction(command), replicas.isHeldHere {
            return .lock(handle, replicas)
        }
        if command.needsRead(replicas) {
            if command.request.kind == .stateDependent,
                let evaluation = evaluateWithoutLocks(command, handle, replicas, &store, &context)
            {
                return .propose(evaluation, handle, replicas)
            }
            if awaitsStalledReplica(command, replicas, &context) { return .wait(.retry) }
            let isAttached =
                context.batches.hasStores && attachToOverwrite(command, handle, &store, &context)
            return isAttached ? .done : .read(handle, replicas)
        }
        // A write with a causal context or a lower quorum is outside the guarantee.
        if context.usesMajorities(replicas),
            command.request.isOrderedAssignment(among: replicas, context)
        {
            guard mayProposeAtOnce(command.request.key, replicas, &store, &context) else {
                return .lock(handle, replicas)
            }
            return .propose(
                Evaluator.evaluate(command.request, handle: handle, &store, &context), handle,
                replicas)
        }
        evaluate(command, on: handle, replicas, &store, &context)
        return .done
    }
}
