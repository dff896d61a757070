internal import MartletCommands
internal import MartletPlatform
internal import MartletRESP

/// Where a client's connection stands while the node drains.
///
/// Commands in flight finish, and so may a `MULTI` that is open. Later commands are refused. The
/// connection ends once it is quiet, and by a half-close, so that no request is left unanswered in
/// a socket buffer and no reset destroys replies that the client has not read yet.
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

    /// This connection has sent `SHUTDOWN`, whose only reply is the exit of the process.
    var awaitsExit = false
    /// Once set, nothing more is executed: the rest of a refused `MULTI` must not run by itself.
    fileprivate var isRefusing = false
    fileprivate var activeSeenNs: UInt64 = 0
    fileprivate var quietTicks = 0
    fileprivate var refusingTicks = 0
    fileprivate var lingerTicks = 0
}

extension ClientSession {
    enum DrainState { case busy, open, finished }

    /// Cluster clients fetch the slot map after this code, and MartletClient of release fe9185f
    /// retries elsewhere because of the words "can be reached".
    private static let drainRefusal = Reply.error(
        "CLUSTERDOWN", .notDone, "this node is shutting down: use another one that can be reached")

    /// What sets up a connection, or tells a client where else to go.
    private static let servedWhileDraining: [CommandID] = [
        .auth, .hello, .select, .clientSetName, .clientSetInfo, .consistency, .ringWatch, .info,
        .clusterSlots, .clusterShards, .clusterNodes, .shutdown,
    ]

    /// Whether a command that arrives during the drain is to be refused.
    func drainRefuses(_ command: CommandID?) -> Bool {
        guard command != .quit else { return false }
        if shutdown.isRefusing { return true }
        return transaction.queued == nil && !Self.servedWhileDraining.contains { $0 == command }
    }

    func refuseForDrain() {
        announceDrain()
        shutdown.isRefusing = true
        transaction.forget(desk.node)
        answer(Self.drainRefusal)
    }

    /// Pushes `["draining"]` to a client that has said `RINGWATCH`, behind the reply to the last
    /// command that is executed. The client can send all later ones elsewhere at once.
    private func announceDrain() {
        guard ringWatch != nil, encoder.version == .three, !shutdown.isRefusing else { return }
        shutdown.isRefusing = true
        let command = exchange(&pending.command, with: nil)
        answer(.push([.bulk("draining")]))
        pending.command = command
    }

    func drainTicked() -> DrainState {
        guard let stream, !shutdown.awaitsExit else { return .finished }
        guard pending.isEmpty, held == nil, transaction.execution == nil else {
            (shutdown.quietTicks, shutdown.refusingTicks) = (0, 0)
            return .busy
        }
        if isClosing {
            if stream.queuedBytes == 0 { shutdown.lingerTicks += 1 }
            return shutdown.lingerTicks > SessionDrain.lingerTicksMax ? .finished : .open
        }
        if transaction.queued == nil { announceDrain() }
        shutdown.quietTicks = lastActiveNs == shutdown.activeSeenNs ? shutdown.quietTicks + 1 : 0
        shutdown.activeSeenNs = lastActiveNs
        shutdown.refusingTicks += 1
        let isDue =
            shutdown.quietTicks >= SessionDrain.quietTicksMax
            || shutdown.refusingTicks >= SessionDrain.refusingTicksMax
        // While reading is paused, commands are waiting for their refusal.
        guard isDue, !stream.isReadingPaused else { return .open }
        announceDrain()
        isClosing = true
        flush()
        stream.closeWhenHeard(bytesMax: .max)
        return .open
    }
}

extension ClientDesk {
    /// The connections of one loop that a drain waits for.
    struct DrainRemainder {
        /// With commands in flight.
        var busyCount = 0
        /// Including the busy ones.
        var openCount = 0
    }

    static let drainTickMs: UInt32 = 10

    /// Commands that wait for the end of `CLIENT PAUSE` have not begun, and are refused too.
    func beginDrain() {
        isDraining = true
        pause.end()
    }

    func drainTicked() -> DrainRemainder {
        var remainder = DrainRemainder()
        for session in sessions.all {
            let state = session.drainTicked()
            if state == .busy { remainder.busyCount += 1 }
            if state != .finished { remainder.openCount += 1 }
        }
        return remainder
    }
}
