internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// The steps of a `Transaction` at the coordinator of one of its keys.
///
/// `begin` is a locking round of its own, whose locks the branch keeps. A *direct* branch has only
/// this replica's lock, until it is prepared or proposed. `run`, `prepare` and `release` work on
/// the branch alone. `commit` is a write.
struct Participant: Sendable {
    var branches = Branches()
    var preparations = Preparations()
    var hosted = HostedTransactions()

    // MARK: Beginning

    /// Returns false after rejecting a `begin` that cannot get its locks.
    func admit(
        _ request: Request, _ handle: CacheHandle, _ replicas: ReplicaSet, _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let reachable =
            replicas.primaries
            - context.routing.unreachedPlaces(of: replicas).count(below: replicas.primaries)
        let r = request.consistency.bounded(by: replicas.primaries).r
        if reachable < r,
            context.fallbacksAllowed(inQuorumOf: r, request.key, replicas) < r - reachable
        {
            // Key by key it would fail too, but only after writing other keys.
            let error = CoordinationError.unreachable(reachable, of: r, arePrimaries: false)
            replies.rejectForQuorum(request.origin, error, &context)
            return false
        }
        if !replicas.isHeldHere
            || reachable < r
                && reachable + replicas.fallbacks.count(where: context.routing.canReach) < r
        {
            replies.respond(to: request.origin, TransactionStep.unavailable, &context)
            return false
        }
        let (size, isSpilled) = store.withEntry(handle) { (Int($0.size), $0.spill != nil) }
        return replies.admitValue(of: size, isSpilled: isSpilled, request, &context)
    }

    /// Begins a branch under this replica's lock alone, which must be free.
    ///
    /// - Parameter isDirect: false for a key without other replicas.
    mutating func beginAtOnce(
        for command: PendingCommand, isDirect: Bool, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ locks: inout LockService, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let claim = command.request.claim else { fatalError("the command claims nothing") }
        invariant(
            !isDirect || store.removalOfExpired(handle, &context) == nil,
            "rule 9: a branch would show an expiry that is not recorded")
        // No read round has an ID of this kind.
        let (key, id) = (command.request.key, FlightKind.intent.unusedID(command.sequence))
        locks.grantAtOnce(claim, on: key, to: .init(round: id, link: nil), nil, &context)
        let round =
            isDirect
            ? KeyRound(
                directAt: store.promiseNewBallot(for: handle, &context), id: id, among: replicas)
            : KeyRound(soleWith: id, among: replicas)
        if !begin(for: command, handle, round, isComplete: !isDirect, &replies, &store, &context) {
            locks.release(round, on: key, &context)
        }
    }

    /// A `begin` has its locks. Returns whether a branch has taken them over.
    ///
    /// - Parameter isComplete: whether every primary has shown its copy.
    @discardableResult
    mutating func begin(
        for command: PendingCommand, _ handle: CacheHandle, _ round: KeyRound, isComplete: Bool,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let request = command.request
        guard let claim = request.claim else { fatalError("the command claims nothing") }
        invariant(round.state == .evaluating, "rule 4: a branch begins beside an open intent")
        guard !branches.contains(request.key),
            context.isPresent(claim.id.driver, since: command.arrivedNs)
        else {
            replies.respond(to: request.origin, TransactionStep.lost, &context)
            return false
        }
        context.counters.branches += 1
        var branch = Branch(
            id: claim.id, round: round, staged: store.beginStaging(handle),
            nowMs: context.now.wallMs,
            startedNs: context.now.monotonicNs,
            expiresNs: context.now.monotonicNs + UInt64(claim.leaseMs) * 1_000_000,
            isComplete: isComplete, wantsDurability: request.consistency.dw > 0)
        branch.loggedExpiryMs = command.lock.expiryMs
        if round.isDirect { branch.baseFingerprint = branch.staged.base.fingerprint }
        branches.add(branch)
        let result: StepResult.Begin = round.isDirect ? .direct : .locked
        replies.respond(
            to: request.origin, result.reply, after: store.holdToShow(handle, context), &context)
        return true
    }

    // MARK: Later steps

    /// Takes a `run`, `prepare` or `release` step of the branch at `index`.
    mutating func take(
        _ step: TransactionStep, _ request: Request, at index: Int, _ locks: inout LockService,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        switch step.kind {
        case .release(let mayCommit):
            var branch = branches.remove(request.key)
            if !mayCommit, branch.isPrepared { locks.withdrawIntent(of: branch, &context) }
            var isValidated = step.validates && branch.round.plan.isOfMajority
            if injected(.skipsLockConfirmation) { isValidated = false }
            if !isValidated {
                replies.respond(to: request.origin, StepResult.Release.released.reply, &context)
            } else if branch.isCurrent(&locks, &store) {
                preparations.send(
                    &branch, then: StepResult.Release.released.reply, to: request, &replies, &store,
                    &context)
            } else {
                replies.respond(to: request.origin, TransactionStep.lost, &context)
            }
            end(branch, mayCommit: mayCommit, &locks, &store, &context)
        case _ where branches[at: index].isPrepared || !store.isUndisturbed(request.key):
            replies.respond(to: request.origin, TransactionStep.lost, &context)
        case .run:
            replies.respond(
                to: request.origin, run(step, request, at: index, &store, &context), &context)
        case .prepare:
            if let reply = prepare(step, request, at: index, &locks, &replies, &store, &context) {
                replies.respond(to: request.origin, reply, &context)
            }
        case .begin, .commit, .commitTogether: fatalError("the step needs more than its branch")
        }
    }

    private mutating func run(
        _ step: TransactionStep, _ request: Request, at index: Int, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Reply {
        guard case .run(let operation, let command) = step.kind else {
            fatalError("the step runs nothing")
        }
        if case .receipt(let result, let number) = operation.engineOperation {
            return branches[at: index].keepReceipt(result, for: hosted.ticket(of: number), context)
        }
        var inner = request
        inner.operation = operation
        branches[at: index].setClock(step.nowMs)
        return branches[at: index].run(
            inner, partOf: command, usesReserve: step.usesReserve, &context
        ) { mutation, branch, context in
            switch mutation {
            case .plain(let plain):
                store.stage(
                    plain, in: &branch.staged, nowMs: branch.nowMs, mayRetire: branch.isComplete,
                    &context)
            case .dynamo(let value, let seen):
                store.stage(value, seen: seen, in: &branch.staged, &context)
            case .probe, .imported: fatalError("the operation may not run in a transaction")
            }
        }
    }

    /// Returns the reply, unless that waits for the replicas.
    private mutating func prepare(
        _ step: TransactionStep, _ request: Request, at index: Int, _ locks: inout LockService,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Reply? {
        branches[at: index].update { branch in
            branch.stamp(context)
            let reply = branch.refusal(toPrepare: request, &context) ?? branch.prepare()
            // An intent at a minority would protect nothing.
            guard branch.round.isDirect || branch.round.hasMajority, !reply.isError else {
                return reply
            }
            guard !locks.intents.isFull else { return CoordinationError.tooManyIntents }
            guard branch.isCurrent(&locks, &store) else { return TransactionStep.lost }
            var keepsRead = step.direct != .none
            if injected(.directReadsGetNoIntent) { keepsRead = false }
            if keepsRead, branch.record == nil { branch.record = Intents.unchanged }
            if let record = branch.record {
                locks.intents.add(record, of: branch.id, on: request.key, &context)
            }
            var result = StepResult.Prepare(
                StepResult.Prepare(success: reply).writes, isReplicated: true)
            result.isQuorum = branch.isAcknowledgedByIntents(request)
            if step.direct != .none {
                result.expiryMs = branch.staged.base.nextExpiryMs(after: branch.nowMs)
            }
            preparations.send(&branch, then: result.reply, to: request, &replies, &store, &context)
            return nil
        }
    }

    // MARK: Ending

    /// - Parameter mayCommit: whether its record may be stored although this node has not done so.
    /// - Parameter kept: the places that release their locks themselves.
    mutating func end(
        _ branch: Branch, mayCommit: Bool, except kept: PlaceSet = PlaceSet(),
        _ locks: inout LockService,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        preparations.noteEnd(of: branch)
        store.endStaging(branch.staged, mayBeMerged: mayCommit && branch.isPrepared)
        locks.release(
            branch.round, at: branch.round.places.subtracting(kept), on: branch.key, &context)
    }

    /// Ends branches without their driver.
    mutating func endAll(
        where isEnded: (Branch) -> Bool, _ locks: inout LockService, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        for branch in branches.all where isEnded(branch) {
            end(branches.remove(branch.key), mayCommit: true, &locks, &store, &context)
        }
    }

    /// Ends the unprepared branches of these drivers, which will send no further step.
    mutating func dropBranches(
        ofDrivers isGone: (NodeNumber) -> Bool, _ locks: inout LockService,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        endAll(where: { isGone($0.id.driver) && !$0.isPrepared }, &locks, &store, &context)
    }
    /// A branch that is not prepared can simply go, since its transaction cannot commit without it.
    /// Any other waits for its recovery, or for the end of that.
    mutating func expire(
        _ locks: inout LockService, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        for branch in branches.expired(nowNs: nowNs) {
            guard branch.isPrepared, !branch.isRecovering else {
                end(branches.remove(branch.key), mayCommit: true, &locks, &store, &context)
                continue
            }
            branches.beginRecovery(of: branch.key, untilNs: nowNs + Intents.waitNs)
            context.effects.append(.recoverTransaction(branch.id))
        }
    }

    /// A move waits for the branches of earlier epochs (`oldestEpoch`), so they can continue. After
    /// a flush, or on a replica that turns out to be unverified, what they have read is void.
    mutating func interrupt(
        _ change: Routing.Change, _ locks: inout LockService, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if change.isFlush {
            locks.dropIntents(&context)
            hosted.noteFlush()
        }
        guard change.isFlush || !change.isMove else { return }
        // After a mere reordering its transaction may still commit, and must keep its locks.
        endAll(
            where: { change.concerns($0.key.position) && !change.onlyReorders($0.key.position) },
            &locks, &store, &context)
    }
}

extension Branch {
    /// Whether it still has this replica's lock. The copy of a direct branch must not have changed
    /// either: a replica that has dropped that write's intent may lack it.
    @inline(__always)
    func isCurrent(_ locks: inout LockService, _ store: inout ReplicaStore) -> Bool {
        guard locks.keyLocks.isHeld(by: id, through: nil, on: key) else { return false }
        if injected(.directIgnoresOwnCopy) { return true }
        guard round.isDirect else { return true }
        return store.peek(key).map { handle in store.isUnchanged(since: staged, handle) } == true
    }

    /// Whether its intents and the decision are all that the write's quorum asks for. Every command
    /// on the key then waits for them.
    func isAcknowledgedByIntents(_ request: Request) -> Bool {
        let replicas = round.replicas
        let bounded = request.consistency.bounded(by: replicas.primaries)
        return !round.ballot.isZero && replicas.holders == replicas.primaries
            && request.regionQuorum(in: replicas) == nil
            && max(bounded.w, bounded.pw, bounded.dw) <= replicas.primaries / 2 + 1
    }
}
