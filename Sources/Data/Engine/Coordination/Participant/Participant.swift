internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// The locks that a `begin` has got.
protocol LockGrant {
    var heldLocks: HeldLocks { get }
    /// Whether every primary has shown its copy.
    var isComplete: Bool { get }
}

extension ReadRound.Result: LockGrant {}

/// The steps of a `Transaction` at the coordinator of one of its keys.
///
/// `begin` is a locking round of its own, whose locks the branch keeps. `run`, `prepare` and
/// `release` work on the branch alone. `commit` is a write.
struct Participant: Sendable {
    struct Commit {
        let write: StoredWrite
        /// Whether the key's branch is here. It ends once the write has been sent.
        let hasBranch: Bool
    }

    var branches = Branches()
    var intentRounds = FlightTable<IntentRound>(.intent)
    var validations = FlightTable<Validation>(.validation)

    /// A `begin` has its locks.
    mutating func beginBranch(
        for command: PendingCommand, _ handle: CacheHandle, _ grant: some LockGrant,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (request, locks, isComplete) = (command.request, grant.heldLocks, grant.isComplete)
        guard let claim = request.claim else { fatalError("the command claims nothing") }
        guard !branches.contains(request.key),
            branches.isDriverPresent(claim.id.driver, since: command.arrivedNs, context)
        else { return replies.respond(to: request.origin, TransactionStep.lost, &context) }
        context.counters.branches += 1
        branches.add(
            Branch(
                id: claim.id, locks: locks, staged: store.beginStaging(handle),
                nowMs: context.now.wallMs, startedNs: context.now.monotonicNs,
                expiresNs: context.now.monotonicNs + UInt64(claim.leaseMs) * 1_000_000,
                isComplete: isComplete, wantsDurability: request.consistency.dw > 0))
        let hold = Hold(
            batch: store.batch(of: handle), isDurable: context.settings.acknowledgesDurable)
        replies.respond(
            to: request.origin, StepResult.Begin.locked.reply,
            after: context.batches.left(of: hold), &context)
    }

    /// Takes a `run` or `prepare` step of the branch at `index`.
    ///
    /// - Parameter commandCount: of the whole shard, for the text of an error.
    mutating func take(
        _ step: TransactionStep, _ request: Request, at index: Int, commandCount: Int,
        _ lockService: inout LockService, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        switch step.kind {
        case .begin, .commit, .commitTogether, .release:
            fatalError("the step needs more than a branch")
        case _ where branches[at: index].isPrepared || !store.isUndisturbed(request.key):
            replies.respond(to: request.origin, TransactionStep.lost, &context)
        case .run(let operation, let command):
            var inner = request
            inner.operation = operation
            branches[at: index].setClock(step.nowMs)
            let reply = branches[at: index].run(
                inner, partOf: command, usesReserve: step.usesReserve, &context
            ) {
                store.stage($0, in: &$1.staged, nowMs: $1.nowMs, mayRetire: $1.isComplete, &$2)
            }
            replies.respond(to: request.origin, reply, &context)
        case .prepare:
            let reply =
                branches[at: index].refusal(toPrepare: request, &context)
                ?? branches[at: index].prepare()
            storeIntent(
                of: index, reply, for: request, commandCount: commandCount, &lockService, &replies,
                &context)
        }
    }

    // MARK: Committing

    /// Stores the write of a `commit` step. Returns nil after answering the step instead.
    mutating func commit(
        _ request: Request, _ given: [UInt8]?, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ lockService: inout LockService, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Commit? {
        guard let id = request.operation.transactionStep?.id else {
            fatalError("the command is no step")
        }
        guard replicas.isHeldHere else {
            replies.rejectForQuorum(
                request.origin, CoordinationError.needsPrimaryToCommit, &context)
            return nil
        }
        let index = branches.index(of: request.key, id)
        let known =
            if let index { branches[at: index].record } else {
                given ?? lockService.intents.record(of: id, on: request.key)
            }
        guard known != nil || index != nil && store.isUndisturbed(request.key) else {
            replies.respond(to: request.origin, TransactionStep.lost, &context)
            return nil
        }
        if known == nil, let index, let refusal = branches[at: index].refusalByRecordSize(context) {
            replies.respond(to: request.origin, refusal, &context)
            return nil
        }
        let unreached = context.routing.unreachedPlaces(of: replicas)
        let needs =
            index.map { branches[at: $0].needs }
            ?? WriteNeeds(.growth, isPartial: ObjectPatch.isPatch(known ?? []))
        let size = store.withObject(handle) { $0.payloadSize }
        guard !replies.rejectWrite(request, needs, size: size, replicas, unreached, &context) else {
            return nil
        }

        var record: [UInt8]
        var reply = (index == nil ? StepResult.Commit.recordStored : .branchStored).reply
        if let index, store.canCommit(branches[at: index].staged, to: handle, &context) {
            record = store.commit(branches[at: index].staged, record: known, to: handle, &context)
            guard !record.isEmpty else {
                replies.respond(to: request.origin, CoordinationError.notMerged, &context)
                return nil
            }
            record =
                known
                ?? (Object.isOutline(record: record.span)
                    ? store.copy(of: handle).encodedForPeer() : record)
        } else if let (delta, sent, isOutdated) = delta(
            of: index.map { branches[at: $0] }, or: known, handle, &store, &context)
        {
            store.snapshotBeforeChange(handle)
            guard store.merge(delta, into: handle, .fetched, &context) == nil else {
                replies.respond(to: request.origin, CoordinationError.notMerged, &context)
                return nil
            }
            record = sent
            if isOutdated { reply = TransactionStep.outdated }
        } else {
            lockService.intents.noteMissingBase(of: id, on: request.key)
            replies.respond(to: request.origin, TransactionStep.lost, &context)
            return nil
        }
        lockService.intents.remove(of: id, on: request.key, &context)
        context.counters.writes += 1
        context.work.noteStored(bytes: record.count)
        // The record may be stored here already, and its batch written.
        context.batches.noteStore()
        if context.feed.isOn {
            replies.noteChange(
                by: request, events: index.map { branches[at: $0].events } ?? [], context.feed)
        }
        return Commit(
            write: StoredWrite(
                record: record, reply: reply, needs: needs, size: size, unreached: unreached),
            hasBranch: index != nil)
    }

    /// What to merge and what to send; nil if this node has neither the branch nor what the record
    /// builds on.
    private func delta(
        of branch: Branch?, or given: [UInt8]?, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> (Delta, record: [UInt8], isOutdated: Bool)? {
        if let branch, !branch.staged.isCorrupt {
            guard let record = branch.record ?? ReplicaStore.record(of: branch.staged) else {
                return nil
            }
            return (store.delta(of: branch.staged, record: record, for: handle), record, false)
        }
        guard let given,
            case .delta(var delta) = store.receive(given, from: context.routing.node, for: handle)
        else { return nil }
        // A recovery may come after the key was deleted and purged.
        let before = delta.fingerprint
        store.dropPurged(of: &delta, handle: handle, context)
        let isOutdated = delta.fingerprint != before
        // Or after a flush. Fallback nodes would store the flushed values in their hints.
        if context.routing.flushStamp > .zero, delta.head.hasEvent(upTo: context.routing.flushStamp)
        {
            delta.head.dropEntries(upTo: context.routing.flushStamp)
            return (
                Delta(head: delta.head, headRecord: nil), delta.head.encodedForPeer(), isOutdated
            )
        }
        return (delta, isOutdated ? delta.head.encodedForPeer() : given, isOutdated)
    }
}
