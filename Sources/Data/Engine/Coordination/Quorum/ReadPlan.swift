internal import MartletCommands
internal import MartletInjection
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords
internal import MartletReplication

/// Whom a read round asks at its start.
struct ReadPlan {
    let round: KeyRound
    /// Bounded by the number of primaries.
    let consistency: Consistency
    let fingerprint: UInt64
    private(set) var quorum: ReadQuorum
    /// Fittest and fastest first.
    private(set) var order: PlaceList
    private(set) var asked = PlaceSet()
    /// `.merge` if nobody needs to be asked, and `.reject` if too few can be.
    private(set) var effect = ReadQuorum.Effect.none

    /// Fallbacks may make up for primaries that are gone: they respond from their hints, and count
    /// for r but not for pr.
    @inline(__always)
    init(
        _ round: consuming KeyRound, _ wanted: Consistency, for request: borrowing Request,
        _ handle: CacheHandle, _ latencies: inout PeerLatencies, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        let replicas = round.replicas
        var wanted = wanted
        if round.hasLocks, round.hasMajority {
            wanted = wanted.withMajorities(of: replicas)
        } else if round.hasLocks, request.operation.kind == .blindWrite {
            wanted = wanted.withoutReadQuorum
        }
        let bounded = wanted.bounded(by: replicas.primaries)
        let (isUnknown, fingerprint) = store.withObject(handle) { ($0.isUnknown, $0.fingerprint) }
        // Neighbouring positions start with different replicas.
        let own = replicas.own ?? 0
        let start = own + 1 + Int(truncatingIfNeeded: request.key.position.rawValue & 1)
        var order = latencies.order(of: replicas, from: start, doesFade: false, &context)
        var (r, pr) = (bounded.r, bounded.pr)
        if !replicas.isHeldHere {
            // A fallback's own copy counts only in place of an unreachable primary. It needs a
            // second copy if it has no hint, and a primary's before a write.
            pr = max(pr, min(r, order.count))
            if isUnknown || request.operation.kind != .read && order.count > 0 { r = max(r, 2) }
        }
        if 1 + order.count < r {
            for place in context.fallbacksToRead(inQuorumOf: bounded.r, request.key, replicas) {
                order.append(place)
            }
            r = max(bounded.r, min(r, 1 + order.count))
        }
        if injected(.readsBelowQuorum) { (r, pr) = (max(1, r - 1), pr > 1 ? pr - 1 : pr) }
        if injected(.ignoresPr) { pr = 0 }
        var quorum = ReadQuorum(own: own, order: order, primaries: replicas.primaries, r: r, pr: pr)
        if round.hasLocks {
            round.places.each { if $0 < replicas.primaries { _ = quorum.askAlso($0) } }
            quorum.hold()
        }
        (self.round, consistency, self.fingerprint) = (round, bounded, fingerprint)
        (self.quorum, self.order) = (quorum, order)
        effect = self.quorum.advance()
        while case .ask(let place) = effect {
            asked.insert(place)
            effect = self.quorum.advance()
        }
    }

    /// The reply if `effect` is `.reject`.
    var rejection: Reply {
        guard 1 + order.count >= consistency.r else {
            return CoordinationError.unreachable(
                1 + order.count, of: consistency.r, arePrimaries: false)
        }
        let replicas = round.replicas
        let count = order.count(below: replicas.primaries) + (replicas.isHeldHere ? 1 : 0)
        return CoordinationError.unreachable(count, of: consistency.pr, arePrimaries: true)
    }
}
