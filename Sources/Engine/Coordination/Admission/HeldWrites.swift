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
    mutating func hold(
        _ request: Request, _ shared: inout CoordinationContext, _ context: inout ShardContext
    ) -> Bool {
        guard request.operation.kind != .read || sources.contains(request.origin.source) else {
            return false
        }
        guard count < context.settings.parkedMax, bytes < context.settings.parkedBytesMax else {
            shared.turnAway(request, &context)
            return true
        }
        let waitMs = min(request.consistency.timeoutMs / 2, Self.waitMsMax)
        untilNs = min(untilNs, context.now.monotonicNs + UInt64(waitMs) * 1_000_000)
        arrivals.append(Arrival(request: request, atNs: context.now.monotonicNs))
        sources.insert(request.origin.source)
        bytes += request.operation.payloadSize
        return true
    }

    /// Begins what has waited, in its order.
    mutating func release(_ shared: inout CoordinationContext, _ context: inout ShardContext) {
        for arrival in arrivals {
            var request = arrival.request
            request.consistency.timeoutMs = context.remainingMs(until: arrival.deadlineNs)
            shared.notices.post(.begin(request), &context)
        }
        self = HeldWrites()
    }
}
