internal import MartletCausality
internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// The path of a command on a linearizable key: to the leader, through its log, and back.
///
/// The leader evaluates a command on its store and the writes that are not applied yet, logs the
/// key's new record, and replies when that is committed.
extension PartitionLogs {
    /// A key whose counter is ten years ahead got it from a client, in another mode.
    private static let counterLeadMsMax: UInt64 = 3650 * 86_400_000

    /// Nil if this node leads and the command may run.
    mutating func route(
        _ command: PendingCommand, _ conditions: NodeConditions, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Coordination.Step? {
        let request = command.request
        if let reply = Self.refusal(ofLogged: request) {
            replies.respond(to: request.origin, reply, &context)
            return .done
        }
        let partition = context.routing.partition(of: request.key)
        prepare(context.routing.partitioning)
        if hasLock(for: request, partition) {
            return continueLock(command, partition, &queues, &replies, &store, &context)
        }
        if let step = findLeader(for: command, partition, conditions, &replies, &context) {
            return step
        }
        guard
            all[partition.index].look({ $0.hasRole })
                || campaign(for: partition, &queues, &store, &context)
        else { return .wait(.retry) }
        var isServing =
            all[partition.index].state.map { $0.isServing && $0.resignNs == .max } ?? false
        if injected(.servesBeforeEmptyEntry), isFirstLeader(of: partition) { isServing = true }
        guard isServing else { return .wait(all[partition.index].line) }
        guard !request.continuesBranch else {
            return endStepWithoutLock(command, partition, &queues, &replies, &context)
        }
        if isLocked(request.key) {
            guard case .begin(_, _, mayWait: false) = request.operation.transactionStep?.kind else {
                return .wait(all[partition.index].line)
            }
            replies.respond(to: request.origin, TransactionStep.busy, &context)
            return .done
        }
        return nil
    }

    /// The reply to a request that never reaches a log.
    private static func refusal(ofLogged request: Request) -> Reply? {

        if request.stableSinceNs != nil { return TransactionStep.busy }
        switch request.operation.engineOperation {

        case .dynamoImport, .evict: return Evaluator.unfit
        case .transaction, .receipt: return ForwardedTransaction.declined
        case .step(let step):
            if case .run(let inner, _) = step.kind, !inner.mayRunInTransaction {
                return CoordinationError.blockNotAtomic
            }
            return request.opensBranch && !step.id.isLinearizable
                ? TransactionStep.needsLog : nil
        case nil, .dynamoGet, .dynamoPut, .dynamoDelete, .dynamoExport, .version, .idleTime,
            .settle,
            .fencingToken, .optimisticRead:
            return nil
        }
    }

    /// The highest counter that a key can have unless it was forged.
    func counterMax(_ now: Now) -> UInt64 {
        max(counter, (now.wallMs + Self.counterLeadMsMax) * 1000)
    }

    // MARK: Writes that have left the log

    /// Of this node's leadership, for a read that makes the key current.
    func serial(of key: ObjectKey, _ context: inout ShardContext) -> UInt64 {
        all[context.routing.partition(of: key).index].state?.serial ?? 0
    }

    /// Logs a write that changes no value: see `FailedWrites`.
    mutating func probe(
        _ probe: PendingCommand, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let (request, nowMs) = (probe.request, context.now.wallMs)
        let partition = context.routing.partition(of: request.key)
        let pending = all[partition.index].state?.pending[request.key]
        var staged = store.privateCopy(of: handle, as: pending?.object)
        stage(.probe, in: &staged, nowMs: nowMs, &context)
        let index = log(staged, partition, &store, &context) ?? 0
        hold(.ok, to: probe, until: index, partition, &context)
    }
}

// MARK: Injected bugs

extension PartitionLogs {
    private func isFirstLeader(of partition: PartitionID) -> Bool {
        all[partition.index].leader?.start == 1
    }
}
