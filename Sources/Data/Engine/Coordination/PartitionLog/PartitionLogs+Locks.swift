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
extension Coordination {
    /// After this long, an intent that keeps later entries in the log is moved to its end.
    private static let intentMoveNs: UInt64 = 100_000_000
    /// What each of the shard's locks adds to the pauses between scans and between moves, which
    /// keeps the cost of a large transaction linear.
    private static let (scanNsPerLock, moveNsPerLock): (UInt64, UInt64) = (20_000, 400_000)

    mutating func beginLock(
        _ command: PendingCommand, _ staged: StagedObject, after last: UInt64,
        _ partition: PartitionID,
        _ context: inout ShardContext
    ) {
        let key = command.request.key
        guard let claim = command.request.claim else { fatalError("the command claims nothing") }
        guard branches.isDriverPresent(claim.id.driver, since: command.arrivedNs, context) else {
            return respond(to: command.request.origin, TransactionStep.lost, &context)
        }
        guard
            admitValue(
                of: staged.base.payloadSize, isSpilled: staged.isBaseSpilled, command.request,
                &context)
        else { return }
        invariant(logs.all[partition.index].state?.locks[key] == nil, "the key is locked already")
        context.counters.branches += 1
        let expiresNs = context.now.monotonicNs + UInt64(claim.leaseMs) * 1_000_000
        let branch = Branch(
            id: claim.id,
            locks: HeldLocks(
                round: 0, replicas: context.routing.logReplicas(of: partition), places: .init()),
            staged: staged, nowMs: context.now.wallMs, startedNs: context.now.monotonicNs,
            expiresNs: expiresNs)
        logs.all[partition.index].state?.locks[key] = .init(
            key: key, id: claim.id, branch: branch, expiresNs: expiresNs)
        logs.lockCount += 1
        notices.post(.claimArrived(key), &context)
        hold(.ok, to: command, until: last, isWrite: false, partition, &context)
    }

    /// Takes a step of the transaction that has the key's lock.
    mutating func continueLock(
        _ command: PendingCommand, _ partition: PartitionID, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step {
        let (request, index) = (command.request, partition.index)
        guard logs.all[index].state?.isServing == true else { return .wait(logs.all[index].line) }
        guard let step = request.operation.transactionStep,
            var lock = logs.all[index].state?.locks[request.key]
        else { fatalError("the transaction has no lock") }
        switch step.kind {
        case .run(let operation, let name):
            guard var branch = lock.branch.take(), !lock.isPrepared else { break }
            logs.all[index].state?.locks[request.key] = lock
            var inner = request
            inner.operation = operation
            branch.setClock(step.nowMs)
            // As at `begin`: another leader's clock may be slower.
            if !branch.hasWrites, !branch.staged.base.isVacated,
                let removal = branch.staged.base.removalOfExpired(nowMs: branch.nowMs)
            {
                logs.stage(.plain(removal), in: &branch.staged, nowMs: branch.nowMs, &context)
            }
            let reply = branch.run(inner, partOf: name, &context) {
                mutation, branch, context in
                logs.stage(.plain(mutation), in: &branch.staged, nowMs: branch.nowMs, &context)
            }
            logs.all[index].state?.locks[request.key]?.branch = branch
            respond(to: request.origin, reply, &context)
            return .done
        case .prepare:
            guard var branch = lock.branch, !lock.isPrepared else { break }
            let reply = branch.prepare()
            (lock.branch, lock.isPrepared) = (branch, branch.isPrepared)
            logs.all[index].state?.locks[request.key] = lock
            var entry: UInt64 = 0
            if lock.isPrepared {
                entry = logs.append(.intent(PeerKey(lock.key), lock.id), to: partition, &context)
                logs.all[index].state?.intents.append(
                    .init(
                        key: lock.key, id: lock.id, index: entry, sinceNs: context.now.monotonicNs))
            }
            hold(reply, to: command, until: entry, isWrite: lock.isPrepared, partition, &context)
            return .done
        case .commit(let record):
            guard lock.branch != nil || record != nil else { break }
            commit(lock, record: record, command, partition, &store, &context)
            return .done
        case .release(let mayCommit):
            if mayCommit, lock.isPrepared {
                logs.recover(lock, partition, &context)
            } else {
                unlock(lock, partition, &context)
            }
            hold(
                .integer(lock.branch == nil ? 0 : 1), to: command, until: 0, isWrite: false,
                partition, &context)
            return .done
        case .commitTogether: break
        case .begin: fatalError("the first step has no lock")
        }
        respond(to: request.origin, TransactionStep.lost, &context)
        return .done
    }

    private mutating func commit(
        _ lock: LeaderState.Lock, record: [UInt8]?, _ command: PendingCommand,
        _ partition: PartitionID,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let entry: UInt64
        if let branch = lock.branch {
            guard
                let index = logs.log(
                    branch.staged, record: branch.record, sinceNs: branch.startedNs, partition,
                    &store, &context)
            else {
                let error = branch.refusalByRecordSize(context) ?? TransactionStep.lost
                return respond(to: command.request.origin, error, &context)
            }
            entry = index
        } else {
            entry = logs.append(
                .write(PeerKey(lock.key), record: record ?? []), to: partition, sinceNs: 0, &context
            )
            logs.all[partition.index].state?.pending[lock.key] = (nil, entry)
        }
        if context.feed.isOn {
            noteChange(by: command.request, events: lock.branch?.events ?? [], context.feed)
        }
        unlock(lock, writtenBy: entry, partition, &context)
        hold(.integer(1), to: command, until: entry, isWrite: true, partition, &context)
    }

    /// A prepared key stays locked until it is written, so without the lock a record is in the log
    /// or the store already.
    mutating func endStepWithoutLock(
        _ command: PendingCommand, _ partition: PartitionID, _ context: inout ShardContext
    ) -> Step {
        switch command.request.operation.transactionStep?.kind {
        case .commit(record: .some):
            hold(
                .integer(0), to: command, until: logs.all[partition.index].replica.last,
                isWrite: false, partition, &context)
        case .release: respond(to: command.request.origin, .integer(0), &context)
        case nil, .begin, .run, .prepare, .commit(record: nil), .commitTogether:
            respond(to: command.request.origin, TransactionStep.lost, &context)
        }
        return .done
    }

    private mutating func unlock(
        _ lock: LeaderState.Lock, writtenBy entry: UInt64? = nil, _ partition: PartitionID,
        _ context: inout ShardContext
    ) {
        guard var state = logs.all[partition.index].state.take() else {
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
        logs.all[partition.index].state = state
        logs.lockCount -= 1
        wakeLog(partition, &context)
    }

    // MARK: Without the driver

    mutating func tickLocks(_ partition: PartitionID, _ context: inout ShardContext) {
        let (index, nowNs) = (partition.index, context.now.monotonicNs)
        let count = UInt64(logs.lockCount)
        guard count > 0, logs.all[index].state?.isServing == true,
            logs.all[index].state?.nextScanNs ?? 0 <= nowNs
        else { return }
        logs.all[index].state?.nextScanNs = nowNs + count * Self.scanNsPerLock
        let hasExpired =
            logs.all[index].state?.locks.values.contains { $0.expiresNs <= nowNs } == true
        for lock in hasExpired ? logs.all[index].state?.sortedLocks ?? [] : []
        where lock.expiresNs <= nowNs {
            if lock.isPrepared {
                logs.recover(lock, partition, &context)
            } else {
                unlock(lock, partition, &context)
            }
        }
        // Once it has waited, a log holds little else, unless more entries have come.
        let intents = logs.all[index].state?.intents ?? []
        guard logs.all[index].replica.count > intents.count else { return }
        for (place, intent) in intents.enumerated()
        where intent.successor == nil
            && nowNs >= intent.sinceNs + Self.intentMoveNs + count * Self.moveNsPerLock
        {
            let copy = logs.append(.intent(PeerKey(intent.key), intent.id), to: partition, &context)
            logs.all[index].state?.intents[place].successor = (copy, false)
        }
    }

    /// The transaction is aborted, or all its writes are committed.
    mutating func unlockLogs(of id: TransactionID, _ context: inout ShardContext) {
        for (lock, partition) in logs.locks where lock.id == id {
            unlock(lock, partition, &context)
        }
    }

}
