public import MartletEssentials
public import MartletRESP

/// Decides whether a failed read of a range is repeated.
///
/// Nodes adopt a topology at slightly different moments, so a replica may already have given up a
/// partition, or not serve it yet. The range is then read again with the asking node's current
/// topology, until the request times out. A read that has missed its quorum is repeated while a
/// stall may be the cause.
public struct ScanRetry: Sendable {
    /// The time between two attempts.
    public static let pauseMs: UInt64 = 5

    private let deadlineNs: UInt64
    /// See `Consistency.silenceMs`.
    public let silenceMs: UInt32
    private let startNs: UInt64
    private var epoch: UInt64

    /// - Parameter epoch: of the topology that the first attempt uses.
    public init(epoch: UInt64, timeoutMs: UInt32, silenceMs: UInt32, now: Now) {
        (self.epoch, self.silenceMs, startNs) = (epoch, silenceMs, now.monotonicNs)
        deadlineNs = now.monotonicNs + UInt64(timeoutMs) * 1_000_000
    }

    /// - Parameter current: the epoch of this node's topology now.
    /// - Parameter isStalled: whether a member is slow or silent.
    public mutating func repeats(
        after reply: Reply, epoch current: UInt64, isStalled: Bool, now: Now
    ) -> Bool {
        defer { epoch = current }
        if isStalled, reply.errorLine?.code == "NOQUORUM" {
            return now.monotonicNs < startNs + UInt64(silenceMs) * 1_000_000
        }
        guard reply.isError, now.monotonicNs < deadlineNs else { return false }
        return current != epoch || Self.isTransient(reply)
    }

    static func isTransient(_ reply: Reply) -> Bool {
        guard case .error(let text) = reply else { return false }
        return text.hasPrefix("TRYAGAIN ")
    }
}
