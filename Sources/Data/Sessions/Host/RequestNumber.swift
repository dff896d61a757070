internal import MartletEngineInterface
internal import MartletPeerProtocol

/// Names a command under way towards the data planes: the loop of its session, the session, and the
/// command's place in the session's order.
///
///     loop (8 bits) | batched (1) | session (23) | sequence (32)
public struct RequestNumber: RawRepresentable, Sendable {
    public let rawValue: UInt64

    /// Sessions of one loop at once.
    static let sessionsMax = 1 << 23

    /// Whose requests no session has made: see `OwnRequests`.
    static let ownSession = sessionsMax - 1

    public init(rawValue: UInt64) { self.rawValue = rawValue }

    public init(loop: Int, session: Int, sequence: UInt32) {
        rawValue = UInt64(loop) << 56 | UInt64(session) << 32 | UInt64(sequence)
    }

    /// A request of `RequestBatches`, on behalf of a session.
    static func batched(loop: Int, session: Int, ticket: UInt32) -> RequestNumber {
        RequestNumber(loop: loop, session: session | sessionsMax, sequence: ticket)
    }

    public var isBatched: Bool { Int(rawValue >> 32) & Self.sessionsMax != 0 }
    public var loop: Int { Int(rawValue >> 56) }
    public var session: Int { Int(rawValue >> 32) & (Self.sessionsMax - 1) }
    public var sequence: UInt32 { UInt32(truncatingIfNeeded: rawValue) }
}
