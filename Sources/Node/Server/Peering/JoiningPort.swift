internal import MartletPeerProtocol
internal import MartletPlatform

/// The peers' port of a node that looks for a cluster: it says that it has none, to others that
/// look for one, too. So whoever is to make the cluster knows that nobody has one already. Members
/// that have heard of this node before it has are to come again.
///
/// Confined to the loop that it was made on, and closed with it.
final class JoiningPort: StreamHandler {
    /// What it answers. On the wire: `JoinClient` knows it by its text.
    static let refusal = "this node looks for a cluster itself"

    /// Listens on `socket`, beside whoever holds it.
    static func open(
        on socket: ListeningSocket, _ tls: TLSAcceptor, _ loop: EventLoop
    ) throws(PlatformError) {
        _ = try loop.perform { () throws(PlatformError) in
            let listener = try TCPListener(socket, loop: loop) { accepted in
                // A connection that breaks now is nobody's loss.
                _ = try? TCPStream(accepted, loop: loop, tls: tls, handler: JoiningPort())
            }
            return Confined(listener, to: loop)
        }
    }

    private var reader = PeerFrameReader(sizeMax: PeerFrameReader.handshakeSizeMax)

    func streamReceived(_ stream: TCPStream, _ bytes: Span<UInt8>) {
        reader.append(bytes)
        switch reader.next() {
        case .needMore: return
        case .failed: stream.close()
        case .payload(let payload):
            if case .hello(let hello) = try? PeerHandshake.decode(payload), hello.purpose == .join {
                stream.write(PeerHandshake.frame(.reject(Self.refusal)))
            }
            stream.closeWhenDrained()
        }
    }

    func streamClosed(_ stream: TCPStream, error: PlatformError?) {}
}
