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
    /// An earlier primary that was heard as leader within this time is not challenged.
    private static let incumbencyNs: UInt64 = 300_000_000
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
                context.now.monotonicNs >= command.arrivedNs + Self.shortLeaseNs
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
        if hasLock(for: request, partition) {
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
        switch request.operation.engineOperation {
        case .transaction: return CoordinationError.blockNotAtomic
        case .optimisticRead: return TransactionStep.busy
        case .dynamoImport: return Evaluator.unfit
        case .step(let step):
            return request.locking == .claims && !step.id.isLinearizable
                ? TransactionStep.needsLog : nil
        case nil, .dynamoGet, .dynamoPut, .dynamoDelete, .dynamoExport, .version, .idleTime,
            .fencingToken:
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
                hasRole || !hasIncumbent(partition, replicas, context)
            else {
                refuse(request, CoordinationError.noLeader, .notReplica, &context)
                return .done
            }
        }
        return hasRole || campaign(for: partition, &store, &context) ? nil : .wait(.retry)
    }

    private func hasIncumbent(
        _ partition: PartitionID, _ replicas: ReplicaSet, _ context: borrowing ShardContext
    ) -> Bool {
        guard let (node, atNs) = logs.all[partition.index].heard, context.routing.canReach(node),
            let place = replicas.primaryPlace(of: node), let own = replicas.own
        else { return false }
        return place < own && context.now.monotonicNs < atNs + Self.incumbencyNs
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
        guard pending.map({ $0.object != nil }) ?? true, !mayWrite || !isLogFull(partition) else {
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
        guard pending != nil || isCurrent(request.key, partition, &context) else {
            return .read(handle, context.routing.logReplicas(of: partition))
        }
        if case .peer = request.origin, mayWrite, context.now.monotonicNs >= request.beginByNs {
            dropLate(request.origin, &context)
            return .done
        }
        var (staged, last) = (store.copyForLog(handle, as: pending?.object), pending?.index ?? 0)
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
            stage(.plain(removal), in: &staged, nowMs: context.now.wallMs, &context)
            last = log(staged, partition, &store, &context)
            staged = store.copyForLog(handle, as: staged.entry.object)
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
                noteChange(by: request, events: events, context.feed)
            }
            let index = log(staged, partition, &store, &context)
            hold(reply, to: command, until: index, isWrite: true, partition, &context)
        }
    }

    /// The write's counter is its fencing token. Following the clock keeps it rising also when all
    /// replicas are restored from a backup.
    @discardableResult
    mutating func stage(
        _ mutation: ObjectMutation, in staged: inout StagedObject, nowMs: UInt64,
        _ context: inout ShardContext
    ) -> Dot {
        let known = max(logs.counter, staged.entry.object.context.highestCounter(of: .log), 1)
        logs.note(counter: max(known + 1, context.now.wallMs * 1000), &context)
        return staged.write(mutation, counter: logs.counter, nowMs: nowMs, &context)
    }

    /// Appends the staged writes, and returns the entry's index.
    mutating func log(
        _ staged: StagedObject, record: [UInt8]? = nil, sinceNs: UInt64? = nil,
        _ partition: PartitionID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> UInt64 {
        let (key, record) = (staged.entry.key, record ?? ReplicaStore.record(of: staged))
        context.counters.writes += 1
        context.counters.logWrites += 1
        context.work.noteStored(bytes: record.count)
        let index = append(
            .write(PeerKey(key), record: record), to: partition, sinceNs: sinceNs, &context)
        if context.feed.isOn, let expiry = staged.avertedExpiry {
            logs.all[partition.index].state?.avertedExpiries[index] = expiry
        }
        logs.all[partition.index].state?.pending[key] = (staged.entry.object, index)
        if injected(.appliesUncommitted), let handle = store.peek(key) {
            _ = store.merge(
                Delta(head: staged.entry.object, headRecord: nil), into: handle, .fetched, &context)
        }
        return index
    }

    // MARK: Writes that have left the log

    /// Whether this leader's store has the key's writes of earlier ballots. Otherwise a quorum read
    /// finds them, since a majority has applied what is in no log any more.
    private mutating func isCurrent(
        _ key: ObjectKey, _ partition: PartitionID, _ context: inout ShardContext
    ) -> Bool {
        let index = partition.index
        if logs.all[index].state?.repairs != context.counters.recordsRepaired {
            distrustStore(of: partition, &context)
        }
        return logs.all[index].leader.map { $0.isComplete || $0.quorum.readCount <= 1 } == true
            || logs.all[index].state?.currentKeys.contains(key) == true
    }

    /// The disk has lost records of the partition.
    mutating func distrustStore(of partition: PartitionID, _ context: inout ShardContext) {
        guard !logs.all.isEmpty, var state = logs.all[partition.index].state.take() else { return }
        logs.lastSerial += 1
        (state.serial, state.repairs, state.currentKeys) = (
            logs.lastSerial, context.counters.recordsRepaired, []
        )
        logs.all[partition.index].state = state
        logs.all[partition.index].leader?.distrustStore()
    }

    /// The quorums of the read that makes a key current; nil if the key is not linearizable.
    @inline(never)
    mutating func consistency(ofLogged request: Request, _ context: inout ShardContext)
        -> Consistency?
    {
        guard context.routing.access(to: request.key).isLogged,
            let count = logs.all[context.routing.partition(of: request.key).index].leader?.quorum
                .readCount
        else { return nil }
        return Consistency(r: count, w: count, pr: count, timeoutMs: request.consistency.timeoutMs)
    }

    mutating func noteLoggedRead(_ id: UInt64, of key: ObjectKey, _ context: inout ShardContext) {
        // Failed reads leave entries behind.
        logs.reads =
            logs.reads.count < 4096 ? logs.reads : logs.reads.filter { reads.rounds[$0.key] != nil }
        logs.reads[id] = (
            key, logs.all[context.routing.partition(of: key).index].state?.serial ?? 0
        )
    }

    /// Returns whether the read was one that makes a key current. Its commands start again.
    @inline(never)
    mutating func finishLoggedRead(_ result: ReadRound.Result, _ context: inout ShardContext)
        -> Bool
    {
        guard let (key, serial) = logs.reads.removeValue(forKey: result.id) else { return false }
        let index = context.routing.partition(of: key).index
        if !result.isStale, logs.all[index].state?.serial == serial {
            logs.all[index].state?.noteCurrent(key)
        }
        return true
    }
}

extension Request {
    fileprivate var isPartOfSlotTransaction: Bool {
        if case .transaction = origin { true } else { false }
    }
}
