internal import MartletEssentials
internal import MartletPeerProtocol

/// Detects duplicates among the forwarded commands, or the proposals, of each peer connection.
///
/// A connection delivers each frame once, but safety does not depend on that. Peers number their
/// requests in ascending order, and may send them in another: one that waits for an fsync is
/// overtaken by those that do not. So the window is wide.
struct ReceivedSequences: Sendable {
    /// At least so many numbers below the highest are remembered, in 8 KiB for a connection.
    static let windowSize = UInt64(wordCount - 1) * 64
    private static let wordCount = 1024

    private struct Window {
        let link: LinkID
        /// When the last request arrived.
        var atNs: UInt64 = 0
        /// A ring with a bit for each number, which ends with the word `lastWord`.
        private var seen = [UInt64](repeating: 0, count: wordCount)
        private var lastWord: UInt64 = 0

        init(link: LinkID) { self.link = link }

        mutating func insert(_ sequence: UInt64) -> Bool {
            let (word, count) = (sequence / 64, UInt64(wordCount))
            let bit: UInt64 = 1 << (sequence % 64)
            if word > lastWord {
                for step in 0..<min(word - lastWord, count) { seen[Int((word - step) % count)] = 0 }
                lastWord = word
            }
            let index = Int(word % count)
            guard lastWord - word < count, seen[index] & bit == 0 else { return false }
            seen[index] |= bit
            return true
        }
    }

    /// Longer than any timeout, so a connection that was idle for this long sends no duplicate.
    private static let idleNs: UInt64 = 2 * 3_600_000_000_000

    private var windows: [Window] = []

    /// Whether the request is new. One below the window counts as a duplicate: its sender times
    /// out, which is safe.
    mutating func insert(_ sequence: UInt64, _ link: LinkID, nowNs: UInt64) -> Bool {
        let index = windows.firstIndex { $0.link == link } ?? add(link, nowNs: nowNs)
        windows[index].atNs = nowNs
        return windows[index].insert(sequence)
    }

    private mutating func add(_ link: LinkID, nowNs: UInt64) -> Int {
        windows.removeAll { nowNs > $0.atNs + Self.idleNs }
        windows.append(Window(link: link))
        return windows.count - 1
    }
}
