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
/// The leader is the first primary that is able to. It evaluates a command on its store and the
/// writes that are not applied yet, logs the key's new record, and replies when that is committed.
extension Coordination {
    /// How long a command looks for a leader among replicas that refuse it.
    private static let leaderSearchNs: UInt64 = 800_000_000
    /// A node that has refused a command gets none for so long.
    static let refusalNs: UInt64 = 100_000_000

    /// A key whose counter is ten years ahead got it from a client, in another mode.
    private static let counterLeadMsMax: UInt64 = 3650 * 86_400_000

    /// Nil if the key is not linearizable.
    @inline(never)
    mutating func attemptLogged(
        _ command: PendingCommand, _ turn: Turn, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step? {
        let request = command.request
        let access = context.routing.access(to: request.key)
        if access.isDraining, request.locking != .exempt, !request.isPartOfSlotTransaction {
            // The change may be waiting for another key of its transaction.
            guard request.locking == .claims,
                context.now.monotonicNs >= command.arrivedNs + Branch.shortLeaseNs
            else { return .wait(.retry) }
            respond(to: request.origin, TransactionStep.lost, &context)
            return .done
        }
        guard access.isLogged else { return nil }
        if let reply = Self.refusal(ofLogged: request) {
            respond(to: request.origin, reply, &context)
            return .done
        }
        let partition = context.routing.partition(of: request.key)
        logs.prepare(context.routing.partitioning)
        if logs.hasLock(for: request, partition) {
            return continueLock(command, partition, &store, &context)
        }
        if let step = findLeader(for: command, partition, &store, &context) { return step }
        var isServing =
            logs.all[partition.index].state.map { $0.isServing && $0.resignNs == .max } ?? false
        if injected(.servesBeforeEmptyEntry), logs.all[partition.index].leader?.start == 1 {
            isServing = true
        }
        guard isServing else { return .wait(logs.all[partition.index].line) }
        guard request.locking != .exempt else {
            return endStepWithoutLock(command, partition, &context)
        }
        if logs.isLocked(request.key) {
            guard case .begin(_, _, mayWait: false) = request.operation.transactionStep?.kind else {
                return .wait(logs.all[partition.index].line)
            }
            respond(to: request.origin, TransactionStep.busy, &context)
            return .done
        }
        return runLogged(command, partition, turn, &store, &context)
    }

    /// The reply to a request that never reaches a log.
    private static func refusal(ofLogged request: Request) -> Reply? {
        if request.isPartOfSlotTransaction { return CoordinationError.blockNotAtomic }
        if request.stableSinceNs != 0 { return TransactionStep.busy }
        switch request.operation.engineOperation {
        case .transaction: return CoordinationError.blockNotAtomic
        case .dynamoImport, .evict: return Evaluator.unfit
        case .step(let step):
            return request.locking == .claims && !step.id.isLinearizable
                ? TransactionStep.needsLog : nil
        case nil, .dynamoGet, .dynamoPut, .dynamoDelete, .dynamoExport, .version, .idleTime,
            .fencingToken, .optimisticRead:
            return nil
        }
    }

    // MARK: Finding the leader

    /// The primary that is to lead, as far as this node can tell.
    mutating func presumedLeader(of partition: PartitionID, _ context: inout ShardContext)
        -> NodeNumber?
    {
        let replicas = context.routing.logReplicas(of: partition)
        var suspect: NodeNumber?
        for node in replicas.nodes[..<replicas.primaries]
        where !logs.all[partition.index].avoids(node, nowNs: context.now.monotonicNs) {
            if node == context.routing.node {
                if mayLead(partition, replicas, &context) { return node }
            } else if context.routing.canReach(node) {
                guard context.routing.isSuspect(node) else { return node }
                suspect = suspect ?? node
            }
        }
        return suspect
    }

    private mutating func mayLead(
        _ partition: PartitionID, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> Bool {
        guard replicas.isServedHere, clockJudgement == .sound else { return false }
        // Its messages would wait for space, and the others are a majority without it.
        if context.isSpaceExhausted, replicas.primaries > 2 { return false }
        if let isReachable = logs.all[partition.index].leader?.quorum.isReachable(context.routing) {
            return isReachable
        }
        return !isLeaving
            && !logs.all[partition.index].avoids(
                context.routing.node, nowNs: context.now.monotonicNs)
            && LogQuorum(of: partition, &context.routing).isReachable(context.routing)
    }

    /// Nil if this node leads, or is running for leader.
    private mutating func findLeader(
        for command: PendingCommand, _ partition: PartitionID, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step? {
        let (request, index, nowNs) = (command.request, partition.index, context.now.monotonicNs)
        let hasRole = logs.all[index].leader != nil || logs.all[index].candidate != nil
        guard !areWritesHeld else {
            refuse(request, CoordinationError.writesHeld, .overloaded, &context)
            return .done
        }
        if request.mayBeForwarded {
            guard let node = presumedLeader(of: partition, &context) else {
                let isPossible = LogQuorum(of: partition, &context.routing).isReachable(
                    context.routing)
                if isPossible, nowNs < command.arrivedNs + Self.leaderSearchNs {
                    return .wait(.retry)
                }
                rejectForQuorum(request.origin, CoordinationError.noLeader, &context)
                return .done
            }
            guard node == context.routing.node else { return .forward }
        } else {
            let replicas = context.routing.logReplicas(of: partition)
            guard mayLead(partition, replicas, &context),
                hasRole || !logs.all[partition.index].hasIncumbent(replicas, context)
            else {
                refuse(request, CoordinationError.noLeader, .notReplica, &context)
                return .done
            }
        }
        return hasRole || campaign(for: partition, &store, &context) ? nil : .wait(.retry)
    }

    // MARK: Evaluating

    private mutating func runLogged(
        _ command: PendingCommand, _ partition: PartitionID, _ turn: Turn,
        _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step {
        let (request, index) = (command.request, partition.index)
        let mayWrite = request.operation.kind != .read
        let pending = logs.all[index].state?.pending[request.key]
        guard pending.map({ $0.object != nil }) ?? true, !mayWrite || !logs.all[index].isFull else {
            return .wait(logs.all[index].line)
        }
        guard !mayWrite || logs.bytes < limits.bytes else {
            rejectAsFull(request, &context)
            return .done
        }
        let awaited = turn.handle.flatMap { store.isFallbackCopy($0) ? nil : $0 }
        let found = awaited ?? store.find(request.key, &context)
        if context.work.isPressed,
            let line = HeavyWork.line(
                for: request.operation,
                size: found.map { store.size(of: $0, isPassSpent: context.work.isSpent) },
                hasTurn: turn.isGranted, context.work)
        {
            return .wait(line)
        }
        guard let handle = found else { return .load(ofHints: false) }
        if awaitsPages(command, handle, &store, &context) { return .wait(.retry) }
        guard pending != nil || logs.isCurrent(request.key, partition, &context) else {
            return .read(handle, context.routing.logReplicas(of: partition))
        }
        if case .peer = request.origin, mayWrite, context.now.monotonicNs >= request.beginByNs {
            dropLate(request.origin, &context)
            return .done
        }
        var staged = store.privateCopy(of: handle, as: pending?.object)
        var last = pending?.index ?? 0
        let counterMax = max(logs.counter, (context.now.wallMs + Self.counterLeadMsMax) * 1000)
        guard staged.base.context.highestCounter(of: .log) <= counterMax else {
            respond(to: request.origin, CoordinationError.counterForged, &context)
            return .done
        }
        if !failedWrites.isEmpty,
            let step = probeQuorum(before: command, handle, nil, &store, &context)
        {
            return step
        }
        // Another leader's clock may be slower.
        var removal = staged.base.removalOfExpired(nowMs: context.now.wallMs)
        if injected(.expiresWithoutLogging) { removal = nil }
        if let removal, !staged.base.isVacated {
            logs.stage(.plain(removal), in: &staged, nowMs: context.now.wallMs, &context)
            guard let entry = logs.log(staged, partition, &store, &context) else {
                return .wait(.retry)
            }
            last = entry
            staged = store.privateCopy(of: handle, as: staged.entry.object)
        }
        if request.locking == .claims {
            beginLock(command, staged, after: last, partition, &context)
        } else {
            evaluateLogged(command, &staged, after: last, partition, &store, &context)
            store.withEntry(handle) { $0.usedSeconds = staged.entry.usedSeconds }
        }
        return .done
    }

    private mutating func evaluateLogged(
        _ command: PendingCommand, _ staged: inout StagedObject, after last: UInt64,
        _ partition: PartitionID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let (request, nowMs) = (command.request, context.now.wallMs)
        switch Evaluator.evaluate(request, onLarge: &staged.entry, as: nil, &context) {
        case .reply(let reply, let isFound):
            context.counters.reads += 1
            if request.operation.kind == .read { context.counters.noteLookup(isFound: isFound) }
            hold(reply, to: command, until: last, isWrite: false, partition, &context)
        case .write(var reply, var mutation):
            if WriteNeeds(mutation, of: request.operation).consumes,
                rejectAfterFailure(command, nil, &context)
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
            let dot = logs.stage(mutation, in: &staged, nowMs: nowMs, &context)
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
                noteChange(by: request, events: events, context.feed)
            }
            guard let index = logs.log(staged, partition, &store, &context) else {
                let error =
                    staged.isCorrupt
                    ? CoordinationError.unreadable
                    : CoordinationError.recordTooLarge(context.settings)
                return respond(to: request.origin, error, &context)
            }
            hold(reply, to: command, until: index, isWrite: true, partition, &context)
        }
    }

    // MARK: Writes that have left the log

    mutating func noteLoggedRead(_ id: UInt64, of key: ObjectKey, _ context: inout ShardContext) {
        // Failed reads leave entries behind.
        logs.reads =
            logs.reads.count < 4096 ? logs.reads : logs.reads.filter { reads.rounds[$0.key] != nil }
        logs.reads[id] = (
            key, logs.all[context.routing.partition(of: key).index].state?.serial ?? 0
        )
    }

}

extension Request {
    fileprivate var isPartOfSlotTransaction: Bool {
        if case .transaction = origin { true } else { false }
    }
}
