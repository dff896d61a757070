internal import MartletAccessControl
internal import MartletCommands
internal import MartletEngine
internal import MartletEssentials
internal import MartletLogging
internal import MartletPeerProtocol
internal import MartletPlatform
internal import MartletRESP
internal import MartletRecords
internal import MartletSettings

/// A client's connection: cuts its bytes into commands, brings each to where it is carried out, and
/// writes the replies in the order of the commands.
///
/// Bounds: commands under way (`pendingMax`) and their bytes, bytes of replies not yet taken (past
/// the soft bound no more commands are read, past the hard one the client is closed), bytes of a
/// command (the parser's limits). Confined to its loop.
final class ClientSession: StreamHandler {
    /// Commands of one client under way at once; more wait in its input. A pipeline deeper than
    /// this gains nothing, since replies leave in order.
    static let pendingMax = 1024
    /// Bytes of replies at which the client's commands wait, of those that wait for it and, as far
    /// as they can be foreseen, of those under way. Both are at most a quarter of
    /// `client-output-limit`, so that who reads does not get there.
    private static let repliesMax = 1 << 20
    private static let repliesUnderWayMax = 16 << 20
    /// Bytes of commands under way, and of replies that wait for those before, at which the next
    /// ones wait: a large value is written at a time, or some middling ones.
    private static let bytesUnderWayMax = 4 << 20
    private static let bytesCounted = 4 << 10
    /// Replies of one pass are written together, but no more than this.
    private static let outputPieceMax = 64 << 10

    let index: Int
    /// Strong: an unowned reference is counted at each use. The cycle ends when the stream closes.
    let desk: ClientDesk
    private let host: any ClientHost
    let info: ClientInfo
    var stream: TCPStream?
    var parser: RequestParser
    var encoder = ReplyEncoder(version: .two)
    private(set) var isAuthenticated: Bool
    /// The default user until the client authenticates as another.
    var user: User
    var monitoring = Monitoring.off
    /// Whether commands go through `screen`. For an authenticated user without restrictions, on a
    /// node without monitors, testing this flag is the whole cost of access control.
    var isScreened = true
    var replyMode = ReplyMode.on
    /// Set by QUIT and by protocol errors: what is queued is written, then the end.
    var isClosing = false
    /// What it has sent cannot be read: it may go on sending, and is to see why nobody listens.
    private var isRefused = false
    /// The parser has a command that is yet to be begun.
    private var isCommandHeld = false
    /// Whether no command is taken until all before it are answered: see `leaveSolitude`.
    var isAlone = false
    /// Whether nobody takes replies any more.
    private(set) var isGone = false
    /// Whether the last read has filled all the room that there was.
    private var isReadFull = false
    /// A command that waits for that.
    var held: (id: CommandID, arguments: [[UInt8]])?
    /// A command that waits for the end of `CLIENT PAUSE`.
    private var paused:
        (invocation: MartletCommands.Invocation, command: CommandID?, words: ArgumentList)?
    /// The words of a command that the session carries out itself, while it begins.
    var spoken: [[UInt8]] = []
    var transaction = SessionTransaction()
    var shutdown = SessionDrain()

    private var seat: ClientSeat?
    var pending: PendingReplies
    private var output = ReplyOutput()
    /// A quarter of `client-output-limit`, as it was a pass ago.
    private(set) var outputQuarter: Int
    /// Bytes of replies that may wait for the client before its next command does.
    var outputRoom: Int
    var isReaderAwaited = false
    /// The largest reply lately. New clients are taken for readers of middling values.
    private var replySizeExpected = 64 << 10
    private var isDirty = false
    /// Whether others are served before its next command.
    private var isTurnOver = false
    /// When its last command began, if that may take long by itself.
    private var longSinceNs: UInt64 = 0
    private let dirty: DirtySessions
    private var isProcessing = false
    private(set) var lastActiveNs: UInt64
    /// Seconds in which the loop ran and the client did nothing. Not what the clock says: what came
    /// while the process stood still has not been read yet.
    private var quietSeconds = 0
    private var activeSeenNs: UInt64 = 0
    /// What the client has asked for its connection, and what that comes to.
    var quorums: SessionQuorums
    var ringWatch: RingWatch?
    var slotMap: ClientSlotMap

    enum ReplyMode { case on, off, skipNext, skipThis }

    init?(
        index: Int, firstSequence: UInt32, _ socket: AcceptedSocket, _ seat: ClientSeat,
        desk: ClientDesk, dirty: DirtySessions
    ) {
        self.index = index
        self.seat = seat
        self.desk = desk
        host = desk.host
        self.dirty = dirty
        let configuration = desk.configuration
        user = desk.users.defaultUser
        isAuthenticated = user.isOpen
        outputQuarter = configuration.clientOutputBytesMax / 4
        outputRoom = min(Self.repliesMax, outputQuarter)
        parser = RequestParser(limits: Self.limits(configuration, isRestricted: !isAuthenticated))
        pending = PendingReplies(firstSequence: firstSequence)
        lastActiveNs = desk.loop.now.monotonicNs
        (quorums, slotMap) = (SessionQuorums(desk), ClientSlotMap(desk.slotMap()))
        info = ClientInfo(id: desk.node.clients.nextID(), now: desk.loop.now)
        let tls = desk.node.tls.acceptor(for: .client)
        guard let stream = try? TCPStream(socket, loop: desk.loop, tls: tls, handler: self) else {
            return nil
        }
        self.stream = stream
        stream.givesWay = true
        updateScreening()
        info.address = stream.peer.description
        info.localAddress = stream.local?.description ?? ""
        if configuration.keepaliveSeconds > 0 {
            stream.setKeepAlive(idleSeconds: UInt32(configuration.keepaliveSeconds))
        }
    }

    var nextSequence: UInt32 { pending.nextSequence }

    private static func limits(_ configuration: Configuration, isRestricted: Bool) -> RequestLimits
    {
        var limits = RequestLimits()
        limits.argumentSizeMax = configuration.valueBytesMax + KeyRequest.keySizeMax
        limits.commandSizeMax = configuration.commandBytesMax
        limits.isRestricted = isRestricted
        return limits
    }

    /// Who has not given the password may say little.
    func setAuthenticated(_ isAuthenticated: Bool) {
        self.isAuthenticated = isAuthenticated
        parser.limits = Self.limits(desk.configuration, isRestricted: !isAuthenticated)
        updateScreening()
    }

    /// An admin has set other limits: they count from the next command on.
    func limitsChanged(_ configuration: Configuration) {
        parser.limits = Self.limits(configuration, isRestricted: !isAuthenticated)
    }

    // MARK: StreamHandler

    func streamReceived(_ stream: TCPStream, _ bytes: Span<UInt8>) {
        guard !isClosing else { return }
        lastActiveNs = desk.loop.now.monotonicNs
        desk.statistics.inputBytes &+= UInt64(bytes.count)
        if info.commands == 0, parser.bufferedSize == 0, PeerFrameReader.isGreeting(bytes) {
            return refuseNode()
        }
        parser.append(bytes)
        isReadFull = stream.isFullRead(of: bytes.count)
        process()
        desk.turns.note(inputBytes: bytes.count, passNs: desk.loop.now.monotonicNs)
        if desk.turns.isFull {
            desk.loop.limitReads(to: Turns.readBytesWhenFull)
            if desk.turns.isOver(left: inputLeft) {
                leaveTurn()
                stream.pauseReading()
            }
        }
        // Small commands that came whole are counted when they are answered.
        if parser.bufferedSize > 0 || pending.bytes >= Self.bytesCounted { noteHeld() }
    }

    /// The client has said all it will; what is under way is still answered.
    func streamEnded(_ stream: TCPStream) {
        isClosing = true
        if pending.isEmpty { finish() }
    }

    func streamDrained(_ stream: TCPStream) {
        outputRoom = min(Self.repliesMax, outputQuarter)
        noteHeld()
        guard !isClosing else { return }
        stream.resumeReading()
        process()
    }

    func streamClosed(_ stream: TCPStream, error: PlatformError?) {
        self.stream = nil
        isClosing = true
        release()
        seat = nil
        desk.sessions.forget(self)
    }

    /// Somebody's `join` names this port.
    private func refuseNode() {
        desk.node.log.warn(
            "a node connected to the client port instead of 'peer-listen'",
            ["address": .text(info.address)])
        answer(.error("ERR clients connect here, and nodes to 'peer-listen'"))
        isClosing = true
        if pending.isEmpty { finish() }
    }

    // MARK: Commands

    /// Reads commands until the input ends or something must be waited for.
    func process() {
        guard !isProcessing else { return }
        isProcessing = true
        var begun = 0
        defer {
            isProcessing = false
            if begun > 0 { desk.turns.note(begun, passNs: desk.loop.now.monotonicNs) }
        }
        while !isClosing {
            guard canTakeCommand else {
                stream?.pauseReading()
                if !isCommandHeld { parser.releaseCommand() }
                awaitReader()
                return
            }
            if isAlone {
                leaveSolitude()
                continue
            }
            switch isCommandHeld ? .command : parser.next() {
            case .needMore: return
            case .command:
                if mustHoldCommand() { continue }
                longSinceNs = 0
                begin()
                begun += 1
                let most = desk.turns.commandsAtOnce(left: inputLeft)
                if begun >= most || longSinceNs != 0 {
                    endTurn(after: begun)
                    begun = 0
                }
            case .failed(let text):
                desk.node.log.debug("protocol error", ["client": .text(info.address)])
                answer(.error(text))
                (isClosing, isRefused) = (true, true)
                if pending.isEmpty { finish() }
            case .crossProtocolAttack:
                desk.node.log.warn(
                    "closed a connection that speaks HTTP on the client port",
                    ["client": .text(info.address)])
                isClosing = true
                stream?.close()
            }
        }
    }

    /// Lets a command on many keys wait where others have filled the pass: it is no small one, and
    /// thousands of clients may send one each.
    private func mustHoldCommand() -> Bool {
        guard !isCommandHeld else {
            isCommandHeld = false
            return false
        }
        guard desk.turns.isFull, parser.argumentCount >= Turns.longWordCount else { return false }
        isCommandHeld = true
        leaveTurn()
        return true
    }

    private var canTakeCommand: Bool {
        pending.count < Self.pendingMax && unreadBytes < outputRoom
            && (pending.isEmpty || canRunBeside) && !isTurnOver && host.letsClientGoOn()
    }

    /// What the client has sent and nobody has looked at; much if there may be more to be read.
    private var inputLeft: Int { isReadFull ? .max : parser.unreadSize }

    /// Replies that the client has not taken.
    var unreadBytes: Int { output.count + (stream?.queuedBytes ?? 0) }

    /// Whether one more command may run beside those under way: not when their replies, if they are
    /// like those before, are as much as the client may leave unread.
    private var canRunBeside: Bool {
        !isAlone && pending.bytes < Self.bytesUnderWayMax
            && pending.count * replySizeExpected < min(Self.repliesUnderWayMax, outputQuarter)
    }

    private func begin() {
        info.commands &+= 1
        let (name, command, invocation) = parser.interpret()
        info.lastName = name
        pending.command = command
        if replyMode == .skipNext { beginSkipped() }
        if isScreened, !screen(invocation) { return }
        if desk.isDraining, drainRefuses(command) { return refuseForDrain() }
        if transaction.queued != nil, TransactionCommands(session: self).enqueue(invocation) {
            return
        }
        let writes = transaction.queued?.hasWrites ?? false
        if desk.pause.isOn, let command, desk.pause.holds(command, hasWrites: writes) {
            return waitForPause(invocation)
        }
        perform(invocation)
    }

    /// Keeps the command for when the pause ends; nothing more is read until then.
    private func waitForPause(_ invocation: MartletCommands.Invocation) {
        let words = (0..<parser.argumentCount).map { parser.argument($0) }
        paused = (invocation, pending.command, ArgumentList(words))
        isTurnOver = true
        desk.pause.add(self)
    }

    func endPause() {
        beginTurn()
        guard let held = paused, !isClosing else { return }
        paused = nil
        // The user's rules may have changed during the pause.
        if let command = held.command, let refusal = refusalByRules(of: held.words) {
            return reject(command, refusal)
        }
        pending.command = held.command
        guard !desk.isDraining else { return refuseForDrain() }
        perform(held.invocation)
    }

    func perform(_ invocation: MartletCommands.Invocation) {
        switch invocation {
        case .key(let request):
            let sequence = pending.append(
                .waiting, .request(request), bytes: parser.commandSize,
                startedNs: desk.loop.now.monotonicNs)
            submit(request, sequence)
        case .plan(let plan):
            longSinceNs = SystemClock.monotonicNs()
            let progress = PendingReplies.PlanProgress(plan)
            let command = pending.append(
                .plan(progress), .list(parser.shownWords()), bytes: parser.commandSize,
                startedNs: desk.loop.now.monotonicNs)
            let runsAlone = plan.runsAlone
            advance(progress, command, [])
            if runsAlone || progress.hasUnbegun, !pending.isEmpty { isAlone = true }
        case .session(let id, let arguments):
            longSinceNs = SystemClock.monotonicNs()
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
        let key = ObjectKey(request.key)
        let number = RequestNumber(loop: desk.index, session: index, sequence: sequence)
        host.submit(
            Request(
                origin: .client(number.rawValue), key: key, operation: request.operation,
                consistency: quorums.resolve(request, desk)))
    }

    /// Takes a plan one step further.
    func advance(
        _ progress: PendingReplies.PlanProgress, _ command: UInt32, _ replies: [Reply]
    ) {
        switch progress.plan.advance(replies: replies) {
        case .finished(let reply):
            complete(command, reply)
        case .later: desk.longCommands.rest(self, progress, command)
        case .requests(let requests):
            let first = pending.takeSequences(requests.count)
            progress.beginStage(requests, firstSequence: first)
            beginPart(of: progress)
        }
    }

    // MARK: Replies

    /// A request of this session was answered.
    func complete(_ sequence: UInt32, _ reply: Reply) {
        switch pending.complete(sequence, reply) {
        case .isNext: drain()
        case .waits(let bytes): if bytes > Self.outputPieceMax { noteHeld() }
        case .notFound: completePart(sequence, reply)
        }
    }

    /// A request of a command on several keys was answered.
    private func completePart(_ sequence: UInt32, _ reply: Reply) {
        guard let (command, progress) = pending.plan(with: sequence) else { return }
        let bytes = pending.noteReply(reply, sequence, for: progress)
        if progress.missing == 0 {
            advance(progress, command, progress.endStage())
        } else if bytes > Self.outputPieceMax {
            noteHeld()
        }
    }

    func isWaiting(for sequence: UInt32) -> Bool { pending.contains(sequence) }

    /// Answers a command that needs nobody else, in its turn.
    func answer(_ reply: Reply) {
        guard case .error(let text) = reply else { return complete(deferReply(), reply) }
        complete(deferReply(), .error(ErrorLine.defusing(text)))
    }

    /// Keeps a place for a reply that comes later, by `complete`.
    func deferReply() -> UInt32 {
        pending.append(
            .waiting, spoken.isEmpty ? .none : .list(spoken),
            startedNs: desk.loop.now.monotonicNs)
    }

    private func drain() {
        var mayHaveMore = true
        while mayHaveMore, let ready = pending.popReady() {
            mayHaveMore = !ready.isLast
            let durationNs = desk.loop.now.monotonicNs &- ready.startedNs
            let isPart = transaction.execution != nil
            write(ready.reply, ns: durationNs)
            if case .error(let text) = ready.reply {
                audit(failure: text, of: ready.command, ready.words)
            }
            if ready.command == .exec { noteErrors(in: ready.reply) }
            desk.noteAnswered(ready.command, ns: durationNs, isError: ready.reply.isError)
            host.noteForeground(ns: durationNs)
            // The parts of a transaction are shown when it has ended, and it is not.
            if durationNs >= desk.slowNs, !isPart, ready.command != .exec {
                noteSlow(ready.words, of: ready.command, durationNs)
            }
        }
        if isClosing, pending.isEmpty { finish() }
    }

    private func write(_ reply: Reply, ns: UInt64) {
        guard transaction.execution == nil else {
            transaction.execution?.noteReply(reply, ns: ns)
            return markDirty()
        }
        if case .error(let text) = reply { desk.statistics.noteError(text) }
        switch replyMode {
        case .off, .skipThis: break
        case .on, .skipNext:
            // Taken out meanwhile, and put back: a property is looked up at each access.
            var pieces = ReplyOutput()
            swap(&pieces, &output)
            let size = pieces.count
            encoder.encode(reply, into: &pieces)
            // Forgets an eighth with each reply: a pipeline of small ones is soon at full depth.
            let total = pieces.count
            replySizeExpected = max(total - size, replySizeExpected - replySizeExpected >> 3)
            swap(&pieces, &output)
            if total > Self.outputPieceMax { send() }
        }
        // Also without output: commands may have waited for this one's end.
        markDirty()
    }

    /// Writes a message that answers no command. The bounds on unread replies apply to it.
    func push(_ message: Reply) {
        encoder.encode(message, into: &output)
        if output.count > Self.outputPieceMax { send() }
        markDirty()
    }

    /// Leaves the rest of its commands for another pass if this one has taken enough.
    private func endTurn(after count: Int) {
        desk.turns.note(count, passNs: desk.loop.now.monotonicNs)
        var left = inputLeft
        if longSinceNs != 0 {
            let ns = SystemClock.monotonicNs() - longSinceNs
            desk.turns.note(ns: ns)
            // A few bytes more may be a hundred like it.
            if ns >= Turns.longNs, left > 0 { left = .max }
            longSinceNs = 0
        }
        if desk.turns.isOver(left: left) { leaveTurn() }
    }

    private func leaveTurn() {
        guard !isTurnOver else { return }
        isTurnOver = true
        dirty.goOnLater(self)
    }

    /// Others have been served.
    func beginTurn() {
        isTurnOver = false
        markDirty()
    }

    /// The same, at once.
    func takeTurn() {
        isTurnOver = false
        flush()
    }

    func markDirty() {
        guard !isDirty else { return }
        isDirty = true
        dirty.add(self)
    }

    /// Writes the pass's replies, and goes on with commands that had to wait for room.
    func flush() {
        isDirty = false
        guard let stream else { return }
        outputQuarter = desk.configuration.clientOutputBytesMax / 4
        send()
        guard !isClosing, stream.isReadingPaused else { return }
        guard canTakeCommand else { return awaitReader() }
        stream.resumeReading()
        process()
    }

    /// Writes the replies so far. One that does not take them is closed at the bound, whatever else
    /// it is owed.
    private func send() {
        guard let stream else { return }
        if !output.isEmpty {
            desk.statistics.outputBytes &+= UInt64(output.count)
            var pieces = ReplyOutput()
            swap(&pieces, &output)
            pieces.take { stream.write($0) }
            swap(&pieces, &output)
        }
        if stream.queuedBytes > desk.configuration.clientOutputBytesMax, !stream.isClosed {
            return closeUnread()
        }
        noteHeld()
    }

    /// Takes note of what is kept for this client, and has room made when all have too much.
    private func noteHeld() {
        let clients = desk.node.clients
        // Small commands come and go without a look at what others count, too.
        let underWay = pending.bytes / Self.bytesCounted * Self.bytesCounted
        clients.note(
            info, inputBytes: parser.bufferedSize + underWay + info.textBytes + transaction.bytes,
            outputBytes: output.count + (stream?.queuedBytes ?? 0))
        if clients.bufferedBytes > desk.configuration.clientMemoryBytesMax {
            desk.relieveClients()
        }
    }

    /// Gives back all that is kept for this client, who is not served any more.
    func release() {
        isClosing = true
        parser = RequestParser()
        isGone = true
        for progress in pending.plans where progress.plan.writesBlindly {
            desk.longCommands.add(self, progress)
        }
        pending.abandon()
        output = ReplyOutput()
        held = nil
        desk.removeMonitor(self)
        if paused != nil { desk.pause.remove(self) }
        paused = nil
        transaction.forget(desk.node)
        transaction.execution = nil
        desk.node.clients.note(info, inputBytes: 0, outputBytes: 0)
    }

    // MARK: The end

    func close() {
        isClosing = true
        stream?.close()
    }

    /// Writes what is left and closes.
    func finish() {
        flush()
        if isRefused {
            stream?.closeWhenHeard(bytesMax: parser.limits.commandSizeMax)
        } else {
            stream?.closeWhenDrained()
        }
    }

    /// Since the client last sent something, or took some of what waits for it.
    var idleSeconds: UInt64 {
        let activeNs = max(lastActiveNs, stream?.tookNs ?? 0)
        return (max(desk.loop.now.monotonicNs, activeNs) - activeNs) / 1_000_000_000
    }

    func secondPassed() {
        let configuration = desk.configuration
        let activeNs = max(lastActiveNs, stream?.tookNs ?? 0)
        quietSeconds = activeNs == activeSeenNs ? quietSeconds + 1 : 0
        activeSeenNs = activeNs
        if configuration.idleTimeoutSeconds > 0,
            quietSeconds >= configuration.idleTimeoutSeconds, pending.isEmpty, monitoring == .off
        {
            desk.node.log.info("closed an idle client", ["client": .text(info.address)])
            return close()
        }
        if configuration.tls == .yes, !isClosing, stream?.isPlaintext == true {
            desk.node.log.info("closing a plaintext client", ["client": .text(info.address)])
            isClosing = true
            if pending.isEmpty { finish() }
        }
        tellOfRing()
        if quietSeconds > 0 { releaseSpare() }
        if leavesAll(forSeconds: quietSeconds) { return closeUnread() }
        if isClosing, quietSeconds >= Self.closingSecondsMax { stream?.close() }
        if !isClosing, canTakeCommand, let stream, stream.isReadingPaused {
            stream.resumeReading()
            process()
        }
    }

    /// A client that rests does not keep what its last pipeline needed.
    private func releaseSpare() {
        guard pending.isEmpty, output.isEmpty else { return }
        pending.releaseSpare()
        parser.releaseSpare()
        output = ReplyOutput()
        noteHeld()
    }

    /// What a client that is being closed gets to read its last replies.
    private static let closingSecondsMax = 30
}
