/// What a loop has exchanged with the members of one other region. Confined to its loop.
final class WANTraffic {
    struct Counts: Sendable {
        /// Frames as they cross the WAN, without the overhead of TLS and TCP.
        var sentBytes = 0
        var receivedBytes = 0
        /// What `sentBytes` would be without compression.
        var uncompressedBytes = 0
        /// Messages that were not sent because of 'wan-rate-max'.
        var throttled = 0
        /// Bytes per second, averaged over the last few seconds.
        var sendRate = 0
        var receiveRate = 0
    }

    var counts = Counts()
    private var secondAgo = Counts()

    func secondPassed() {
        counts.sendRate = (counts.sendRate + counts.sentBytes - secondAgo.sentBytes) / 2
        counts.receiveRate =
            (counts.receiveRate + counts.receivedBytes - secondAgo.receivedBytes) / 2
        secondAgo = counts
    }
}
