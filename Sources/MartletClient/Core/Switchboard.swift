internal import Essentials
internal import RESP

/// A whole client as a value: which call goes where, what is done when it fails, and what its
/// caller is told.
///
/// It is given events and leaves effects, in the order in which they are to be carried out; time,
/// sockets and callers are the shell's. Every call is answered exactly once, by its deadline at the
/// latest.
struct Switchboard: Sendable {
    struct Settings: Sendable {
        var pool: Pool.Settings
        /// How long a read waits for one node before it asks another one, too.
        var readPatienceNs: UInt64 = 1_000_000_000
        /// Calls that may be under way or wait at once; more are refused.
        var callsMax = 65_536
        /// Whether a read of a key does so sooner, where that node usually takes much less.
        var hedgesReads = false
    }

    enum Event: Sendable {
        case called(CallID, Command, deadlineNs: UInt64)
        /// Nobody awaits the answer any more.
        case cancelled(CallID)
        case connected(ConnectionID)
        case received(ConnectionID, [UInt8])
        case lost(ConnectionID, String)
        /// `wakeNs` has come.
        case woken
        /// No more calls will come: the client stops once those under way are answered.
        case closed
    }

    enum Effect: Sendable, Equatable {
        /// A host may have several addresses. Which of them is tried first changes with the number
        /// of attempts: one may take connections and never answer.
        case dial(ConnectionID, Endpoint, attempt: Int)
        case send(ConnectionID, [UInt8])
        case hangUp(ConnectionID)
        case answer(CallID, Result<RESP.Reply, ClientError>)
        /// Whoever divides work among nodes goes by this from now on.
        case publish(SlotTable)
        case tell(ClientEvent)
        /// The last one.
        case stop
    }

    private struct Call: Sendable {
        enum State: Sendable, Equatable {
            /// For its turn, in `queue`.
            case waiting
            /// For the next attempt.
            case resting(untilNs: UInt64)
            case sent(ConnectionID, atNs: UInt64)
        }

        let command: Command
        let startedNs: UInt64
        let deadlineNs: UInt64
        var state = State.waiting
        var attempts = 0
        var last: ConnectionID?
        /// What came of the attempt before.
        var trouble: ClientError?
        /// Whether an earlier attempt, with the same token, may have been carried out.
        var isInDoubt = false

        var isRepeatable: Bool { command.isRead || command.hasToken }
    }

    /// The first of them and what is made of its failures.
    private static let attemptsMax = 5
    /// A read is hedged after so many times what its node has taken lately, and no sooner than a
    /// busy machine may keep any process waiting (Dean and Barroso, "The Tail at Scale", 2013).
    private static let hedgeFactor: UInt64 = 4
    private static let hedgeNsMin: UInt64 = 10_000_000
    /// What an overloaded node asks for: some 100 ms, longer after each refusal, and a random part.
    private static let repeating = Backoff(firstNs: 150_000_000, mostNs: 1_000_000_000)

    private let settings: Settings
    private var pool: Pool
    private var calls: [CallID: Call] = [:]
    /// Calls that wait for a connection with room. Some may be over.
    private var queue = FIFO<CallID>()
    private var alarms = Alarms<CallID>()
    private var budget = RetryBudget()
    private var random: SeededRandom
    /// Why no node can be reached.
    private var trouble: ClientError?
    private var isClosed = false
    private var hasStopped = false
    private var scope = Scope()

    init(_ settings: Settings) {
        self.settings = settings
        pool = Pool(settings.pool)
        random = SeededRandom(seed: settings.pool.seed &+ 2)
    }

    /// When it wants to be woken, if nothing happens before. To begin it has to be woken at once.
    var wakeNs: UInt64 { hasStopped ? .max : min(pool.wakeNs, alarms.nextNs ?? .max) }

    /// Hands what is to be carried out to `body`, in order.
    mutating func takeEffects(_ body: (Effect) -> Void) {
        for effect in scope.effects { body(effect) }
        scope.effects.removeAll(keepingCapacity: true)
    }

    mutating func apply(_ event: Event, nowNs: UInt64) {
        guard !hasStopped else { return refuse(event) }
        scope.nowNs = nowNs
        switch event {
        case .called(let id, let command, let deadlineNs): begin(id, command, deadlineNs)
        case .cancelled(let id):
            if let call = calls[id] {
                answer(id, .failure(error(.cancelled, "nobody awaits the answer any more", call)))
            }
        case .connected(let connection):
            pool.connected(connection, &scope)
        case .received(let connection, let bytes): receive(connection, bytes)
        case .lost(let connection, let reason):
            let loss = pool.lost(connection, reason, &scope)
            if let loss { noteLoss(loss) }
        case .woken: break
        case .closed: isClosed = true
        }
        ring()
        for loss in pool.settle(&scope) { noteLoss(loss) }
        sendWaiting()
        tidy()
        if isClosed, calls.isEmpty { stop() }
    }

    // MARK: Beginning and ending

    private mutating func begin(_ id: CallID, _ command: Command, _ deadlineNs: UInt64) {
        guard !isClosed else { return refuse(id) }
        guard calls.count < settings.callsMax else {
            let message = "\(calls.count) calls are under way already"
            let error = ClientError(.busy, message, .notDone, isRetryable: true)
            return scope.effects.append(.answer(id, .failure(error)))
        }
        // It may have waited for this thread until after its deadline.
        let startedNs = min(scope.nowNs, deadlineNs)
        calls[id] = Call(command: command, startedNs: startedNs, deadlineNs: deadlineNs)
        budget.earn()
        alarms.set(id, atNs: deadlineNs)
        queue.append(id)
    }

    private mutating func answer(_ id: CallID, _ result: Result<RESP.Reply, ClientError>) {
        guard let call = calls.removeValue(forKey: id) else { return }
        // That the last attempt has done nothing says nothing of those before.
        let result = result.mapError {
            call.isInDoubt ? ClientError($0.code, $0.message, .unknown) : $0
        }
        scope.effects.append(.answer(id, result))
    }

    private mutating func refuse(_ id: CallID) {
        scope.effects.append(
            .answer(id, .failure(ClientError(.closed, "the client is closed", .notDone))))
    }

    private mutating func refuse(_ event: Event) {
        if case .called(let id, _, _) = event { refuse(id) }
    }

    private mutating func stop() {
        pool.closeAll(&scope)
        scope.effects.append(.stop)
        hasStopped = true
    }

    /// An error of our own about `call`, of which is known whether a node may have it.
    private func error(
        _ code: ClientError.Code, _ message: String, _ call: Call
    ) -> ClientError {
        let mayBeDone: Bool
        if case .sent = call.state { mayBeDone = !call.command.isRead } else { mayBeDone = false }
        return ClientError(
            code, message, mayBeDone ? .unknown : .notDone,
            isRetryable: !mayBeDone && code != .cancelled)
    }

    // MARK: Sending

    /// Sends what waits, in its order, for as long as some connection has room.
    private mutating func sendWaiting() {
        while let id = queue.first {
            guard let call = calls[id], call.state == .waiting else {
                _ = queue.popFirst()
                continue
            }
            let place = pool.choose(for: call.command, avoiding: call.last, nowNs: scope.nowNs)
            guard let place else { return }
            _ = queue.popFirst()
            send(id, call, over: place)
        }
    }

    private mutating func send(_ id: CallID, _ waiting: Call, over place: Int) {
        var call = waiting
        let connection = pool.send(
            call.command, of: id, over: place, patienceNs: call.deadlineNs - call.startedNs,
            &scope)
        call.state = .sent(connection, atNs: scope.nowNs)
        call.last = connection
        call.attempts += 1
        calls[id] = call
        let patienceNs = scope.nowNs + settings.readPatienceNs
        if call.isRepeatable, patienceNs < call.deadlineNs { alarms.set(id, atNs: patienceNs) }
        // Not of many keys that one node was chosen for: another would have to hand them on.
        let isOfOneKey = call.command.slot != nil && call.command.node == nil
        guard settings.hedgesReads, call.command.isRead, isOfOneKey else { return }
        let usualNs = pool.links[place].load(nowNs: scope.nowNs).latencyNs
        let hedgeNs = scope.nowNs + max(Self.hedgeFactor * usualNs, Self.hedgeNsMin)
        if hedgeNs < min(patienceNs, call.deadlineNs) { alarms.set(id, atNs: hedgeNs) }
    }

    // MARK: Replies and losses

    private mutating func receive(_ connection: ConnectionID, _ bytes: [UInt8]) {
        var replies: [(CallID, RESP.Reply)] = []
        let loss = pool.received(connection, bytes, &scope, replies: &replies)
        for (id, reply) in replies {
            guard case .error(let text) = reply else {
                // The first answer counts, whichever attempt it is of.
                answer(id, .success(reply))
                continue
            }
            guard let call = calls[id] else { continue }
            fail(id, on: connection, ClientError(node: text, isRead: call.command.isRead))
        }
        if let loss { noteLoss(loss) }
    }

    private mutating func noteLoss(_ loss: Pool.Loss) {
        for id in loss.calls {
            guard let call = calls[id] else { continue }
            fail(id, on: loss.connection, error(loss.error.code, loss.error.message, call))
        }
        guard !pool.hasReady else { return }
        trouble = loss.error
        // Every node would say the same of a wrong password: nobody has to wait for that.
        guard loss.isRefusal, !pool.isOpening else { return }
        while let id = queue.popFirst() {
            if calls[id]?.state == .waiting { answer(id, .failure(loss.error)) }
        }
    }

    /// An attempt has failed: makes another one if that can do no harm.
    private mutating func fail(_ id: CallID, on connection: ConnectionID, _ error: ClientError) {
        // Of an older attempt, whose successor is on its way.
        guard let call = calls[id], case .sent(connection, _) = call.state else { return }
        // Once, another node may do at once what this one does not.
        let isFree = call.attempts == 1 && !error.asksForPause
        let pauseNs = isFree ? 0 : Self.repeating.pauseNs(after: call.attempts, using: &random)
        let isLost = call.command.hasToken && [.disconnected, .underWay].contains(error.code)
        if isLost { calls[id]?.isInDoubt = true }
        guard error.isRetryable || isLost, call.attempts < Self.attemptsMax,
            scope.nowNs + pauseNs < call.deadlineNs, budget.spend()
        else { return answer(id, .failure(error)) }
        calls[id]?.trouble = error
        scope.effects.append(.tell(.repeated(after: error)))
        if pauseNs == 0 {
            wait(id)
        } else {
            calls[id]?.state = .resting(untilNs: scope.nowNs + pauseNs)
            alarms.set(id, atNs: scope.nowNs + pauseNs)
        }
    }

    private mutating func wait(_ id: CallID) {
        calls[id]?.state = .waiting
        queue.append(id)
    }

    // MARK: Time

    /// Looks at the calls whose time has come for something.
    private mutating func ring() {
        while let id = alarms.popDue(nowNs: scope.nowNs) {
            guard let call = calls[id] else { continue }
            guard scope.nowNs < call.deadlineNs else {
                answer(id, .failure(late(call)))
                continue
            }
            switch call.state {
            case .waiting: break
            case .resting(let untilNs): if untilNs <= scope.nowNs { wait(id) }
            case .sent(let connection, let sentNs):
                // Only once: the command itself may take that long, wherever it is carried out.
                let isOverdue = scope.nowNs >= sentNs + settings.readPatienceNs
                guard call.isRepeatable, call.attempts == 1, isOverdue || budget.isAmple,
                    pool.hasReady(besides: connection), budget.spend()
                else { continue }
                scope.effects.append(.tell(.hedged))
                calls[id]?.isInDoubt = call.command.hasToken
                wait(id)
            }
        }
    }

    private func late(_ call: Call) -> ClientError {
        let ms = (call.deadlineNs - call.startedNs) / 1_000_000
        let reason = call.trouble ?? (pool.hasReady ? nil : trouble)
        let suffix = reason.map { "; the last trouble was: \($0)" } ?? ""
        return error(.timedOut, "no answer within \(ms) ms\(suffix)", call)
    }

    /// Forgets what is left of calls that are over, once that is most of what there is.
    private mutating func tidy() {
        let most = 4 * calls.count + 64
        if alarms.count > most {
            let calls = calls
            alarms.removeAll { calls[$0] == nil }
        }
        if queue.count > most {
            var rest = FIFO<CallID>()
            while let id = queue.popFirst() {
                if calls[id]?.state == .waiting { rest.append(id) }
            }
            queue = rest
        }
    }
}

/// What every part of a client is handed: the time, and the list of what is to be done.
struct Scope: Sendable {
    var nowNs: UInt64 = 0
    var effects: [Switchboard.Effect] = []
}
