internal import MartletAccessControl
internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// Starts multi-key commands as the `RequestPlanner` decides.
extension ClientSession {
    /// The skew between members' clocks that an optimistic read allows for.
    private static let skewMsMax: UInt64 = 250
    private static let leaseMsMin = 3000

    var planner: RequestPlanner {
        let (topology, setting) = (host.topology, desk.configuration.consistencyMode)
        return RequestPlanner(
            hasLinearizableKeys: topology.linearizable.isUsed,
            bulkKeysMax: desk.configuration.bulkKeysMax
        ) {
            topology.mode(of: $0.bytes, in: $0.database, otherwise: setting)
        }
    }

    /// - Parameter runningMs: how long the body may compute.
    func transactionOptions(for keys: [TransactionKey], runningMs: Int = 0) -> Transaction.Options {
        let timeoutMs = options.quorums.wanted.timeoutMs ?? desk.configuration.requestTimeoutMs
        // A millisecond for the steps on each key.
        let leaseMs = max(Self.leaseMsMin, 3 * timeoutMs, keys.count) + runningMs
        var options = Transaction.Options(
            id: desk.transactions.janitor.nextID(), leaseMs: UInt32(clamping: leaseMs), keys: keys)
        options.mayUseReserve = host.topology.featureLevel >= .diskReserve
        return options
    }

    /// Starts a multi-key command that was parsed from `arguments`.
    func start(command: MultiKeyPlan, _ arguments: some RequestArguments, size: Int) {
        var command = command
        command.select(options.database)
        command.scopeToken(toUser: user.id, isClaimed: host.topology.featureLevel >= .userTokens)
        schedule.longCommandStartNs = desk.loop.readMonotonicNs()
        let words = PendingReplies.Words.list(input.parser.shownWords())
        // In a `MULTI` block that is applied in parts, a blocking command tries its keys once.
        guard let wait = command.wait, transaction.execution == nil else {
            return start(isolated(command, arguments, size: size), words, bytes: size)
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

    /// The plan that runs `command` with the guarantee of its keys' mode, or refuses it.
    func isolated(_ command: MultiKeyPlan, _ arguments: some RequestArguments, size: Int)
        -> MultiKeyPlan
    {
        switch planner.plan(command, arguments, size: size, in: options.database) {
        case .direct: return command
        case .refused(let error): return MultiKeyPlan(replying: error)
        case .keyByKey:
            noteNotAtomic("it is too large")
            return command
        case .transaction(let scope):
            var settings = transactionOptions(for: scope.keys)
            (settings.mayWrite, settings.lockedKeysMax) = (scope.mayWrite, scope.lockedKeysMax)
            settings.mayRunUnprotected = !scope.mustBeAtomic
            if !scope.mayWrite {
                settings.optimisticSinceMs = host.now.wallMs - min(host.now.wallMs, Self.skewMsMax)
            }
            return command.inTransaction(named: scope.name, in: options.database, settings)
        }
    }

    /// Starts a plan as the next command.
    func start(_ plan: MultiKeyPlan, _ words: PendingReplies.Words, bytes: Int) {
        let progress = PendingReplies.PlanProgress(plan)
        let command = pending.append(
            .plan(progress), words, bytes: bytes, startedNs: desk.loop.now.monotonicNs)
        let runsAlone = plan.runsAlone
        advance(progress, command, [])
        if runsAlone || progress.hasUnbegun { holdBack() }
    }

    func noteFinished(_ plan: MultiKeyPlan) {
        guard let transaction = plan.transaction else { return }
        if let aftermath = transaction.aftermath { desk.transactions.janitor.note(aftermath) }
        if let reason = transaction.fallbackReason { noteNotAtomic(reason) }
    }

    func noteNotAtomic(_ reason: String) {
        desk.statistics.nonAtomicCommands += 1
        record(.notAtomic(reason: reason))
    }
}
