internal import MartletPeerProtocol

/// What a draining node and its peers say to each other, once on every connection that a peer has
/// opened. So a notice cannot outlive the process that sent it, and a confirmation follows the last
/// request on its connection.
///
/// On the wire, as the only byte of a `PeerMessage.control`; the values share the space of
/// `ControlMessage`'s kinds. Never reuse them. Release fe9185f logs and ignores a notice.
enum DrainSignal: UInt8 {
    /// The sender is shutting down: send it no more requests.
    case notice = 40
    /// All requests on this connection have been answered, and no more will come.
    case confirmation = 41

    init?(_ bytes: [UInt8]) {
        guard bytes.count == 1 else { return nil }
        self.init(rawValue: bytes[0])
    }

    var message: PeerMessage { .control([rawValue]) }
}
