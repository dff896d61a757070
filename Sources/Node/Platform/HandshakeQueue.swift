/// Paces the TLS handshakes that one port starts on one loop. Confined to its loop.
///
/// Answering a ClientHello takes about half a millisecond of the loop, and memory until the client
/// goes on. So handshakes start for a bounded time per pass, and a bounded number is in flight.
/// The newest waiting connection goes first: a backlog of stalled ones does not delay it.
final class HandshakeQueue {
    /// How long established connections wait for handshakes to start, in one pass.
    private static let sliceNs: UInt64 = 2_000_000
    private static let pauseMs: UInt64 = 1
    /// While all places are taken.
    private static let fullPauseMs: UInt64 = 5

    private let limits: TLSAcceptor.Limits
    private var waiting: [TCPStream] = []
    /// Oldest first.
    private var started: [(stream: TCPStream, atNs: UInt64)] = []
    private var timer: Timer?

    init(loop: EventLoop, limits: TLSAcceptor.Limits) {
        self.limits = limits
        timer = Timer(loop: loop) { [weak self] in self?.startSome() }
    }

    func add(_ stream: TCPStream) {
        waiting.append(stream)
        if timer?.isSet == false { startSome() }
    }

    private func startSome() {
        waiting.removeAll { $0.tlsPhase != .queued }
        started.removeAll { $0.stream.tlsPhase != .handshaking }
        guard !waiting.isEmpty else { return }
        let beganNs = SystemClock.monotonicNs()
        var nowNs = beganNs
        while nowNs - beganNs < Self.sliceNs, let stream = waiting.last {
            if started.count >= limits.handshakesMax {
                guard nowNs - started[0].atNs >= limits.graceMs * 1_000_000 else {
                    timer?.set(afterMs: Self.fullPauseMs)
                    return
                }
                started.removeFirst().stream.abandonHandshake("stalled while others were waiting")
            }
            waiting.removeLast()
            stream.answerHello()
            if stream.tlsPhase == .handshaking { started.append((stream, nowNs)) }
            nowNs = SystemClock.monotonicNs()
        }
        timer?.set(afterMs: Self.pauseMs)
    }
}
