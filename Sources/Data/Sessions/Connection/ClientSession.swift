internal import MartletAccessControl
public import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// A client's connection: parses commands from a stream, starts them, and writes their replies in
/// the order of the commands.
///
/// `SessionState` says what the next command waits for, and `ReadSuspension` lists the bounds that
/// stop a session from reading. This file starts commands; replies, back pressure, scheduling and
/// closing each have an extension. Confined to its loop.
public final class ClientSession {
    /// The session's slot in its `SessionTable`.
    public let index: Int
    /// Strong, because every use of an unowned reference is counted. The cycle ends when the stream
    /// closes.
    let desk: ClientDesk
    let host: any ClientHost
    let dirty: DirtySessions
    public let stream: any ClientStream
    public let info: ClientInfo

    private(set) var state = SessionState.ready
    var mode = SessionMode.normal

    var input = SessionInput()
    var pending: PendingReplies
    var pipeline = Pipeline()
    var output: SessionOutput
    var options: SessionOptions
    var access: SessionAccess
    var transaction = SessionTransaction()
    var schedule = SessionSchedule()
    var activity: SessionActivity
    var drain = SessionDrain()
    var cutOutcome = NetworkCut.Outcome.none
    var streaming = SessionStreaming()
    var subscriptions = SessionSubscriptions()
    /// Messages that wait for the next reply.
    var heldMessages: [Reply] = []
    /// Whether a client of another node has redirected its invalidations here.
    var isRemoteRedirectTarget = false
    /// Nil unless `CLIENT TRACKING` is on.
    var tracking: SessionTracking?
    /// The last of the pending commands, if that may wait for an element.
    var blocked: BlockedCommand?
    /// The `DCHANGES` that is in flight.
    var changeRead: ChangeRead?
    /// Plans that are being finished although the client has gone.
    var orphanedPlans: [PendingReplies.PlanProgress] = []

    init(
        index: Int, firstSequence: UInt32, _ stream: any ClientStream,
        desk: ClientDesk, dirty: DirtySessions
    ) {
        self.index = index
        self.desk = desk
        host = desk.host
        self.dirty = dirty
        self.stream = stream
        info = ClientInfo(
            id: ClientID.make(desk.totals.nextID(), on: desk.host.number), now: desk.loop.now)
        info.address = stream.peerAddress
        info.localAddress = stream.localAddress
        pending = PendingReplies(firstSequence: firstSequence)
        output = SessionOutput(limit: desk.configuration.clientOutputBytesMax)
        options = SessionOptions(desk)
        access = SessionAccess(defaultUser: desk.users.defaultUser)
        activity = SessionActivity(nowNs: desk.loop.now.monotonicNs)
        limitsChanged(desk.configuration)
        updateScreening()
    }

    /// The only place where `state` changes.
    ///
    /// Invariant: a session waits in `ClientPause` only while it is paused.
    @inline(never)
    func transition(_ event: SessionState.Event) {
        guard let next = state.next(after: event) else {
            // Without the payloads, which may hold a password.
            let (from, by) = ("\(state)".prefix { $0 != "(" }, "\(event)".prefix { $0 != "(" })
            return invariant(false, "a session in state \(from) got the event \(by)")
        }
        if state.isPaused { desk.pause.remove(self) }
        state = next
        if state.isPaused { desk.pause.add(self) }
    }

    /// Applies changed settings from the next command on.
    func limitsChanged(_ configuration: SessionSettings) {
        input.setLimits(configuration, isAuthenticated: access.isAuthenticated)
    }

    func record(_ event: SessionEvent) { host.record(event, of: self) }

    /// The quorums and the timeout that the client has asked for with `CONSISTENCY`.
    public var consistency: ConsistencyOverride {
        get { options.quorums.wanted }
        set { options.quorums.wanted = newValue }
    }

    // MARK: Input

    public func streamReceived(_ bytes: Span<UInt8>) {
        // A closing client may go on sending.
        guard state.isOpen else { return }
        activity.lastReadNs = desk.loop.now.monotonicNs
        desk.statistics.inputBytes &+= UInt64(bytes.count)
        if info.commands == 0, input.parser.bufferedSize == 0, PeerFrameReader.isGreeting(bytes) {
            return refuseNode()
        }
        input.parser.append(bytes)
        input.wasReadFull = stream.isFullRead(of: bytes.count)
        process()
        noteRead(bytes: bytes.count)
        // Small commands that arrived whole are counted when they are answered.
        if input.parser.bufferedSize > 0 || pending.bytes >= Self.memoryGranularity {
            updateMemoryUsage()
        }
    }

    /// Starts commands until the input ends, reading is suspended or the session closes.
    func process() {
        // A command that is answered at once may flush. The outer call continues with the next.
        guard !schedule.isProcessing else { return }
        schedule.isProcessing = true
        var started = 0
        defer {
            schedule.isProcessing = false
            continuePipeline()
            if started > 0 { desk.turns.note(started, passNs: desk.loop.passStartNs) }
        }
        while state.isOpen {
            if let reason = readSuspension { return suspendReading(for: reason) }
            if pending.hasBarrier {
                passBarrier()
                continue
            }
            if state.isReady {
                switch input.parser.next() {
                case .needMore: return
                case .command: if deferLargeCommand() { continue }
                case .failed(let text): return refuseInput(text)
                case .crossProtocolAttack: return refuseHTTP()
                }
            } else if case .awaitingReplies(let id, let arguments) = state {
                transition(.resumed)
                // The user's rules may have changed while it waited.
                if let refusal = refusalByRules(of: ArgumentList(arguments)) {
                    reject(id, refusal)
                } else {
                    runAlone(id, arguments)
                }
                continue
            } else {
                invariant(state.isDeferred, "a paused session was not suspended")
                transition(.resumed)
            }
            schedule.longCommandStartNs = 0
            begin()
            started += 1
            let startedMax = desk.turns.commandsAtOnce(left: input.unparsedBytes)
            if started >= startedMax || schedule.longCommandStartNs != 0 {
                endTurn(after: started)
                started = 0
            }
        }
    }

    private func refuseInput(_ error: String) {
        record(.protocolError)
        answer(.error(error))
        closeWhenAnswered(.protocolError)
    }

    private func refuseHTTP() {
        record(.spokeHTTP)
        close()
    }

    /// Another node's `join` setting names the client port.
    private func refuseNode() {
        record(.spokePeerProtocol)
        answer(.error("ERR this is the client port: nodes must connect to 'peer-listen'"))
        closeWhenAnswered()
    }

    // MARK: Commands

    /// Starts the command that is in the parser.
    private func begin() {
        let (command, invocation) = input.parser.interpret()
        if mustWait(invocation) {
            transition(.commandDeferred)
            return holdBack()
        }
        info.commands &+= 1
        info.lastCommand = command
        pending.command = command
        if options.replyMode == .skipNext { beginSkipped() }
        let isRefused = input.refusedBytes > 0 && takeRefusal(of: command)
        if access.isScreened, !screen(invocation) || !trackCommand() { return }
        if isRefused, let command { return reject(command, Self.behindUnknownOutcome) }
        if desk.isFollowing, let command, isRefusedWhileFollowing {
            return reject(command, FollowingSpecs.readOnly)
        }
        if let refusal = desk.dataRefusal, let command, usesData { return reject(command, refusal) }
        if desk.isDraining || desk.isDeparting && usesData, drainRefuses(command) {
            return refuseForDrain()
        }
        if let command, let refusal = refusalByQuorums(of: invocation) {
            return reject(command, refusal)
        }
        if transaction.queued != nil, TransactionCommands(session: self).enqueue(invocation) {
            return
        }
        let writes = transaction.queued?.hasWrites ?? false
        if desk.pause.isOn, let command,
            desk.pause.holds(command, hasWrites: writes || runsWritingScript(invocation))
        {
            return waitForPause(command, invocation)
        }
        perform(invocation)
    }

    private func waitForPause(_ id: CommandID, _ invocation: Invocation) {
        guard !desk.isDraining else { return refuseForDrain() }
        let arguments = (0..<input.parser.argumentCount).map { input.parser.argument($0) }
        let command = SessionState.PausedCommand(
            invocation: invocation, id: id, arguments: ArgumentList(arguments))
        transition(.commandPaused(command))
    }

    func endPause() {
        // The command of a session that resumed earlier may have had this one evicted.
        guard case .paused(let command) = state else { return }
        transition(.resumed)
        markDirty()
        // The user's rules may have changed during the pause.
        if let refusal = refusalByRules(of: command.arguments) {
            return reject(command.id, refusal)
        }
        pending.command = command.id
        guard !desk.isDraining else { return refuseForDrain() }
        // Its keys may have been invalidated during the pause.
        trackReads(of: command.arguments)
        perform(command.invocation, command.arguments)
    }

    /// Starts a command that has left the parser.
    func perform(_ invocation: Invocation, _ arguments: ArgumentList) {
        guard case .plan(let plan) = invocation else { return perform(invocation) }
        let size = (0..<arguments.argumentCount).reduce(0) { $0 + arguments.argumentSize($1) }
        start(command: plan, arguments, size: size)
    }

    private func perform(_ invocation: Invocation) {
        switch invocation {
        case .key(let request):
            let isFrequency = pending.command == .objectFrequency
            let sequence = pending.append(
                .waiting, .request(request), bytes: input.parser.commandSize,
                startedNs: desk.loop.now.monotonicNs)
            if isFrequency { return submitFrequency(of: request, sequence) }
            submitInOrder(request, sequence)
        case .plan(let plan): start(command: plan, input.parser, size: input.parser.commandSize)
        case .session(let id, let arguments):
            schedule.longCommandStartNs = desk.loop.readMonotonicNs()
            begin(id, arguments)
        case .failure(let reply):
            if case .error(let text) = reply, CommandFailure.saysNoCommand(text) {
                if let command = pending.command { desk.noteRejected(command) }
                pending.command = nil
            }
            answer(reply)
        }
    }

    /// Sends one request to the shard of its key.
    func submit(_ request: KeyRequest, _ sequence: UInt32) {
        host.submit(route(request, sequence, mayStream: false))
    }
    @inline(__always)
    func route(_ request: KeyRequest, _ sequence: UInt32, mayStream: Bool) -> Request {
        let key = ObjectKey(request.key, in: request.database ?? options.database)
        let number = RequestNumber(loop: desk.index, session: index, sequence: sequence)
        var routed = Request(
            origin: .client(number.rawValue), key: key, operation: request.operation,
            consistency: options.quorums.resolve(request, desk))
        if request.stableSinceNs != 0 {
            routed.kind = .optimisticRead(sinceNs: request.stableSinceNs)
        } else if mayStream {
            routed.kind = .streamedRead
        }
        return routed
    }

    /// Takes a plan one step further.
    func advance(
        _ progress: PendingReplies.PlanProgress, _ command: UInt32, _ replies: [Reply]
    ) {
        guard !progress.plan.needsWorker(given: replies) else {
            return advanceOnWorker(progress, command, replies)
        }
        carryOut(progress.plan.advance(replies: replies), of: progress, command)
    }

    func carryOut(
        _ step: MultiKeyPlan.Step, of progress: PendingReplies.PlanProgress, _ command: UInt32
    ) {
        switch step {
        case .finished(let reply):
            if let blocked, blocked.progress === progress { return blocked.finishAttempt(reply) }
            complete(command, reply)
        case .later: rest(progress, command)
        case .requests(let requests):
            // A transaction may have any number of stages, and keeps none of their replies.
            if progress.plan.isTransaction { pending.forgetReplies(of: progress) }
            let first = pending.takeSequences(requests.count)
            progress.beginStage(requests, firstSequence: first)
            beginPart(of: progress)
        }
    }

    /// Resumes a plan later.
    func rest(_ progress: PendingReplies.PlanProgress, _ command: UInt32?) {
        if progress.plan.isTransaction, let call = progress.plan.innerCommand as? TransactionCall {
            guard call.isOptimistic else { return submit(call, progress, command) }
            if let work = call.work, let command {
                return compute(work, for: command) { [self] in advance(progress, command, []) }
            }
        }
        desk.longCommands.rest(self, progress, command)
    }
}
