public import MartletEssentials
public import MartletRESP

/// Decides whether a failed read of a range is repeated because the topology was changing.
///
/// Nodes adopt a topology at slightly different moments, so a replica may already have given up a
/// partition, or not serve it yet. The range is then read again with the asking node's current
/// topology, until the request times out.
public struct ScanRetry: Sendable {
    /// The time between two attempts.
    public static let pauseMs: UInt64 = 5

    private let deadlineNs: UInt64
    private var epoch: UInt64

    /// - Parameter epoch: of the topology that the first attempt uses.
    public init(epoch: UInt64, timeoutMs: UInt32, now: Now) {
        self.epoch = epoch
        deadlineNs = now.monotonicNs + UInt64(timeoutMs) * 1_000_000
    }

    /// - Parameter current: the epoch of this node's topology now.
    public mutating func repeats(after reply: Reply, epoch current: UInt64, now: Now) -> Bool {
        defer { epoch = current }
        guard reply.isError, now.monotonicNs < deadlineNs else { return false }
        return current != epoch || Self.isTransient(reply)
    }

    static func isTransient(_ reply: Reply) -> Bool {
        guard case .error(let text) = reply else { return false }
        return text.hasPrefix("TRYAGAIN ")
    }
}
