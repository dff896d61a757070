internal import MartletEssentials
internal import MartletPeerProtocol

/// Detects duplicates among the forwarded commands, or the proposals, of each peer connection.
///
/// Peers number them in ascending order. A connection delivers frames in order and once,
/// but a window of 64 numbers is kept so that safety does not depend on that.
struct ReceivedSequences: Sendable {
    private struct Window {
        let link: LinkID
        var last: UInt64 = 0
        /// Bit i: whether `last - i` was received.
        var seen: UInt64 = 0
        /// When the last command arrived.
        var atNs: UInt64 = 0
    }

    /// Longer than any timeout, so a connection that was idle for this long sends no duplicate.
    private static let idleNs: UInt64 = 2 * 3_600_000_000_000

    private var windows: [Window] = []

    /// Whether the command is new. One below the window counts as a duplicate: its sender times
    /// out, which is safe.
    mutating func insert(_ sequence: UInt64, _ link: LinkID, nowNs: UInt64) -> Bool {
        let index = windows.firstIndex { $0.link == link } ?? add(link, nowNs: nowNs)
        windows[index].atNs = nowNs
        let last = windows[index].last
        if sequence > last {
            let step = sequence - last
            windows[index].seen = (step < 64 ? windows[index].seen << step : 0) | 1
            windows[index].last = sequence
            return true
        }
        let back = last - sequence
        guard back < 64, windows[index].seen & 1 << back == 0 else { return false }
        windows[index].seen |= 1 << back
        return true
    }

    private mutating func add(_ link: LinkID, nowNs: UInt64) -> Int {
        windows.removeAll { nowNs > $0.atNs + Self.idleNs }
        windows.append(Window(link: link))
        return windows.count - 1
    }
}
