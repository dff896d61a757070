internal import MartletPlatform
internal import MartletSettings

/// Moves a working plaintext link to a TLS connection without failing a request.
///
/// The new connection is opened beside the old one. Then the link's output is held until the
/// requests in flight are answered, the peer handshake is repeated on the new connection, and the
/// held frames follow, in order. Confined to the link's loop.
struct TLSSwitchover {
    private enum Step {
        case idle
        case connecting
        case connected
        /// Output is held until so many requests have been answered in all.
        case draining(sent: UInt64, ticksLeft: Int)
        case greeting
    }

    /// A peer that turns TLS on is noticed sooner, by its own links.
    private static let retrySeconds = 30
    /// Of 10 ms. If an answer takes longer, the output is released and the switch is tried later.
    private static let drainingTicksMax = 25

    /// The new connection, until the link takes it over.
    private(set) var stream: TCPStream?
    private var step = Step.idle
    private var secondsLeft = 0

    var isGreeting: Bool { if case .greeting = step { true } else { false } }

    mutating func tryAgainSoon() { secondsLeft = 0 }

    /// To be called every second while the link is plaintext.
    mutating func isDueAfterThisSecond(_ mode: TLSMode) -> Bool {
        secondsLeft = mode == .optional ? secondsLeft - 1 : 0
        guard case .idle = step, mode != .no, secondsLeft <= 0 else { return false }
        secondsLeft = Self.retrySeconds
        return true
    }

    mutating func begin(_ stream: TCPStream) { (self.stream, step) = (stream, .connecting) }

    mutating func connected(_ stream: TCPStream) { if stream === self.stream { step = .connected } }

    /// To be called every 10 ms. After true, `stream` is the link's, which greets on it.
    mutating func mayTakeOver(_ backlog: PeerBacklog, _ output: PeerOutput) -> Bool {
        if case .connected = step {
            output.hold()
            step = .draining(sent: backlog.sent, ticksLeft: Self.drainingTicksMax)
        }
        guard case .draining(let sent, let ticksLeft) = step, stream?.isClosed == false else {
            return false
        }
        if backlog.answered >= sent {
            (stream, step) = (nil, .greeting)
            return true
        }
        step = .draining(sent: sent, ticksLeft: ticksLeft - 1)
        if ticksLeft == 0 {
            tryAgainSoon()
            stream?.close()
        }
        return false
    }

    /// The new connection has closed before it was taken over.
    mutating func failed() { (stream, step) = (nil, .idle) }

    mutating func reset() {
        stream?.close()
        self = TLSSwitchover()
    }
}

/// How long a plaintext peer connection outlives `tls yes`: enough for a `TLSSwitchover`.
struct PlaintextGrace {
    static let reason = "the connection is not encrypted, and 'tls' is yes"
    private static let secondsMax = 3

    private var seconds = 0

    /// To be called every second while the connection is plaintext.
    mutating func endsWithThisSecond(_ mode: TLSMode) -> Bool {
        seconds = mode == .yes ? seconds + 1 : 0
        return seconds > Self.secondsMax
    }
}
