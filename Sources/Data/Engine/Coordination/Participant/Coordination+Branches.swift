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
            isDriverPresent(claim.id.driver, since: command.arrivedNs, context)
        else { return respond(to: request.origin, TransactionStep.lost, &context) }
        context.counters.branches += 1
        branches[request.key] = Branch(
            id: claim.id, locks: result.heldLocks, staged: store.beginStaging(result.handle),
            nowMs: context.now.wallMs, startedNs: context.now.monotonicNs,
            expiresNs: context.now.monotonicNs + UInt64(claim.leaseMs) * 1_000_000)
        let hold = Hold(
            batch: store.batch(of: result.handle), isDurable: context.settings.acknowledgesDurable)
        respond(to: request.origin, .ok, after: context.batches.left(of: hold), &context)
    }

    /// A driver that has restarted while its command waited would never end the branch.
    func isDriverPresent(_ driver: NodeNumber, since ns: UInt64, _ context: borrowing ShardContext)
        -> Bool
    {
        guard ns >= driversLostNs[driver] ?? 0 else { return false }
        if driver == context.routing.node { return true }
        return context.routing.canReach(driver)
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
            reply = updateBranch(of: request.key, &store) { branch, store in
                Self.run(inner, partOf: command, on: &branch, &context) {
                    store.stage($0, in: &$1.staged, nowMs: $1.nowMs, &$2)
                }
            }
        case .prepare:
            reply = updateBranch(of: request.key, &store) { branch, _ in
                Self.refusal(toPrepare: branch, request, &context) ?? Self.prepare(&branch)
            }
        }
        respond(to: request.origin, reply, &context)
        return true
    }

    private mutating func updateBranch(
        of key: ObjectKey, _ store: inout ReplicaStore,
        _ body: (inout Branch, inout ReplicaStore) -> Reply
    ) -> Reply {
        guard var branch = branches.removeValue(forKey: key) else {
            fatalError("no branch is open")
        }
        defer { branches[key] = branch }
        guard !branch.isPrepared, store.isUndisturbed(branch.staged) else {
            return TransactionStep.lost
        }
        return body(&branch, &store)
    }

    /// - Parameter stage: makes a write on the branch.
    static func run(
        _ request: Request, partOf command: String, on branch: inout Branch,
        _ context: inout ShardContext, stage: (Mutation, inout Branch, inout ShardContext) -> Void
    ) -> Reply {
        invariant(!branch.isPrepared, "a prepared branch cannot change")
        // A block's commands arrive in batches, so the driver's check of the limit comes too late.
        let isInBlock = command == "exec"
        if isInBlock, branch.repliedBytes > TransactionStep.repliesBytesMax,
            request.operation.kind == .read,
            request.operation.workload(onValueOf: 1) > 0
        {
            return .array([TransactionStep.repliesTooLarge, .integer(branch.hasWrites ? 1 : 0)])
        }
        let now = context.now
        context.now = Now(monotonicNs: now.monotonicNs, wallMs: branch.nowMs)
        var (plain, needsReserve) = (request, false)
        plain.usesReserve = false
        var evaluation = Evaluator.evaluate(plain, onLarge: &branch.staged.entry, as: nil, &context)
        if request.usesReserve, case .reply(CoordinationError.diskFull, _) = evaluation {
            needsReserve = true
            evaluation = Evaluator.evaluate(
                request, onLarge: &branch.staged.entry, as: nil, &context)
        }
        context.now = now
        var result: Reply
        switch evaluation {
        case .reply(let reply, let isFound):
            // The transaction fails as a whole, and not this command.
            guard reply != CoordinationError.diskFull else { return reply }
            context.counters.reads += 1
            if request.operation.kind == .read { context.counters.noteLookup(isFound: isFound) }
            result = reply
        case .write(let reply, .plain(let mutation)):
            let existed = branch.staged.entry.object.isLive(nowMs: branch.nowMs)
            stage(mutation, &branch, &context)
            branch.needs.add(WriteNeeds(.plain(mutation), of: request.operation))
            if !context.feed.events.isEmpty, branch.events.count < Branch.eventsMax {
                branch.events += KeyEvent.all(
                    of: request.operation, partOf: command, mutation, existed: existed,
                    exists: branch.staged.entry.object.isLive(nowMs: branch.nowMs))
            }
            result = reply
        case .write: fatalError("the operation may not run in a transaction")
        }
        if isInBlock, case let size = result.memorySize, size >= Branch.countedReplySizeMin {
            branch.repliedBytes += size
            if branch.repliedBytes > TransactionStep.repliesBytesMax {
                result = TransactionStep.repliesTooLarge
            }
        }
        var parts = [result, .integer(branch.hasWrites ? 1 : 0)]
        if request.usesReserve {
            parts += [.integer(Int64(branch.growth)), .integer(needsReserve ? 1 : 0)]
        }
        return .array(parts)
    }

    /// After the decision it is too late to find that a key's write cannot reach its quorum.
    private static func refusal(
        toPrepare branch: Branch, _ request: Request, _ context: inout ShardContext
    ) -> Reply? {
        let (replicas, size) = (branch.locks.replicas, branch.staged.base.payloadSize)
        guard branch.hasWrites, !context.routing.unreachedPlaces(of: replicas).isEmpty else {
            return nil
        }
        return WriteOutlook(request, branch.needs, size: size, replicas, &context).unreachableError
    }

    static func prepare(_ branch: inout Branch) -> Reply {
        invariant(!branch.isPrepared, "a branch was prepared twice")
        guard branch.hasWrites else { return .null }
        let record = ReplicaStore.record(of: branch.staged)
        branch.record = record
        return record.count <= TransactionStep.recordsSizeMax ? .bulk(record) : .integer(0)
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
        return (delta, delta.fingerprint == before ? given : delta.head.encoded())
    }

    // MARK: Ending

    /// - Parameter mayCommit: whether its record may be stored although this node has not done so.
    mutating func endBranch(
        of key: ObjectKey, mayCommit: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        guard let branch = branches.removeValue(forKey: key) else {
            fatalError("no branch is open")
        }
        invariant(branch.isPrepared || !branch.isRecovering, "an unprepared branch was recovered")
        store.endStaging(branch.staged, mayBeMerged: mayCommit && branch.isPrepared)
        release(branch.locks, on: key, &store, &context)
    }

    var sortedBranches: [Branch] {
        branches.sorted { $0.value.locks.round < $1.value.locks.round }.map(\.value)
    }
}
