internal import Glibc
internal import MartletPlatform
internal import Synchronization

/// Accepts the admin port's connections for libmicrohttpd, and terminates TLS in front of it.
///
/// libmicrohttpd's own TLS is another library's, with other behaviour and no reloading. Here a
/// connection goes through the same streams as those of the other ports, and its plaintext through
/// a socket pair. Without TLS, libmicrohttpd gets the accepted socket itself. Any thread.
final class HTTPListener: Sendable {
    /// What is known about the client behind a descriptor.
    struct Origin {
        var address: String
        var isEncrypted = false
        var hasCertificate = false
    }

    private let loop: EventLoop
    private let socket = Mutex<ListeningSocket?>(nil)
    /// By libmicrohttpd's descriptor. An entry is replaced when the number is used again.
    private let origins = Mutex<[Int32: OriginBox]>([:])

    init() throws(PlatformError) { loop = try EventLoop(name: "admin-listener") }

    /// - Parameter serve: takes over a descriptor, and closes it in the end.
    func start(
        on socket: ListeningSocket, tls: @escaping @Sendable () -> TLSAcceptor?,
        serve: @escaping @Sendable (Int32) -> Void
    ) throws(PlatformError) {
        self.socket.withLock { $0 = socket }
        loop.start()
        try loop.perform { [self] () throws(PlatformError) in
            let relays = Relays()
            _ = try TCPListener(socket, loop: loop) { [self] accepted in
                let origin = OriginBox()
                var inner: AcceptedSocket? = accepted
                if let acceptor = tls() { inner = relays.open(accepted, acceptor, origin, loop) }
                guard let descriptor = inner?.take() else { return }
                origins.withLock { $0[descriptor] = inner === accepted ? nil : origin }
                serve(descriptor)
            }
        }
    }

    func origin(of descriptor: Int32) -> Origin {
        let relayed = origins.withLock { $0[descriptor] }?.value.withLock { $0 }
        return relayed ?? Origin(address: SocketAddress(peerOf: descriptor)?.description ?? "")
    }

    /// Closes the port and the relayed connections; `serve` is not called afterwards.
    func stop() {
        loop.stop()
        socket.withLock { socket in
            socket?.refuseConnections()
            socket = nil
        }
    }
}

private final class OriginBox: Sendable {
    let value = Mutex(HTTPListener.Origin(address: ""))
}

/// The open relays, oldest first. Confined to the listener's loop.
private final class Relays {
    /// libmicrohttpd bounds its connections, but a relay outlives its own while it has output.
    private static let countMax = HTTPConnections.burstCountMax

    private var all: [Relay] = []

    /// Returns the end for libmicrohttpd; nil if the connection is gone or descriptors are short.
    func open(
        _ accepted: AcceptedSocket, _ tls: TLSAcceptor, _ origin: OriginBox, _ loop: EventLoop
    ) -> AcceptedSocket? {
        all.removeAll { $0.isClosed }
        if all.count >= Self.countMax {
            all.remove(at: all.firstIndex { $0.isBlocked } ?? 0).close()
        }
        let relay = Relay(origin)
        do throws(PlatformError) {
            let (ours, theirs) = try AcceptedSocket.pair()
            try relay.start(outer: accepted, tls, inner: ours, loop)
            all.append(relay)
            return theirs
        } catch {
            relay.close()
            return nil
        }
    }
}

/// Copies plaintext between a client and libmicrohttpd. Each side is read only while the other has
/// nothing queued. Confined to the listener's loop.
private final class Relay: StreamHandler {
    private let origin: OriginBox
    private var outer: TCPStream?
    private var inner: TCPStream?
    /// Ends a client that does not read, which libmicrohttpd cannot see through the relay.
    private var stall: Timer?

    init(_ origin: OriginBox) { self.origin = origin }

    var isClosed: Bool { outer == nil && inner == nil }
    var isBlocked: Bool { (outer?.queuedBytes ?? 0) > 0 }

    func start(
        outer: AcceptedSocket, _ tls: TLSAcceptor, inner: AcceptedSocket, _ loop: EventLoop
    ) throws(PlatformError) {
        self.outer = try TCPStream(outer, loop: loop, tls: tls, handler: self)
        self.inner = try TCPStream(inner, loop: loop, handler: self)
        stall = Timer(loop: loop) { [weak self] in self?.close() }
    }

    func close() {
        outer?.close()
        inner?.close()
    }

    private func opposite(_ stream: TCPStream) -> TCPStream? { stream === outer ? inner : outer }

    func streamReceived(_ stream: TCPStream, _ bytes: Span<UInt8>) {
        guard let target = opposite(stream) else { return }
        if stream === outer {
            let known = HTTPListener.Origin(
                address: stream.peer.description, isEncrypted: stream.isEncrypted,
                hasCertificate: stream.hasPeerCertificate)
            origin.value.withLock { $0 = known }
        }
        var copy: [UInt8] = []
        copy.append(contentsOf: bytes)
        target.write(copy)
        guard target.queuedBytes > 0 else { return }
        stream.pauseReading()
        if target === outer { stall?.set(afterMs: HTTPConnections.answeringMsMax) }
    }

    func streamDrained(_ stream: TCPStream) {
        if stream === outer, inner != nil { stall?.cancel() }
        opposite(stream)?.resumeReading()
    }

    func streamEnded(_ stream: TCPStream) {
        guard stream === outer, let inner else { return stream.close() }
        // The client may still wait for its response.
        shutdown(inner.descriptor, Int32(SHUT_WR))
    }

    func streamClosed(_ stream: TCPStream, error: PlatformError?) {
        if stream === outer {
            outer = nil
            stall?.close()
            inner?.close()
        } else {
            inner = nil
            outer?.closeWhenDrained()
        }
    }
}
