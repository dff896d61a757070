internal import MartletCommands
internal import MartletEssentials
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// The steps of a `Transaction` at the leader of a linearizable key.
///
/// A lock lives in the leader's memory, so each step whose reply vouches for it is confirmed like a
/// read. Preparing a write logs an intent, by which the next leader locks the key again. Such a
/// lock goes only when the transaction's decision is known.
extension PartitionLogs {
    /// After this long, an intent that keeps later entries in the log is moved to its end.
    private static let intentMoveNs: UInt64 = 100_000_000
    /// What each of the shard's locks adds to the pauses between scans and between moves, which
    /// keeps the cost of a large transaction linear.
    private static let (scanNsPerLock, moveNsPerLock): (UInt64, UInt64) = (20_000, 400_000)

    /// - Parameter expiryMs: see `Branch.loggedExpiryMs`.
    mutating func lock(
        _ key: ObjectKey, for claim: TransactionClaim, _ staged: StagedObject, expiryMs: UInt64,
        _ partition: PartitionID, _ context: inout ShardContext
    ) {
        invariant(all[partition.index].state?.locks[key] == nil, "the key is locked already")
        context.counters.branches += 1
        let expiresNs = context.now.monotonicNs + UInt64(claim.leaseMs) * 1_000_000
        let branch = Branch(
            id: claim.id,
            round: KeyRound(readingAmong: context.routing.logReplicas(of: partition)),
            staged: staged, nowMs: context.now.wallMs, startedNs: context.now.monotonicNs,
            expiresNs: expiresNs, loggedExpiryMs: expiryMs)
        all[partition.index].state?.locks[key] = .init(
            key: key, id: claim.id, branch: branch, expiresNs: expiresNs)
        lockCount += 1
        notices.post(.claimArrived(key), &context)
    }

    /// Takes a step of the transaction that has the key's lock.
    mutating func continueLock(
        _ command: PendingCommand, _ partition: PartitionID, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Coordination.Step {
        let (request, index) = (command.request, partition.index)
        guard all[index].state?.isServing == true else { return .wait(all[index].line) }
        guard let step = request.operation.transactionStep,
            var lock = all[index].state?.locks[request.key]
        else { fatalError("the transaction has no lock") }
        switch step.kind {
        case .run(let operation, let name):
            guard var branch = lock.branch.take(), !lock.isPrepared else { break }
            all[index].state?.locks[request.key] = lock
            var inner = request
            inner.operation = operation
            branch.setClock(step.nowMs)
            // As at `begin`: another leader's clock may be slower.
            if !branch.hasWrites, !branch.staged.base.isVacated,
                let removal = branch.staged.base.removalOfExpired(
                    nowMs: context.ttlClockMs(at: branch.nowMs))
            {
                stage(.plain(removal), in: &branch.staged, nowMs: branch.nowMs, &context)
            }
            let reply = branch.run(inner, partOf: name, usesReserve: step.usesReserve, &context) {
                mutation, branch, context in
                stage(mutation, in: &branch.staged, nowMs: branch.nowMs, &context)
            }
            all[index].state?.locks[request.key]?.branch = branch
            replies.respond(to: request.origin, reply, &context)
            return .done
        case .prepare:
            guard var branch = lock.branch, !lock.isPrepared else { break }
            let reply = branch.prepare()
            (lock.branch, lock.isPrepared) = (branch, branch.isPrepared)
            all[index].state?.locks[request.key] = lock
            if lock.isPrepared {
                let entry = logIntent(of: lock, partition, &context)
                hold(reply, to: command, until: entry, partition, &context)
            } else {
                holdRead(reply, to: command, until: 0, &queues, &replies, &context)
            }
            return .done
        case .commit(let record):
            guard lock.branch != nil || record != nil else { break }
            guard let entry = logWrite(of: lock, record: record, partition, &store, &context) else {
                let error = lock.branch?.refusalByRecordSize(context) ?? TransactionStep.lost
                replies.respond(to: request.origin, error, &context)
                return .done
            }
            if context.feed.isOn {
                replies.noteChange(by: request, events: lock.branch?.events ?? [], context.feed)
            }
            unlock(lock, writtenBy: entry, partition, &queues, &context)
            hold(.integer(1), to: command, until: entry, partition, &context)
            return .done
        case .release(let mayCommit):
            if mayCommit, lock.isPrepared {
                recover(lock, partition, &context)
            } else {
                unlock(lock, partition, &queues, &context)
            }
            let reply = Reply.integer(lock.branch == nil ? 0 : 1)
            holdRead(reply, to: command, until: 0, &queues, &replies, &context)
            return .done
        case .commitTogether: break
        case .begin: fatalError("the first step has no lock")
        }
        replies.respond(to: request.origin, TransactionStep.lost, &context)
        return .done
    }

    private mutating func logIntent(
        of lock: LeaderState.Lock, _ partition: PartitionID, _ context: inout ShardContext
    ) -> UInt64 {
        let entry = append(.intent(PeerKey(lock.key), lock.id), to: partition, &context)
        all[partition.index].state?.intents.append(
            .init(key: lock.key, id: lock.id, index: entry, sinceNs: context.now.monotonicNs))
        return entry
    }

    /// Appends the branch's writes, or else the driver's record. Returns what `log` does.
    private mutating func logWrite(
        of lock: LeaderState.Lock, record: [UInt8]?, _ partition: PartitionID,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> UInt64? {
        if let branch = lock.branch {
            return log(
                branch.staged, record: branch.record, sinceNs: branch.startedNs, partition, &store,
                &context)
        }
        let entry = append(
            .write(PeerKey(lock.key), record: record ?? []), to: partition, sinceNs: 0, &context)
        all[partition.index].state?.pending[lock.key] = (nil, entry)
        return entry
    }

    /// A prepared key stays locked until it is written, so without the lock a record is in the log
    /// or the store already.
    mutating func endStepWithoutLock(
        _ command: PendingCommand, _ partition: PartitionID, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ context: inout ShardContext
    ) -> Coordination.Step {
        switch command.request.operation.transactionStep?.kind {
        case .commit(record: .some):
            let last = all[partition.index].replica.last
            holdRead(.integer(0), to: command, until: last, &queues, &replies, &context)
        case .release: replies.respond(to: command.request.origin, .integer(0), &context)
        case nil, .begin, .run, .prepare, .commit(record: nil), .commitTogether:
            replies.respond(to: command.request.origin, TransactionStep.lost, &context)
        }
        return .done
    }

    private mutating func unlock(
        _ lock: LeaderState.Lock, writtenBy entry: UInt64? = nil, _ partition: PartitionID,
        _ queues: inout KeyQueues, _ context: inout ShardContext
    ) {
        guard var state = all[partition.index].state.take() else {
            fatalError("it does not lead")
        }
        let released = state.locks.removeValue(forKey: lock.key)
        invariant(released?.id == lock.id, "the transaction does not hold the lock")
        if let place = state.intents.lastIndex(where: {
            $0.key.position == lock.key.position && $0.key == lock.key && $0.id == lock.id
        }) {
            if let entry {
                state.intents[place].successor = (entry, true)
            } else {
                state.intents.remove(at: place)
            }
        }
        all[partition.index].state = state
        lockCount -= 1
        wakeLog(partition, &queues, &context)
    }

    // MARK: Without the driver

    mutating func tickLocks(
        _ partition: PartitionID, _ queues: inout KeyQueues, _ context: inout ShardContext
    ) {
        let (index, nowNs) = (partition.index, context.now.monotonicNs)
        let count = UInt64(lockCount)
        guard count > 0, all[index].state?.isServing == true,
            all[index].state?.nextScanNs ?? 0 <= nowNs
        else { return }
        all[index].state?.nextScanNs = nowNs + count * Self.scanNsPerLock
        let hasExpired =
            all[index].state?.locks.values.contains { $0.expiresNs <= nowNs } == true
        for lock in hasExpired ? all[index].state?.sortedLocks ?? [] : []
        where lock.expiresNs <= nowNs {
            if lock.isPrepared {
                recover(lock, partition, &context)
            } else {
                unlock(lock, partition, &queues, &context)
            }
        }
        // Once it has waited, a log holds little else, unless more entries have come.
        let intents = all[index].state?.intents ?? []
        guard all[index].replica.count > intents.count else { return }
        for (place, intent) in intents.enumerated()
        where intent.successor == nil
            && nowNs >= intent.sinceNs + Self.intentMoveNs + count * Self.moveNsPerLock
        {
            let copy = append(.intent(PeerKey(intent.key), intent.id), to: partition, &context)
            all[index].state?.intents[place].successor = (copy, false)
        }
    }

    /// The transaction is aborted, or all its writes are committed.
    mutating func unlockAll(
        of id: TransactionID, _ queues: inout KeyQueues, _ context: inout ShardContext
    ) {
        for (lock, partition) in locks where lock.id == id {
            unlock(lock, partition, &queues, &context)
        }
    }
}
