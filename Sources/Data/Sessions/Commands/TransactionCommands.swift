internal import MartletAccessControl
internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement
internal import MartletRESP

/// `MULTI`, `EXEC`, `DISCARD` and `WATCH`.
///
/// Commands are kept in their own words until `EXEC`, which waits for all before it and lets
/// nothing after it overtake. `BlockPlanner` says how they run.
struct TransactionCommands: CommandHandler {
    let session: ClientSession

    static let handlers: Handlers = [
        .multi: { group, _ in group.open() },
        .discard: { group, _ in group.discard() },
        .exec: { $0.execute($1) },
        .watch: { $0.watch(Array($1.dropFirst())) },
        .unwatch: { group, _ in group.unwatch() },
    ]

    private func open() {
        guard state.queued == nil else {
            return answer(.error("ERR MULTI calls can not be nested"))
        }
        state.queued = QueuedTransaction()
        answer(.ok)
    }

    private func discard() {
        guard state.queued != nil else { return answer(.error("ERR DISCARD without MULTI")) }
        state.forget(desk.node)
        answer(.ok)
    }

    private func unwatch() {
        state.watches = []
        answer(.ok)
    }

    private var state: SessionTransaction {
        get { session.transaction }
        nonmutating _modify { yield &session.transaction }
    }

    // MARK: Between MULTI and EXEC

    static let carriedOutAtOnce: [CommandID] = [
        .exec, .discard, .multi, .watch, .quit, .reset,
    ]

    /// Keeps a command for `EXEC`; false for one that is carried out at once.
    func enqueue(_ invocation: MartletCommands.Invocation) -> Bool {
        switch invocation {
        case .session(let id, _):
            if Self.carriedOutAtOnce.contains(id) { return false }
        case .failure(let reply) where !Self.failsWhenCarriedOut(reply):
            if session.pending.command == .exec { abort(reply) } else { refuseQueued(reply) }
            return true
        case .key, .plan, .failure: break
        }
        let command = session.pending.command
        // Between the replies of EXEC there is nothing to leave out, and no room for more.
        if let command,
            CommandTable.spec(command).flags.contains(.noMulti) || command == .clientReply
                || command.changesSubscriptions
        {
            refuseQueued(.error("ERR Command not allowed inside a transaction"))
            return true
        }
        let words = (0..<session.input.parser.argumentCount).map {
            session.input.parser.argument($0)
        }
        // Users who may run everything on all keys are not screened, but may lack channels.
        if let command, command.publishes, let denial = session.user.denial(of: ArgumentList(words))
        {
            session.note(denial, isInTransaction: true)
            session.reject(command, denial.reply)
            return true
        }
        let queued = QueuedTransaction.Command(words, command, invocation)
        answer(
            state.queued?.append(
                queued, parsed: invocation, sizeMax: desk.configuration.commandBytesMax) ?? .ok)
        return true
    }

    /// An `EXEC` that cannot be carried out ends the transaction.
    func abort(_ reply: Reply) {
        state.forget(desk.node)
        guard case .error(let text) = reply else { return answer(reply) }
        let reason = text.hasPrefix("ERR ") ? text.dropFirst(4) : text[...]
        answer(.error("EXECABORT Transaction discarded because of: \(reason)"))
    }

    /// Rejects a command, and with it the transaction, if one is open.
    func refuseQueued(_ reply: Reply) {
        answer(state.queued?.refuse(reply) ?? reply)
    }

    /// Redis queues a command whose name and number of words are right, and reads the rest when its
    /// turn comes.
    private static func failsWhenCarriedOut(_ reply: Reply) -> Bool {
        guard case .error(let text) = reply else { return true }
        return !CommandFailure.saysNoCommand(text) && !text.hasPrefix("ERR key exceeds")
    }

    // MARK: WATCH

    /// Remembers how the keys are now, as a quorum has them.
    private func watch(_ keys: [[UInt8]]) {
        guard state.queued == nil else {
            return answer(.error("ERR WATCH inside MULTI is not allowed"))
        }
        guard state.watches.count + keys.count <= Self.watchesMax else {
            return answer(.error("ERR at most \(Self.watchesMax) keys can be watched"))
        }
        if let large = keys.first(where: { $0.count > KeyRequest.keySizeMax }) {
            return answer(.error("ERR key of \(large.count) bytes is too large"))
        }
        state.execution = TransactionExecution(
            watching: keys.map { TransactionKey($0, in: session.options.database) })
        leaveCommand()
        for key in keys { submitPart(KeyRequest(key: key, operation: .version)) }
        goOn()
    }

    /// A version is a question to a quorum each time that it is looked at.
    private static let watchesMax = 16_384

    // MARK: EXEC

    /// Starts an `EXEC` that is one transaction and nothing else, so that it need not run alone.
    /// Returns false for any other.
    func executePipelined() -> Bool {
        guard let queued = state.queued, state.watches.isEmpty, session.mayPipelineTransactions,
            let part = BlockPlanner.onlyPart(
                of: queued, in: session.options.database, desk.planner),
            permitted(queued.commands, isNoted: false).denials.isEmpty
        else { return false }
        state.forget(desk.node)
        let new = transaction(part, size: queued.size, nil)
        desk.scheduler.forwarder.offer(new) { .block(queued.commands.map(\.words)) }
        session.start(new, .block(queued.commands), bytes: queued.memorySize)
        return true
    }

    private func execute(_ words: [[UInt8]]) {
        guard let queued = state.queued else {
            return answer(.error("ERR EXEC without MULTI"))
        }
        let watched = state.watches
        state.forget(desk.node)
        guard !queued.isBroken else {
            return answer(
                .error("EXECABORT Transaction discarded because of previous errors."))
        }
        let (commands, denials) = permitted(queued.commands)
        let block = BlockPlanner(
            commands: commands, watches: watched, size: queued.size,
            database: session.options.database, consistency: consistency)
        let plan: ExecPlan
        switch block.plan(desk.planner, isCutOff: { session.isCutOff($0) }) {
        case .refused(let error): return answer(error)
        case .whole(let whole): plan = whole
        case .inParts(let parts, let fallback, let reason):
            session.noteNotAtomic(fallback, reason: reason)
            plan = parts
        }
        state.execution = TransactionExecution(commands, size: queued.memorySize, plan)
        state.execution?.denials = denials
        state.execution?.words = words
        session.trackReadsOfBlock()
        leaveCommand()
        goOn()
    }

    private func begin(_ step: ExecPlan.Step, of commands: [QueuedTransaction.Command]) {
        switch step {
        case .transaction(let part): begin(part, of: commands)
        case .command(let place):
            state.execution?.expect(.command(place))
            let words = commands[place].words
            session.perform(.interpret(arguments: words), ArgumentList(words))
        }
    }

    private func begin(_ part: ExecPlan.Part, of commands: [QueuedTransaction.Command]) {
        let size = state.execution?.bytes ?? 0
        state.execution?.expect(part.isFirst ? .guarded(part.places) : .commands(part.places))
        // An earlier command of the block has set it.
        session.pending.command = nil
        let new = transaction(part, size: size, strictest(part.settings))
        desk.scheduler.forwarder.offer(new) {
            // A message has commands of one database, and nothing else.
            guard part.watches.isEmpty, !part.hasScripts,
                part.places.allSatisfy(commands.indices.contains),
                !commands.contains(where: { $0.id == .select })
            else { return nil }
            return .block(part.places.map { commands[$0].words })
        }
        session.start(new, .none, bytes: 0)
    }

    private func transaction(_ part: ExecPlan.Part, size: Int, _ wanted: ConsistencyOverride?)
        -> Transaction
    {
        let scripts = part.hasScripts ? ScriptTransaction(session) : nil
        let transaction = Transaction(
            CommandList(part.items, watches: part.watches, scripts: scripts), keys: part.keys,
            mayWrite: part.mayWrite, size: size, consistency: wanted, for: session)
        transaction.script = scripts
        transaction.mayRunUnprotected = part.mayRunUnprotected && scripts == nil
        transaction.isBestEffort = part.isBestEffort
        return transaction
    }

    /// The highest of each quorum; nil if the connection's setting is the only one.
    private func strictest(_ settings: [ConsistencyOverride]) -> ConsistencyOverride? {
        guard var result = settings.last, settings != [consistency] else { return nil }
        let n = desk.host.topology.n
        let resolved = settings.map {
            (wanted: $0.quorums, all: desk.rules.strictest($0, of: [[]]))
        }
        for name in Quorums.Name.allCases {
            let counts = resolved.map { ($0.wanted[name], $0.all[name]?.count(of: n) ?? 0) }
            result.quorums[name] = counts.max { $0.1 < $1.1 }?.0
        }
        return result
    }

    /// Checks permissions again, since they may have changed after a command was queued. As in
    /// Redis, a command that is denied now gets an error and the others run.
    private func permitted(
        _ queued: [QueuedTransaction.Command], isNoted: Bool = true
    ) -> ([QueuedTransaction.Command], denials: [(index: Int, reply: Reply)]) {
        guard !session.user.isUnrestricted else { return (queued, []) }
        var commands: [QueuedTransaction.Command] = []
        var denials: [(index: Int, reply: Reply)] = []
        for (index, command) in queued.enumerated() {
            if let denial = session.user.denial(of: ArgumentList(command.words)) {
                if isNoted { session.note(denial, isInTransaction: true) }
                denials.append((index, denial.replyInTransaction))
            } else {
                commands.append(command)
            }
        }
        return (commands, denials)
    }

    /// Shows monitors the commands that an `EXEC` has run, followed by the `EXEC`.
    private func publish(_ execution: TransactionExecution) {
        if case .array = execution.result {
            for command in execution.commands {
                desk.publish(ArgumentList(command.words), of: session)
            }
        }
        desk.publish(ArgumentList(execution.words), of: session)
    }

    /// Once all that was begun is answered: begins the next step, or answers the client.
    func goOn() {
        while session.pending.isEmpty, var running = state.execution.take() {
            if let reply = running.reply {
                session.noteSlow(running)
                if desk.isMonitored { publish(running) }
                session.pending.command = running.command
                if let versions = running.versions { state.watches += versions }
                if running.commands.count >= QueuedTransaction.largeMin {
                    desk.node.discard(running)
                }
                // Not by `answer`, which takes an `ERR` for a refusal of this session's own.
                return complete(deferReply(), reply)
            }
            // Moved, since a second reference would copy all replies at each step.
            let (step, commands) = (running.nextStep(), running.commands)
            state.execution = consume running
            if let step { begin(step, of: commands) }
        }
    }

    /// The parts that follow are not counted, but the answer to all.
    private func leaveCommand() {
        state.execution?.command = session.pending.command
        session.pending.command = nil
    }

    private func submitPart(_ request: KeyRequest) {
        let sequence = session.pending.append(
            .waiting, bytes: request.operation.payloadSize, startedNs: desk.loop.now.monotonicNs)
        session.submit(request, sequence)
    }
}
