internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection

/// Without majorities, a plain `SET` takes no lock unless it finds one at its own coordinator. It
/// then waits for a locking round, but only for as long as such a round waits for its locks.
extension Coordination {
    /// Whether the command is a plain `SET` that must wait for the lock, since somebody has it.
    @inline(__always)
    mutating func meetsLock(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> Bool {
        if injected(.overwritesLockedKeys) { return false }
        guard !lockService.keyLocks.isEmpty, command.lock.need == .none,
            command.request.kind == .plain, command.request.operation.kind == .blindWrite
        else { return false }
        let key = command.request.key
        return replicas.canLock && lockService.keyLocks.contains(key)
            && replies.transactions.keptLocks(on: key) == nil
            && context.isOrdered(key)
    }

    /// Makes such a `SET` wait for a locking round, but no longer than the round waits for locks.
    mutating func requireLock(for id: EntryID, _ context: inout ShardContext) {
        queues[lockOf: id].need = .behindLock
        queues.update(id) { $0.consistency = $0.consistency.withoutReadQuorum }
        let command = queues[id].command
        let waitNs = context.lockWaitNs(timeoutMs: command.request.consistency.timeoutMs)
        queues.setTimer(of: id, atNs: min(command.deadlineNs, context.now.monotonicNs + waitNs))
    }

    /// Lets a `SET` whose timer has run out go ahead without the lock. Returns whether it was one.
    mutating func waiveLock(for id: EntryID, _ context: inout ShardContext) -> Bool {
        let request = queues[id].command.request
        guard queues[lockOf: id].need == .behindLock,
            case let replicas = context.routing.replicas(of: request.key),
            !locksMajority(request, replicas, context)
        else { return false }
        let waitedNs = context.now.monotonicNs - queues[id].command.arrivedNs
        if case let waitNs = context.lockWaitNs(timeoutMs: request.consistency.timeoutMs),
            waitedNs < waitNs
        {
            let command = queues[id].command
            queues.setTimer(of: id, atNs: min(command.deadlineNs, command.arrivedNs + waitNs))
            return false
        }
        guard !lockService.meetsTransaction(queues[id].command) else {
            lockService.queueBehindTransaction(id, &queues, &context)
            return false
        }
        context.counters.lockTimeouts += 1
        queues[lockOf: id].need = .waived
        return true
    }

}
