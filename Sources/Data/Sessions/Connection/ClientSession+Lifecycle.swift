internal import MartletCommands
internal import MartletEssentials
internal import MartletRESP

/// The ways in which a connection ends, and its timeouts.
extension ClientSession {
    /// How long a closing client gets to read its last replies.
    private static let closingSecondsMax = 30

    /// Answers the commands in flight, and then closes.
    func closeWhenAnswered(_ reason: SessionState.CloseReason = .normal) {
        // A client that waits cannot be told from one that has gone, and must take no element.
        guard blocked == nil, !isBlocked else { return close() }
        transition(.closeRequested(reason))
        if pending.isEmpty { finish() }
    }

    /// The same, for the command that is being executed: its reply is the last.
    func closeAfterReply() { transition(.closeRequested(.normal)) }

    /// Closes at once. Replies that are not written yet are lost.
    func close() {
        transition(.closeRequested(.normal))
        stream.close()
        blocked?.abandon()
    }

    /// Closes at once, and frees the client's memory without waiting for the stream to end.
    func abort() {
        transition(.aborted)
        releaseResources()
        stream.close()
    }

    /// Writes the last replies and closes.
    func finish() {
        invariant(!state.isOpen && pending.isEmpty, "a session was finished with work left")
        flush()
        if case .closing(.protocolError) = state {
            stream.closeWhenHeard(bytesMax: input.parser.limits.commandSizeMax)
        } else if case .closing(.draining) = state {
            stream.closeWhenHeard(bytesMax: .max)
        } else {
            stream.closeWhenDrained()
        }
    }

    /// The client will send nothing more, but may still read.
    public func streamEnded() { closeWhenAnswered() }

    public func streamClosed() {
        transition(.streamClosed)
        releaseResources()
        desk.sessions.forget(self)
    }

    private func releaseResources() {
        input.parser = RequestParser()
        blocked?.abandon()
        changeRead = nil
        unsubscribeAll()
        endTracking()
        for progress in pending.plans where progress.plan.writesBlindly {
            desk.longCommands.add(self, progress)
        }
        orphanedPlans += pending.plans.filter { $0.plan.outlivesClient }
        pending.abandon()
        abandonStreaming()
        startHeldCommands()
        pipeline.removeReads()
        continuePipeline()
        output.discard()
        output.heldSinceNs = nil
        desk.removeMonitor(self)
        transaction.forget(desk.node)
        transaction.execution = nil
        noteBuffers(input: 0, output: 0)
    }

    // MARK: Timeouts

    var idleSeconds: UInt64 {
        let activeNs = activity.lastActiveNs(on: stream)
        return (max(desk.loop.now.monotonicNs, activeNs) - activeNs) / 1_000_000_000
    }

    func secondPassed() {
        let configuration = desk.configuration
        activity.secondPassed(on: stream)
        let quietSeconds = activity.quietSeconds
        if configuration.idleTimeoutSeconds > 0,
            quietSeconds >= configuration.idleTimeoutSeconds, pending.isEmpty, mode == .normal,
            subscriptions.isEmpty
        {
            record(.closedIdle)
            return close()
        }
        if configuration.requiresTLS, state.isOpen, stream.isPlaintext {
            record(.closedPlaintext)
            closeWhenAnswered()
        }
        tellOfRing()
        blocked?.secondPassed()
        if !streaming.isEmpty { maintainStreaming() }
        if quietSeconds > 0 { releaseSpareCapacity() }
        if hasStoppedReading { return abortForUnreadReplies() }
        if !state.isOpen, quietSeconds >= Self.closingSecondsMax { stream.close() }
        if state.isOpen, readSuspension == nil, stream.isReadingPaused { resumeReading() }
    }

    /// An idle client does not keep the buffers of its last pipeline.
    private func releaseSpareCapacity() {
        if pending.isEmpty, output.isEmpty {
            pending.releaseSpare()
            input.parser.releaseSpare()
            output.discard()
            updateMemoryUsage()
        }
    }
}
