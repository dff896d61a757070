internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletObjects
internal import MartletPlacement
internal import MartletRESP
internal import MartletRecords

/// Size bounds: connecting `Eviction` with the store and with the keys' queues.
extension DataPlane {
    /// Deletions in flight. They are replaced every tick, so a shard evicts up to 50,000 keys a
    /// second.
    private static let evictionsMax = 512

    public var boundStatistics: [BoundStatistics] { eviction.statistics(context) }

    /// Call as soon as the routing has adopted the topology, before anything is stored.
    mutating func adoptBounds(_ topology: Topology, isReset: Bool) {
        guard topology.usedBounds != nil || context.bounds.isUsed else { return }
        let former = context.bounds.all
        let indices = context.bounds.adopt(topology)
        store.followBounds(indices.map { isReset ? nil : $0 }, former: former, &context)
        eviction.follow(indices, isReset: isReset, &context)
    }

    mutating func tickBounds() {
        store.countBounded(&context)
        for (number, reply) in exchange(&coordination.replies.evictionReplies, with: []) {
            let isEvicted = reply.isError ? nil : reply == .integer(1)
            if let spared = eviction.finish(number, isEvicted: isEvicted, &store, &context) {
                maintenance.expire(spared, &store, &context)
            }
        }
        eviction.tick(store.accounts, shardCounts: maintenance.peerShardCounts, &context)
        evict()
    }

    mutating func finishScan(_ token: ReadToken, _ outcome: ScanOutcome) {
        if token.family == .trees, !ExpirySweeper.owns(token) {
            eviction.finishScan(token.number, outcome, context)
            evict()
        } else if token.family == .objects, token.number == store.accounts.counting?.token {
            store.finishBoundedScan(outcome, &context)
        } else {
            maintenance.finishScan(token, outcome, &store, &context)
        }
    }

    private mutating func evict() {
        // Most of the shard's room is for clients.
        let countMax = min(Self.evictionsMax, coordination.limits.count / 4 + 1)
        while eviction.inFlightCount < countMax, !coordination.isLeaving,
            !context.routing.isFollowing, let (number, victim) = eviction.takeVictim(&context)
        {
            let replicas = context.routing.replicas(of: victim.key)
            guard replicas.isServedHere else {
                coordination.replies.evictionReplies.append(
                    (number, CoordinationError.topologyChanging))
                continue
            }
            if injected(.evictsLocally), dropOwnCopy(of: victim.key, as: number) { continue }
            submit(.evict(version: victim.version), on: victim.key, as: .eviction(number), replicas)
        }
    }

    /// A linearizable key's leader removes expired fields by itself.
    ///
    /// The removal would beat a renewal that it has not seen, and one that fallback nodes have
    /// acknowledged may be on a single primary. So a sweep reads all primaries. `SweepChecks` has
    /// asked those of other regions.
    mutating func sweep(_ key: ObjectKey) {
        let replicas = context.routing.replicas(of: key)
        guard replicas.isServedHere, !context.routing.access(to: key).isLogged,
            !coordination.isLeaving,
            replicas.nodes[..<replicas.primaries].allSatisfy({
                $0 == context.routing.node || context.routing.canReach($0)
            })
        else { return }
        submit(.sweep, on: key, as: .eviction(0), replicas)
    }

    private mutating func submit(
        _ operation: Operation, on key: ObjectKey, as origin: Request.Origin, _ replicas: ReplicaSet
    ) {
        var quorums = context.routing.keyspaces.quorums(of: key.bytes) ?? Quorums()
        (quorums.r, quorums.w) = (quorums.r ?? .quorum, quorums.w ?? .quorum)
        if case .eviction(0) = origin { (quorums.r, quorums.pr) = (.all, .all) }
        let consistency = Consistency(r: 1, w: 1, timeoutMs: context.settings.requestTimeoutMs)
            .replaced(by: quorums).among(replicas.primaries)
        coordination.submit(
            Request(origin: origin, key: key, operation: operation, consistency: consistency),
            &store, &context)
    }
}

// MARK: Injected bugs

extension DataPlane {
    private mutating func dropOwnCopy(of key: ObjectKey, as number: UInt64) -> Bool {
        guard let handle = store.peek(key), store.isIdle(handle) else { return false }
        store.purge(handle: handle, &context)
        context.emit(KeyChange(key: key, events: [.evicted]), after: .none)
        coordination.replies.evictionReplies.append((number, .integer(1)))
        return true
    }
}
