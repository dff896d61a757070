internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// The `commit` step of a `Transaction`, as a write of its coordinator.
extension Coordination {
    /// Stores and sends the write, and then ends the key's branch if that is here.
    mutating func commitStep(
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
        let index = participant.branches.index(of: request.key, id)
        let known =
            if let index { participant.branches[at: index].record } else {
                given ?? lockService.intents.record(of: id, on: request.key)
            }
        guard known != nil || index != nil && store.isUndisturbed(request.key) else {
            return respond(to: request.origin, TransactionStep.lost, &context)
        }
        if known == nil, let index,
            let refusal = participant.branches[at: index].refusalByRecordSize(context)
        {
            return respond(to: request.origin, refusal, &context)
        }
        let unreached = context.routing.unreachedPlaces(of: replicas)
        let needs =
            index.map { participant.branches[at: $0].needs }
            ?? WriteNeeds(.growth, isPartial: ObjectPatch.isPatch(known ?? []))
        let size = store.withObject(handle) { $0.payloadSize }
        // A prepared write can no longer be undone, so it is stored even without its quorum. That
        // may need a lost member, whose removal waits for the intents.
        let isRejected =
            known != nil
            ? replies.rejectIfTooLate(request, &context)
            : replies.rejectWrite(request, needs, size: size, replicas, unreached, &context)
        guard !isRejected else { return }

        var record: [UInt8]
        var reply = (index == nil ? StepResult.Commit.recordStored : .branchStored).reply
        if let index,
            let stored = participant.branches[at: index].update({
                store.canCommit($0.staged, to: handle, &context)
                    ? store.commit($0.staged, record: known, to: handle, &context) : nil
            })
        {
            record = stored
            guard !record.isEmpty else {
                return respond(to: request.origin, CoordinationError.notMerged, &context)
            }
            record =
                known
                ?? (Object.isOutline(record: record.span)
                    ? store.copy(of: handle).encodedForPeer() : record)
        } else if let (delta, sent, isOutdated) = Self.delta(
            of: index.map { participant.branches[at: $0] }, or: known, handle, &store, &context)
        {
            store.snapshotBeforeChange(handle)
            guard store.merge(delta, into: handle, .fetched, &context) == nil else {
                return respond(to: request.origin, CoordinationError.notMerged, &context)
            }
            record = sent
            if isOutdated { reply = TransactionStep.outdated }
        } else {
            lockService.intents.noteMissingBase(of: id, on: request.key)
            return respond(to: request.origin, TransactionStep.lost, &context)
        }
        lockService.intents.remove(of: id, on: request.key, &context)
        context.counters.writes += 1
        context.work.noteStored(bytes: record.count)
        // The record may be stored here already, and its batch written.
        context.batches.noteStore()
        if context.feed.isOn {
            replies.noteChange(
                by: request, events: index.map { participant.branches[at: $0].events } ?? [],
                context.feed)
        }
        let write = StoredWrite(
            record: record, reply: reply, needs: needs, size: size, unreached: unreached)
        if let index, batch(commit: command, ofBranchAt: index, write, &store, &context) { return }
        send(write, for: command, handle, replicas, &store, &context)
        if index != nil { endBranch(of: request.key, mayCommit: false, &store, &context) }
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
}
