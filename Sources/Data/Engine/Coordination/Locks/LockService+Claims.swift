internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// What a transaction's locks do to other commands.
///
/// A transaction locks every reachable replica of a key, so each coordinator knows of it. Every
/// command that finds such a lock takes a lock itself, which puts it in line behind the
/// transaction.
extension LockService {
    @inline(__always)
    func meetsTransaction(_ command: PendingCommand) -> Bool {
        var isRead: Bool { command.request.operation.kind == .read }
        if injected(.readsPassTransactions), isRead { return false }
        return keyLocks.claimCount > 0 && command.lock.need != .behindTransaction

            && keyLocks.claimsEndNs(on: command.request.key) != nil
    }
    /// Makes the command lock its key. If its client is here, it also waits for the transaction's
    /// whole lease, as it would wait for a script in Redis.
    mutating func queueBehindTransaction(
        _ id: EntryID, _ queues: inout KeyQueues, _ context: inout ShardContext
    ) {
        let extraMs = waitForClaimsMs(queues[id].command.request, context.now)
        queues.update(id) { request in
            if request.operation.kind == .blindWrite {
                request.consistency = request.consistency.withoutReadQuorum
            }
            request.consistency.timeoutMs += extraMs
        }
        queues[lockOf: id].need = .behindTransaction
    }

    /// The same for a transaction that waits for another, once.
    mutating func extendWaitOfClaim(_ id: EntryID, _ now: Now, _ queues: inout KeyQueues) {
        let command = queues[id].command
        guard command.request.opensBranch, command.arrivedNs == now.monotonicNs else {
            return
        }
        let extraMs = waitForClaimsMs(command.request, now)
        queues.update(id) {
            $0.consistency.timeoutMs = min($0.consistency.timeoutMs + extraMs, KeyQueues.waitMsMax)
        }
    }

    private func waitForClaimsMs(_ request: Request, _ now: Now) -> UInt32 {
        guard case .client = request.origin,
            let endNs = keyLocks.claimsEndNs(on: request.key, except: request.claim?.id)
        else { return 0 }
        return UInt32(
            min((endNs - min(endNs, now.monotonicNs)) / 1_000_000, UInt64(KeyQueues.waitMsMax)))
    }

    /// Nil unless the command has to wait for the decision of a transaction in doubt.
    @inline(never)
    mutating func awaitDecision(
        _ request: Request, _ replies: inout Replies, _ context: inout ShardContext
    ) -> Coordination.Step? {
        guard !request.continuesBranch, intents.blocks(request.key, isOrdered: true, &context)
        else { return nil }
        guard request.claim?.mayWait == false else { return .wait(.retry) }
        replies.respond(to: request.origin, TransactionStep.busy, &context)
        return .done
    }

    /// Whether a round's result may lack a committed write of which this replica has the intent.
    @inline(never)
    mutating func hasMissedIntent(
        _ result: ReadRound.Result, on key: ObjectKey, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {

        guard intents.contains(key) else { return false }
        return intents.blocks(key, isOrdered: true, &context)
            || result.round.hasLocks
                && intents.isPrepared(key, beyond: store.copy(of: result.handle))
    }

    /// Whether no writer has the key, and it is as it was when an optimistic read's command began.
    @inline(never)
    func isStable(
        _ key: ObjectKey, sinceNs: UInt64, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        let now = context.now
        // Otherwise one read that takes locks would make the others on its keys take them too.
        if keyLocks.contains(on: key, where: { $0.claim?.mayWrite == true }) { return false }
        if injected(.readsYoungValues) { return true }
        if store.mayHaveChanged(handle, sinceNs: sinceNs, &context) { return false }
        guard sinceNs < now.monotonicNs else { return true }
        let startMs = now.wallMs - min(now.wallMs, (now.monotonicNs - sinceNs) / 1_000_000 + 1)
        return !store.withObject(handle) { $0.hasExpired(afterMs: startMs, untilMs: now.wallMs) }
    }
    /// Answers a `begin` that may not wait, if another transaction has or wants its key.
    mutating func rejectIfBusy(
        _ request: Request, _ logs: inout PartitionLogs, _ replies: inout Replies,
        _ context: inout ShardContext
    ) -> Bool {
        guard isBusy(request, &logs) else { return false }
        replies.respond(to: request.origin, TransactionStep.busy, &context)
        return true
    }

    mutating func isBusy(_ request: Request, _ logs: inout PartitionLogs) -> Bool {
        if injected(.transactionsAlwaysWait) { return false }
        guard keyLocks.claimCount > 0 || logs.lockCount > 0,
            let step = request.operation.transactionStep,
            case .begin(_, _, mayWait: false) = step.kind
        else { return false }
        return keyLocks.claimsEndNs(on: request.key, except: step.id) != nil
            || logs.isLocked(request.key)
    }

    /// `rejectBusySteps` misses lanes in most lines, so it runs again for a lane that leaves one.
    mutating func recheckBusySteps(
        in lane: LaneID, leaving line: Line, _ logs: inout PartitionLogs, _ queues: inout KeyQueues,
        _ context: inout ShardContext
    ) {
        if case .log = line { return }
        guard keyLocks.claimCount > 0 || logs.lockCount > 0, queues[lane].commands.count > 1,
            queues.commands(in: lane).contains(where: { isBusy(queues[$0].command.request, &logs) })
        else { return }
        notices.post(.claimArrived(queues[queues[lane].queue].key), &context)
    }
}
