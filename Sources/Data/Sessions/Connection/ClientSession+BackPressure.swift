internal import MartletEssentials
internal import MartletRESP

/// Why a session starts no command and does not read from its stream.
enum ReadSuspension {
    /// The client has not read enough of its replies.
    case unreadReplies
    /// The commands in flight are too many or too large, or their replies are expected to be.
    case pipelineFull
    /// All commands in flight must be answered first.
    case barrier
    /// The same while a blocking command waits. The stream is still read, to notice a disconnect.
    case blocked
    /// A command waits for the end of `CLIENT PAUSE`.
    case clientPause
    /// Other clients are served first.
    case yielded
    /// Writes pile up for a slow disk.
    case storageBacklog
}

extension ClientSession {
    /// Commands of one client in flight. A deeper pipeline gains nothing: replies leave in order.
    static let pendingMax = 1024
    /// Bytes of commands in flight, and of replies that wait for earlier ones: one large value at a
    /// time, or a few medium-sized ones.
    private static let pendingBytesMax = 4 << 20

    /// Bytes of later commands that are read while one blocks.
    private static let blockedInputMax = 16 << 20

    /// Nil if the next command may start. Derived, not stored, so it cannot go stale.
    @inline(__always)
    var readSuspension: ReadSuspension? {
        if isWindowFull { return .unreadReplies }
        if !pending.isEmpty {
            if pending.hasBarrier || state.isAwaitingReplies {
                return isBlocked && input.parser.unreadSize < Self.blockedInputMax
                    ? .blocked : .barrier
            }
            let count = pending.count
            guard count < Self.pendingMax, pending.bytes < Self.pendingBytesMax,
                output.hasRoom(besideReplies: count), !desk.lacksClientMemory
            else { return .pipelineFull }
        }
        if state.isPaused { return .clientPause }
        if schedule.hasYielded { return .yielded }
        // Asked last: a host that says no wakes all its sessions later.
        return host.letsClientGoOn() ? nil : .storageBacklog
    }

    func suspendReading(for reason: ReadSuspension) {
        if reason != .blocked { stream.pauseReading() }
        if !state.isDeferred { input.parser.releaseCommand() }
        if reason == .unreadReplies { awaitReader() }
        if !streaming.isEmpty { continueStreaming() }
    }

    /// Reading is suspended again at once if a reason remains.
    func resumeReading() {
        stream.resumeReading()
        process()
    }

    // MARK: Clients that do not read

    /// How long a client may read nothing before its window grows.
    private static let windowGrowthMs: UInt64 = 50
    /// How long it may leave the largest window unread before it is closed.
    private static let unreadSecondsMax = 60

    /// Bytes of replies that the client has not read.
    var unreadBytes: Int {
        output.count + streaming.pushes.count
            + (output.queuedBytesBound > 0 ? stream.queuedBytes : 0)
    }

    @inline(__always)
    private var isWindowFull: Bool {
        output.count + output.queuedBytesBound >= output.window && unreadBytes >= output.window
    }

    /// Whether the next reply stays pending, because it is large and the window is full. Encoding
    /// would copy it, and the next burst of the pipeline would start.
    @inline(__always)
    func holdsNextReply() -> Bool {
        guard output.queuedBytesBound >= output.window, stream.queuedBytes >= output.window,
            transaction.execution == nil, pending.holdNext(sizeMin: SessionOutput.heldSizeMin)
        else { return false }
        output.heldSinceNs = desk.loop.now.monotonicNs
        awaitReader()
        markDirty()
        return true
    }

    /// For how long the client has left replies unread without reading any.
    var unreadNs: UInt64 {
        guard output.queuedBytesBound > 0, stream.queuedBytes > 0 else { return 0 }
        let (sinceNs, nowNs) = (max(output.queuedSinceNs, stream.tookNs), desk.loop.now.monotonicNs)
        return nowNs - min(nowNs, sinceNs)
    }

    /// Grows the window for as long as the client reads nothing. Many clients write a whole
    /// pipeline before they read any reply, and would deadlock with a server that waits for them.
    func awaitReader() {
        // One timer is enough, and at the largest window only the client can end the wait.
        guard !output.isAwaitingReader, output.canGrowWindow else { return }
        output.isAwaitingReader = true
        let tookNs = stream.tookNs
        desk.loop.after(ms: Self.windowGrowthMs) { [weak self] in
            self?.readerWaitEnded(tookNs: tookNs)
        }
    }

    private func readerWaitEnded(tookNs: UInt64) {
        output.isAwaitingReader = false
        let (isPaused, isHeld) = (state.isOpen && stream.isReadingPaused, output.heldSinceNs != nil)
        if isPaused || isHeld, stream.tookNs == tookNs, !desk.lacksClientMemory {
            output.growWindow()
        }
        if isHeld { writeReadyReplies() }
        if isPaused, state.isOpen { resumeReading() }
    }

    var hasStoppedReading: Bool {
        state.isOpen && activity.quietSeconds >= Self.unreadSecondsMax
            && (isWindowFull && !output.canGrowWindow
                || unreadBytes > desk.configuration.clientOutputBytesMax)
    }

    func abortForUnreadReplies() {
        record(.closedUnread(bytes: unreadBytes))
        abort()
    }
}
