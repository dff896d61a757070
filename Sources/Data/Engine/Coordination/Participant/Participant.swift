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

/// The steps of a `Transaction` at the coordinator of one of its keys.
///
/// `begin` is a locking round of its own, whose locks the branch keeps. `run`, `prepare` and
/// `release` work on the branch alone. `commit` is a write.
extension Coordination {
    /// Continues a step whose object is in memory.
    @inline(never)
    mutating func attemptStep(
        _ command: PendingCommand, on handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Step {
        let request = command.request
        switch request.operation.transactionStep?.kind {
        case .begin:
            let reachable =
                replicas.primaries
                - context.routing.unreachedPlaces(of: replicas).count(below: replicas.primaries)
            let (size, isSpilled) = store.withEntry(handle) { (Int($0.size), $0.spill != nil) }
            if !replicas.isHeldHere
                || reachable < request.consistency.bounded(by: replicas.primaries).r
            {
                respond(to: request.origin, TransactionStep.unavailable, &context)
            } else if !rejectIfBusy(request, &context),
                admitValue(of: size, isSpilled: isSpilled, request, &context),
                !beginAlone(command, handle, replicas, &store, &context)
            {
                return .read(handle, replicas)
            }
        case .commit(let record): commit(command, record, handle, replicas, &store, &context)
        case .release: respond(to: request.origin, .integer(0), &context)
        case .run, .prepare, .commitTogether:
            respond(to: request.origin, TransactionStep.lost, &context)
        case nil: fatalError("the command is no step of a transaction")
        }
        return .done
    }

    /// Returns false after refusing a `begin` whose transaction holds too much memory.
    mutating func admitValue(
        of size: Int, isSpilled: Bool, _ request: Request, _ context: inout ShardContext
    ) -> Bool {
        guard size >= BranchBudget.countedSizeMin, let id = request.claim?.id, id.usesIntents else {
            return true
        }
        let limit = max(
            BranchBudget.limit(valueSizeMax: context.settings.valueSizeMax),
            context.settings.cacheBytesMax)
        let isAdmitted = context.branchBudget.admit(
            isSpilled ? min(size, BranchBudget.collectionSizeMax) : size, at: request.key.position,
            for: id, limit: limit, nowNs: context.now.monotonicNs)
        if !isAdmitted { respond(to: request.origin, TransactionStep.tooLarge, &context) }
        return isAdmitted
    }

    /// A `begin` has its locks.
    mutating func beginBranch(
        for command: PendingCommand, _ handle: CacheHandle, _ locks: HeldLocks, isComplete: Bool,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let request = command.request
        guard let claim = request.claim else { fatalError("the command claims nothing") }
        guard !branches.contains(request.key),
            branches.isDriverPresent(claim.id.driver, since: command.arrivedNs, context)
        else { return respond(to: request.origin, TransactionStep.lost, &context) }
        context.counters.branches += 1
        branches.add(
            Branch(
                id: claim.id, locks: locks, staged: store.beginStaging(handle),
                nowMs: context.now.wallMs, startedNs: context.now.monotonicNs,
                expiresNs: context.now.monotonicNs + UInt64(claim.leaseMs) * 1_000_000,
                isComplete: isComplete, wantsDurability: request.consistency.dw > 0))
        let hold = Hold(
            batch: store.batch(of: handle), isDurable: context.settings.acknowledgesDurable)
        respond(to: request.origin, .ok, after: context.batches.left(of: hold), &context)
    }

    /// Takes a step that needs nothing but its branch. Returns false for any other request.
    @inline(never)
    mutating func takeStep(
        _ request: Request, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard let step = request.operation.transactionStep,
            let index = branches.index(of: request.key, step.id)
        else { return false }
        if defers(step, request, branch: index, &store, &context) { return true }
        switch step.kind {
        case .begin, .commit: return false
        case .commitTogether(let keys): commitTogether(keys, of: step.id, request, &store, &context)
        case .release(let mayCommit):
            let branch = branches.remove(request.key)
            if !mayCommit, branch.isPrepared, step.id.usesIntents {
                withdrawIntent(of: branch, &context)
            }
            end(branch, mayCommit: mayCommit, &store, &context)
            respond(to: request.origin, .integer(1), &context)
        case _ where branches[at: index].isPrepared || !store.isUndisturbed(request.key):
            respond(to: request.origin, TransactionStep.lost, &context)
        case .run(let operation, let command):
            var inner = request
            (inner.operation, inner.usesReserve) = (operation, step.usesReserve)
            branches[at: index].setClock(step.nowMs)
            let reply = branches[at: index].run(inner, partOf: command, &context) {
                store.stage($0, in: &$1.staged, nowMs: $1.nowMs, mayRetire: $1.isComplete, &$2)
            }
            respond(to: request.origin, reply, &context)
        case .prepare:
            let reply =
                branches[at: index].refusal(toPrepare: request, &context)
                ?? branches[at: index].prepare()
            storeIntent(of: index, reply, for: request, &context)
        }
        return true
    }

    // MARK: Committing

    private mutating func commit(
        _ command: PendingCommand, _ given: [UInt8]?, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let request = command.request
        guard let id = request.operation.transactionStep?.id else {
            fatalError("the command is no step")
        }
        guard replicas.isHeldHere else {
            return rejectForQuorum(request.origin, CoordinationError.needsPrimaryToCommit, &context)
        }
        let index = branches.index(of: request.key, id)
        let known =
            if let index { branches[at: index].record } else {
                given ?? intents.record(of: id, on: request.key)
            }
        guard known != nil || index != nil && store.isUndisturbed(request.key) else {
            return respond(to: request.origin, TransactionStep.lost, &context)
        }
        if known == nil, let index, let refusal = branches[at: index].refusalByRecordSize(context) {
            return respond(to: request.origin, refusal, &context)
        }
        let unreached = context.routing.unreachedPlaces(of: replicas)
        let needs =
            index.map { branches[at: $0].needs }
            ?? WriteNeeds(.growth, isPartial: ObjectPatch.isPatch(known ?? []))
        let size = store.withObject(handle) { $0.payloadSize }
        guard !rejectWrite(request, needs, size: size, replicas, unreached, &context) else {
            return
        }

        var record: [UInt8]
        var reply = Reply.integer(index == nil ? 0 : 1)
        if let index, store.canCommit(branches[at: index].staged, to: handle, &context) {
            record = store.commit(branches[at: index].staged, record: known, to: handle, &context)
            guard !record.isEmpty else {
                return respond(to: request.origin, CoordinationError.notMerged, &context)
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
                return respond(to: request.origin, CoordinationError.notMerged, &context)
            }
            record = sent
            if isOutdated { reply = TransactionStep.outdated }
        } else {
            intents.noteMissingBase(of: id, on: request.key)
            return respond(to: request.origin, TransactionStep.lost, &context)
        }
        intents.remove(of: id, on: request.key, &context)
        context.counters.writes += 1
        context.work.noteStored(bytes: record.count)
        // The record may be stored here already, and its batch written.
        context.batches.noteStore()
        if context.feed.isOn {
            noteChange(
                by: request, events: index.map { branches[at: $0].events } ?? [], context.feed)
        }
        send(
            record, reply, for: command, isOverwrite: false, needs,
            size: size, handle, replicas, unreached, &store, &context)
        if index != nil { endBranch(of: request.key, mayCommit: false, &store, &context) }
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
            let isPatch = ObjectPatch.isPatch(record)
            var delta = Delta(head: branch.staged.entry.object, headRecord: isPatch ? nil : record)
            if isPatch,
                store.withObject(handle, { $0.context.includes(branch.staged.base.context) })
            {
                delta.change = .patch([])
            }
            return (delta, record, false)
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

    // MARK: Ending

    /// - Parameter mayCommit: whether its record may be stored although this node has not done so.
    mutating func endBranch(
        of key: ObjectKey, mayCommit: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        end(branches.remove(key), mayCommit: mayCommit, &store, &context)
    }

    /// The same for a branch that has left its table.
    mutating func end(
        _ branch: Branch, mayCommit: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        store.endStaging(branch.staged, mayBeMerged: mayCommit && branch.isPrepared)
        release(branch.locks, on: branch.key, &store, &context)
    }

}
