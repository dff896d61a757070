internal import MartletEssentials
internal import MartletReplication

/// Noticing that a peer is silent, and moving on without it.
///
/// Whatever has waited for a peer for a while probes it. A peer that leaves the probe unanswered is
/// stalled: rounds choose another majority, and its locks here end. None of that decides safety.
extension Coordination {
    private static let reviewNs: UInt64 = 20_000_000

    mutating func reviewStalls(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard context.now.monotonicNs >= nextReviewNs else { return }
        nextReviewNs = context.now.monotonicNs + Self.reviewNs
        for key in store.acceptor.isEmpty ? [] : storeWaiters.reviewIntents(&store, &context) {
            submitOnce(.settlement(of: key, context), &store, &context)
        }
        for key in locks.intents.takeUnrepaired(&context) {
            submitOnce(.repair(of: key, context), &store, &context)
        }
        for key in proposer.keys {
            let isAwaited =
                queues.queue(of: key) != nil || locks.keyLocks.contains(on: key) { !$0.isGranted }
            conclude(
                proposer.review(
                    key, isAwaited: isAwaited, &stalledPeers, &writes, &replies, &store, &context),
                &context)
        }
        if !locks.keyLocks.isEmpty { locks.review(&stalledPeers, &context) }
        participant.preparations.review(&stalledPeers, &replies, &context)
        if reads.isAwaited { reviewLockingRounds(&store, &context) }
        if forwarding.requests.count > 0 { reviewForwards(&store, &context) }
        if !doubts.isEmpty { reviewDoubts(&store, &context) }
    }

    /// Submits a request of this shard's own, unless the last one on its key still waits.
    private mutating func submitOnce(
        _ request: Request, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        var request = request
        request.classify(&context)
        if queues.lane(for: request) == nil { submit(request, &store, &context) }
    }

    private mutating func reviewLockingRounds(
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let nowNs = context.now.monotonicNs
        for id in reads.ids(where: {
            $0.round.plan.isOfMajority && $0.startedNs + StalledPeers.silenceNs <= nowNs
        }) {
            guard let read = reads.rounds[id], !read.isDetached,
                let lane = queues[read.queue].waiting.first
            else { continue }
            var stalled = read.silentPlaces.intersection(context.slowPlaces(of: read.replicas))
            read.silentPlaces.each { place in
                stalledPeers.probe(read.replicas.nodes[place], about: read.key, &context)
                if context.routing.fitness(of: read.replicas.nodes[place]) >= .stalled {
                    stalled.insert(place)
                }
            }
            let head = queues.head(of: lane)
            // A replica that answers probes may have lost the request, whatever the timeout is.
            let isLost =
                read.isAwaitingLocks
                && nowNs - read.startedNs >= UInt64(LockPlan.waitMsMax) * 1_000_000
            let isStuck =
                !stalled.isEmpty
                && (read.isAwaitingLocks
                    && planLocks(for: head, read.replicas, &context)?.places.intersection(stalled)
                        .isEmpty == true
                    || queues[head].command.request.needsStalledReplica(of: read.replicas, context))
            if isLost || isStuck {
                conclude(reads.end(id, .restart(), &store, &context), &store, &context)
            }
        }
    }
}
