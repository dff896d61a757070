internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// Keeping work on many elements off the loop. docs/internals/collections.md has the design.
///
/// A worker computes on a snapshot while the key's requests wait, and the loop stores the new pages
/// in slices. The requests then go on as if they had just arrived, and find the `Precomputed`
/// result. One runs at a time, which bounds the memory and leaves workers for loads.
extension Coordination {
    func isPrecomputing(_ key: ObjectKey) -> Bool {
        precomputations.contains { $0.result.key == key }
    }

    // MARK: Commands

    /// Whether the command must wait for a worker, on its own behalf or another's.
    @inline(never)
    mutating func awaitsPrecomputation(
        _ command: PendingCommand, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let (request, nowMs) = (command.request, context.now.wallMs)
        guard request.locking != .exempt else { return false }
        if isPrecomputing(request.key) { return true }
        let sizeMax = context.settings.loopSizeMax
        let isLong = store.withObject(handle) {
            request.operation.processes(over: sizeMax, of: $0, nowMs: nowMs)
        }
        // A transaction is about to change the key.
        guard isLong, keyLocks.claimsEndNs(on: request.key) == nil else { return false }
        let staged = store.privateCopy(of: handle, as: nil)
        return precompute(
            request.operation, on: staged, nowMs: nowMs, sequence: command.sequence, &store,
            &context)
    }

    /// The same for a step of the branch at `index`. Returns whether it has taken the request.
    @inline(never)
    mutating func defers(
        _ step: TransactionStep, _ request: Request, branch index: Int, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        switch step.kind {
        case .begin, .release: return false
        case .run(let operation, _) where operation.mayProcessMuch && !isPrecomputing(request.key):
            guard !branches[at: index].isPrepared else { return false }
            branches[at: index].setClock(step.nowMs)
            let (staged, nowMs) = (branches[at: index].staged, branches[at: index].nowMs)
            guard
                operation.processes(
                    over: context.settings.loopSizeMax, of: staged.entry.object, nowMs: nowMs),
                precompute(operation, on: staged, nowMs: nowMs, sequence: .max, &store, &context)
            else { return false }
        case .run, .prepare, .commit, .commitTogether: break
        }
        guard let place = precomputations.firstIndex(where: { $0.result.key == request.key }) else {
            return false
        }
        precomputations[place].steps.append(request)
        if case .peer = request.origin {
            let dueNs = context.deadlineNs(timeoutMs: request.consistency.timeoutMs / 2)
            precomputations[place].refusalNs = min(precomputations[place].refusalNs, dueNs)
        }
        return true
    }

    private mutating func precompute(
        _ operation: Operation, on staged: StagedObject, nowMs: UInt64, sequence: UInt64,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (key, object, now) = (staged.entry.key, staged.entry.object, context.now)
        guard object.latestStamp <= context.clock.stampLimit(now),
            mayPrecompute(.command(operation), on: object, key, sequence: sequence, context),
            let pages = store.emptyPages(of: key, context)
        else { return false }
        context.now = Now(monotonicNs: now.monotonicNs, wallMs: nowMs)
        let input = Evaluator.makeInput(object, &context)
        context.now = now
        let write =
            operation.kind == .read ? nil : store.precomputation(on: staged, into: pages, &context)
        enqueue(.command(operation), on: object, key, nowMs: nowMs, &context) { result in
            let outcome = operation.evaluate(input)
            if let mutation = outcome.mutation, !object.isCorrupt { write?(mutation, &result) }
            if !object.isCorrupt { result.outcome = outcome }
        }
        return true
    }

    // MARK: Peers' writes

    /// Whether a worker decodes the write first. It is served again afterwards.
    @inline(never)
    mutating func precomputes(
        _ record: [UInt8], of key: ObjectKey, _ write: EarlyMessages.Waiting,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let own = store.peek(key).map { store.copy(of: $0) } ?? Object()
        let (settings, isPatch) = (context.settings, ObjectPatch.isPatch(record))
        guard Precomputed.isWorthRewriting(size: own.cellsSize, for: record, settings),
            !isPatch || !own.isUnknown, context.accepts(write.header, about: key),
            context.routing.holds(key), indexOfRecord(on: key) == nil,
            precomputations.reduce(0, { $0 + ($1.recordSize ?? 0) }) < settings.writeBytesMax,
            mayPrecompute(.record(record), on: own, key, sequence: 0, context),
            let pages = store.emptyPages(of: key, context)
        else { return false }
        enqueue(.record(record), on: own, key, nowMs: context.now.wallMs, &context) { result in
            // A completed patch can have cells that its sender lacks.
            guard let delta = Delta(decoding: record, completedWith: own),
                delta.head.fingerprint == delta.fingerprint
            else { return }
            result.rewrite(delta.head, for: record, into: pages, settings)
        }
        precomputations[precomputations.count - 1].write = write
        return true
    }

    /// Whether the message waits behind a write of its key, as if the network had delayed it.
    @inline(never)
    mutating func holdsBack(
        _ waiting: EarlyMessages.Waiting, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard let key = waiting.message.orderedKey, let index = indexOfRecord(on: ObjectKey(key)),
            precomputations[index].write != nil
        else { return false }
        guard precomputations[index].laterMessages.hasRoom(context.settings) else {
            releaseMessages(at: index, &store, &context)
            return false
        }
        precomputations[index].laterMessages.append(waiting)
        return true
    }

    /// Serves all held messages at once, so that a lost node's locks go with its others.
    mutating func releaseMessages(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for index in precomputations.indices { releaseMessages(at: index, &store, &context) }
    }

    private mutating func releaseMessages(
        at index: Int, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let write = precomputations[index].write.take() else { return }
        let later = precomputations[index].laterMessages.take()
        serve(held: [write] + later, &store, &context)
    }

    private mutating func serve(
        held: [EarlyMessages.Waiting], _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for one in held {
            serve(
                one.late(nowNs: context.now.monotonicNs), from: one.node, link: one.link,
                one.header, &store, &context)
        }
    }

    private func indexOfRecord(on key: ObjectKey) -> Int? {
        precomputations.firstIndex { $0.result.key == key && $0.recordSize != nil }
    }

    // MARK: Running

    private func mayPrecompute(
        _ subject: Precomputed.Subject, on object: Object, _ key: ObjectKey, sequence: UInt64,
        _ context: borrowing ShardContext
    ) -> Bool {
        guard precomputations.count < Precomputation.countMax else { return false }
        return !context.precomputed.contains(
            subject, on: key, base: object.fingerprint, sequence: sequence)
    }

    private mutating func enqueue(
        _ subject: Precomputed.Subject, on object: Object, _ key: ObjectKey, nowMs: UInt64,
        _ context: inout ShardContext, work: @escaping @Sendable (inout Precomputed) -> Void
    ) {
        let empty = Precomputed(
            key: key, subject: subject, base: object.fingerprint, nowMs: nowMs,
            startedNs: context.now.monotonicNs)
        precomputations.append(Precomputation(result: empty, stage: .queued(work)))
        startWorker(&context)
    }

    private mutating func startWorker(_ context: inout ShardContext) {
        guard case .queued(let work) = precomputations.first?.stage else { return }
        precomputations[0].stage = .running
        let empty = precomputations[0].result
        let job = BulkWork.readPages(
            {
                var result = empty
                work(&result)
                return .precomputed(result)
            }, otherwise: .precomputed(empty))
        context.effects.append(.bulk(job, after: .none))
    }

    mutating func notePrecomputed(
        _ given: Precomputed, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard case .running = precomputations.first?.stage else {
            fatalError("no worker was running")
        }
        var result = given
        // The copy must be the only holder of the pages, whose version it freezes at its end.
        if let pages = result.pages.take(), !store.addCopy(pages, of: result.key, &context) {
            (result.object, result.pageChanges) = (nil, [])
        }
        (precomputations[0].result, precomputations[0].stage) = (result, .storing(batch: 0))
        storePrecomputed(&store, &context)
    }

    /// Stores the next slice of pages once the last is written, and ends the wait after them all.
    @inline(never)
    mutating func storePrecomputed(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard case .storing(let batch) = precomputations.first?.stage else { return }
        // A copy that was dropped counts as corrupt, and its range is deleted.
        if precomputations[0].result.object?.isCorrupt == true
            || batch > 0 && context.isSpaceExhausted
        {
            if let object = precomputations[0].result.object.take() {
                store.copies.keep(holding: object, untilNs: 0)
            }
            precomputations[0].result.pageChanges = []
            return finishPrecomputation(&store, &context)
        }
        guard batch <= context.batches.written else { return }
        guard !precomputations[0].result.pageChanges.isEmpty else {
            if batch > 0, let object = precomputations[0].result.object {
                let untilNs = context.now.monotonicNs + PrecomputedResults.keptNs
                store.copies.keep(holding: object, untilNs: untilNs)
            }
            return finishPrecomputation(&store, &context)
        }
        var room = context.settings.pageLimits.stepSize
        while room > 0, let change = precomputations[0].result.pageChanges.popLast() {
            if case .put(_, let key, let value) = change { room -= key.count + value.count }
            context.write(change)
        }
        precomputations[0].stage = .storing(batch: context.batches.open)
    }

    private mutating func finishPrecomputation(
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var done = precomputations.removeFirst()
        let result = done.result
        context.precomputed.add(result, after: lastSequence, context.now)
        // Enough for a round, in which the other replicas take at least 4 KiB per millisecond.
        let extraMs = UInt32(clamping: 100 + (result.record?.count ?? 0) / 4096)
        for lane in queues.allLanes {
            let request = queues[queues.head(of: lane)].command.request
            guard request.key == result.key, request.mayBeForwarded else { continue }
            extendTimeouts(in: lane, by: extraMs, context.now)
        }
        if let write = done.write {
            serve(held: [write] + done.laterMessages.take(), &store, &context)
        }
        for step in done.steps { admit(step, &store, &context) }
        wakeRetries(&context)
        startWorker(&context)
    }

    /// Refuses forwarded steps in time, so that their sender allows more and sends them again.
    mutating func tickPrecomputations(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        context.precomputed.tick(nowNs: nowNs, into: &context.effects)
        for index in precomputations.indices where precomputations[index].refusalNs <= nowNs {
            precomputations[index].refusalNs = .max
            for step in exchange(&precomputations[index].steps, with: []) {
                if case .peer = step.origin {
                    refuse(step, CoordinationError.lockTimeout, .locked, &context)
                } else {
                    precomputations[index].steps.append(step)
                }
            }
        }
        storePrecomputed(&store, &context)
    }
}

extension PeerMessage {
    /// The key of a request that relies on arriving after the key's earlier writes.
    fileprivate var orderedKey: PeerKey? {
        switch self {
        case .write(_, let key, _, _, _, _, _), .check(_, let key, _, _),
            .lock(_, let key, _, _, _), .unlock(_, let key), .intent(_, let key, _, _, _):
            key
        case .hint, .handoff, .hintsWanted, .tree, .epochWanted, .cellsWanted, .wait, .bound, .log,
            .forward, .execute, .wrote, .wroteBeside, .handedOver, .hintsKept, .treeTold,
            .epochTold, .same, .differs, .forwarded, .executed, .refused, .control:
            nil
        }
    }
}
