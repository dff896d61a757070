internal import MartletTLS

/// The TLS state of a stream. A plaintext stream has none once its first byte has arrived.
final class TLSLayer {
    enum Phase {
        /// Accepted, and nothing has arrived; or not connected yet.
        case undecided
        /// The first record is incomplete. Until it is whole, OpenSSL is not involved.
        case readingHello
        /// In the `HandshakeQueue`.
        case queued
        case handshaking
        case established
        /// The other side has been told why, and is given time to read that.
        case refused
    }

    enum Side {
        case accepting(TLSAcceptor)
        /// With `fallsBack`, a server that does not speak TLS is dialled again in plaintext.
        case connecting(TLSClient, timeoutMs: UInt64, fallsBack: NameResolver?)
    }

    let side: Side
    var phase = Phase.undecided
    var session: TLSSession?
    var hello: [UInt8] = []
    /// Plaintext that waits for the handshake or for room in the socket. It is encrypted piece by
    /// piece, so a large value is neither copied whole nor encrypted in one go.
    var unencrypted: OutputQueue?
    var deadline: Timer?
    var wasReadFull = false
    /// Bytes that OpenSSL has sent by itself since the socket last had room.
    var unpromptedBytes = 0

    init(_ side: Side) { self.side = side }
}

// TLS between the socket and the handler, which sees plaintext only. All that one read brings is
// decrypted and delivered at once, so pausing the socket pauses the plaintext.
extension TCPStream {
    private static let recordHeaderBytes = 5
    /// What is kept of a connection before its handshake starts.
    private static let helloBytesMax = 2 * TLSSession.recordBytesMax
    /// What a refused connection may go on sending before it is reset.
    private static let refusedBytesMax = 64 << 10
    /// Bounds the alerts with which OpenSSL answers a peer that does not read.
    private static let unpromptedBytesMax = 16 << 10

    /// Whether a TLS handshake has been completed.
    public var isEncrypted: Bool { tls?.phase == .established }

    /// Whether data crosses a network unencrypted: false for a Unix domain socket, and while it is
    /// not known yet.
    public var isPlaintext: Bool { tls == nil && peer.port != 0 }

    /// Whether the other side has presented a certificate that was verified.
    public var hasPeerCertificate: Bool { tls?.session?.hasPeerCertificate ?? false }

    /// Whether the read that brought `count` bytes took all it may, so that more may be waiting.
    public func isFullRead(of count: Int) -> Bool { tls?.wasReadFull ?? (count == readBytesNow) }

    var tlsPhase: TLSLayer.Phase? { state == .open ? tls?.phase : nil }

    // MARK: Accepting

    func awaitFirstByte(_ acceptor: TLSAcceptor) {
        let layer = TLSLayer(.accepting(acceptor))
        tls = layer
        // Where plaintext is served, a silent connection may be an idle client.
        guard acceptor.policy().plaintextRefusal != nil else { return }
        setDeadline(layer, afterMs: acceptor.limits.timeoutMs)
    }

    private func decide(by bytes: Span<UInt8>, _ layer: TLSLayer, _ acceptor: TLSAcceptor) {
        let policy = acceptor.policy()
        let isHandshake = TLSSession.isHandshake(bytes)
        if !isHandshake, policy.plaintextRefusal == nil {
            layer.deadline?.close()
            tls = nil
            if let queue = layer.unencrypted {
                output = queue
                writeStaged(queue)
            }
            handler?.streamReceived(self, bytes)
            return
        }
        setDeadline(layer, afterMs: acceptor.limits.timeoutMs)
        guard isHandshake else {
            return refuse("the client does not use TLS", saying: policy.plaintextRefusal ?? [])
        }
        guard policy.context != nil else { return refuseTLS() }
        layer.phase = .readingHello
        collectHello(bytes, layer, acceptor)
    }

    private func collectHello(_ bytes: Span<UInt8>, _ layer: TLSLayer, _ acceptor: TLSAcceptor) {
        guard layer.hello.count + bytes.count <= Self.helloBytesMax else {
            return abandonHandshake(
                "more than \(Self.helloBytesMax) bytes arrived before the server's response")
        }
        layer.hello.append(contentsOf: bytes)
        guard layer.phase == .readingHello, layer.hello.count >= Self.recordHeaderBytes else {
            return
        }
        let length = Int(layer.hello[3]) << 8 | Int(layer.hello[4])
        guard length <= TLSSession.recordBytesMax else {
            return abandonHandshake("the first record announces \(length) bytes")
        }
        guard layer.hello.count >= Self.recordHeaderBytes + length else { return }
        layer.phase = .queued
        loop.handshakeQueue(for: acceptor).add(self)
    }

    /// Its turn in the `HandshakeQueue` has come.
    func answerHello() {
        guard let layer = tls, case .accepting(let acceptor) = layer.side else { return }
        let policy = acceptor.policy()
        guard let context = policy.context else { return refuseTLS() }
        do throws(TLSError) {
            layer.session = try TLSSession(context, as: .server(policy.clientCertificate))
        } catch {
            return abandonHandshake(error.description)
        }
        layer.phase = .handshaking
        let hello = layer.hello
        layer.hello = []
        decrypt(hello.span, layer)
    }

    private func refuseTLS() {
        refuse("TLS is not enabled", saying: Array("-ERR TLS is not enabled here\r\n".utf8))
    }

    /// Ends a connection so that the other side can read `words`; the deadline bounds the time.
    private func refuse(_ reason: String, saying words: [UInt8]) {
        guard let layer = tls, case .accepting(let acceptor) = layer.side else { return }
        acceptor.failed(peer, reason)
        layer.phase = .refused
        (layer.session, layer.hello, layer.unencrypted) = (nil, [], nil)
        if !words.isEmpty { _ = writeNow(words, from: 0) }
        guard state == .open else { return }
        ignoredBytesMax = Self.refusedBytesMax
        endWriting()
    }

    func abandonHandshake(_ reason: String) {
        guard state != .closing, let layer = tls else { return }
        if case .accepting(let acceptor) = layer.side, layer.phase != .refused {
            acceptor.failed(peer, reason)
        }
        close(.failed(operation: "TLS handshake", subject: peer.description, reason: reason))
    }

    private func setDeadline(_ layer: TLSLayer, afterMs ms: UInt64) {
        guard layer.deadline == nil else { return }
        layer.deadline = Timer(loop: loop) { [weak self] in self?.abandonHandshake("timed out") }
        layer.deadline?.set(afterMs: ms)
    }

    // MARK: Connecting

    func sendHello(_ layer: TLSLayer) {
        guard case .connecting(let client, let timeoutMs, _) = layer.side else { return }
        do throws(TLSError) {
            let session = try client.session(with: peer.host)
            layer.session = session
            layer.phase = .handshaking
            setDeadline(layer, afterMs: timeoutMs)
            writeRaw(session.takeOutput())
        } catch {
            abandonHandshake(error.description)
        }
    }

    /// Dials again in plaintext, if that is allowed and the server has shown no sign of TLS. A
    /// certificate that fails verification never leads here.
    private func fallBack(_ layer: TLSLayer) -> Bool {
        guard case .connecting(_, let timeoutMs, let resolver?) = layer.side, output == nil,
            layer.session?.hasAnswered == false
        else { return false }
        layer.deadline?.close()
        tls = nil
        output = layer.unencrypted
        reconnect(timeoutMs: timeoutMs, resolver)
        return true
    }

    /// The connection was closed or reset before the handshake ended.
    func handshakeInterrupted(_ layer: TLSLayer) {
        guard !fallBack(layer) else { return }
        switch layer.side {
        case .accepting:
            // Health checks connect and hang up.
            if layer.phase == .undecided { return close() }
            abandonHandshake("the client closed the connection")
        case .connecting:
            abandonHandshake("the server closed the connection (is TLS enabled there?)")
        }
    }

    // MARK: Reading

    func receiveRecords(_ bytes: Span<UInt8>, _ layer: TLSLayer) {
        layer.wasReadFull = bytes.count == readBytesNow
        if layer.session != nil { return decrypt(bytes, layer) }
        guard case .accepting(let acceptor) = layer.side else { return }
        if layer.phase == .undecided { return decide(by: bytes, layer, acceptor) }
        collectHello(bytes, layer, acceptor)
    }

    private func decrypt(_ records: Span<UInt8>, _ layer: TLSLayer) {
        guard let session = layer.session else { return }
        let plain: [UInt8]
        do throws(TLSError) {
            plain = try session.decrypt(records)
        } catch {
            return sessionFailed(error, alert: session.takeOutput(), layer)
        }
        let answer = session.takeOutput()
        if !answer.isEmpty {
            layer.unpromptedBytes = output == nil ? 0 : layer.unpromptedBytes + answer.count
            guard layer.unpromptedBytes <= Self.unpromptedBytesMax else {
                return sessionFailed(
                    TLSError("the peer does not read TLS alerts"), alert: [], layer)
            }
            writeRaw(answer)
        }
        if layer.phase == .handshaking, session.isEstablished { establish(layer) }
        if state == .open, !plain.isEmpty, !isEnding, ignoredBytesMax == nil {
            handler?.streamReceived(self, plain.span)
        }
        if state == .open, session.isEnded { peerEnded() }
    }

    private func establish(_ layer: TLSLayer) {
        guard state == .open else { return }
        layer.phase = .established
        layer.deadline?.close()
        layer.deadline = nil
        if case .connecting = layer.side { handler?.streamConnected(self) }
        if state == .open, output == nil, layer.unencrypted != nil { drained() }
    }

    private func sessionFailed(_ error: TLSError, alert: [UInt8], _ layer: TLSLayer) {
        if layer.phase == .handshaking {
            if case .accepting = layer.side { return refuse(error.description, saying: alert) }
            guard !fallBack(layer) else { return }
        }
        writeLastWords(alert)
        let operation = layer.phase == .established ? "TLS" : "TLS handshake"
        close(.failed(operation: operation, subject: peer.description, reason: error.description))
    }

    // MARK: Writing

    func writeEncrypted(_ bytes: [UInt8], _ layer: TLSLayer) {
        guard layer.phase != .refused else { return }
        if let queue = layer.unencrypted { return queue.append(bytes) }
        var taken = 0
        if layer.phase == .established { taken = encrypt(bytes, from: 0, layer) }
        guard taken < bytes.count, state != .closing else { return }
        let queue = OutputQueue()
        queue.append(bytes, from: taken)
        layer.unencrypted = queue
    }

    /// Writes waiting plaintext until the socket is full; true when none is left anywhere.
    func flushUnencrypted(_ layer: TLSLayer) -> Bool {
        guard let queue = layer.unencrypted else { return true }
        guard layer.phase == .established else { return false }
        while state == .open, output == nil {
            guard queue.writeFirst({ encrypt($0, from: $1, layer) }) else {
                layer.unencrypted = nil
                return true
            }
        }
        return false
    }

    /// Encrypts and writes pieces for as long as the socket takes them, and returns their size.
    private func encrypt(_ bytes: [UInt8], from start: Int, _ layer: TLSLayer) -> Int {
        guard let session = layer.session else { return 0 }
        var offset = start
        while offset < bytes.count, state == .open, output == nil {
            let end = min(bytes.count, offset + OutputQueue.chunkBytesMax)
            do throws(TLSError) {
                try session.encrypt(bytes.span.extracting(offset..<end))
            } catch {
                sessionFailed(error, alert: [], layer)
                break
            }
            writeRaw(session.takeOutput())
            offset = end
        }
        return offset - start
    }

    /// Tells the other side that the end is deliberate, unless data before it is still unsent.
    func notifyEnd(_ layer: TLSLayer) {
        guard let session = layer.session, layer.unencrypted == nil else { return }
        session.end()
        writeLastWords(session.takeOutput())
    }
}
