internal import MartletEssentials

/// When each peer was last reported for letting a request time out.
///
/// The failure detector needs to know that it happens, not how often: a node that stalls
/// times out as many requests as it was sent.
struct PeerTimeouts: Sendable {
    /// Between two reports of one peer by one shard. The detector counts several in its window, so
    /// this is a small part of that.
    static let pauseNs: UInt64 = 100_000_000

    /// By node number; 0 for never.
    private var reportedNs: [UInt64] = []

    /// Returns whether a timeout of `node` is to be reported now.
    mutating func note(_ node: NodeNumber, nowNs: UInt64) -> Bool {
        let index = Int(node.rawValue)
        while reportedNs.count <= index { reportedNs.append(0) }
        let last = reportedNs[index]
        guard last == 0 || nowNs >= last + Self.pauseNs else { return false }
        reportedNs[index] = nowNs
        return true
    }
}
