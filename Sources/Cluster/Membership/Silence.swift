public import MartletEssentials

/// What the leader knows about members that do not respond. It may be wrong: steps that rely on it
/// may fail requests in flight, and lose no acknowledged write.
public struct Silence: Hashable, Sendable {
    /// Members that have not been heard recently. Looked up and never iterated.
    public var absent: Set<NodeNumber>
    /// Members have had ample time to acknowledge this epoch and all earlier ones.
    public var overdueEpoch: UInt64

    public init(absent: Set<NodeNumber> = [], overdueEpoch: UInt64 = 0) {
        self.absent = absent
        self.overdueEpoch = overdueEpoch
    }
}

/// Finds the newest epoch that was committed at least `timeoutNs` ago, to within a factor of two.
struct OverdueClock: Sendable {
    /// Far longer than a healthy member takes to adopt an epoch and finish earlier requests.
    static let timeoutNs: UInt64 = 5_000_000_000

    private(set) var overdueEpoch: UInt64 = 0
    private var timed: (epoch: UInt64, sinceNs: UInt64)?

    mutating func note(epoch: UInt64, nowNs: UInt64) {
        if let timed, nowNs >= timed.sinceNs + Self.timeoutNs {
            (overdueEpoch, self.timed) = (timed.epoch, nil)
        }
        if timed == nil, epoch > overdueEpoch { timed = (epoch, nowNs) }
    }
}
