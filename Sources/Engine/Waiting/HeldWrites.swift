internal import MartletCommands
internal import MartletEssentials

/// Writes that wait while the members decide whether an empty cluster's partitions are reassigned,
/// and the reads of their connections behind them.
///
/// The decision normally takes a few round trips. If it takes longer, everything here is begun
/// anyway: the writes are then rejected as not done, and the reads are served.
///
/// Confined to its shard.
struct HeldWrites: Sendable {
    private static let waitMsMax: UInt32 = 1000

    private var arrivals: [Arrival] = []
    /// Looked up and never iterated.
    private var sources: Set<Request.Origin.Source> = []
    private var bytes = 0
    /// When the wait ends without a decision; .max while nothing waits.
    private(set) var untilNs = UInt64.max

    var count: Int { arrivals.count }

    /// Takes the request if it has to wait.
    @inline(never)
    mutating func hold(_ request: Request, _ scope: inout Scope) -> Bool {
        guard request.operation.kind != .read || sources.contains(request.origin.source) else {
            return false
        }
        guard count < scope.settings.parkedMax, bytes < scope.settings.parkedBytesMax else {
            scope.turnAway(request)
            return true
        }
        let waitMs = min(request.consistency.timeoutMs / 2, Self.waitMsMax)
        untilNs = min(untilNs, scope.now.monotonicNs + UInt64(waitMs) * 1_000_000)
        arrivals.append(Arrival(request: request, atNs: scope.now.monotonicNs))
        sources.insert(request.origin.source)
        bytes += request.operation.payloadSize
        return true
    }

    /// Begins what has waited, in its order.
    mutating func release(_ scope: inout Scope) {
        for arrival in arrivals {
            var request = arrival.request
            request.consistency.timeoutMs = scope.patienceMs(until: arrival.deadlineNs)
            scope.errands.append(.begin(request))
        }
        self = HeldWrites()
    }
}
