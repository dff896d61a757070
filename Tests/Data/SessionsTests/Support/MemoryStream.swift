@testable import MartletSessions

/// A client's connection without a socket. Events reach the session only in `poll`.
final class MemoryStream: ClientStream {
    enum Ending { case closed, whenDrained, whenHeard }

    let peerAddress = "127.0.0.1:50000"
    let localAddress = ""
    let socketPath: String? = nil
    let descriptor: Int32 = -1
    let isPlaintext = true
    let tookNs: UInt64 = 0
    private(set) var isReadingPaused = false
    private(set) var isClosed = false
    /// How the session first asked the stream to end.
    private(set) var ending: Ending?

    /// Whether the client reads. While it does not, writes are queued.
    var isClientReading = true
    private var unsent: [UInt8] = []
    private var isEndUnreported = false
    private var queued: [UInt8] = []
    private var received: [UInt8] = []
    private var isCloseReported = false

    // MARK: The client's side

    /// Sends inline commands in one piece.
    func send(_ commands: [String]) { unsent += commands.map { $0 + "\r\n" }.joined().utf8 }

    func endInput() { isEndUnreported = true }

    /// The lines that have arrived since the last call.
    func takeLines() -> [String] {
        defer { received = [] }
        return received.split(separator: UInt8(ascii: "\n")).map {
            String(decoding: $0.dropLast(), as: UTF8.self)
        }
    }

    /// Reports at most one event; returns whether there was one.
    func poll(_ session: ClientSession) -> Bool {
        if isClosed {
            guard !isCloseReported else { return false }
            isCloseReported = true
            session.streamClosed()
        } else if isClientReading, !queued.isEmpty {
            received += exchange(&queued, with: [])
            if ending == .whenDrained { close() } else if ending == nil { session.streamDrained() }
        } else if !isReadingPaused, ending == nil, !unsent.isEmpty {
            let bytes = exchange(&unsent, with: [])
            session.streamReceived(bytes.span)
        } else if !isReadingPaused, isEndUnreported {
            isEndUnreported = false
            if ending == .whenHeard { close() } else { session.streamEnded() }
        } else {
            return false
        }
        return true
    }

    // MARK: The session's side

    var queuedBytes: Int { queued.count }

    func isFullRead(of count: Int) -> Bool { false }
    func pauseReading() { isReadingPaused = true }
    func resumeReading() { isReadingPaused = false }

    func write(_ bytes: [UInt8]) {
        guard !isClosed else { return }
        if isClientReading, queued.isEmpty { received += bytes } else { queued += bytes }
    }

    func close() {
        ending = ending ?? .closed
        isClosed = true
        queued = []
    }

    func closeWhenDrained() {
        ending = ending ?? .whenDrained
        if queued.isEmpty { close() }
    }

    func closeWhenHeard(bytesMax: Int) {
        ending = ending ?? .whenHeard
        isReadingPaused = false
    }
}
