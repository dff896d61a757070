internal import MartletEssentials
internal import MartletRESP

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
        /// No more commands of this lease will come.
        case released(Lease.ID)
        /// New connections begin with this `HELLO`: the password has changed.
        case helloChanged([UInt8])
        case connected(ConnectionID)
        case received(ConnectionID, [UInt8])
        case lost(ConnectionID, String)
        /// `wakeNs` has come.
        case woken
        /// No more calls will come: the client stops once those in flight are answered. Blocking
        /// commands and subscriptions end at once.
        case closed
    }

    enum Effect: Sendable, Equatable {
        /// A host may have several addresses. Which of them is tried first changes with the number
        /// of attempts: one may take connections and never answer.
        case dial(ConnectionID, Endpoint, attempt: Int)
        case send(ConnectionID, [UInt8])
        case hangUp(ConnectionID)
        case answer(CallID, Result<MartletRESP.Reply, ClientError>)
        /// Whoever divides work among nodes goes by this from now on.
        case publish(SlotTable)
        case tell(ClientEvent)
        /// The last one.
        case stop
    }

    private struct Call: Sendable {
        enum State: Sendable, Equatable {
            /// For its turn, in `queues`.
            case waiting
            /// For the connection of its lease, in `leasing`.
            case leasing
            /// For the next attempt.
            case resting(untilNs: UInt64)
            case sent(ConnectionID, atNs: UInt64)
        }

        let command: Command
        let startedNs: UInt64
        let deadlineNs: UInt64
        var state = State.waiting
        var attempts = 0
        /// Whether it was sent to another node because its patience had run out.
        var wasOverdue = false
        var last: ConnectionID?
        /// A node that has not served its lease.
        var avoided: Endpoint?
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
    /// For each lane, the calls that wait for a connection with room. Some may be over.
    private var queues = Lane.allCases.map { _ in FIFO<CallID>() }
    /// Calls whose lease has a connection, or had one. They wait only while it is opening.
    private var leasing: [CallID] = []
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
                answer(id, .failure(error(.cancelled, "the call was cancelled", call)))
            }
        case .released(let lease):
            if let loss = pool.release(lease, unwatching: true, &scope) { noteLoss(loss) }
        case .helloChanged(let hello): pool.setHello(hello, &scope)
        case .connected(let connection):
            pool.connected(connection, &scope)
        case .received(let connection, let bytes): receive(connection, bytes)
        case .lost(let connection, let reason):
            let loss = pool.lost(connection, reason, &scope)
            if let loss { noteLoss(loss) }
        case .woken: break
        case .closed:
            isClosed = true
            for (id, call) in calls.sorted(by: { $0.key.rawValue < $1.key.rawValue })
            where call.command.lease?.isLongLived == true {
                answer(id, .failure(error(.closed, "the client is closed", call)))
            }
        }
        ring()
        for loss in pool.settle(&scope) { noteLoss(loss) }
        for lane in [Lane.main, .reads, .mixed] { sendWaiting(in: lane) }
        sendLeased()
        tidy()
        if isClosed, calls.isEmpty { stop() }
    }

    // MARK: Beginning and ending

    private mutating func begin(_ id: CallID, _ command: Command, _ deadlineNs: UInt64) {
        guard !isClosed else { return refuse(id) }
        guard calls.count < settings.callsMax else {
            let message = "\(calls.count) calls are already in flight (see callsMax)"
            let error = ClientError(.busy, message, .notDone, isRetryable: true)
            return scope.effects.append(.answer(id, .failure(error)))
        }
        // It may have waited for this thread until after its deadline.
        let startedNs = min(scope.nowNs, deadlineNs)
        calls[id] = Call(command: command, startedNs: startedNs, deadlineNs: deadlineNs)
        budget.earn()
        alarms.set(id, atNs: deadlineNs)
        pool.open(pool.lane(of: command), scope)
        wait(id)
    }

    private mutating func answer(_ id: CallID, _ result: Result<MartletRESP.Reply, ClientError>) {
        guard let call = calls.removeValue(forKey: id) else { return }
        if let lease = call.command.lease, lease.role == .only { abandon(lease) }
        // That the last attempt has done nothing says nothing of those before.
        let result = result.mapError {
            call.isInDoubt ? ClientError($0.code, $0.message, .unknown) : $0
        }
        scope.effects.append(.answer(id, result))
    }

    /// Ends a lease on which only the call at hand was sent.
    private mutating func abandon(_ lease: Lease) {
        _ = pool.release(lease.id, unwatching: lease.role != .only, &scope)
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
    private mutating func sendWaiting(in lane: Lane) {
        while let (id, call) = nextWaiting(in: lane) {
            let place = pool.choose(for: call.command, avoiding: call.last, nowNs: scope.nowNs)
            guard let place else { return }
            _ = queues[lane.rawValue].popFirst()
            send(id, call, over: place)
        }
    }

    private mutating func nextWaiting(in lane: Lane) -> (CallID, Call)? {
        while let id = queues[lane.rawValue].first {
            if let call = calls[id], call.state == .waiting { return (id, call) }
            _ = queues[lane.rawValue].popFirst()
        }
        return nil
    }

    /// Gives connections to waiting leases, in their order, and sends on those that are ready.
    private mutating func sendLeased() {
        while let (id, call) = nextWaiting(in: .exclusive), let lease = call.command.lease,
            pool.acquire(lease, for: call.command, avoiding: call.avoided, &scope)
        {
            _ = queues[Lane.exclusive.rawValue].popFirst()
            calls[id]?.state = .leasing
            leasing.append(id)
        }
        for id in exchange(&leasing, with: []) {
            guard let call = calls[id], call.state == .leasing, let lease = call.command.lease
            else { continue }
            guard let place = pool.place(of: lease.id) else {
                let message =
                    lease.isLongLived
                    ? "the subscription lost its connection, or had too many unread messages"
                    : "the watch lost its connection, or has ended"
                answer(id, .failure(error(.disconnected, message, call)))
                continue
            }
            if call.command.receives {
                let messages = pool.links[place].takeMessages()
                if messages.isEmpty {
                    leasing.append(id)
                } else {
                    answer(id, .success(.array(messages)))
                }
            } else if pool.links[place].isReady {
                send(id, call, over: place)
            } else {
                leasing.append(id)
            }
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
        let patienceNs = scope.nowNs + patienceNs(of: call)
        if call.isRepeatable, patienceNs < call.deadlineNs { alarms.set(id, atNs: patienceNs) }
        // Not of many keys that one node was chosen for: another would have to hand them on.
        let isOfOneKey = call.command.slot != nil && call.command.node == nil
        guard call.command.lease == nil else { return }
        guard settings.hedgesReads, call.command.isRead, isOfOneKey else { return }
        let usualNs = pool.links[place].load(nowNs: scope.nowNs).latencyNs
        let hedgeNs = scope.nowNs + max(Self.hedgeFactor * usualNs, Self.hedgeNsMin)
        if hedgeNs < min(patienceNs, call.deadlineNs) { alarms.set(id, atNs: hedgeNs) }
    }

    /// How long a call waits for one node before it tries another.
    private func patienceNs(of call: Call) -> UInt64 {
        max(settings.readPatienceNs, call.command.lease == nil ? 0 : Pool.stallNs)
    }

    // MARK: Replies and losses

    private mutating func receive(_ connection: ConnectionID, _ bytes: [UInt8]) {
        var replies: [(CallID, MartletRESP.Reply)] = []
        let loss = pool.received(connection, bytes, &scope, replies: &replies)
        for (id, reply) in replies {
            guard case .error(let text) = cutShort(reply, of: id) ?? reply else {
                // The first answer counts, whichever attempt it is of.
                answer(id, .success(reply))
                continue
            }
            guard let call = calls[id] else { continue }
            fail(id, on: connection, ClientError(node: text, isRead: call.command.isRead))
        }
        if let loss { noteLoss(loss) }
    }

    /// The last reply to a pipeline of reads, if the node has stopped serving half way. Such a
    /// pipeline is repeated as a whole.
    private func cutShort(_ reply: MartletRESP.Reply, of id: CallID) -> MartletRESP.Reply? {
        guard case .array(let parts) = reply, let last = parts.last,
            last.errorLine?.code == ClientError.Code.clusterDown.rawValue,
            let command = calls[id]?.command, command.pipelined != nil, command.isRead,
            command.lease == nil
        else { return nil }
        return last
    }

    private mutating func noteLoss(_ loss: Pool.Loss) {
        let unsent = ClientError(loss.error.code, loss.error.message, .notDone, isRetryable: true)
        for id in loss.calls {
            guard let call = calls[id] else { continue }
            let error = loss.wereUnread ? unsent : error(loss.error.code, loss.error.message, call)
            fail(id, on: loss.link.connection, error)
        }
        if let lease = loss.link.lease, !loss.link.isReady {
            for id in leasing where calls[id]?.command.lease?.id == lease {
                leasing.removeAll { $0 == id }
                calls[id]?.attempts += 1
                calls[id]?.avoided = loss.link.endpoint
                retry(id, after: loss.isRefusal ? loss.error : unsent, isFailover: true)
            }
        }
        let lane = loss.link.lane
        guard lane != .exclusive, !pool.hasReady(in: lane) else { return }
        trouble = loss.error
        // Every node would say the same of a wrong password: nobody has to wait for that.
        guard loss.isRefusal, !pool.isOpening(in: lane) else { return }
        for lane in lane == .main ? [lane, .exclusive] : [lane] {
            while let (id, _) = nextWaiting(in: lane) { answer(id, .failure(loss.error)) }
        }
    }

    /// An attempt has failed: makes another one if that can do no harm.
    private mutating func fail(_ id: CallID, on connection: ConnectionID, _ error: ClientError) {
        // Of an older attempt, whose successor is on its way.
        guard let call = calls[id], case .sent(connection, _) = call.state else { return }
        let isFailover =
            error.code == .disconnected
            || call.attempts == 1 && !error.asksForPause
                && pool.canFailOver(from: connection, nowNs: scope.nowNs)
        retry(id, after: error, isFailover: isFailover)
    }

    /// Schedules the next attempt, or answers with `error`.
    ///
    /// - Parameter isFailover: the call moves away from one failed node or connection. That adds no
    ///   load to the cluster, and hits all calls of the connection at once, so the retry budget
    ///   does not apply.
    private mutating func retry(_ id: CallID, after error: ClientError, isFailover: Bool) {
        guard let call = calls[id] else { return }
        // Once, another node may do at once what this one does not.
        let isFree = call.attempts == 1 && !error.asksForPause
        let pauseNs = isFree ? 0 : Self.repeating.pauseNs(after: call.attempts, using: &random)
        let isLost =
            call.command.hasToken && error.outcome == .unknown
            && [.disconnected, .underWay].contains(error.code)
        if isLost { calls[id]?.isInDoubt = true }
        guard error.isRetryable || isLost, error.code != call.command.finalCode,
            call.attempts < Self.attemptsMax, scope.nowNs + pauseNs < call.deadlineNs,
            isFailover || budget.spend()
        else { return answer(id, .failure(error)) }
        calls[id]?.trouble = error
        scope.effects.append(.tell(.repeated(after: error)))
        if let lease = call.command.lease, lease.role != .later { abandon(lease) }
        if pauseNs == 0 {
            wait(id)
        } else {
            calls[id]?.state = .resting(untilNs: scope.nowNs + pauseNs)
            alarms.set(id, atNs: scope.nowNs + pauseNs)
        }
    }

    private mutating func wait(_ id: CallID) {
        guard let command = calls[id]?.command else { return }
        if command.lease?.role == .later {
            calls[id]?.state = .leasing
            leasing.append(id)
        } else {
            calls[id]?.state = .waiting
            queues[pool.lane(of: command).rawValue].append(id)
        }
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
            case .waiting, .leasing: break
            case .resting(let untilNs): if untilNs <= scope.nowNs { wait(id) }
            case .sent(let connection, let sentNs):
                hedge(id, call, on: connection, sentNs: sentNs)
            }
        }
    }

    /// Sends a late call to another node, too. Once early and once when it is overdue: the command
    /// itself may take that long, wherever it is executed. A command on one key does not, so that
    /// also leaves further silent nodes.
    private mutating func hedge(
        _ id: CallID, _ call: Call, on connection: ConnectionID, sentNs: UInt64
    ) {
        let lease = call.command.lease
        let isQuick = call.command.slot != nil && call.command.valueCount <= 1
        let mayMove = !call.wasOverdue || isQuick && call.attempts < Self.attemptsMax
        guard call.isRepeatable, mayMove, lease?.role != .later,
            let link = pool.link(connection)
        else { return }
        let isOverdue = scope.nowNs >= sentNs + patienceNs(of: call)
        let isFailover =
            isOverdue && link.isSilent(nowNs: scope.nowNs)
            && pool.canFailOver(from: connection, nowNs: scope.nowNs)
        guard
            isFailover
                || lease == nil && !call.wasOverdue
                    && (isOverdue || call.attempts == 1 && budget.isAmple)
                    && pool.hasReady(in: link.lane, besides: connection) && budget.spend()
        else {
            // The node may turn out to be silent, or another one may come back.
            if isOverdue { alarms.set(id, atNs: scope.nowNs + Link.silenceNs) }
            return
        }
        scope.effects.append(.tell(.hedged))
        if isOverdue { calls[id]?.wasOverdue = true }
        calls[id]?.isInDoubt = call.command.hasToken
        if let lease {
            calls[id]?.avoided = link.endpoint
            abandon(lease)
        }
        wait(id)
    }

    private func late(_ call: Call) -> ClientError {
        let ms = (call.deadlineNs - call.startedNs) / 1_000_000
        let lane = call.command.lease == nil ? pool.lane(of: call.command) : .main
        let reason = call.trouble ?? (pool.hasReady(in: lane) ? nil : trouble)
        let suffix = reason.map { "; last error: \($0)" } ?? ""
        return error(.timedOut, "no response within \(ms) ms\(suffix)", call)
    }

    /// Forgets what is left of calls that are over, once that is most of what there is.
    private mutating func tidy() {
        let most = 4 * calls.count + 64
        if alarms.count > most {
            let calls = calls
            alarms.removeAll { calls[$0] == nil }
        }
        for lane in queues.indices where queues[lane].count > most {
            var rest = FIFO<CallID>()
            while let id = queues[lane].popFirst() {
                if calls[id]?.state == .waiting { rest.append(id) }
            }
            queues[lane] = rest
        }
    }
}

/// What every part of a client is handed: the time, and the list of what is to be done.
struct Scope: Sendable {
    var nowNs: UInt64 = 0
    var effects: [Switchboard.Effect] = []
}
