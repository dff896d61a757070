internal import Glibc

/// An open connection on its way from one loop to another. It is closed if nobody continues it.
///
/// `@unchecked` because one loop at a time owns the TLS session: the first keeps no reference.
public final class DetachedStream: @unchecked Sendable {
    let socket: AcceptedSocket
    private var tls: TLSLayer?

    fileprivate init(_ socket: AcceptedSocket, _ tls: TLSLayer?) {
        self.socket = socket
        self.tls = tls
    }

    func takeTLS() -> TLSLayer? { tls.take() }
}

extension TCPStream {
    /// Closes this stream without ending its connection. Returns nil, and changes nothing, while
    /// bytes wait to be written, during a handshake, or without a free descriptor.
    public func detach() -> DetachedStream? {
        guard state == .open, !isEnding, queuedBytes == 0, tls == nil || isEncrypted else {
            return nil
        }
        let copy = fcntl(descriptor, F_DUPFD_CLOEXEC, 0)
        guard copy >= 0 else { return nil }
        defer { close() }
        return DetachedStream(AcceptedSocket(descriptor: copy), tls.take())
    }
}
