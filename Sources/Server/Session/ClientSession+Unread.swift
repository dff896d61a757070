internal import MartletEssentials
internal import MartletLogging
internal import MartletPlatform

/// Replies that the client has not read.
///
/// Many a client writes all of a pipeline before it reads any reply. To let its commands wait for
/// that would be to wait for each other. So while it takes nothing, more and more of its replies
/// are kept, up to what it may leave unread.
extension ClientSession {
    private static let patienceMs: UInt64 = 50
    /// Then one is closed that has left all that it may.
    private static let unreadSecondsMax = 60

    /// What is under way takes a quarter at most, and more than that a single reply.
    private var outputRoomMax: Int { 5 * outputQuarter / 2 }

    func awaitReader() {
        guard !isReaderAwaited, let stream, unreadBytes >= outputRoom, outputRoom < outputRoomMax
        else { return }
        isReaderAwaited = true
        let tookNs = stream.tookNs
        desk.loop.after(ms: Self.patienceMs) { [weak self] in
            guard let self, let stream = self.stream else { return }
            isReaderAwaited = false
            guard !isClosing, stream.isReadingPaused else { return }
            if stream.tookNs == tookNs { outputRoom = min(4 * outputRoom, outputRoomMax) }
            stream.resumeReading()
            process()
        }
    }

    func leavesAll(forSeconds seconds: Int) -> Bool {
        !isClosing && seconds >= Self.unreadSecondsMax && outputRoom >= outputRoomMax
            && unreadBytes >= outputRoom
    }

    func closeUnread() {
        desk.node.log.warn(
            "closed a client that does not read its replies",
            ["client": .text(info.address), "queued_bytes": .integer(unreadBytes)])
        release()
        close()
    }
}
