internal import MartletEssentials
internal import MartletRESP

/// A session's place in the passes of its loop.
struct SessionSchedule {
    /// Whether the session is queued to be flushed at the end of this pass.
    fileprivate var isDirty = false
    /// Whether it is queued to continue in a later pass, after other clients.
    fileprivate(set) var hasYielded = false
    /// Whether `process` is on the stack.
    var isProcessing = false
    /// The same for `startBursts`.
    var isStartingBursts = false
    /// When the last command started, if it is of a kind that can take long; else 0.
    var longCommandStartNs: UInt64 = 0
}

/// Shares the loop between clients: see `Turns`.
extension ClientSession {
    /// Counts a read against this pass, and yields if the pass is full and much input is left.
    func noteRead(bytes count: Int) {
        desk.turns.note(inputBytes: count, passNs: desk.loop.passStartNs)
        if desk.turns.isFull {
            desk.loop.limitReads(to: Turns.readBytesWhenFull)
            // Nothing resumes a closing session, whose stream may be discarding input.
            if state.isOpen, desk.turns.isOver(left: input.unparsedBytes) {
                yieldTurn()
                stream.pauseReading()
            }
        }
    }

    /// Defers the parsed command if it has many arguments and the pass is full: it is expensive,
    /// and thousands of clients may send one each.
    @inline(__always)
    func deferLargeCommand() -> Bool {
        guard desk.turns.isFull, input.parser.argumentCount >= Turns.longWordCount else {
            return false
        }
        transition(.commandDeferred)
        yieldTurn()
        return true
    }

    /// Counts `count` commands against this pass, and yields if it has done enough.
    func endTurn(after count: Int) {
        desk.turns.note(count, passNs: desk.loop.passStartNs)
        var left = input.unparsedBytes
        if schedule.longCommandStartNs != 0 {
            let ns = desk.loop.readMonotonicNs() - schedule.longCommandStartNs
            desk.turns.note(ns: ns)
            // A few more bytes may be a hundred commands like it.
            if ns >= Turns.longNs, left > 0 { left = .max }
            schedule.longCommandStartNs = 0
        }
        if desk.turns.isOver(left: left) { yieldTurn() }
    }

    /// A paused session needs no turn: `endPause` wakes it.
    private func yieldTurn() {
        if !schedule.hasYielded, !state.isPaused {
            schedule.hasYielded = true
            dirty.goOnLater(self)
        }
    }

    /// Continues after other clients have been served.
    func takeTurn() {
        invariant(schedule.hasYielded, "a session got a turn that it had not yielded")
        schedule.hasYielded = false
        flush()
    }

    /// Has `flush` called at the end of this pass.
    func markDirty() {
        if !schedule.isDirty {
            schedule.isDirty = true
            dirty.add(self)
        }
    }

    /// Writes this pass's replies, and continues with commands that had to wait.
    func flush() {
        if tracking != nil { releaseInvalidations() }
        schedule.isDirty = false
        output.setLimit(desk.configuration.clientOutputBytesMax)
        send()
        if state.isOpen, stream.isReadingPaused {
            switch readSuspension {
            case nil, .blocked: resumeReading()
            case .unreadReplies: awaitReader()
            case .pipelineFull, .barrier, .clientPause, .yielded, .storageBacklog: break
            }
        }
        if desk.isDraining { closeIfBetweenCommands() }
    }
}
