internal import MartletCommands
internal import MartletEssentials
public import MartletRESP

/// Collects replies in any order, and writes them in the order of their commands.
extension ClientSession {
    /// Takes the reply to one of this session's requests.
    public func complete(_ sequence: UInt32, _ reply: Reply) {
        if pipeline.noteReply(to: sequence), reply.isError { refuseFollowers(ifUnknown: reply) }
        if case .push = reply, let handle = ReplyHandle(reply) {
            return beginStreaming(sequence, from: handle)
        }
        switch pending.complete(sequence, reply) {
        case .isNext: writeReadyReplies()
        case .waits(let bytes): if bytes > SessionOutput.batchBytesMax { updateMemoryUsage() }
        case .notFound: completePart(sequence, reply)
        }
    }

    /// Takes the reply to one request of a multi-key command.
    private func completePart(_ sequence: UInt32, _ reply: Reply) {
        // A late reply: its client has gone, and this session may have taken its slot.
        guard let (command, progress) = pending.plan(with: sequence) else {
            return completeOrphanedPart(sequence, reply)
        }
        let bytes = pending.noteReply(reply, sequence, for: progress, sizeMax: desk.stageBytesMax)
        if progress.missing == 0 {
            advance(progress, command, progress.endStage())
        } else if bytes > SessionOutput.batchBytesMax {
            updateMemoryUsage()
        }
    }

    func isWaiting(for sequence: UInt32) -> Bool { pending.contains(sequence) }

    /// Answers the current command, behind those in flight.
    func answer(_ reply: Reply) {
        guard case .error(let text) = reply else { return complete(deferReply(), reply) }
        complete(deferReply(), .error(ErrorLine.defusing(text)))
    }

    /// Reserves the place of a reply that `complete` brings later.
    ///
    /// - Parameter bytes: what the command holds until then.
    func deferReply(bytes: Int = 0) -> UInt32 {
        pending.append(
            .waiting, input.arguments.isEmpty ? .none : .list(input.arguments), bytes: bytes,
            startedNs: desk.loop.now.monotonicNs)
    }

    /// Writes replies until one is missing, or has to wait for the client to read.
    func writeReadyReplies() {
        if let sinceNs = output.heldSinceNs.take() {
            pending.excludeTime(sinceNs: sinceNs, nowNs: desk.loop.now.monotonicNs)
        }
        var mayHaveMore = true
        while mayHaveMore, !holdsNextReply(), let ready = pending.popReady() {
            mayHaveMore = !ready.isLast
            let durationNs = desk.loop.now.monotonicNs &- ready.startedNs
            let isPart = transaction.execution != nil
            write(oversizeError(for: ready) ?? ready.reply, ns: durationNs)
            if case .error(let text) = ready.reply {
                audit(failure: text, of: ready.command, ready.words)
            }
            if ready.command == .exec { noteErrors(in: ready.reply) }
            if desk.cut != nil { noteDuringCut(ready.reply, to: ready.command) }
            desk.noteAnswered(ready.command, ns: durationNs, isError: ready.reply.isError)
            host.noteForeground(ns: durationNs)
            // A transaction logs its commands when it ends.
            if durationNs >= desk.slowNs, !isPart {
                noteSlow(ready.words, of: ready.command, durationNs)
            }
        }
        if !state.isOpen, pending.isEmpty { finish() }
        if !transaction.held.isEmpty { startHeldCommands() }
        if !schedule.isProcessing { continuePipeline() }
        if !streaming.isEmpty { continueStreaming() }
    }

    /// A reply can hold one string many times, and so be far larger once it is encoded.
    @inline(__always)
    private func oversizeError(for ready: PendingReplies.Ready) -> Reply? {
        switch ready.reply {
        case .array, .map, .set, .push, .pairs, .keyed, .versioned:
            let sizeMax = input.parser.replySizeMax
            guard ready.reply.extent.bytes > sizeMax else { return nil }
            return ReplyBudget.error(
                sizeMax: sizeMax, ready.command?.isReadOnly == true ? .notDone : .done)
        case .simple, .error, .integer, .bulk, .null, .nullArray, .double, .boolean, .bigNumber,
            .verbatim, .decimal:
            return nil
        }
    }

    private func write(_ reply: Reply, ns: UInt64) {
        if reply.isError { closeIfCausedByDrain(reply) }
        guard transaction.execution == nil else {
            transaction.execution?.noteReply(reply, ns: ns)
            return markDirty()
        }
        var reply = reply
        if case .error(let text) = reply {
            desk.statistics.noteError(text)
            if reply == TransactionStep.diskFull, let line = reply.errorLine {
                reply = .error(line.code, line.outcome, line.message + desk.node.spaceFigures)
            }
        }
        switch options.replyMode {
        case _ where streaming.isInsideReply: endStreamedReply()
        case .off, .skipThis: break
        case .on, .skipNext:
            if output.append(reply, options.encoder) > SessionOutput.batchBytesMax { send() }
        }
        if !heldMessages.isEmpty { releaseMessages() }
        // Also without output: other commands may have waited for this one.
        markDirty()
    }

    /// Writes a message that answers no command. The limits on unread replies apply to it.
    func push(_ message: Reply) {
        guard !streaming.isInsideReply else { return deferPush(message) }
        output.append(push: message, options.encoder)
        if output.count > SessionOutput.batchBytesMax { send() }
        markDirty()
    }

    /// Writes the buffered replies, and closes a client whose unread messages exceed
    /// `client-output-limit`: unlike replies, those cannot be made to wait.
    func send() {
        // The stream may have closed since the session was queued for a flush or a turn.
        guard !state.isClosed else { return }
        desk.statistics.outputBytes &+= UInt64(output.count)
        output.write(to: stream, nowNs: desk.loop.now.monotonicNs)
        if output.pushedBytes > desk.configuration.clientOutputBytesMax, !stream.isClosed {
            return abortForUnreadReplies()
        }
        updateMemoryUsage()
    }

    /// The client has read everything that was queued.
    public func streamDrained() {
        output.resetWindow()
        if output.heldSinceNs != nil { writeReadyReplies() }
        updateMemoryUsage()
        if state.isOpen { resumeReading() }
        if !streaming.isEmpty { continueStreaming() }
    }
}
