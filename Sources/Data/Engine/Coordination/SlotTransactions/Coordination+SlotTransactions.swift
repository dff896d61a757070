internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A block whose keys share a slot runs on their coordinator: it takes the slot, and submits its
/// commands like a connection of its own.
///
/// It enters through `startSlotTransaction`, and `advanceTransactions` runs it. `Transactions` has
/// all its state.
extension Coordination {
    mutating func startSlotTransaction(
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
            for (key, locks) in replies.transactions.takeLocks(of: ended) {
                release(locks, on: key, &store, &context)
            }
            guard ended.isPinned else { break }
            stopCoordinating(where: { $0.slot == request.key.position.slot }, &store, &context)
        case .release(let slot):
            guard let lane = queues.first(in: .transaction(slot: slot)) else { break }
            replies.transactions.noteReleased(slot, commands: queues[lane].commands.count)
            rejectLateHeads(of: lane, &context)
            advance(lane, Turn(), &store, &context)
        }
        return true
    }

    /// Whether a request waits for a transaction on its slot. That may itself be waiting for the
    /// locks of the request's own transaction. So a `begin` waits only on the slot transaction's
    /// keys, and only if it has none of them yet: the slot transaction otherwise runs after it.
    @inline(never)
    mutating func waitsForSlotTransaction(_ request: Request) -> Bool {
        let slot = request.key.position.slot
        guard replies.transactions.isRunning(slot) else { return false }
        guard let id = request.claim?.id else { return !request.endsTransaction }
        let keys = replies.transactions.keys(on: slot)
        return keys.contains(request.key)
            && !keys.contains { lockService.keyLocks.isHeld(by: id, on: $0) }
    }

    /// Answers a `begin` that may not wait, if it would wait for a slot transaction.
    mutating func rejectIfSlotIsBusy(
        _ request: Request, at line: Line, _ context: inout ShardContext
    ) -> Bool {
        guard case .transaction = line, request.claim?.mayWait == false else { return false }
        respond(to: request.origin, TransactionStep.busy, &context)
        return true
    }

}
