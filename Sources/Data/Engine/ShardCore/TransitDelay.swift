/// How long a peer's frames wait in the network, in the socket's buffer and for a processor. The
/// peer's clients wait that long, and the duration of this node's passes does not show it.
///
/// The clocks' offset is unknown, so the fastest frame counts as not delayed (RFC 6817).
public struct TransitDelay: Sendable {
    /// The clocks drift apart by less than one part in this many.
    private static let driftDivisor: Int64 = 1000

    /// The least difference between the two clocks, as of the last frame.
    private var least: (offsetNs: UInt64, atNs: UInt64)?

    public init() {}

    /// - Parameter sentNs: by the monotonic clock of the peer.
    public mutating func measure(sentNs: UInt64, nowNs: UInt64) -> UInt64 {
        let offsetNs = nowNs &- sentNs
        let last = least ?? (offsetNs, nowNs)
        let driftNs = Int64(bitPattern: nowNs &- last.atNs) / Self.driftDivisor
        let delayNs = UInt64(max(0, Int64(bitPattern: offsetNs &- last.offsetNs) &- driftNs))
        least = (offsetNs &- delayNs, nowNs)
        return delayNs
    }
}
