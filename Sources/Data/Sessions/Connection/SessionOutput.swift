internal import MartletRESP

/// Encoded replies on their way to the stream, and how many of them a client may leave unread.
struct SessionOutput {
    /// The replies of one pass are written together, up to this size.
    static let batchBytesMax = 64 << 10
    /// The first `window`, and the expected size of all replies in flight. Each is also capped by
    /// `quarterLimit`, so that a client that reads never reaches `client-output-limit`.
    private static let initialWindow = 1 << 20
    private static let inFlightBytesMax = 16 << 20

    private var buffer = ReplyOutput()
    /// What the stream had queued after the last write. Only writes make its queue grow, so this
    /// bound saves asking the stream for each command.
    private(set) var queuedBytesBound = 0
    /// Bytes of unread replies at which the client's next command waits.
    private(set) var window = 0
    /// A quarter of `client-output-limit`, as of the last flush.
    private var quarterLimit: Int
    /// The largest recent reply. New clients are assumed to read medium-sized values.
    private var expectedReplySize = 64 << 10
    /// Whether the timer of `ClientSession.awaitReader` is running.
    var isAwaitingReader = false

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
        encoder.encode(message, into: &buffer)
    }

    mutating func write(to stream: any ClientStream) {
        if !buffer.isEmpty { buffer.take { stream.write($0) } }
        queuedBytesBound = stream.queuedBytes
    }

    /// Writes `bytes` at once, ahead of the buffered replies.
    mutating func write(_ bytes: [UInt8], to stream: any ClientStream) {
        stream.write(bytes)
        queuedBytesBound = stream.queuedBytes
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

    /// Leaves a quarter of the limit to the replies in flight, and the rest to one large reply.
    private var windowMax: Int { 5 * quarterLimit / 2 }

    var canGrowWindow: Bool { window < windowMax }

    mutating func growWindow() { window = min(4 * window, windowMax) }

    mutating func resetWindow() { window = min(Self.initialWindow, quarterLimit) }
}
