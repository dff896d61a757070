internal import MartletCommands
internal import MartletEngineInterface
internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP
internal import MartletRecords

/// A session's blocking command: carries out what its `BlockedClient` decides.
///
/// Any call into the host or the session may end the command before it returns. Confined to its
/// loop.
final class BlockedCommand {
    /// Permissions are checked again when the user changes.
    let arguments: ArgumentList
    let wait: BlockingWait
    /// Holds the current attempt.
    let progress: PendingReplies.PlanProgress
    private unowned let session: ClientSession
    private var plan: MultiKeyPlan
    private let sequence: UInt32
    private let waiter: UInt64
    let keys: [ObjectKey]
    private var joinedCount = 0
    private var client: BlockedClient
    private var cancelTimer: (() -> Void)?
    private var cancelPoll: (() -> Void)?
    private var secondsBegun = 0
    private var hasBegun = false

    init(
        _ wait: BlockingWait, _ progress: PendingReplies.PlanProgress, _ arguments: ArgumentList,
        sequence: UInt32, of session: ClientSession
    ) {
        self.arguments = arguments
        self.wait = wait
        self.progress = progress
        self.session = session
        self.sequence = sequence
        plan = progress.plan
        plan.askForReceipts()
        let loop = session.desk.index
        waiter = RequestNumber(loop: loop, session: session.index, sequence: sequence).rawValue
        keys = wait.keys.map { ObjectKey($0, in: session.options.database) }
        client = BlockedClient(keyCount: keys.count, failsFast: session.consistency.failsFast)
    }

    /// Whether it has found its keys empty, or has waited a second for their replicas. A client
    /// that gives up from then on must be noticed, or its element would be lost.
    var hasWaited: Bool { client.hasWaited || secondsBegun > 1 }

    var isIdle: Bool { !hasBegun || client.isIdle }

    private var isOver: Bool { session.blocked !== self }

    /// Its turns then run out, and go to other nodes' clients.
    private var isHeld: Bool { session.desk.pause.isOn || session.desk.isHandingOver }

    func begin() {
        // The drain ends it. It must not time out, since it has not seen its keys empty.
        guard !session.desk.isHandingOver else { return }
        hasBegun = true
        if let ms = wait.timeoutMs {
            // The loop's clock is rounded down.
            cancelTimer = session.desk.loop.schedule(afterMs: ms + 1) { [weak self] in
                self?.stop(with: .nullArray)
            }
        }
        guard wait.isForStreams else { return join(wait.wants) }
        for key in keys.indices { carryOut(client.noteJoined(key, mayTry: true)) }
    }

    private func join(_ wants: [BlockingWait.Want]) {
        for (key, want) in zip(keys, wants) where !isOver {
            joinedCount += 1
            send(.join(want), key)
        }
    }

    func receive(_ notice: WaitNotice) {
        // It is for an earlier command of the session, or for an earlier session.
        guard notice.waiter == waiter, let key = keys.firstIndex(of: notice.key) else { return }
        guard !session.desk.barrier.isClosed else {
            return session.desk.barrier.whenOpen { [session] in session.blocked?.receive(notice) }
        }
        switch notice.kind {
        case .joined(let mayTry) where wait.isForStreams:
            if mayTry, !isHeld { carryOut(client.noteTurn(key)) }
        case .joined(let mayTry): carryOut(client.noteJoined(key, mayTry: mayTry))
        case .turn: if !isHeld { carryOut(client.noteTurn(key)) }
        }
    }

    func finishAttempt(_ reply: Reply) {
        let joinsNow = wait.isForStreams && !client.hasWaited && !reply.isError
        // The first attempt has resolved each `$`.
        if joinsNow { plan = progress.plan }
        // A finished transaction would keep the session alive after its client has gone.
        if progress.plan.isTransaction { progress.plan = plan }
        carryOut(client.finishAttempt(reply))
        if joinsNow, !isOver, let wants = plan.wait?.wants { join(wants) }
        schedulePoll()
    }

    func secondPassed() {
        secondsBegun += 1
        guard !isHeld, !session.desk.barrier.isClosed else { return }
        carryOut(client.retry())
    }

    private func schedulePoll() {
        guard let ms = wait.pollMs, !isOver else { return }
        cancelPoll?()
        cancelPoll = session.desk.loop.schedule(afterMs: ms) { [weak self] in
            guard let self else { return }
            cancelPoll = nil
            guard !isHeld else { return schedulePoll() }
            for key in keys.indices where !isOver { carryOut(client.noteTurn(key)) }
        }
    }

    /// Ends the wait with `reply`, unless an attempt in flight finds an element.
    func stop(with reply: Reply) {
        carryOut(hasBegun ? client.stop(with: reply) : [.finish(reply)])
    }

    /// The client has gone. An attempt in flight ends as an ordinary plan, and takes nothing.
    func abandon() {
        progress.plan.abandon()
        end()
    }

    private func carryOut(_ actions: [BlockedClient.Action]) {
        // The next flush resumes reading: see `ReadSuspension.blocked`.
        if hasWaited, session.stream.isReadingPaused { session.markDirty() }
        for action in actions where !isOver {
            switch action {
            case .attempt(let indices, let isRetry):
                let attempt = plan.attempt(on: indices.map { wait.keys[$0] }, isRetry: isRetry)
                let isolation = session.plan(attempt, arguments, size: 0)
                progress.plan = session.isolated(attempt, by: isolation, size: 0)
                if isRetry || secondsBegun > 0 { restartAccounting() }
                session.advance(progress, sequence, [])
            case .pass(let index): send(.pass, keys[index])
            case .finish(let reply):
                if reply == .nullArray || reply.isError { restartAccounting() }
                end()
                session.complete(sequence, reply)
                // The next flush resumes it, and starts the commands that have arrived meanwhile.
                if session.input.unparsedBytes > 0 { session.stream.pauseReading() }
            }
        }
    }

    /// The time spent waiting is no latency.
    private func restartAccounting() {
        session.pending.restart(sequence, nowNs: session.desk.loop.now.monotonicNs)
    }

    private func end() {
        session.blocked = nil
        session.desk.lastUnblockedNs = session.desk.loop.now.monotonicNs
        cancelTimer.take()?()
        cancelPoll.take()?()
        for key in keys.prefix(joinedCount) { send(.leave, key) }
    }

    private func send(_ step: WaitRequest.Step, _ key: ObjectKey) {
        session.host.submit(WaitRequest(step, waiter: waiter, key: key))
    }
}

extension ClientSession {
    /// Ends a wait that the user's new rules do not allow.
    func checkBlockedCommand() {
        guard let blocked, let refusal = refusalByRules(of: blocked.arguments) else { return }
        blocked.stop(with: refusal)
    }
}
