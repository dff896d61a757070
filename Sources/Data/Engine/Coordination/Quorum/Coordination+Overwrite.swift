internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletObjects
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// An overwrite that needs a second round.
struct IncompleteOverwrite: Sendable {
    let round: WriteRound
    let rest: Overwrite.Rest
    /// False for a deletion.
    let leavesValue: Bool
}

/// Overwrites: superseding what the coordinator did not know, and reads that follow one.
///
/// With w > n/2, every earlier acknowledged write is on one of the replicas that acknowledge an
/// overwrite, and they report what it has not superseded. The coordinator merges the reports, ranks
/// its value above theirs, removes the rest by one more event, and replies when w replicas have
/// that. This happens only if two coordinators write at once, or one has missed a write.
extension Coordination {
    /// How long to wait for the replica that can tell whether a reported value was acknowledged
    /// first: many round trips, but hardly noticeable. After that the overwrite counts as later.
    private static let reportWaitNs: UInt64 = 50_000_000

    /// A replica has stored the overwrite beside other things.
    ///
    /// - Parameter report: nil if its record is corrupt.
    mutating func noteReport(
        _ report: WriteRound.Report?, of id: UInt64, by node: NodeNumber, isDurable: Bool,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let report else {
            context.counters.corruptRecords += 1
            return failWrite(id, at: node, &store, &context)
        }
        _ = writes.rounds.update(id) { if $0.awaits(node) { $0.reports.append(report) } }
        noteWritten(id, by: node, isDurable: isDurable, hasReported: true, &store, &context)
    }

    /// The overwrite has its quorum and some reports: replies, waits, or starts a second round.
    mutating func reviewReports(
        of id: UInt64, mayWait: Bool, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let round = writes.rounds[id] else { fatalError("the write has ended") }
        let (findings, nowNs) = (round.findings(by: context.routing.node), context.now.monotonicNs)
        var waits = mayWait && findings.isUncertain
        if injected(.coversAtOnce) { waits = false }
        if waits {
            // It waits already.
            guard round.heldUntilNs == 0 else { return }
            let untilNs = nowNs + reportWaitNs(of: round, &context)
            _ = writes.rounds.update(id) { $0.heldUntilNs = untilNs }
            return writes.deadlines.schedule(id, atNs: untilNs, nowNs: nowNs)
        }
        if findings.isUncertain, round.heldUntilNs != 0, context.isOrdered(round.key) {
            for node in round.awaitedPrimaries(except: context.routing.node) {
                context.counters.lockTimeouts += 1
                stalledPeers.add(node, owing: id, on: round.key, &context)
            }
        }
        _ = writes.rounds.update(id) { $0.isHeld = false }
        guard !findings.rest.isEmpty else { return answer(id, .acknowledge, &store, &context) }
        let overwrite = IncompleteOverwrite(
            round: round, rest: findings.rest, leavesValue: findings.leavesValue)
        if let handle = store.find(round.key, &context) {
            supersede(overwrite, handle, &store, &context)
        } else {
            let token = storeWaiters.add(
                .supersede(overwrite), bytes: round.record.count,
                deadlineNs: round.deadlineNs + Self.reportWaitNs, nowNs: nowNs
            ) { store.load(round.key, for: $0, &context) }
            if token == nil { fail(overwrite, &context) }
        }
        answer(id, .none, &store, &context)
    }

    /// In `ordered` mode, a replica that is not known to be stalled has as long as for a lock.
    private mutating func reportWaitNs(of round: WriteRound, _ context: inout ShardContext)
        -> UInt64
    {
        let awaited = round.awaitedPrimaries(except: context.routing.node)
        guard context.isOrdered(round.key), !awaited.contains(where: stalledPeers.contains) else {
            return Self.reportWaitNs
        }
        let timeoutMs = context.remainingMs(until: round.deadlineNs)
        return max(Self.reportWaitNs, ShardContext.replicaWaitNs(timeoutMs: timeoutMs))
    }

    /// Supersedes what the replicas have reported, and replicates that for the same client.
    mutating func supersede(
        _ overwrite: IncompleteOverwrite, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let first = overwrite.round
        // After a stall, the client may have gone on, and the reports may show its later writes.
        guard context.now.monotonicNs < min(first.deadlineNs, first.replay?.beginByNs ?? .max)
        else { return fail(overwrite, &context) }
        for report in first.reports {
            let delta = Delta(head: report.object, headRecord: report.record)
            guard store.merge(delta, into: handle, .fetched, &context) == nil else {
                return fail(overwrite, &context)
            }
        }
        context.counters.coverings += 1
        // There is always one event: it carries the new ranking to w replicas.
        let seen = Self.lift(overwrite, handle, &store).sighting
        let (record, _) = store.apply(.dynamo(value: nil, seen: seen), to: handle, &context)
        guard !record.isEmpty else { return fail(overwrite, &context) }
        if let queue = queues.queue(of: first.key), case .reading(let id) = queues[queue].state {
            _ = reads.rounds.update(id) { $0.isStale = true }
        }
        var (quorum, recipients) = (first.quorum, first.recipients)
        quorum.restart()
        recipients.handle = nil
        let second = WriteRound(
            quorum: quorum, replicas: first.replicas, recipients: recipients, key: first.key,
            record: record, deadlineNs: context.atLeastATick(first.deadlineNs),
            stallMs: first.stallMs, silenceMs: first.silenceMs, wantsReports: false,
            sequence: first.sequence, replay: first.replay, usesReserve: first.usesReserve,
            regionQuorum: first.regionQuorum)
        let unreached = context.routing.unreachedPlaces(of: first.replicas)
        replicate(second, of: nil, unreached, &store, &context)
    }

    /// Ranks the overwrite's value above the reported ones, and returns what must still be removed.
    private static func lift(
        _ overwrite: IncompleteOverwrite, _ handle: CacheHandle, _ store: inout ReplicaStore
    ) -> Overwrite.Rest {
        var rest = overwrite.rest
        if injected(.coversSuccessors) { return rest }
        store.lift(above: &rest, leavesValue: overwrite.leavesValue, handle: handle)
        return rest
    }

    /// The overwrite is stored, but it is unknown whether clients will see it.
    mutating func fail(_ overwrite: IncompleteOverwrite, _ context: inout ShardContext) {
        let recipients = overwrite.round.recipients
        rejectForQuorum(recipients.origin, CoordinationError.notSuperseded, &context)
        for read in recipients.attached {
            respond(to: read.command.request.origin, CoordinationError.notSuperseded, &context)
        }
    }

    /// Unpins the overwrite's entry, and wakes the commands that have waited for its outcome.
    @inline(__always)
    mutating func endOverwrite(
        _ id: UInt64, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if lastWrites.release(id, of: handle, &store) {
            notices.post(.writeEnded(store.withEntry(handle) { $0.key }), &context)
        }
        guard !lockService.keyLocks.isEmpty, case let key = store.withEntry(handle, { $0.key }),
            lockService.keyLocks.contains(key)
        else { return }
        notices.post(.grantLocks(key), &context)
    }

    mutating func wakeAfterWrite(
        of key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        // No command has waited.
        guard let queue = queues.queue(of: key) else { return }
        let (handle, endsState) = (store.peek(key), queues[queue].state == .awaitingWrite)
        if let handle { store.pin(handle) }
        wake(queue, endsState: endsState, Turn(handle: handle), &store, &context)
        if let handle { store.unpin(handle) }
        endWaitIfUnneeded(queue, &store)
    }

    // MARK: Reads that follow a write

    /// Attaches a read to an overwrite of this pass, so that a pipeline of `SET` and `GET` needs no
    /// read rounds. The overwrite has not been sent yet, so it will supersede every write that was
    /// acknowledged before the read arrived.
    mutating func attachToOverwrite(
        _ command: PendingCommand, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let id = lastWrites.write(of: handle, &store)
        guard id != 0, id == lastWrites.overwrite(of: handle), !isFull,
            store.batch(of: handle) == context.batches.open, command.request.operation.kind == .read
        else { return false }
        let evaluation = Evaluator.evaluate(command.request, handle: handle, &store, &context)
        return attach(command, evaluation, to: id, &context)
    }

    /// Lets a reply leave with the write that it shows, if that write's quorum is also a quorum
    /// for the read. A read does not wait for other regions.
    mutating func attach(
        _ command: PendingCommand, _ evaluation: Evaluation, to id: UInt64,
        _ context: inout ShardContext
    ) -> Bool {
        guard case .reply(let reply, let isFound) = evaluation,
            command.request.operation.showsNoContext
        else { return false }
        let deadlineNs = context.atLeastATick(command.deadlineNs)
        let isAttached = writes.rounds.update(id) { round in
            let bounded = command.request.consistency.bounded(by: round.replicas.primaries)
            guard !round.quorum.isDecided, round.deadlineNs <= deadlineNs,
                round.regionQuorum == nil, !command.request.needsConfirmation(in: round.replicas),
                round.quorum.isLikeRead(r: bounded.r, pr: bounded.pr)
            else { return false }
            round.recipients.attached.append(.init(command: command, reply: reply))
            return true
        }
        guard isAttached == true else { return false }
        writes.commandCount += 1
        context.counters.reads += 1
        context.counters.noteLookup(isFound: isFound)
        return true
    }
}
