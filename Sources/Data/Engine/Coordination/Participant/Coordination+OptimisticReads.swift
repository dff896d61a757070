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
        let sinceNs = clocks.leastNs(node, atNs: startNs, nowNs: context.now.monotonicNs)
        return OptimisticRead.operation(request.operation, sinceNs: sinceNs)
    }
}
