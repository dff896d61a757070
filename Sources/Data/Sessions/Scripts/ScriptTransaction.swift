internal import MartletAccessControl
internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletRESP

/// The state of a session's transaction that runs scripts: an `EVAL`, or a `MULTI` block.
///
/// Its scripts run one after another. They share the time limit, which its locks' leases allow
/// for, and the messages that are published after the commit. Confined to its loop.
final class ScriptTransaction {
    /// Messages that are in flight to the members at once.
    private static let messagesBatchMax = 128
    /// As for a client's pipeline: each member is sent its own copy.
    private static let messagesBatchBytesMax = 4 << 20
    /// What a buffered message takes beyond its bytes.
    private static let messageOverhead = 128

    /// Lua states up to this size are bounded by their number, and not charged to their clients.
    private static let freeBytes = 256 << 10
    /// A wait for replicas that lasts this long is a stall.
    private static let stallNsMin: UInt64 = 1_000_000_000
    static let clientGone = Reply.error("ERR the client has disconnected")

    let desk: ClientDesk
    /// Nil if the script is forwarded.
    let session: ClientSession?
    /// The user at its start.
    private let caller: User
    let limitMs: Int
    /// Whether it waits for `ScriptDesk.admit`.
    var isInLine = false
    /// Its place among those that `ScriptDesk` has admitted.
    var runningIndex: Int?
    /// Whether this attempt has changed a key or buffered a message.
    private(set) var hasEffects = false

    private var execution: ScriptExecution?
    /// When the first script of this attempt was due to start.
    private var startedNs: UInt64?
    private var abortReply: Reply?
    private var messages: [ChannelMessage] = []
    private var messagesSize = 0
    /// The reply of the body, once it has asked to commit.
    var result: Reply?
    /// Whether it has waited for something other than keys. It may not see its group's writes
    /// there.
    private(set) var hasWaited = false
    private var extensionNs: UInt64 = 0
    /// Set while it waits for replicas.
    private var awaitingSinceNs: UInt64?
    private var pastStallsNs: UInt64 = 0
    private var chargedBytes = 0
    /// Whether the next `.later` waits for `wake` instead of the next pass, and how it resumes.
    private var isSuspended = false
    private var resume: (() -> Void)?

    convenience init(_ session: ClientSession) { self.init(session.user, session.desk, session) }

    convenience init(forwardedBy user: User, _ desk: ClientDesk) { self.init(user, desk, nil) }

    private init(_ user: User, _ desk: ClientDesk, _ session: ClientSession?) {
        (caller, self.desk, self.session) = (user, desk, session)
        limitMs = desk.configuration.scriptTimeLimitMs
    }

    /// Whether a script that is aborted with this reply runs again on its client's loop.
    static func declines(_ reply: Reply) -> Bool {
        reply == ForwardedTransaction.declined || reply == TransactionForwarder.needsClient
    }

    var user: User { session?.user ?? caller }
    private var scripts: ScriptDesk { desk.scripts }
    var footprint: Int { (execution?.footprint ?? 0) + messagesSize }
    var runningCall: ScriptCall? { abortReply == nil ? execution?.runningCall : nil }
    var elapsedNs: UInt64 { startedNs.map { desk.loop.readMonotonicNs() - $0 } ?? 0 }

    // MARK: The body

    /// One of its scripts, as a body or a part of one.
    ///
    /// - Parameter program: nil to look for the code when the script's turn comes.
    func body(for call: ScriptCall, _ program: ScriptDesk.Program? = nil) -> any TransactionBody {
        ScriptBody(owner: self, call: call, program: program)
    }

    private struct ScriptBody: TransactionBody {
        let owner: ScriptTransaction
        let call: ScriptCall
        let program: ScriptDesk.Program?

        func advance(_ replies: [Reply]) -> TransactionBodyStep {
            owner.advance(call, program, replies)
        }

        /// `reset` drops the run.
        func restart() {}
    }

    func noteWrites() { hasEffects = true }

    /// The time that a script spends on getting locks does not count towards its limit.
    func extendLimit(ns: UInt64) { extensionNs += ns }

    func chargeMemory() {
        let bytes = max(0, footprint - Self.freeBytes)
        guard bytes != chargedBytes, let session else { return }
        session.transaction.scriptBytes += bytes - exchange(&chargedBytes, with: bytes)
        if !session.state.isGone { session.updateMemoryUsage() }
    }

    private func advance(_ call: ScriptCall, _ program: ScriptDesk.Program?, _ replies: [Reply])
        -> TransactionBodyStep
    {
        let nowNs = desk.loop.readMonotonicNs()
        startedNs = startedNs ?? nowNs
        (pastStallsNs, awaitingSinceNs) = (stalledNs(nowNs: nowNs), nil)
        checkLimits(nowNs: nowNs)
        let current = execution ?? ScriptExecution(call, program, in: self)
        execution = current
        let step = abortReply.map { .aborted($0) } ?? current.advance(replies, nowNs: nowNs)
        switch step {
        case .later, .compute: return step
        case .requests:
            awaitingSinceNs = nowNs
            return step
        case .aborted(let reply): if !Self.declines(reply) { scripts.abortCount += 1 }
        case .finished: awaitingSinceNs = nowNs
        }
        dropRun()
        return step
    }

    private func dropRun() {
        (execution, isSuspended) = (nil, false)
        scripts.release(self)
    }

    func reset() {
        dropRun()
        (startedNs, messages, messagesSize, result, hasEffects) = (nil, [], 0, nil, false)
        (extensionNs, pastStallsNs, awaitingSinceNs) = (0, 0, nil)
        chargeMemory()
    }

    // MARK: Waiting and aborting

    /// Has the body's next `.later` wait for `wake`.
    func suspend() { (isSuspended, hasWaited) = (true, true) }

    func wake() {
        isSuspended = false
        resume.take()?()
    }

    /// See `ClientDesk.discardAll`.
    func discard() { resume = nil }

    /// Takes the body's `.later`.
    func whenAwake(_ goOn: @escaping () -> Void) {
        if isSuspended { resume = goOn } else { goOn() }
    }

    /// Discards everything at the next step of a script.
    func abort(_ reply: Reply) {
        abortReply = abortReply ?? reply
        wake()
    }

    /// The time that stalls add to the limit: at most the wait of one command.
    private func stalledNs(nowNs: UInt64) -> UInt64 {
        guard let awaitingSinceNs, nowNs >= awaitingSinceNs + Self.stallNsMin else {
            return pastStallsNs
        }
        let nsMax =
            UInt64(desk.rules.resolve(session?.consistency ?? .init()).silenceMs) * 1_000_000
        return min(nsMax, pastStallsNs + nowNs - awaitingSinceNs)
    }

    func checkLimits(nowNs: UInt64) {
        guard session?.state.isGone != true else { return abort(Self.clientGone) }
        let allowedNs = UInt64(limitMs) * 1_000_000 + extensionNs + stalledNs(nowNs: nowNs)
        guard let startedNs, nowNs > startedNs + allowedNs else { return }
        guard !isInLine else {
            return abort(.error("OVERLOADED", .notDone, "too many scripts are running"))
        }
        abort(.error("ERR Script aborted: it exceeded the time limit of \(limitMs) ms"))
    }

    // MARK: Messages

    /// Returns false if the messages exceed the memory limit.
    func buffer(_ message: ChannelMessage) -> Bool {
        messages.append(message)
        hasEffects = true
        messagesSize += message.channel.name.count + message.payload.count + Self.messageOverhead
        return messagesSize <= desk.configuration.scriptMemoryBytesMax
    }

    /// Takes the transaction's reply. Calls `done` once the messages of a commit are published.
    func finish(_ reply: Reply, done: @escaping () -> Void) {
        dropRun()
        messagesSize = 0
        chargeMemory()
        // An error is the script's own, or says that the commit has failed.
        guard !messages.isEmpty, let result, !reply.isError || reply == result else {
            return done()
        }
        publish(messages[...], done: done)
    }

    private func publish(_ rest: ArraySlice<ChannelMessage>, done: @escaping () -> Void) {
        var size = 0
        let batch = rest.prefix(Self.messagesBatchMax).prefix { message in
            defer { size += message.payload.count }
            return size < Self.messagesBatchBytesMax
        }
        var missing = batch.count
        for message in batch {
            desk.broadcast(message) { [self] _ in
                missing -= 1
                guard missing == 0 else { return }
                guard rest.count > batch.count else { return done() }
                desk.loop.after(ms: 0) { self.publish(rest.dropFirst(batch.count), done: done) }
            }
        }
    }
}
