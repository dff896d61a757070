internal import MartletEssentials
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// Noticing that a peer is silent, and moving on without it.
///
/// Whatever has waited for a peer for a while probes it. A peer that leaves the probe unanswered is
/// stalled: rounds choose another majority, and its locks here end. None of that decides safety.
extension Coordination {
    private static let reviewNs: UInt64 = 20_000_000
    /// Keeps the scans of a large transaction's locks to about a hundredth of the time.
    private static let pauseNsPerLock: UInt64 = 20_000
    /// How long a round waits behind one transaction before it releases its other locks.
    private static let claimWaitNs: UInt64 = 250_000_000

    mutating func reviewStalls(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard context.now.monotonicNs >= nextReviewNs else { return }
        nextReviewNs = context.now.monotonicNs + Self.reviewNs
        if !store.acceptor.isEmpty { finishIntents(&store, &context) }
        if !proposals.isEmpty { reviewProposals(&store, &context) }
        if !lockService.keyLocks.isEmpty { reviewLocks(&store, &context) }
        if reads.isAwaited { reviewMajorityRounds(&store, &context) }
        if forwarding.requests.count > 0 { reviewForwards(&store, &context) }
        if !doubts.isEmpty { reviewDoubts(&store, &context) }
    }

    private mutating func reviewMajorityRounds(
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        let slowNs = context.now.monotonicNs - min(context.now.monotonicNs, StalledPeers.silenceNs)
        for id in reads.rounds.ids
        where reads.rounds.look(
            id,
            {
                $0.map { !$0.isDetached && $0.locks.isOfMajority && $0.startedNs <= slowNs }
                    == true
            })
        {
            guard let round = reads.rounds[id], let lane = queues[round.queue].waiting.first else {
                continue
            }
            // A replica that answers probes may have lost the request, whatever the timeout is.
            if round.isAwaitingLocks,
                context.now.monotonicNs - round.startedNs >= UInt64(Self.globalRoundMs) * 1_000_000
            {
                failRead(id, nil, &store, &context)
                continue
            }
            var stalled = PlaceSet()
            var silent = round.isAwaitingLocks ? round.locks.requested : PlaceSet()
            for place in 0..<round.replicas.primaries
            where round.quorum.isPending(place) && !round.isAwaitingLocks { silent.insert(place) }
            silent.subtracting(round.replicas.ownPlace).each { place in
                stalledPeers.probe(round.replicas.nodes[place], about: round.key, &context)
                if context.routing.fitness(of: round.replicas.nodes[place]) >= .stalled {
                    stalled.insert(place)
                }
            }
            let head = queues[queues.head(of: lane)].command
            guard !stalled.isEmpty else { continue }
            let other = planLocks(for: head, round.replicas, &context)
            if round.isAwaitingLocks && other?.places.intersection(stalled).isEmpty == true
                || Self.needsStalledReplica(head.request, round.replicas, context)
            {
                failRead(id, nil, &store, &context)
            }
        }
    }

    @inline(__always)
    mutating func awaitsStalledReplica(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> Bool {
        !stalledPeers.isEmpty && command.needsLock(replicas)
            && locksMajority(command.request, replicas, context)
            && Self.needsStalledReplica(command.request, replicas, context)
    }

    /// Whether the request reads more than a majority, and cannot without a stalled replica. It
    /// must not hold locks while it waits for that.
    private static func needsStalledReplica(
        _ request: Request, _ replicas: ReplicaSet, _ context: borrowing ShardContext
    ) -> Bool {
        guard let required = request.readQuorum(beyondMajorityOf: replicas) else { return false }
        let responsive = context.routing.peers(in: replicas, asFitAs: .noSpace).count(
            below: replicas.primaries)
        let reachable = context.routing.peers(in: replicas, asFitAs: .stalled).count(
            below: replicas.primaries)
        return responsive + 1 < required && required <= reachable + 1
    }

    /// Looks at the locks that are in a round's way.
    private mutating func reviewLocks(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        // A round that arrives later then need not wait for the probe.
        if nowNs >= nextHoldersReviewNs {
            nextHoldersReviewNs = nowNs + UInt64(lockService.keyLocks.count) * Self.pauseNsPerLock
            for (node, key) in lockService.keyLocks.holders(
                sinceNs: nowNs - min(nowNs, StalledPeers.silenceNs))
            {
                stalledPeers.probe(node, about: key, &context)
            }
        }
        for (key, locks) in lockService.keyLocks.lines {
            let holder = locks.first { $0.isGranted && $0.isExclusive }
            let isBehindClaim =
                holder.map { $0.claim != nil && nowNs >= $0.sinceNs + Self.claimWaitNs }
                ?? lockService.intents.contains(key)
            for lock in locks
            where !lock.isGranted && nowNs >= lock.sinceNs + Self.claimWaitNs {
                // One that may not wait has other keys, for which the holder's successor may wait.
                guard isBehindClaim || lock.claim?.mayWait == false else { continue }
                _ = lockService.keyLocks.remove(lock.owner, from: key)
                if let link = lock.owner.link {
                    context.refuse(lock.owner.round, .busy, link)
                } else {
                    notices.post(.ownLockBusy(round: lock.owner.round), &context)
                }
            }
            guard let holder, !holder.isRecovering,
                nowNs >= holder.sinceNs + StalledPeers.silenceNs,
                // A long transaction holds its loops, and has said for how long.
                holder.renewedUntilNs <= nowNs
            else { continue }
            let owners = [holder.check?.node, holder.claim?.id.driver].compactMap(\.self).filter {
                [own = context.routing.node] in $0 != own
            }
            for node in owners { stalledPeers.probe(node, about: key, &context) }
            guard owners.contains(where: stalledPeers.contains) else { continue }
            context.counters.lockTimeouts += 1
            if lockService.revoke(holder, on: key, &context) {
                unlock(key, of: holder.owner, &store, &context)
            }
        }
    }

    /// A replica has refused a round for a transaction that has not ended. The commands wait for it
    /// as if it had its lock here.
    mutating func backOff(
        behindTransaction id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard let round = reads.rounds[id], !round.isDetached else { return }
        let untilNs = context.deadlineNs(timeoutMs: context.settings.requestTimeoutMs)
        for lane in queues.waitingLanes(of: round.queue) {
            for entry in queues.commands(in: lane) {
                queues[lockOf: entry].busyUntilNs = untilNs
                if round.locks.hasGrant { queues[lockOf: entry].locksInOrder = true }
            }
        }
        backOff(id, &store, &context)
    }

    /// Whether the command waits for its turn among coordinators that are making progress.
    mutating func isInLine(_ command: PendingCommand, _ context: inout ShardContext) -> Bool {
        if context.now.monotonicNs < command.lock.busyUntilNs { return true }
        let key = command.request.key
        guard context.isGlobal(key),
            command.request.consistency.timeoutMs >= context.settings.requestTimeoutMs / 2,
            let queue = queues.queue(of: key),
            proposals.table.contains(key)
                || reads.round(of: queues[queue].state)?.locks.isOfMajority == true
        else { return false }
        let replicas = context.routing.replicas(of: key)
        return replicas.isMajority(
            context.routing.peers(in: replicas, asFitAs: .noSpace).union(replicas.ownPlace))
    }
}
