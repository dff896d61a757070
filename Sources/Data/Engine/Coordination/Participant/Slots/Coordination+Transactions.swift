internal import MartletCommands
internal import MartletEssentials
internal import MartletPlacement
internal import MartletRecords

/// Running a transaction: it takes its slot, and submits its commands like a connection of its own.
extension Coordination {
    mutating func startTransaction(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> Step {
        guard case .transaction(let transaction) = command.request.operation.engineOperation else {
            fatalError("the command is no transaction")
        }
        let slot = command.request.key.position.slot
        guard !replies.transactions.isRunning(slot) else { return .wait(.transaction(slot: slot)) }
        let database = command.request.key.database
        let isOrdered =
            replicas.canLock
            && (context.isOrdered(command.request.key)
                || transaction.watches.contains {
                    context.isOrdered(ObjectKey($0.key, in: database))
                })
        replies.transactions.start(command, transaction, isOrdered: isOrdered)
        return .done
    }

    /// Takes the next step of a transaction, or of what has waited for one; false if none is due.
    mutating func advanceTransactions(_ store: inout ReplicaStore, _ context: inout ShardContext)
        -> Bool
    {
        guard replies.transactions.isDue,
            let action = replies.transactions.next(nowNs: context.now.monotonicNs)
        else { return false }
        switch action {
        case .submit(let part): submit(part, &store, &context)
        case .findBusy(let slot, let keys, let database):
            let busy = keys.filter { bytes in
                let key = ObjectKey(bytes, in: database)
                return participant.branches.contains(key)
                    || queues.queue(of: key).map { queues[$0].state != .idle } ?? false
            }
            replies.transactions.noteBusy(slot, busy)
        case .finish(let ended, let reply):
            let request = ended.command.request
            respond(
                to: request.origin, reply, after: context.batches.left(of: ended.hold), &context)
            releaseKeptLocks(on: ended.lockedKeys, &store, &context)
            guard ended.isPinned else { break }
            pinnedSlots.unpin(request.key.position.slot)
            stopCoordinating(where: { $0.slot == request.key.position.slot }, &store, &context)
        case .release(let slot):
            guard let lane = queues.first(in: .transaction(slot: slot)) else { break }
            replies.transactions.noteReleased(slot, commands: queues[lane].commands.count)
            rejectLateHeads(of: lane, &context)
            advance(lane, Turn(), &store, &context)
        }
        return true
    }
}
