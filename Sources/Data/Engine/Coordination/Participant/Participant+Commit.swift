internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// What a commit needs to know of a branch, which is expensive to copy.
private struct CommitTerms {
    let record: [UInt8]?
    let needs: WriteNeeds
    let events: [KeyEvent]
    let replicas: ReplicaSet
    let round: UInt64
    let preparation: UInt64
    let isChosen: Bool
    let isDeferrable: Bool

    @inline(__always)
    init(of branch: inout Branch, for request: Request) {
        (record, needs, events) = (branch.record, branch.needs, branch.events)
        (replicas, round, preparation) = (
            branch.round.replicas, branch.round.id, branch.preparation
        )
        isChosen = preparation != 0 && !branch.round.ballot.isZero
        isDeferrable =
            branch.round.isDirect && !branch.staged.changesExistence
            && branch.isAcknowledgedByIntents(request)
    }
}

/// The `commit` step of a `Transaction`, as a write of its coordinator.
extension Participant {
    /// Stores and sends the write, and then ends the key's branch if that is here. The write is
    /// the notice of the replicas' intents.
    ///
    /// - Parameter given: the driver's copy of the record.
    mutating func commit(
        _ command: PendingCommand, _ given: [UInt8]?, _ handle: CacheHandle, _ replicas: ReplicaSet,
        _ writes: inout QuorumWrites, _ locks: inout LockService, _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let request = command.request
        guard let id = request.operation.transactionStep?.id else {
            fatalError("the command is no step")
        }
        let index = branches.index(of: request.key, id)
        let branch = index.map { branches[at: $0].update { CommitTerms(of: &$0, for: request) } }
        let known =
            if let branch { branch.record } else {
                given ?? locks.intents.record(of: id, on: request.key)
            }
        guard known != nil || branch != nil && store.isUndisturbed(request.key) else {
            return replies.respond(to: request.origin, TransactionStep.lost, &context)
        }
        if known == nil, let index, let refusal = branches[at: index].refusalByRecordSize(context) {
            return replies.respond(to: request.origin, refusal, &context)
        }
        let unreached = context.routing.unreachedPlaces(of: replicas)
        let needs =
            branch?.needs ?? WriteNeeds(.growth, isPartial: ObjectPatch.isPatch(known ?? []))
        let size = store.withObject(handle) { $0.payloadSize }
        // A prepared write can no longer be undone, so it is stored even without its quorum. That
        // may need a lost member, whose removal waits for the intents.
        let isRejected =
            known != nil
            ? replies.rejectIfTooLate(request, &context)
            : replies.rejectWrite(request, needs, size: size, replicas, unreached, &context)
        guard !isRejected else { return }
        let isChosen = branch?.isChosen == true
        let isBacked = isChosen && store.isBacked(handle, context)
        let (record, reply) =
            index.flatMap {
                branches[at: $0].update { Self.store(&$0, as: known, handle, &store, &context) }
            }
            ?? Self.merge(index.map { branches[at: $0] }, or: known, handle, &store, &context)
        guard !reply.isError else {
            if reply == TransactionStep.lost {
                locks.intents.noteMissingBase(of: id, on: request.key)
            }
            return replies.respond(to: request.origin, reply, &context)
        }
        if isBacked { store.markBacked(handle) }
        locks.intents.remove(of: id, on: request.key, &context)
        if branch == nil { locks.noteCommit(of: id, on: request.key, &context) }
        context.counters.writes += 1
        context.work.noteStored(bytes: record.count)
        // The record may be stored here already, and its batch written.
        context.batches.noteStore()
        if context.feed.isOn {
            replies.noteChange(by: request, events: branch?.events ?? [], context.feed)
        }
        // Release 0.4.0 keeps the lock after it has merged the write.
        let stored =
            context.routing.usesBallots && record == known
            ? branch.map { preparations.places(storing: $0.preparation) } : nil
        let write = StoredWrite(
            record: record, reply: reply, needs: needs, size: size, unreached: unreached,
            isChosen: isChosen,
            isDeferrable: branch?.isDeferrable == true,
            lockRound: stored == nil ? 0 : branch?.round ?? 0)
        writes.send(write, for: command, handle, replicas, &replies, &store, &context)
        guard let branch else { return }
        let isCurrent = branch.replicas === replicas
        let kept = isCurrent ? stored?.subtracting(unreached.union(replicas.ownPlace)) : nil
        end(
            branches.remove(request.key), mayCommit: false, except: kept ?? PlaceSet(), &locks,
            &store, &context)
    }

    /// Stores the branch as it is. Returns what to send and the step's reply, or nil if it needs a
    /// merge.
    private static func store(
        _ branch: inout Branch, as known: [UInt8]?, _ handle: CacheHandle,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> (record: [UInt8], reply: Reply)? {
        guard store.canCommit(branch.staged, to: handle, &context) else { return nil }
        let record = store.commit(branch.staged, record: known, to: handle, &context)
        guard !record.isEmpty else { return ([], CoordinationError.notMerged) }
        let sent =
            known
            ?? (Object.isOutline(record: record.span)
                ? store.copy(of: handle).encodedForPeer() : record)
        return (sent, StepResult.Commit.branchStored.reply)
    }

    /// The same by a merge of the branch, or without one of the record.
    @inline(never)
    private static func merge(
        _ branch: Branch?, or known: [UInt8]?, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> (record: [UInt8], reply: Reply) {
        let reply = (branch == nil ? StepResult.Commit.recordStored : .branchStored).reply
        guard let (delta, sent, isOutdated) = delta(of: branch, or: known, handle, &store, &context)
        else {
            return ([], TransactionStep.lost)
        }
        store.snapshotBeforeChange(handle)
        guard store.merge(delta, into: handle, .fetched, &context) == nil else {
            return ([], CoordinationError.notMerged)
        }
        return (sent, isOutdated ? TransactionStep.outdated : reply)
    }

    /// What to merge and what to send; nil if this node has neither the branch nor what the record
    /// builds on.
    private static func delta(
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

    // MARK: The only replica

    /// Stores and ends the branches in one batch, and returns the reply: see
    /// `TransactionStep.Kind.commitTogether`.
    mutating func commitTogether(
        _ keys: [ObjectKey], of id: TransactionID, for request: Request, _ locks: inout LockService,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> (Reply, Hold) {
        let handles = keys.compactMap { soleEntry(of: $0, id, &store, &context) }
        guard handles.count == keys.count else {
            return (StepResult.CommitTogether.declined.reply, .none)
        }
        for handle in handles { store.pin(handle) }
        var reply = StepResult.CommitTogether.stored.reply
        var hold = Hold(batch: 0, isDurable: context.settings.acknowledgesDurable)
        for (key, handle) in zip(keys, handles) {
            let branch = branches.remove(key)
            if !Self.commitAlone(branch, to: handle, for: request, &hold, &store, &context) {
                reply = CoordinationError.notMerged
            }
            store.unpin(handle)
            end(branch, mayCommit: false, &locks, &store, &context)
        }
        if hold.isDurable { context.syncSoon() }
        return (reply, hold)
    }

    /// The key's entry, if its branch can be stored there at once and nowhere else.
    private mutating func soleEntry(
        of key: ObjectKey, _ id: TransactionID, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> CacheHandle? {
        let replicas = context.routing.replicas(of: key)
        guard replicas.isSole, replicas.isServedHere, let index = branches.index(of: key, id),
            store.isUndisturbed(key), let handle = store.peek(key),
            store.canCommit(branches[at: index].staged, to: handle, &context)
        else { return nil }
        return handle
    }

    /// Stores one branch of a `commitTogether` step, and updates the step's hold. Returns false if
    /// the store has refused it.
    private static func commitAlone(
        _ branch: Branch, to handle: CacheHandle, for request: Request, _ hold: inout Hold,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard branch.hasWrites else { return true }
        let size = store.commit(branch.staged, record: nil, to: handle, &context).count
        context.counters.writes += 1
        context.work.noteStored(bytes: size)
        hold = Hold(
            batch: context.batches.open, isDurable: hold.isDurable || branch.wantsDurability)
        if context.feed.isOn {
            var change = KeyChange(key: branch.key, events: context.feed.wanted(branch.events))
            if case .client(let number) = request.origin { change.client = number }
            context.emit(change, after: hold)
        }
        return size > 0
    }
}
