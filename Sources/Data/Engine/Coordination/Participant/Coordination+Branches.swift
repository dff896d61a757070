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
            if !replicas.isHeldHere
                || reachable < request.consistency.bounded(by: replicas.primaries).r
            {
                respond(to: request.origin, TransactionStep.unavailable, &context)
            } else if !rejectIfBusy(request, &context) {
                return .read(handle, replicas)
            }
        case .commit(let record): commit(command, record, handle, replicas, &store, &context)
        case .release: respond(to: request.origin, .integer(0), &context)
        case .run, .prepare: respond(to: request.origin, TransactionStep.lost, &context)
        case nil: fatalError("the command is no step of a transaction")
        }
        return .done
    }

    /// The round of a `begin` has its locks.
    mutating func beginBranch(
        for command: PendingCommand, _ result: ReadRound.Result, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let request = command.request
        guard let claim = request.claim else { fatalError("the command claims nothing") }
        guard branches[request.key] == nil,
            branches.isDriverPresent(claim.id.driver, since: command.arrivedNs, context)
        else { return respond(to: request.origin, TransactionStep.lost, &context) }
        context.counters.branches += 1
        let branch = Branch(
            id: claim.id, locks: result.heldLocks, staged: store.beginStaging(result.handle),
            nowMs: context.now.wallMs, startedNs: context.now.monotonicNs,
            expiresNs: context.now.monotonicNs + UInt64(claim.leaseMs) * 1_000_000)
        branches.add(branch)
        let hold = Hold(
            batch: store.batch(of: result.handle), isDurable: context.settings.acknowledgesDurable)
        respond(to: request.origin, .ok, after: context.batches.left(of: hold), &context)
    }

    /// Takes a step that needs nothing but its branch. Returns false for any other request.
    @inline(never)
    mutating func takeStep(
        _ request: Request, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard let step = request.operation.transactionStep, branches[request.key]?.id == step.id
        else { return false }
        let reply: Reply
        switch step.kind {
        case .begin, .commit: return false
        case .release(let mayCommit):
            endBranch(of: request.key, mayCommit: mayCommit, &store, &context)
            reply = .integer(1)
        case .run(let operation, let command):
            var inner = request
            (inner.operation, inner.usesReserve) = (operation, step.usesReserve)
            reply = branches.update(request.key, &store) { branch, store in
                branch.run(inner, partOf: command, &context) {
                    store.stage($0, in: &$1.staged, nowMs: $1.nowMs, &$2)
                }
            }
        case .prepare:
            reply = branches.update(request.key, &store) { branch, _ in
                branch.refusal(toPrepare: request, &context) ?? branch.prepare()
            }
        }
        respond(to: request.origin, reply, &context)
        return true
    }

    // MARK: Committing

    private mutating func commit(
        _ command: PendingCommand, _ given: [UInt8]?, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let request = command.request
        let branch = branches[request.key].flatMap {
            $0.id == request.operation.transactionStep?.id ? $0 : nil
        }
        guard replicas.isHeldHere else {
            return rejectForQuorum(request.origin, CoordinationError.needsPrimaryToCommit, &context)
        }
        guard let (delta, record) = delta(of: branch, or: given, handle, &store, &context) else {
            return respond(to: request.origin, TransactionStep.lost, &context)
        }
        let unreached = context.routing.unreachedPlaces(of: replicas)
        let needs = branch?.needs ?? WriteNeeds(.growth, isPartial: ObjectPatch.isPatch(record))
        let size = branch?.staged.base.payloadSize ?? store.withObject(handle) { $0.payloadSize }
        guard !rejectWrite(request, needs, size: size, replicas, unreached, &context) else {
            return
        }
        store.snapshotBeforeChange(handle)
        guard store.merge(delta, into: handle, .fetched, &context) == nil else {
            return respond(to: request.origin, CoordinationError.notMerged, &context)
        }
        context.counters.writes += 1
        context.work.noteStored(bytes: record.count)
        // The record may be stored here already, and its batch written.
        context.batches.noteStore()
        if context.feed.isOn { noteChange(by: request, events: branch?.events ?? [], context.feed) }
        send(
            record, .integer(branch == nil ? 0 : 1), for: command, isOverwrite: false, needs,
            size: size, handle,
            replicas, unreached, &store, &context)
        if branch != nil { endBranch(of: request.key, mayCommit: false, &store, &context) }
    }

    /// What to merge and what to send; nil if this node has neither the branch nor what the record
    /// builds on.
    private func delta(
        of branch: Branch?, or given: [UInt8]?, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> (Delta, record: [UInt8])? {
        if let branch {
            guard branch.isPrepared || store.isUndisturbed(branch.staged) else { return nil }
            let record = branch.record ?? ReplicaStore.record(of: branch.staged)
            let isPatch = ObjectPatch.isPatch(record)
            var delta = Delta(head: branch.staged.entry.object, headRecord: isPatch ? nil : record)
            if isPatch,
                store.withObject(handle, { $0.context.includes(branch.staged.base.context) })
            {
                delta.change = .patch([])
            }
            return (delta, record)
        }
        guard let given,
            case .delta(var delta) = store.receive(given, from: context.routing.node, for: handle)
        else { return nil }
        // A recovery may come after the key was deleted and purged.
        let before = delta.fingerprint
        store.dropPurged(of: &delta, handle: handle, context)
        // Or after a flush. Fallback nodes would store the flushed values in their hints.
        if context.routing.flushStamp > .zero, delta.head.hasEvent(upTo: context.routing.flushStamp)
        {
            delta.head.dropEntries(upTo: context.routing.flushStamp)
            let rest = delta.head.encoded()
            return (Delta(head: delta.head, headRecord: rest), rest)
        }
        return (delta, delta.fingerprint == before ? given : delta.head.encoded())
    }

    // MARK: Ending

    /// - Parameter mayCommit: whether its record may be stored although this node has not done so.
    mutating func endBranch(
        of key: ObjectKey, mayCommit: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let branch = branches.remove(key)
        store.endStaging(branch.staged, mayBeMerged: mayCommit && branch.isPrepared)
        release(branch.locks, on: key, &store, &context)
    }

}
