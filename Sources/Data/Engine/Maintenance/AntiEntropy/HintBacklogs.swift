internal import MartletEssentials

/// The nodes that are receiving a backlog of hints. Comparing with them meanwhile would find what
/// other holders are about to deliver, and take most of the background rate from the delivery.
struct HintBacklogs: Sendable {
    /// A backlog has ended when no full chunk was delivered for this long.
    static let gapNs: UInt64 = 3_000_000_000
    /// A backlog that lasts longer no longer delays comparisons, so that repair cannot starve.
    static let durationNsMax: UInt64 = 900_000_000_000

    /// Looked up, never iterated.
    private var backlogs: [NodeNumber: (sinceNs: UInt64, lastNs: UInt64)] = [:]

    mutating func noteFullChunk(for node: NodeNumber, _ nowNs: UInt64) {
        let sinceNs = backlogs[node].flatMap { nowNs < $0.lastNs + Self.gapNs ? $0.sinceNs : nil }
        backlogs[node] = (sinceNs ?? nowNs, nowNs)
    }

    func contains(_ node: NodeNumber, _ nowNs: UInt64) -> Bool {
        guard let (sinceNs, lastNs) = backlogs[node] else { return false }
        return nowNs < min(lastNs + Self.gapNs, sinceNs + Self.durationNsMax)
    }
}
