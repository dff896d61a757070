internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletInjection
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Makes the connection's commands take effect in the order sent.
///
/// Single-key commands pass through its `Pipeline`. Any other command that has an effect stays in
/// the parser until all before it are answered, unless those are transactions of its lane.
extension ClientSession {
    /// A write with an unknown outcome may yet take effect, after the commands behind it.
    static let behindUnknownOutcome = Reply.error(
        "TRYAGAIN", .notDone, "an earlier command of the pipeline has an unknown outcome")
    /// False if only the commands on one key keep their order.
    public var ordersKeys: Bool {
        @inline(__always) get { options.ordersKeys ?? desk.configuration.ordersKeys }
        set { options.ordersKeys = newValue }
    }
    /// Whether the parsed command has to wait for those in flight.
    @inline(__always)
    func mustWait(_ invocation: Invocation) -> Bool {
        if transaction.inFlightCount > 0 { return !mayFollowTransactions(invocation) }
        if case .key = invocation { return false }
        return !pending.isEmpty && wouldOvertake(invocation)
    }
    @inline(never)
    private func wouldOvertake(_ invocation: Invocation) -> Bool {
        guard ordersKeys else { return false }
        switch invocation {
        case .key, .failure: return false
        case .session(let id, _):
            return id == .exec
                || transaction.queued == nil
                    && (id.runsScript
                        || pipeline.isActive
                            && (id == .consistency || SessionCommands.runsAlone(id)))
        case .plan:
            guard transaction.queued == nil, let use = CommandUse.all(in: input.parser).last else {
                return false
            }
            let keys = use.spec.keys.map { $0.indices(in: input.parser, at: use.start) }.joined()
                .lazy.map { [self] in
                    TransactionKey(input.parser.argument($0), in: options.database)
                }
            return pipeline.isActive || desk.planner.strongestMode(of: keys) != .available
        }
    }
    /// Starts a single-key command, now or in its turn.
    @inline(__always)
    func submitInOrder(_ request: KeyRequest, _ sequence: UInt32) {
        let routed = route(request, sequence, mayStream: mayStream(request.operation))
        // A block that runs in parts waits for each of them.
        let role = ordersKeys && transaction.execution == nil ? role(of: routed) : .unordered
        if role == .unordered ? pipeline.isActive : pending.count > 1 || input.unparsedBytes > 0 {
            return pipeline.append(.init(sequence: sequence, request: routed, role: role))
        }
        if role != .unordered { pipeline.noteStart(of: sequence) }
        host.submit(consume routed)
    }
    @inline(__always)
    private func role(of request: borrowing Request) -> Pipeline.Role {
        if injected(.reordersPipelines) { return .unordered }
        let mode = desk.planner.mode(of: request.key)
        // These are outside the guarantee, and must not wait for a majority.
        guard mode == .linearizable || mode == .ordered && request.consistency.areMajorities,
            request.operation.mayRunInTransaction
        else { return .unordered }
        if mode == .ordered, OptimisticRead.accepts(request.operation) { return .read }
        // Unlike a transaction, a pop waits for its outcome.
        return request.operation.kind == .readModifyWrite && request.operation.carriesElements
            ? .solitary : .part
    }
    // MARK: Bursts
    /// Starts the next burst if all commands before it have ended.
    @inline(__always)
    func continuePipeline() { if pipeline.nextSequence != nil { startBursts() } }
    @inline(never)
    private func startBursts() {
        // A request that is refused at once would otherwise start the next from within.
        guard !exchange(&schedule.isStartingBursts, with: true) else { return }
        defer { schedule.isStartingBursts = false }
        while let next = pipeline.nextSequence,
            state.isGone ? !pipeline.isRunning : next == pending.oldestSequence
        {
            switch pipeline.takeBurst(countMax: output.depth) {
            case .direct(let commands): for command in commands { host.submit(command.request) }
            case .reads(let commands): read(commands)
            case .transaction(let commands): transact(commands)
            }
        }
    }
    /// A read whose key has changed, or that has failed, runs again by itself, and those behind it
    /// after that.
    private func read(_ commands: ArraySlice<Pipeline.Command>) {
        var sender = RequestBatches.Sender(session: index, consistency: consistency)
        sender.stableSinceNs = max(1, desk.loop.now.monotonicNs)
        sender.replyBytesMax = SessionOutput.inFlightBytesMax
        desk.batches.send(
            commands.map { .init(key: $0.request.key, operation: $0.request.operation) },
            for: sender
        ) { [self] replies in
            if let first = replies.firstIndex(where: \.isFailedRead) {
                pipeline.putBack(
                    zip(commands, replies).dropFirst(first).map { command, reply in
                        .init(
                            sequence: command.sequence, request: command.request,
                            role: reply.isFailedRead ? .solitary : .read)
                    })
            }
            for (command, reply) in zip(commands, replies.prefix { !$0.isFailedRead }) {
                complete(command.sequence, reply)
            }
            continuePipeline()
        }
    }
    /// If the transaction fails, each command runs by itself, so that only those at fault fail.
    private func transact(_ commands: ArraySlice<Pipeline.Command>) {
        let requests = commands.map {
            KeyRequest(
                key: $0.request.key.bytes, operation: $0.request.operation,
                database: $0.request.key.database)
        }
        let burst = Transaction(
            BurstBody(requests: requests), keys: commands.map(\.request.key),
            mayWrite: requests.contains { $0.operation.kind != .read },
            size: requests.reduce(0) { $0 + $1.operation.payloadSize }, for: self)
        burst.done = { [self] reply in
            if case .array(let replies) = reply {
                for (command, reply) in zip(commands, replies) { complete(command.sequence, reply) }
            } else if reply.errorLine?.outcome ?? .notDone == .notDone {
                pipeline.putBack(
                    commands.map {
                        .init(sequence: $0.sequence, request: $0.request, role: .solitary)
                    })
                continuePipeline()
            } else {
                for command in commands {
                    complete(
                        command.sequence,
                        command.request.operation.kind == .read ? Self.behindUnknownOutcome : reply)
                }
            }
        }
        desk.scheduler.submit(burst, in: TransactionLane())
    }
    // MARK: Unknown outcomes
    /// Refuses the commands that have arrived so far, if the reply leaves an outcome open.
    @inline(never)
    func refuseFollowers(ifUnknown reply: Reply) {
        guard reply.hasUnknownOutcome else { return }
        input.refusedBytes =
            input.parser.unreadSize + (state.isDeferred ? input.parser.commandSize : 0)
        for sequence in pipeline.removeAll() { complete(sequence, Self.behindUnknownOutcome) }
    }
    /// Whether the parsed command is one of those.
    @inline(never)
    func takeRefusal(of command: CommandID?) -> Bool {
        input.refusedBytes -= min(input.refusedBytes, input.parser.commandSize)
        return command.map { usesData || $0 == .exec || $0.runsScript || $0.publishes } == true
    }
}
/// The commands of a burst. It aborts with a null if one of them might fare better by itself.
private struct BurstBody: TransactionBody {
    let requests: [KeyRequest]
    var isAtLastStep: Bool { true }
    func restart() {}
    func advance(_ replies: [Reply]) -> TransactionBodyStep {
        guard !replies.isEmpty else { return .requests(requests, command: "exec") }
        for index in replies.indices where replies[index].isFailedRead {
            if requests[index].operation.kind == .read
                || replies[index] == TransactionStep.repliesTooLarge
            {
                return .aborted(.null)
            }
        }
        return .finished(.array(replies))
    }
}
extension Reply {
    fileprivate var isFailedRead: Bool {
        if case .error(let text) = self { !text.hasPrefix("WRONGTYPE") } else { false }
    }
    /// An error without an outcome token, such as a script's, does not count.
    var hasUnknownOutcome: Bool {
        guard case .error(let text) = self, case let line = ErrorLine(text) else { return false }
        return line.outcome == .unknown && line.text == text
    }
}
