internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// Serving and forwarding an `OptimisticRead`.
extension Coordination {
    /// The shortest lease of a transaction.
    private static let unknownLocksNs: UInt64 = 3_000_000_000

    /// Whether no writer has the key, and it is as it was when the read's command began.
    @inline(never)
    mutating func isStable(
        _ request: Request, _ handle: CacheHandle, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        guard let sinceNs = request.stableSinceNs else { fatalError("the read is not optimistic") }
        let (key, now) = (request.key, context.now)
        // Otherwise one read that takes locks would make the others on its keys take them too.
        if lockService.keyLocks.contains(on: key, where: { $0.claim?.mayWrite == true }) {
            return false
        }
        if injected(.readsYoungValues) { return true }
        // Without intents, nothing shows the locks from before this node's start.
        if context.routing.featureLevel < .intents, let firstLinkNs,
            now.monotonicNs < firstLinkNs + Self.unknownLocksNs
        {
            return false
        }
        if store.mayHaveChanged(handle, sinceNs: sinceNs, &context) { return false }
        guard sinceNs < now.monotonicNs else { return true }
        let startMs = now.wallMs - min(now.wallMs, (now.monotonicNs - sinceNs) / 1_000_000 + 1)
        return !store.withObject(handle) { $0.hasExpired(afterMs: startMs, untilMs: now.wallMs) }
    }
}

extension Forwarding {
    /// The read, with a time by the clock of `node` that is no later than its command's start.
    @inline(never)
    mutating func forwardedRead(
        _ request: Request, sinceNs startNs: UInt64, to node: NodeNumber,
        _ context: borrowing ShardContext
    ) -> Operation {
        let now = context.now
        guard context.routing.featureLevel >= .intents else {
            let ageNs = now.monotonicNs - min(now.monotonicNs, startNs)
            let ageMs = ageNs / 1_000_000 + Evaluator.clockDifferenceMsMax
            return OptimisticRead.operation(
                request.operation, since: .wall(ms: now.wallMs - min(now.wallMs, ageMs)))
        }
        let sinceNs = clocks.leastNs(node, atNs: startNs, nowNs: now.monotonicNs)
        return OptimisticRead.operation(request.operation, since: .monotonic(ns: sinceNs))
    }
}

extension OptimisticRead.Start {
    /// Never 0.
    func monotonicNs(_ now: Now) -> UInt64 {
        switch self {
        case .monotonic(let ns): return max(1, ns)
        case .wall(let ms):
            let ageMs = min(now.wallMs - min(now.wallMs, ms), now.monotonicNs / 1_000_000)
            return max(1, now.monotonicNs - ageMs * 1_000_000)
        }
    }
}
