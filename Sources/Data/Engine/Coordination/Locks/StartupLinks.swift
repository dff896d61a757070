internal import MartletEssentials
internal import MartletRecords

/// The peers that this shard has connected to since its start.
///
/// A shard serves once it has reached a majority. A peer that it has not reached by then is usually
/// up. Without it a transaction could find too few primaries, or lock its coordinator alone. So
/// commands that lock wait briefly for the connection.
struct StartupLinks: Sendable {
    private static let waitNs: UInt64 = 500_000_000

    private var linked: [NodeNumber] = []
    /// Nil before the first connection, and 0 once the wait is over.
    private var untilNs: UInt64?

    @inline(__always) var isWaiting: Bool { untilNs ?? 0 > 0 }

    mutating func noteOpened(to node: NodeNumber, nowNs: UInt64) {
        if untilNs == nil { untilNs = nowNs + Self.waitNs }
        if isWaiting, !linked.contains(node) { linked.append(node) }
    }

    mutating func tick(nowNs: UInt64) {
        if let endNs = untilNs, endNs <= nowNs { (untilNs, linked) = (0, []) }
    }

    /// Whether the command must wait for a primary, for at most a quarter of its timeout.
    @inline(never)
    func delays(_ command: PendingCommand, _ replicas: ReplicaSet, nowNs: UInt64) -> Bool {
        let request = command.request
        let locks =
            request.opensBranch || command.lock.need == .behindLock
            || request.locksKey && command.lock.need == .none
        guard locks,
            nowNs < command.arrivedNs + UInt64(request.consistency.timeoutMs) * 250_000
        else { return false }
        return (0..<replicas.primaries).contains {
            $0 != replicas.own && !linked.contains(replicas.nodes[$0])
        }
    }
}
