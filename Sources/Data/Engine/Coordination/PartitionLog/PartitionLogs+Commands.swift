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

    /// Nil if the key is not linearizable, or this node leads and the command may run.
    mutating func route(
        _ command: PendingCommand, _ access: (isLogged: Bool, isDraining: Bool),
        _ conditions: NodeConditions, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Coordination.Step? {
        let request = command.request
        if access.isDraining, request.kind != .step, !request.isPartOfSlotTransaction {
            // The change may be waiting for another key of its transaction.
            guard request.kind == .begin,
                context.now.monotonicNs >= command.arrivedNs + Branch.shortLeaseNs
            else { return .wait(.retry) }
            replies.respond(to: request.origin, TransactionStep.lost, &context)
            return .done
        }
        guard access.isLogged else { return nil }
        if let reply = Self.refusal(ofLogged: request) {
            replies.respond(to: request.origin, reply, &context)
            return .done
        }
        let partition = context.routing.partition(of: request.key)
        prepare(context.routing.partitioning)
        if hasLock(for: request, partition) {
            return continueLock(command, partition, &queues, &replies, &store, &context)
        }
        if let step = findLeader(
            for: command, partition, conditions, &queues, &replies, &store, &context)
        {
            return step
        }
        var isServing =
            all[partition.index].state.map { $0.isServing && $0.resignNs == .max } ?? false
        if injected(.servesBeforeEmptyEntry), isFirstLeader(of: partition) { isServing = true }
        guard isServing else { return .wait(all[partition.index].line) }
        guard request.kind != .step else {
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
        if request.isPartOfSlotTransaction { return CoordinationError.blockNotAtomic }
        if request.stableSinceNs != nil { return TransactionStep.busy }
        switch request.operation.engineOperation {
        case .transaction: return CoordinationError.blockNotAtomic
        case .dynamoImport, .evict: return Evaluator.unfit
        case .step(let step):
            return request.kind == .begin && !step.id.isLinearizable
                ? TransactionStep.needsLog : nil
        case nil, .dynamoGet, .dynamoPut, .dynamoDelete, .dynamoExport, .version, .idleTime,
            .fencingToken, .optimisticRead:
            return nil
        }
    }

    // MARK: Evaluating

    /// The highest counter that a key can have unless it was forged.
    func counterMax(_ now: Now) -> UInt64 {
        max(counter, (now.wallMs + Self.counterLeadMsMax) * 1000)
    }

    /// - Parameter pending: the index of the key's last write that is not applied yet, or 0.
    mutating func run(
        _ command: PendingCommand, _ staged: inout StagedObject, after pending: UInt64,
        _ handle: CacheHandle, _ partition: PartitionID, _ branches: Branches,
        _ queues: inout KeyQueues, _ replies: inout Replies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Coordination.Step {
        var (last, expiryMs) = (pending, UInt64(0))
        // Another leader's clock may be slower.
        var removal = staged.base.removalOfExpired(nowMs: context.ttlClockMs)
        if injected(.expiresWithoutLogging) { removal = nil }
        if let removal, !staged.base.isVacated {
            expiryMs = min(staged.base.deadlineMs ?? .max, context.ttlClockMs)
            stage(.plain(removal), in: &staged, nowMs: context.ttlClockMs, &context)
            guard let entry = log(staged, partition, &store, &context) else {
                return .wait(.retry)
            }
            last = entry
            staged = store.privateCopy(of: handle, as: staged.entry.object)
        }
        if command.request.kind == .begin {
            beginLock(
                command, staged, after: last, expiryMs: expiryMs, partition, branches, &queues,
                &replies, &context)
        } else {
            evaluateLogged(
                command, &staged, after: last, partition, &queues, &replies, &store, &context)
            store.withEntry(handle) { $0.usedSeconds = staged.entry.usedSeconds }
        }
        return .done
    }

    private mutating func evaluateLogged(
        _ command: PendingCommand, _ staged: inout StagedObject, after last: UInt64,
        _ partition: PartitionID, _ queues: inout KeyQueues, _ replies: inout Replies,
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (request, nowMs) = (command.request, context.now.wallMs)
        switch Evaluator.evaluate(request, onLarge: &staged.entry, &context) {
        case .reply(let reply, let isFound):
            context.counters.reads += 1
            if request.operation.kind == .read { context.counters.noteLookup(isFound: isFound) }
            hold(
                reply, to: command, until: last, isWrite: false, partition, &queues, &replies,
                &context)
        case .write(var reply, var mutation):
            if WriteNeeds(mutation, of: request.operation).consumes,
                replies.rejectAfterFailure(command, nil, &context)
            {
                return
            }
            // A forged context must not supersede later writes.
            if case .dynamo(let value, var seen) = mutation,
                seen.context.highestCounter(of: .log) > staged.base.context.counter(of: .log)
            {
                seen = Sighting()
                mutation = .dynamo(value: value, seen: seen)
            }
            let dot = stage(mutation, in: &staged, nowMs: nowMs, &context)
            var plain: Mutation?
            if case .plain(let inner) = mutation { plain = inner }
            if case .dynamo(_, let seen) = mutation {
                let exceptionsMax = context.settings.tokenExceptionsMax
                reply = .bulk(
                    Evaluator.token(
                        of: &staged.entry, seen: seen, dot, exceptionsMax: exceptionsMax))
            }
            if context.feed.isOn {
                let events = KeyEvent.all(
                    of: request.operation, partOf: nil, plain,
                    existed: staged.base.isLive(nowMs: nowMs),
                    exists: staged.entry.object.isLive(nowMs: nowMs))
                replies.noteChange(by: request, events: events, context.feed)
            }
            guard let index = log(staged, partition, &store, &context) else {
                let error =
                    staged.isCorrupt
                    ? CoordinationError.unreadable
                    : CoordinationError.recordTooLarge(context.settings)
                return replies.respond(to: request.origin, error, &context)
            }
            hold(
                reply, to: command, until: index, isWrite: true, partition, &queues, &replies,
                &context)
        }
    }

    // MARK: Writes that have left the log

    mutating func noteLoggedRead(
        _ id: UInt64, of key: ObjectKey, among rounds: FlightTable<ReadRound>,
        _ context: inout ShardContext
    ) {
        // Failed reads leave entries behind.
        if reads.count >= 4096 { reads = reads.filter { rounds[$0.key] != nil } }
        reads[id] = (
            key, all[context.routing.partition(of: key).index].state?.serial ?? 0
        )
    }

    /// Logs a write that changes no value: see `FailedWrites`.
    mutating func probe(
        _ probe: PendingCommand, _ handle: CacheHandle, _ queues: inout KeyQueues,
        _ replies: inout Replies, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (request, nowMs) = (probe.request, context.now.wallMs)
        let partition = context.routing.partition(of: request.key)
        let pending = all[partition.index].state?.pending[request.key]
        var staged = store.privateCopy(of: handle, as: pending?.object)
        stage(.probe, in: &staged, nowMs: nowMs, &context)
        let index = log(staged, partition, &store, &context) ?? 0
        hold(.ok, to: probe, until: index, isWrite: true, partition, &queues, &replies, &context)
    }
}

extension Request {
    fileprivate var isPartOfSlotTransaction: Bool {
        if case .transaction = origin { true } else { false }
    }
}

// MARK: Injected bugs

extension PartitionLogs {
    private func isFirstLeader(of partition: PartitionID) -> Bool {
        all[partition.index].leader?.start == 1
    }
}
