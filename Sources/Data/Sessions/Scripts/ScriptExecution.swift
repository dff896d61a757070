internal import MartletAccessControl
internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPlacement
internal import MartletRESP
internal import MartletScriptInterface

/// One attempt of one script: drives its Lua run, and turns its calls into steps of a transaction.
/// Confined to its loop.
final class ScriptExecution {
    /// What a `redis.call` leads to.
    enum Effect {
        case reply(Reply)
        case run(CommandRun)
        /// The closure is called with one that takes the reply, now or later.
        case query((@escaping (Reply) -> Void) -> Void)
        case abort(Reply)
    }

    /// A command without keys that the script waits for.
    private struct Query {
        /// The reads of a scan that are not sent yet.
        var probes: [(request: KeyRequest, done: (Reply) -> Void)] = []
        /// What takes the replies of those in flight.
        var receivers: [(Reply) -> Void] = []
    }

    /// How long it continues with calls that need no key, before other clients get a turn.
    private static let sliceNs: UInt64 = 500_000
    private static let logTextSizeMax = 4096
    private static let retriedCodes = [
        "NOQUORUM", "OVERLOADED", "CLOCK", "DISKFULL", "TRYAGAIN", "CLUSTERDOWN",
    ]

    unowned let transaction: ScriptTransaction
    /// Nil if the script is forwarded.
    let session: ClientSession?
    let desk: ClientDesk
    /// `SELECT` changes it for this script only.
    var database: Database
    let call: ScriptCall
    private var program: ScriptDesk.Program?
    private var hasFetched = false
    private var run: (any ScriptCoroutine)?
    /// The command on keys that the script waits for.
    private var command: CommandRun?
    private var query: Query?
    /// Whether a call that can write or publish has succeeded.
    private var hasCalledWrite = false
    /// What the run is resumed with.
    private var reply: Reply?
    /// The replies of its `PUBLISH` calls; nil once a member has failed to respond.
    var receiverCounts: [Subscription: Reply]? = [:]
    /// The command that is being run, for the statistics.
    var current: (id: CommandID, startedNs: UInt64)?

    init(_ call: ScriptCall, _ program: ScriptDesk.Program?, in transaction: ScriptTransaction) {
        self.call = call
        self.program = program
        self.transaction = transaction
        (session, desk, database) = (transaction.session, transaction.desk, call.database)
    }

    var footprint: Int { run?.footprint ?? 0 }
    var runningCall: ScriptCall? { run == nil ? nil : call }
    var isReadOnly: Bool { call.isReadOnly || program?.isReadOnly == true }

    func advance(_ replies: [Reply], nowNs: UInt64) -> TransactionBodyStep {
        guard let run else { return begin(nowNs: nowNs) }
        var replies = replies
        if query != nil, let step = continueQuery(exchange(&replies, with: [])) { return step }
        repeat {
            if let step = command?.advance(exchange(&replies, with: [])) {
                guard case .finished(let result) = step else { return step }
                command = nil
                deliver(result)
            }
            if let step = take(run.resume(with: reply.take())) { return step }
        } while command?.isSingleKey == true || desk.loop.readMonotonicNs() < nowNs + Self.sliceNs
        return .later
    }

    /// Finds the code, and waits for a Lua state.
    private func begin(nowNs: UInt64) -> TransactionBodyStep {
        do {
            if program == nil { program = try desk.scripts.program(for: call) }
        } catch {
            return .finished(error.reply)
        }
        guard let program else {
            guard !hasFetched else {
                let failure: ScriptFailure = call.source == .function ? .noFunction : .noScript
                return .finished(failure.reply)
            }
            hasFetched = true
            transaction.suspend()
            desk.scripts.fetch(for: call) { [weak self] in self?.transaction.wake() }
            return .later
        }
        guard desk.scripts.admit(transaction) else {
            transaction.suspend()
            return .later
        }
        run = desk.scripts.start(program, call)
        return advance([], nowNs: nowNs)
    }

    /// Returns nil if the script can continue.
    private func take(_ step: ScriptStep) -> TransactionBodyStep? {
        switch step {
        case .yielded: return .later
        case .aborted(let error): return .aborted(error)
        case .finished(.error(let text)): return .finished(ownError(text))
        case .finished(let result): return .finished(result)
        case .checkPermission(let words): reply = permission(for: words)
        case .log(let level, let text):
            guard let session else { return .aborted(TransactionForwarder.needsClient) }
            let shown = String(decoding: text.utf8.prefix(Self.logTextSizeMax), as: UTF8.self)
            session.record(.scriptLogged(level, shown))
        case .call(let words):
            switch effect(of: words) {
            case .reply(let result): deliver(result)
            case .run(let next): command = next
            case .abort(let error): return .aborted(error)
            case .query(let start):
                query = Query()
                transaction.suspend()
                start { [weak self] result in
                    self?.query = nil
                    self?.deliver(result)
                    self?.transaction.wake()
                }
                return .later
            }
        }
        return nil
    }

    /// Makes a scan's reads requests of the transaction. A plain read would wait for the script's
    /// own locks, or for a script that waits for those.
    var probe: ScanCaller.Probe {
        { [weak self] request, done in
            self?.query?.probes.append((request, done))
            self?.transaction.wake()
        }
    }

    /// Takes the replies to the query's probes. Returns nil if the query has ended.
    private func continueQuery(_ replies: [Reply]) -> TransactionBodyStep? {
        for (done, reply) in zip(query?.receivers ?? [], replies) { done(reply) }
        guard let probes = query?.probes else { return nil }
        query = Query(receivers: probes.map(\.done))
        guard probes.isEmpty else { return .requests(probes.map(\.request), command: "scan") }
        transaction.suspend()
        return .later
    }

    /// The script's writes are committed, so its error must not make a client send it again.
    private func ownError(_ text: String) -> Reply {
        let text = ErrorLine.defusing(text)
        let line = ErrorLine(text)
        if injected(.hidesScriptWrites) { return .error(text) }
        let hidesEffects = line.outcome == .notDone && hasCalledWrite && transaction.hasEffects
        guard hidesEffects || Self.retriedCodes.contains(line.code) else {
            return .error(text)
        }
        return .error(line.code, .done, line.message)
    }

    private func deliver(_ result: Reply) {
        reply = result
        guard let (id, startedNs) = current.take() else { return }
        if !hasCalledWrite, result.errorLine?.outcome != .notDone {
            hasCalledWrite = id.publishes || CommandTable.spec(id).flags.contains(.write)
        }
        desk.noteAnswered(id, ns: desk.loop.now.monotonicNs &- startedNs, isError: result.isError)
    }

    private func permission(for words: [[UInt8]]) -> Reply {
        let arguments = ArgumentList(words)
        guard let use = CommandUse(in: arguments) else {
            return .error("ERR Invalid command passed to redis.acl_check_cmd()")
        }
        guard use.spec.accepts(argumentCount: words.count) else {
            return .error("ERR Wrong number of args for redis.acl_check_cmd()")
        }
        return .boolean(transaction.user.denial(of: arguments) == nil)
    }

}
