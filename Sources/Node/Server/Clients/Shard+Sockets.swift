public import MartletPlatform
public import MartletSessions
internal import MartletSettings

extension TCPStream: ClientStream {
    public var peerAddress: String { peer.description }
    public var localAddress: String { local?.description ?? "" }
    public var socketPath: String? { peer.port == 0 ? peer.host : nil }
}

extension Shard {
    /// Starts a session on an accepted socket.
    func accept(_ socket: AcceptedSocket, _ seat: ClientSeat, onSentinelPort: Bool) {
        let handler = SessionSocketHandler(seat)
        let tls = services.tls.acceptor(for: .client)
        // The client may have reset the connection since it was accepted.
        guard let stream = try? TCPStream(socket, loop: loop, tls: tls, handler: handler) else {
            return
        }
        stream.givesWay = true
        if configuration.keepaliveSeconds > 0 {
            stream.setKeepAlive(idleSeconds: UInt32(configuration.keepaliveSeconds))
        }
        handler.session = clients.accept(stream, onSentinelPort: onSentinelPort)
    }
}

/// Passes a socket's events to its session. The stream releases it on closing, which ends the
/// reference cycle through the session.
private final class SessionSocketHandler: StreamHandler {
    /// Set before the loop polls the socket for the first time.
    var session: ClientSession?
    /// Counts against `maxclients` until the stream has closed.
    private var seat: ClientSeat?

    init(_ seat: ClientSeat) { self.seat = seat }

    func streamReceived(_ stream: TCPStream, _ bytes: Span<UInt8>) {
        session?.streamReceived(bytes)
    }

    func streamEnded(_ stream: TCPStream) { session?.streamEnded() }
    func streamDrained(_ stream: TCPStream) { session?.streamDrained() }
    func streamClosed(_ stream: TCPStream, error: PlatformError?) {
        seat = nil
        session?.streamClosed()
    }
}
