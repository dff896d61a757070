internal import MartletEngine
internal import MartletEssentials
internal import MartletPeerProtocol

/// The part of a `PeerOutput` that only connections to other regions have. It compresses and counts
/// frames, and keeps them until the rate limit lets them leave.
///
/// Foreground frames may overtake background frames. Confined to its loop.
final class WANChannel {
    private struct Departure {
        let atNs: UInt64
        let frame: [UInt8]
    }

    let wan: WAN
    var traffic: WANTraffic
    /// False for the connections of probes and Raft, which the rate limit does not apply to.
    var carriesData = false
    /// The bytes of all frames and messages that wait here.
    private(set) var queuedBytes = 0
    /// This pass's background messages, each in a frame of its own.
    private var unframed: [PeerFrameWriter] = []
    private var foreground = FIFO<Departure>()
    private var background = FIFO<Departure>()

    init(_ wan: WAN, _ traffic: WANTraffic) { (self.wan, self.traffic) = (wan, traffic) }

    var isWaiting: Bool { !foreground.isEmpty || !background.isEmpty }
    var delaysForeground: Bool { !foreground.isEmpty }

    /// - Parameter isAsynchronous: it is a write for which no reply waits.
    private func isDeferrable(_ message: PeerMessage, isAsynchronous: Bool) -> Bool {
        carriesData && wan.isLimited && (isAsynchronous || message.isBackgroundCopy)
    }

    private func priority(of message: PeerMessage, isAsynchronous: Bool) -> WANSchedule.Priority {
        isDeferrable(message, isAsynchronous: isAsynchronous)
            ? wan.priority(ofDeferrable: message.recordSize) : message.priority
    }

    /// Whether the rate limit leaves room for the message. Counts it if not.
    func admits(_ message: PeerMessage, isAsynchronous: Bool = false) -> Bool {
        guard carriesData, !wan.admits(priority(of: message, isAsynchronous: isAsynchronous)) else {
            return true
        }
        traffic.counts.throttled += 1
        return false
    }

    /// Takes a message that must not share a frame with foreground ones; false for any other.
    func setAside(_ message: PeerMessage, by view: PlacementView?, isAsynchronous: Bool) -> Bool {
        guard wan.isLimited || !background.isEmpty else { return false }
        let priority = self.priority(of: message, isAsynchronous: isAsynchronous)
        if isDeferrable(message, isAsynchronous: isAsynchronous) {
            wan.anticipate(message.recordSize, priority)
        }
        guard priority == .background else { return false }
        var writer = PeerFrameWriter()
        queuedBytes += writer.append(message, by: view)
        unframed.append(writer)
        return true
    }

    /// Closes the frames of the messages that were set aside.
    func takeBackground(header: PeerFrameHeader) -> [[UInt8]] {
        exchange(&unframed, with: []).map { writer in
            var writer = writer
            let frame = writer.take(header: header)
            queuedBytes -= frame.count
            return frame
        }
    }

    /// Returns the bytes to write now; nil if they have to wait.
    func submit(_ frame: [UInt8], _ priority: WANSchedule.Priority) -> [UInt8]? {
        let bytes = wan.codec.map { wan.compressor.compress(frame, with: $0) } ?? frame
        traffic.counts.uncompressedBytes += frame.count
        traffic.counts.sentBytes += bytes.count
        guard carriesData else { return bytes }
        let atNs = wan.reserve(bytes.count, priority)
        guard atNs != nil || (priority == .foreground ? delaysForeground : isWaiting) else {
            return bytes
        }
        queuedBytes += bytes.count
        let departure = Departure(atNs: atNs ?? 0, frame: bytes)
        if priority == .foreground {
            foreground.append(departure)
        } else {
            background.append(departure)
        }
        return nil
    }

    func takeFrame(dueBy nowNs: UInt64) -> [UInt8]? {
        func take(_ queue: inout FIFO<Departure>) -> [UInt8]? {
            queue.first.map { $0.atNs <= nowNs } == true ? queue.popFirst()?.frame : nil
        }
        let frame = take(&foreground) ?? take(&background)
        queuedBytes -= frame?.count ?? 0
        return frame
    }

    func clear() { (unframed, foreground, background, queuedBytes) = ([], FIFO(), FIFO(), 0) }
}
