internal import MartletCommands
internal import MartletEssentials
internal import MartletMembership
internal import MartletRESP

/// The commands of a session that have got a `ReplyHandle`. Each stays pending until its last part
/// is written, so later replies wait for it as they do for any slow command.
struct SessionStreaming {
    fileprivate static let attemptsMax = 3
    fileprivate static let retryMs: UInt64 = 100
    fileprivate static let stalledSecondsMax = 60

    /// The reply whose turn it is.
    fileprivate struct Transfer {
        let sequence: UInt32
        let handle: ReplyHandle
        let startedNs: UInt64
        var cursor: ReplyCursor
        var isFetching = false
        var failures = 0
        var stalledSeconds = 0
        var tookNs: UInt64 = 0
    }

    fileprivate var handles: [(sequence: UInt32, handle: ReplyHandle)] = []
    fileprivate var transfer: Transfer?
    /// Whether some of the oldest command's reply is written, so that nothing else may be.
    fileprivate(set) var isInsideReply = false
    /// The encoded push messages that wait for its end.
    fileprivate(set) var pushes: [UInt8] = []

    var isEmpty: Bool { handles.isEmpty }
}

/// Writes large replies part by part, as the client reads them.
extension ClientSession {
    func mayStream(_ operation: Operation) -> Bool {
        StreamedRead.accepts(operation)
            && transaction.execution == nil && options.replyMode == .on
    }

    func beginStreaming(_ sequence: UInt32, from handle: ReplyHandle) {
        guard pending.contains(sequence) else { return desk.ask(.release, of: handle) }
        streaming.handles.append((sequence, handle))
        output.expectStreamedReplies()
        continueStreaming()
    }

    /// Fetches the next part if it is due.
    func continueStreaming() {
        if streaming.transfer == nil,
            let next = streaming.handles.first(where: { $0.sequence == pending.oldestSequence })
        {
            streaming.transfer = .init(
                sequence: next.sequence, handle: next.handle, startedNs: desk.loop.now.monotonicNs,
                cursor: ReplyCursor(version: options.encoder.version))
        }
        guard let transfer = streaming.transfer, !transfer.isFetching, !stream.isClosed else {
            return
        }
        if stream.queuedBytes > 0 {
            // A client may read nothing until the session has taken its whole pipeline.
            guard stream.isReadingPaused else { return }
            guard stream.queuedBytes < output.window else { return awaitReader() }
        }
        streaming.transfer?.isFetching = true
        desk.ask(.read(transfer.cursor), of: transfer.handle) { [weak self] in self?.receivePart($0)
        }
    }

    /// - Parameter response: null if the source is gone; nil or an error if it may not be.
    private func receivePart(_ response: Reply?) {
        guard var transfer = streaming.transfer else { return }
        guard let part = response.flatMap({ ReplyPart($0) }) else {
            return retry(transfer, isLost: response == .null)
        }
        (transfer.cursor, transfer.isFetching) = (part.next, false)
        (transfer.failures, transfer.stalledSeconds) = (0, 0)
        streaming.transfer = transfer
        activity.lastReadNs = desk.loop.now.monotonicNs
        if !part.bytes.isEmpty {
            streaming.isInsideReply = true
            send(encoded: part.bytes)
        }
        if part.isLast { endTransfer(.null) } else { continueStreaming() }
    }

    private func retry(_ transfer: SessionStreaming.Transfer, isLost: Bool) {
        if !isLost, transfer.failures + 1 < SessionStreaming.attemptsMax {
            streaming.transfer?.failures += 1
            desk.loop.after(ms: SessionStreaming.retryMs) { [weak self] in
                self?.streaming.transfer?.isFetching = false
                self?.continueStreaming()
            }
        } else if streaming.isInsideReply {
            record(.closedInsideReply)
            abort()
        } else {
            endTransfer(
                .error("TRYAGAIN", .notDone, "the snapshot for a large reply cannot be read"))
        }
    }

    /// - Parameter reply: is written only if no part has been.
    private func endTransfer(_ reply: Reply) {
        guard let transfer = streaming.transfer.take() else { return }
        streaming.handles.removeAll { $0.sequence == transfer.sequence }
        desk.ask(.release, of: transfer.handle)
        pending.excludeTime(sinceNs: transfer.startedNs, nowNs: desk.loop.now.monotonicNs)
        complete(transfer.sequence, reply)
    }

    /// Takes the place of writing a reply that has been streamed.
    func endStreamedReply() {
        streaming.isInsideReply = false
        if !streaming.pushes.isEmpty { send(encoded: exchange(&streaming.pushes, with: [])) }
    }

    func deferPush(_ message: Reply) {
        options.encoder.encode(message, into: &streaming.pushes)
        if streaming.pushes.count > desk.configuration.clientOutputBytesMax {
            return abortForUnreadReplies()
        }
        markDirty()
    }

    private func send(encoded bytes: [UInt8]) {
        if !output.isEmpty { send() }
        guard !state.isGone else { return }
        desk.statistics.outputBytes &+= UInt64(bytes.count)
        stream.write(bytes)
        output.write(to: stream, nowNs: desk.loop.now.monotonicNs)
        updateMemoryUsage()
    }

    /// Renews the leases, or closes a client that has stopped reading. Call it once a second.
    func maintainStreaming() {
        if var transfer = streaming.transfer {
            let hasRead = exchange(&transfer.tookNs, with: stream.tookNs) != stream.tookNs
            transfer.stalledSeconds = hasRead ? 0 : transfer.stalledSeconds + 1
            guard transfer.stalledSeconds < SessionStreaming.stalledSecondsMax else {
                return abortForUnreadReplies()
            }
            streaming.transfer = transfer
        }
        for (_, handle) in streaming.handles { desk.ask(.renew, of: handle) }
        continueStreaming()
    }

    func abandonStreaming() {
        for (_, handle) in exchange(&streaming, with: SessionStreaming()).handles {
            desk.ask(.release, of: handle)
        }
    }
}

extension ClientDesk {
    /// A part may take many reads from the disk, however short `request-timeout-ms` is.
    private static let partTimeoutMsMin = 2000

    /// Calls `done` in a later pass, with nil if there is no response.
    fileprivate func ask(
        _ action: ReplySourceRequest.Action, of handle: ReplyHandle,
        done: @escaping (Reply?) -> Void = { _ in }
    ) {
        let request = ReplySourceRequest(action, handle)
        guard handle.node != host.number else { return serve(request, done: done) }
        let timeoutMs = UInt64(max(configuration.requestTimeoutMs, Self.partTimeoutMsMin))
        if !call(handle.node, request.arguments, timeoutMs: timeoutMs, done: done) {
            loop.after(ms: 1) { done(nil) }
        }
    }

    func serve(_ request: ReplySourceRequest, done: @escaping (Reply) -> Void) {
        let resume = resuming(done)
        guard request.shard < node.shardCount else { return resume(.null) }
        node.onDesk(request.shard) { $0.host.serve(request, done: resume) }
    }
}
