internal import MartletEssentials
internal import MartletMembership
internal import MartletPlacement

/// A replica whose purge watermark is later than this one's.
struct WatermarkSource: Sendable, Equatable {
    let peer: NodeNumber
    let watermarkMs: UInt64
}

/// This replica of a partition may hold values that others have purged.
enum PurgeLag: Sendable, Equatable {
    /// It is not known yet which replica to follow. Nothing is compared with, or sent to, any.
    case unknown
    /// What is older than the source's watermark, and unknown to the source, is dropped here.
    case behind(WatermarkSource)

    var source: WatermarkSource? { if case .behind(let source) = self { source } else { nil } }
}

/// What a partition has heard of its other replicas' purge watermarks since the start.
///
/// A partition that is already unverified waits for all its replicas, since some of them may be as
/// old as this one. A source speaks only for the keys that it keeps, so sources are followed in
/// turn, the one with the most keys first.
struct WatermarkCheck: Sendable {
    /// The replicas that have reported their watermark.
    var heard: [NodeNumber] = []
    /// Those that this replica has yet to catch up with.
    var sources: [WatermarkSource] = []
    var lag: PurgeLag?
    /// Whether client commands wait for it.
    var isBlocking = false
    /// The partition had nothing to spread, so nothing waits for the reports. They are needed only
    /// to regain a watermark that a rollback has lost: another replica may be restored next.
    var wasEmpty = false

    /// Whether what the node lacks of its keys was deleted: not so while it is receiving more.
    static func mayBeSource(_ node: NodeNumber, _ partition: PartitionID, _ routing: Routing)
        -> Bool
    {
        routing.transfer(of: partition).map { $0.newcomer != node || $0.stage == .serving } ?? true
    }

    /// If the node is a source, it no longer is, and has to report again.
    mutating func forgetSource(_ node: NodeNumber) {
        if sources.contains(where: { $0.peer == node }) {
            sources.removeAll { $0.peer == node }
            heard.removeAll { $0 == node }
        }
    }

    /// Derives `lag` and `isBlocking`. Returns the replicas that have not reported.
    ///
    /// - Parameter isStarting: whether replicas still get time to connect.
    mutating func decide(_ partition: PartitionID, isStarting: Bool, _ routing: Routing)
        -> [NodeNumber]
    {
        let others = routing.others(of: partition)
        for peer in sources.map(\.peer)
        where !others.contains(peer) || !Self.mayBeSource(peer, partition, routing) {
            forgetSource(peer)
        }
        let unheard = others.filter { !heard.contains($0) }
        let isUnverified = routing.unverified.contains(partition)
        func rank(_ source: WatermarkSource) -> (Int, UInt64) {
            (routing.depth(of: partition, with: source.peer), ~source.watermarkMs)
        }
        if isUnverified, routing.unverified.topologyState != .current {
            lag = .unknown
        } else if let source = sources.min(by: { rank($0) < rank($1) }) {
            // Adopting its watermark would hide that this one is also behind a wider replica.
            let isWidest = unheard.allSatisfy {
                routing.depth(of: partition, with: $0) >= rank(source).0
            }
            lag = isWidest ? .behind(source) : .unknown
        } else {
            let awaited = routing.unverified.awaited(partition, among: others)
            // A purge involves every region, so one replica's report from this one is enough.
            let knowsRegion = heard.contains { !routing.regions.isRemote($0) }
            let isWaiting =
                unheard.contains {
                    routing.canReach($0) && !(knowsRegion && routing.regions.isRemote($0))
                        || awaited.contains($0)
                }
                || isStarting && !others.isEmpty && unheard.count == others.count
            lag = isWaiting && (isUnverified || !wasEmpty) ? .unknown : nil
        }
        isBlocking = lag != nil && !isUnverified
        return unheard
    }
}
