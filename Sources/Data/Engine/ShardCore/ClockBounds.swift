internal import MartletEssentials

/// Lower bounds on other nodes' monotonic clocks.
///
/// Each frame carries its sender's clock. That reading plus the time since its arrival is behind
/// the sender's clock by the transit time. So a forwarded write can be given a deadline on its
/// coordinator's clock that has certainly passed when this node's has, without any wall clock.
///
/// A bound holds for one process, so it is dropped when the connection closes.
struct ClockBounds: Sendable {
    private struct Bound {
        /// The other clock is ahead by at least this much.
        var aheadNs: Int64
        /// When that was measured.
        var atNs: UInt64

        func aheadNs(atNs nowNs: UInt64) -> Int64 {
            let sinceNs = Int64(clamping: nowNs - min(atNs, nowNs))
            return aheadNs - sinceNs >> ClockBounds.driftShift
        }
    }

    /// Clocks drift apart by at most 2^-10, about 1000 ppm. The kernel slews one by at most 500
    /// ppm.
    private static let driftShift: Int64 = 10

    /// By node number.
    private var bounds: [Bound?] = []

    /// - Parameter atNs: no earlier than the frame's arrival, by this node's clock.
    mutating func note(_ node: NodeNumber, remoteNs: UInt64, atNs: UInt64) {
        // No clock has run for a century, and such a value would overflow.
        guard 1...UInt64(1) << 62 ~= remoteNs else { return }
        let index = Int(node.rawValue)
        while bounds.count <= index { bounds.append(nil) }
        let measuredNs = Int64(clamping: remoteNs) - Int64(clamping: atNs)
        let knownNs = bounds[index].map { $0.aheadNs(atNs: atNs) } ?? .min
        bounds[index] = Bound(aheadNs: max(measuredNs, knownNs), atNs: atNs)
    }

    mutating func forget(_ node: NodeNumber) {
        let index = Int(node.rawValue)
        if index < bounds.count { bounds[index] = nil }
    }

    /// The lower bound now; nil before the first frame on this connection.
    func leastNs(_ node: NodeNumber, nowNs: UInt64) -> UInt64? {
        let index = Int(node.rawValue)
        guard index < bounds.count, let bound = bounds[index] else { return nil }
        return UInt64(clamping: Int64(clamping: nowNs) + bound.aheadNs(atNs: nowNs))
    }

    /// A lower bound of what the node's clock read at an earlier time of this node's. It is 0 only
    /// if that time is.
    @inline(__always)
    func leastNs(_ node: NodeNumber, atNs: UInt64, nowNs: UInt64) -> UInt64 {
        guard atNs != 0 else { return 0 }
        let (remoteNs, ageNs) = (leastNs(node, nowNs: nowNs) ?? 0, nowNs - min(nowNs, atNs))
        // The other clock may run a little faster.
        return max(1, remoteNs - min(remoteNs, ageNs + ageNs / 512))
    }
}
