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
struct Precomputations: Sendable {
    /// In order of arrival. Only the first is past `queued`.
    private var jobs: [Precomputation] = []

    @inline(__always) var isEmpty: Bool { jobs.isEmpty }
    var indices: Range<Int> { jobs.indices }

    func isPrecomputing(_ key: ObjectKey) -> Bool {
        jobs.contains { $0.result.key == key }
    }

    // MARK: Commands

    /// Whether the command must wait for a worker, on its own behalf or another's.
    @inline(never)
    mutating func awaitsPrecomputation(
        _ command: PendingCommand, _ handle: CacheHandle, _ locks: inout LockService,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        let (request, nowMs) = (command.request, context.now.wallMs)
        guard !request.continuesBranch else { return false }
        if isPrecomputing(request.key) { return true }
        let sizeMax = context.settings.loopSizeMax
        let isLong = store.withObject(handle) {
            request.operation.processes(over: sizeMax, of: $0, nowMs: nowMs)
        }
        // A transaction is about to change the key.
        guard isLong, locks.keyLocks.claimsEndNs(on: request.key) == nil else { return false }
        let staged = store.privateCopy(of: handle, as: nil)
        return precompute(
            request.operation, on: staged, nowMs: nowMs, sequence: command.sequence, &store,
            &context)
    }

    /// The same for a command in a branch.
    @inline(never)
    mutating func awaitsPrecomputation(
        _ operation: Operation, on branch: borrowing Branch, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let (staged, nowMs) = (branch.staged, branch.nowMs)
        return operation.processes(
            over: context.settings.loopSizeMax, of: staged.entry.object, nowMs: nowMs)
            && precompute(operation, on: staged, nowMs: nowMs, sequence: .max, &store, &context)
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
        enqueue(.command(operation), on: object, key, nowMs: input.ttlClockMs, &context) { result in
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
            jobs.reduce(0, { $0 + ($1.recordSize ?? 0) }) < settings.writeBytesMax,
            mayPrecompute(.record(record), on: own, key, sequence: 0, context),
            let pages = store.emptyPages(of: key, context)
        else { return false }
        enqueue(.record(record), on: own, key, nowMs: context.ttlClockMs, &context) { result in
            // A completed patch can have cells that its sender lacks.
            guard let delta = Delta(decoding: record, completedWith: own),
                delta.head.fingerprint == delta.fingerprint
            else { return }
            result.rewrite(delta.head, for: record, into: pages, settings)
        }
        jobs[jobs.count - 1].write = write
        return true
    }

    /// Keeps a message behind a write of its key, as if the network had delayed it, and returns
    /// nil. Otherwise returns the messages that must be served before it.
    mutating func holdBack(_ waiting: EarlyMessages.Waiting, _ context: borrowing ShardContext)
        -> [EarlyMessages.Waiting]?
    {
        guard let key = waiting.message.orderedKey, let index = indexOfRecord(on: ObjectKey(key)),
            jobs[index].write != nil
        else { return [] }
        guard jobs[index].laterMessages.hasRoom(context.settings) else {
            return takeMessages(at: index)
        }
        jobs[index].laterMessages.append(waiting)
        return nil
    }

    mutating func takeMessages(at index: Int) -> [EarlyMessages.Waiting] {
        guard let write = jobs[index].write.take() else { return [] }
        return [write] + jobs[index].laterMessages.take()
    }

    private func indexOfRecord(on key: ObjectKey) -> Int? {
        jobs.firstIndex { $0.result.key == key && $0.recordSize != nil }
    }

    // MARK: Running

    private func mayPrecompute(
        _ subject: Precomputed.Subject, on object: Object, _ key: ObjectKey, sequence: UInt64,
        _ context: borrowing ShardContext
    ) -> Bool {
        guard jobs.count < Precomputation.countMax else { return false }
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
        jobs.append(Precomputation(result: empty, stage: .queued(work)))
        startWorker(&context)
    }

    mutating func startWorker(_ context: inout ShardContext) {
        guard case .queued(let work) = jobs.first?.stage else { return }
        jobs[0].stage = .running
        let empty = jobs[0].result
        let job = BulkWork.readPages(
            {
                var result = empty
                work(&result)
                return .precomputed(result)
            }, otherwise: .precomputed(empty))
        context.effects.append(.bulk(job, after: .none))
    }

    mutating func noteResult(
        _ given: Precomputed, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard case .running = jobs.first?.stage else {
            fatalError("no worker was running")
        }
        var result = given
        // The copy must be the only holder of the pages, whose version it freezes at its end.
        if let pages = result.pages.take(), !store.addCopy(pages, of: result.key, &context) {
            (result.object, result.pageChanges) = (nil, [])
        }
        (jobs[0].result, jobs[0].stage) = (result, .storing(batch: 0))
    }

    /// Stores the next slice of pages once the last is written. Returns whether the first
    /// precomputation is complete.
    mutating func storePages(_ store: inout ReplicaStore, _ context: inout ShardContext) -> Bool {
        guard case .storing(let batch) = jobs.first?.stage else { return false }
        // A copy that was dropped counts as corrupt, and its range is deleted.
        if jobs[0].result.object?.isCorrupt == true || batch > 0 && context.space.holdsBatches {
            if let object = jobs[0].result.object.take() {
                store.copies.keep(holding: object, untilNs: 0)
            }
            jobs[0].result.pageChanges = []
            return true
        }
        guard batch <= context.batches.written else { return false }
        guard !jobs[0].result.pageChanges.isEmpty else {
            if batch > 0, let object = jobs[0].result.object {
                let untilNs = context.now.monotonicNs + PrecomputedResults.keptNs
                store.copies.keep(holding: object, untilNs: untilNs)
            }
            return true
        }
        var room = context.settings.pageLimits.stepSize
        while room > 0, let change = jobs[0].result.pageChanges.popLast() {
            if case .put(_, let key, let value) = change { room -= key.count + value.count }
            context.write(change)
        }
        jobs[0].stage = .storing(batch: context.batches.open)
        return false
    }

    mutating func removeFirst() -> Precomputation { jobs.removeFirst() }
}

extension PeerMessage {
    /// The key of a request that relies on arriving after the key's earlier writes.
    fileprivate var orderedKey: PeerKey? {
        switch self {
        case .write(_, let key, _, _, _, _, _, _, _), .check(_, let key, _, _, _),
            .lock(_, let key, _, _, _), .unlock(_, let key), .chosen(let key, _),
            .intent(_, let key, _, _, _),
            .propose(_, let key, _):
            key
        case .hint, .handoff, .hintsWanted, .tree, .epochWanted, .inquiry, .probe, .shown, .outbid,
            .cellsWanted, .wait, .bound, .log, .batch, .batchServed,
            .forward, .execute, .wrote, .wroteBeside, .handedOver, .hintsKept, .treeTold,
            .epochTold, .same, .differs, .forwarded, .executed, .refused, .control:
            nil
        }
    }
}

extension PeerMessage {
    /// The record of a write or a proposal, if it has more bytes.
    @inline(__always)
    func write(largerThan size: Int) -> (key: ObjectKey, record: [UInt8])? {
        if case .write(_, let key, _, let record, _, _, _, _, _) = self, record.count > size {
            return (ObjectKey(key), record)
        }
        guard case .propose(_, let key, let write) = self, write.record.count > size,
            write.prepare == nil
        else { return nil }
        return (ObjectKey(key), write.record)
    }
}
