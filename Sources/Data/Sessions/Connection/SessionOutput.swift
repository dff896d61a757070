internal import MartletEssentials
internal import MartletRESP

/// Encoded replies on their way to the stream, and how many of them a client may leave unread.
struct SessionOutput {
    /// The replies of one pass are written together, up to this size.
    static let batchBytesMax = 64 << 10
    /// A larger reply is not encoded while the window is full.
    static let heldSizeMin = 4 << 10
    /// The first `window`, and the expected size of all replies in flight. Each is also capped by
    /// `quarterLimit`.
    private static let initialWindow = 1 << 20
    static let inFlightBytesMax = 16 << 20

    private var buffer = ReplyOutput()
    /// What the stream had queued after the last write. Only writes make its queue grow, so this
    /// bound saves asking the stream for each command.
    private(set) var queuedBytesBound = 0
    /// Bytes of unread replies at which the client's next command waits.
    private(set) var window = 0
    /// A quarter of `client-output-limit`, as of the last flush.
    private var quarterLimit: Int
    /// The largest recent reply. It paces a pipeline to save memory: larger replies than expected
    /// wait for the client in `PendingReplies`.
    private var expectedReplySize = 64 << 10
    /// Whether the timer of `ClientSession.awaitReader` is running.
    var isAwaitingReader = false
    /// Since when the next reply waits for room in the window; nil if it does not.
    var heldSinceNs: UInt64?
    /// When the stream's queue was last empty.
    private(set) var queuedSinceNs: UInt64 = 0
    /// An upper bound of the pushed messages among the queued bytes.
    private(set) var pushedBytes = 0

    init(limit: Int) {
        quarterLimit = limit / 4
        resetWindow()
    }

    // MARK: Buffering

    /// Bytes not yet written to the stream.
    var count: Int { buffer.count }
    var isEmpty: Bool { buffer.isEmpty }

    /// Returns the new `count`.
    @inline(__always)
    mutating func append(_ reply: Reply, _ encoder: ReplyEncoder) -> Int {
        let before = buffer.count
        encoder.encode(reply, into: &buffer)
        let after = buffer.count
        // Decays by an eighth per reply, so a pipeline of small replies soon reaches full depth.
        expectedReplySize = max(after - before, expectedReplySize - expectedReplySize >> 3)
        return after
    }

    /// Appends a message that answers no command, and so predicts nothing about later replies.
    mutating func append(push message: Reply, _ encoder: ReplyEncoder) {
        let before = buffer.count
        encoder.encode(message, into: &buffer)
        pushedBytes += buffer.count - before
    }

    mutating func write(to stream: any ClientStream, nowNs: @autoclosure () -> UInt64) {
        if !buffer.isEmpty { buffer.take { stream.write($0) } }
        let before = exchange(&queuedBytesBound, with: stream.queuedBytes)
        if before == 0, queuedBytesBound > 0 { queuedSinceNs = nowNs() }
        pushedBytes = min(pushedBytes, queuedBytesBound)
    }

    /// Drops the buffered replies and frees their memory.
    mutating func discard() { buffer = ReplyOutput() }

    // MARK: Back pressure

    /// Keeps a pipeline of large reads from holding more than a few dozen snapshots.
    mutating func expectStreamedReplies() { expectedReplySize = max(expectedReplySize, 512 << 10) }

    mutating func setLimit(_ limit: Int) { quarterLimit = limit / 4 }

    /// Whether one more command may start while `count` replies of the expected size are to come.
    @inline(__always)
    func hasRoom(besideReplies count: Int) -> Bool {
        count * expectedReplySize < min(Self.inFlightBytesMax, quarterLimit)
    }

    /// The most commands that may be in flight, by the same rule.
    var depth: Int { max(1, min(Self.inFlightBytesMax, quarterLimit) / max(1, expectedReplySize)) }

    /// Leaves a quarter of the limit to the replies in flight, and the rest to one large reply.
    private var windowMax: Int { 5 * quarterLimit / 2 }

    var canGrowWindow: Bool { window < windowMax }

    mutating func growWindow() { window = min(4 * window, windowMax) }

    /// The client has read everything.
    mutating func resetWindow() {
        (window, queuedBytesBound) = (min(Self.initialWindow, quarterLimit), 0)
    }
}
