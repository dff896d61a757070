internal import MartletAccessControl
internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Starts multi-key commands as the `RequestPlanner` decides, and keeps transactions in their place
/// among the connection's commands.
extension ClientSession {
    /// Starts a multi-key command that was parsed from `arguments`.
    func start(command: MultiKeyPlan, _ arguments: some RequestArguments, size: Int) {
        var command = command
        command.select(options.database)
        // Of these, only `DCALL ONCE` cannot be a part of a transaction.
        if !command.mayRunInTransaction {
            command.scopeToken(toUser: user.id)
        }
        schedule.longCommandStartNs = desk.loop.readMonotonicNs()
        let words = PendingReplies.Words.list(input.parser.shownWords())
        // In a `MULTI` block that is applied in parts, a blocking command tries its keys once.
        guard let wait = command.wait, transaction.execution == nil else {
            let plan = self.plan(command, arguments, size: size)
            guard case .transaction(let scope) = plan, command.mayRunInTransaction else {
                return start(isolated(command, by: plan, size: size), words, bytes: size)
            }
            let new = makeTransaction(command, scope, size: size)
            desk.scheduler.forwarder.offer(new) {
                .command((0..<arguments.argumentCount).map(arguments.argument))
            }
            return start(new, words, bytes: size)
        }
        let progress = PendingReplies.PlanProgress(command)
        let sequence = pending.append(
            .plan(progress), words, bytes: size, startedNs: desk.loop.now.monotonicNs)
        let kept = ArgumentList((0..<arguments.argumentCount).map(arguments.argument))
        let waiting = BlockedCommand(wait, progress, kept, sequence: sequence, of: self)
        blocked = waiting
        holdBack()
        waiting.begin()
    }

    func plan(_ command: MultiKeyPlan, _ arguments: some RequestArguments, size: Int)
        -> RequestPlanner.Plan
    {
        desk.planner.plan(command, arguments, size: size, in: options.database) {
            isCutOff($0, under: command.consistency)
        }
    }

    /// - Parameter wanted: a command's quorums, beyond the connection's.
    func isCutOff(_ key: TransactionKey, under wanted: ConsistencyOverride? = nil) -> Bool {
        desk.reach(ofWriteTo: key.objectKey, wanted.map(consistency.overridden) ?? consistency)
            .isCutOff
    }

    /// Runs `command` with the guarantee of its keys' mode, or refuses it.
    func isolated(_ command: MultiKeyPlan, by plan: RequestPlanner.Plan, size: Int) -> MultiKeyPlan
    {
        switch plan {
        case .direct: return command
        case .refused(let error): return MultiKeyPlan(replying: error)
        case .keyByKey:
            noteNotAtomic(.tooLarge)
            return command
        // The token of `DCALL ONCE` is claimed outside the transaction.
        case .transaction(let scope):
            return command.mapInner {
                MultiKeyPlan(TransactionCall(makeTransaction($0, scope, size: size)))
            }
        }
    }

    private func makeTransaction(_ command: MultiKeyPlan, _ scope: RequestPlanner.Scope, size: Int)
        -> Transaction
    {
        guard let body = CommandRun(.plan(command), named: scope.name, in: options.database) else {
            fatalError("\(scope.name) cannot run in a transaction")
        }
        let result = Transaction(
            body, keys: scope.keys.map(\.objectKey), mayWrite: scope.mayWrite, size: size,
            consistency: command.consistency, for: self)
        result.mayRunUnprotected = !scope.mustBeAtomic
        return result
    }

    /// Starts a plan as the next command.
    func start(_ plan: MultiKeyPlan, _ words: PendingReplies.Words, bytes: Int) {
        let progress = PendingReplies.PlanProgress(plan)
        let command = pending.append(
            .plan(progress), words, bytes: bytes, startedNs: desk.loop.now.monotonicNs)
        guard transaction.inFlightCount == 0 else {
            holdBack()
            return whenFirst(command) { [self] in
                if state.isGone {
                    orphanedPlans.removeAll { $0 === progress }
                } else {
                    advance(progress, command, [])
                }
            }
        }
        let runsAlone = plan.runsAlone
        advance(progress, command, [])
        if runsAlone || progress.hasUnbegun { holdBack() }
    }

    /// Starts a transaction as the next command.
    func start(_ new: Transaction, _ words: PendingReplies.Words, bytes: Int) {
        guard !new.mayRunOptimistically else {
            return start(MultiKeyPlan(TransactionCall(new)), words, bytes: bytes)
        }
        let mayStart = pending.isEmpty || transaction.inFlightCount > 0
        let sequence = pending.append(
            .waiting, words, bytes: bytes, startedNs: desk.loop.now.monotonicNs)
        transaction.inFlightCount += 1
        new.done = { [self, isScript = new.script != nil, isOrdered = new.keepsOrder] reply in
            transaction.inFlightCount -= 1
            if state.isGone, !isScript { noteUnheard(reply) }
            if isOrdered, reply.isError { refuseFollowers(ifUnknown: reply) }
            complete(sequence, reply)
        }
        guard !mayStart else { return desk.scheduler.submit(new, in: transaction.lane) }
        holdBack()
        whenFirst(sequence) { [self] in desk.scheduler.submit(new, in: transaction.lane) }
    }

    /// Takes the `.later` of a `TransactionCall`.
    ///
    /// - Parameter command: nil if the client has gone.
    func submit(
        _ call: TransactionCall, _ progress: PendingReplies.PlanProgress, _ command: UInt32?
    ) {
        whenFirst(command) { [self] in
            let new = call.transaction()
            new.done = { [self] reply in
                if let command, !state.isGone {
                    advance(progress, command, [reply])
                } else {
                    advanceOrphan(progress, [reply])
                }
            }
            desk.scheduler.submit(new, in: TransactionLane())
        }
    }

    // MARK: Order

    /// A transaction's steps do not queue behind the connection's commands on the same keys.
    private func whenFirst(_ sequence: UInt32?, start: @escaping () -> Void) {
        guard let sequence, pending.oldestSequence != sequence else { return start() }
        transaction.held.append((sequence, start))
    }

    func startHeldCommands() {
        while let index = transaction.held.firstIndex(where: {
            state.isGone || $0.sequence == pending.oldestSequence
        }) {
            transaction.held.remove(at: index).start()
        }
    }

    var mayPipelineTransactions: Bool {
        tracking == nil && transaction.execution == nil && !desk.isMonitored && !desk.pause.isOn
            && options.replyMode == .on
    }

    /// Whether the parsed command can begin while transactions are in flight: it only queues, or
    /// keeps its own place behind them.
    func mayFollowTransactions(_ invocation: Invocation) -> Bool {
        guard mayPipelineTransactions else { return false }
        return switch invocation {
        case .session(let id, _): id == .multi || id == .exec || id.runsScript
        case .plan(let plan): plan.wait == nil
        case .key, .failure: transaction.queued != nil
        }
    }

    func noteNotAtomic(_ fallback: AtomicityFallback, reason: String? = nil) {
        desk.statistics.fallbacks[fallback, default: 0] += 1
        record(.notAtomic(reason: reason ?? fallback.reason))
    }
}
