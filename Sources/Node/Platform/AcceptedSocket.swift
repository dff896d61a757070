internal import Glibc
internal import Synchronization

/// A connection that was accepted and has no loop yet: Sendable, so that the accepting loop can
/// hand it to the loop that will serve it. Dropped without becoming a stream, it is closed.
public final class AcceptedSocket: Sendable {
    private static let none: Int32 = -1
    private let descriptor: Atomic<Int32>

    init(descriptor: Int32) { self.descriptor = Atomic(descriptor) }

    /// Both ends of a new Unix domain connection.
    public static func pair() throws(PlatformError) -> (AcceptedSocket, AcceptedSocket) {
        var ends: [Int32] = [none, none]
        guard unsafe socketpair(AF_UNIX, ListeningSocket.socketKind, 0, &ends) == 0 else {
            throw .last(operation: "creating", subject: "a socket pair")
        }
        return (AcceptedSocket(descriptor: ends[0]), AcceptedSocket(descriptor: ends[1]))
    }

    deinit {
        let descriptor = take()
        if descriptor != Self.none { close(descriptor) }
    }

    /// Says why the connection is not served, and closes it. Waits for nobody.
    public func refuse(_ reason: [UInt8]) {
        let descriptor = take()
        guard descriptor != Self.none else { return }
        let flags = Int32(MSG_NOSIGNAL) | Int32(MSG_DONTWAIT)
        _ = unsafe reason.withUnsafeBytes {
            unsafe send(descriptor, $0.baseAddress, $0.count, flags)
        }
        shutdown(descriptor, Int32(SHUT_WR))
        // What was sent already and stays unread would make the kernel drop the reason, too.
        var unread: (UInt64, UInt64, UInt64, UInt64) = (0, 0, 0, 0)
        for _ in 0..<Self.unreadPiecesMax {
            let count = unsafe withUnsafeMutableBytes(of: &unread) {
                unsafe recv(descriptor, $0.baseAddress, $0.count, Int32(MSG_DONTWAIT))
            }
            if count <= 0 { break }
        }
        close(descriptor)
    }

    /// Commands that a client sends before it has heard anything are short.
    private static let unreadPiecesMax = 16

    /// Gives the descriptor up to the caller; -1 if somebody has taken it before.
    public func take() -> Int32 { descriptor.exchange(Self.none, ordering: .acquiringAndReleasing) }
}
