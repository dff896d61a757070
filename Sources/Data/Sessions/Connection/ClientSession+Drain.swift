internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// Where a client's connection stands while the node drains.
///
/// Commands in flight finish, and so may a `MULTI` that is open. A client that chooses among nodes
/// gets a refusal for later commands, and its connection ends once it is quiet. Others would exit
/// on that error but reconnect after a close: their connection ends between two commands if
/// possible, and otherwise in place of the refusal.
///
/// It ends by a half-close, so that no reset destroys replies that the client has not read yet.
///
/// Time is counted in ticks of the drain, not by the clock: input is read between two ticks, so a
/// stalled process does not take a connection for quiet.
struct SessionDrain {
    /// Longer than a round trip, and than the pause between the requests of a busy client.
    fileprivate static let quietTicksMax = 25
    /// A client that goes on sending gets refusals for this long.
    fileprivate static let refusingTicksMax = 100
    /// After the half-close, for the client to read and close. An idle one may never do so.
    fileprivate static let lingerTicksMax = 5

    enum Phase {
        case serving
        /// Nothing more is executed: the rest of a refused `MULTI` must not run by itself.
        case refusing
        /// This connection has sent `SHUTDOWN`, whose only reply is the exit of the process.
        case awaitingExit
    }

    var phase = Phase.serving
    fileprivate var activeSeenNs: UInt64 = 0
    fileprivate var quietTicks = 0
    fileprivate var refusingTicks = 0
    fileprivate var lingerTicks = 0
}

extension ClientSession {
    enum DrainState { case busy, open, finished }

    /// Cluster clients fetch the slot map after this code, and MartletClient of release fe9185f
    /// retries elsewhere because of the words "can be reached".
    static let drainRefusal = Reply.error(
        "CLUSTERDOWN", .notDone, "this node is shutting down: use another one that can be reached")

    /// What sets up a connection, or tells a client where else to go.
    private static let servedWhileDraining: [CommandID] = [
        .auth, .hello, .select, .clientSetName, .clientSetInfo, .consistency, .ringWatch, .info,
        .clusterSlots, .clusterShards, .clusterNodes, .sentinel, .shutdown,
    ]

    /// Whether a command that arrives during the drain is to be refused.
    func drainRefuses(_ command: CommandID?) -> Bool {
        guard command != .quit else { return false }
        if drain.phase == .refusing { return true }
        return transaction.queued == nil && !Self.servedWhileDraining.contains { $0 == command }
    }

    /// Leaves the current command without a reply, so that nothing more of this client runs.
    public func awaitExit() {
        _ = deferReply()
        drain.phase = .awaitingExit
    }

    func refuseForDrain() {
        announceDrain()
        drain.phase = .refusing
        transaction.forget(desk.node)
        answer(Self.drainRefusal)
    }

    private var choosesAmongNodes: Bool {
        options.ringWatch != nil || options.slotMap.wasFetched || desk.configuration.isClusterMode
    }

    /// Ends a plain client's connection that has nothing in flight. A pool then finds it closed
    /// before the next command, and opens another. One that is being set up may yet say what it is.
    @inline(never)
    func closeIfBetweenCommands() {
        guard state.isReady, pending.isEmpty, input.unparsedBytes == 0, !choosesAmongNodes,
            transaction.queued == nil, transaction.execution == nil, let last = info.lastCommand,
            !Self.servedWhileDraining.contains(last)
        else { return }
        closeWhenAnswered(.draining)
    }

    /// Ends the connection in place of an error that the drain causes, unless the client can act on
    /// that. Commands in flight may miss their quorum because the peers are stopping too.
    @inline(never)
    func closeIfCausedByDrain(_ error: Reply) {
        let isCaused =
            error == Self.drainRefusal
            || desk.isDraining && ["NOQUORUM", "TRYAGAIN"].contains(error.errorLine?.code)
        guard isCaused, !choosesAmongNodes else { return }
        // The client would take a later reply for that of the refused command.
        options.replyMode = .off
        transition(.closeRequested(.draining))
    }

    /// Pushes `["draining"]` to a client that has said `RINGWATCH`, behind the reply to the last
    /// command that is executed. The client can send all later ones elsewhere at once.
    private func announceDrain() {
        // Other clients cannot take a push, or have had it.
        guard options.ringWatch != nil, options.encoder.version == .three, drain.phase == .serving
        else { return }
        drain.phase = .refusing
        let command = exchange(&pending.command, with: nil)
        answer(.push([.bulk("draining")]))
        pending.command = command
    }

    func drainTicked() -> DrainState {
        guard !state.isClosed, drain.phase != .awaitingExit else { return .finished }
        guard pending.isEmpty, !state.isAwaitingReplies, transaction.execution == nil else {
            (drain.quietTicks, drain.refusingTicks) = (0, 0)
            return .busy
        }
        if !state.isOpen {
            if stream.queuedBytes == 0 { drain.lingerTicks += 1 }
            return drain.lingerTicks > SessionDrain.lingerTicksMax ? .finished : .open
        }
        if transaction.queued == nil { announceDrain() }
        drain.quietTicks = activity.lastReadNs == drain.activeSeenNs ? drain.quietTicks + 1 : 0
        drain.activeSeenNs = activity.lastReadNs
        drain.refusingTicks += 1
        let isDue =
            drain.quietTicks >= SessionDrain.quietTicksMax
            || drain.refusingTicks >= SessionDrain.refusingTicksMax
        // While reading is paused, commands are waiting for their refusal.
        guard isDue, !stream.isReadingPaused else { return .open }
        announceDrain()
        transition(.closeRequested(.draining))
        finish()
        return .open
    }
}

extension ClientDesk {
    /// The connections of one loop that a drain waits for.
    public struct DrainRemainder: Sendable {
        /// With commands in flight.
        public var busyCount = 0
        /// Including the busy ones.
        public var openCount = 0
    }

    public static let drainTickMs: UInt32 = 10

    /// Returns whether a client may hold an element of a blocking command, or be about to get one.
    public func beginHandover(recentMs: UInt64) -> Bool {
        isHandingOver = true
        let isRecent = lastUnblockedNs.map { loop.now.monotonicNs < $0 + recentMs * 1_000_000 }
        return isRecent == true || sessions.all.contains { $0.blocked != nil }
    }

    /// Commands that wait for the end of `CLIENT PAUSE` or for an element have done nothing, and
    /// are refused too.
    public func beginDrain() {
        isDraining = true
        pause.releaseWaiting()
        for session in sessions.all {
            session.blocked?.stop(with: ClientSession.drainRefusal)
            session.closeIfBetweenCommands()
        }
    }

    public func drainTicked() -> DrainRemainder {
        var remainder = DrainRemainder()
        for session in sessions.all {
            let state = session.drainTicked()
            if state == .busy { remainder.busyCount += 1 }
            if state != .finished { remainder.openCount += 1 }
        }
        return remainder
    }
}
