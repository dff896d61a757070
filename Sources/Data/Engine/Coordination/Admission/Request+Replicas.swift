internal import MartletCommands
internal import MartletEssentials
internal import MartletReplication

/// Whether a command has the replicas that it needs, or should wait for them.
extension Request {
    /// Whether it lacks its quorum now, and would have it with the silent replicas.
    @inline(never)
    func awaitsSilentReplicas(_ replicas: ReplicaSet, _ context: inout ShardContext) -> Bool {
        let ms = consistency.silenceMs
        // The later steps of a transaction have locks to release, and their driver repeats them.
        return ms > 0 && !continuesBranch && !hasQuorum(replicas, awaitingMs: 0, &context)
            && hasQuorum(replicas, awaitingMs: ms, &context)
    }

    private func hasQuorum(
        _ replicas: ReplicaSet, awaitingMs ms: UInt32, _ context: inout ShardContext
    ) -> Bool {
        let bounded = consistency.bounded(by: replicas.primaries)
        let absent = context.absentPlaces(of: replicas, forMs: ms)
        let primaries = replicas.primaries - absent.count(below: replicas.primaries)
        if operation.isDecision || needsMajority(of: replicas, context),
            !replicas.isMajority(PlaceSet(first: replicas.holders).subtracting(absent))
        {
            return false
        }
        func fallbacks(inQuorumOf size: Int) -> Int {
            min(
                context.fallbacksAllowed(inQuorumOf: size, key, replicas),
                replicas.fallbacks.count { context.expects($0, forMs: 0) })
        }
        if operation.kind != .blindWrite,
            primaries == 0 && context.isOrdered(key) || primaries < bounded.pr
                || primaries + fallbacks(inQuorumOf: bounded.r) < bounded.r
        {
            return false
        }
        guard operation.kind != .read else { return true }
        let regions = regionQuorum(in: replicas).flatMap {
            replicas.remote?.shortfall(of: $0) { context.expects($0, forMs: ms) }
        }
        return regions == nil
            && writeShortfall(replicas, absent, fallbacks: fallbacks(inQuorumOf: bounded.w)) == nil
    }

    /// Whether it reads more than a majority, and cannot without a stalled replica. It must not
    /// hold locks while it waits for that.
    func needsStalledReplica(of replicas: ReplicaSet, _ context: borrowing ShardContext) -> Bool {
        guard let required = readQuorum(beyondMajorityOf: replicas) else { return false }
        let responsive = context.routing.peers(in: replicas, asFitAs: .noSpace).count(
            below: replicas.primaries)
        let reachable = context.routing.peers(in: replicas, asFitAs: .stalled).count(
            below: replicas.primaries)
        return responsive + 1 < required && required <= reachable + 1
    }

    /// Without a majority, an ordered key's command may conflict with one that it cannot see.
    @inline(never)
    func isSloppy(among replicas: ReplicaSet, _ context: ShardContext) -> Bool {
        operation.kind == .readModifyWrite && operation.readsReplicas && context.isOrdered(key)
            && context.routing.isMajorityGone(replicas)
    }
}

extension PendingCommand {
    /// Whether it waits to learn if fallback nodes may take its disconnected primaries' place. The
    /// other half of its timeout is for running.
    @inline(never)
    func awaitsVerdict(_ replicas: ReplicaSet, _ context: inout ShardContext) -> Bool {
        let bounded = request.consistency.bounded(by: replicas.primaries)
        let endNs = arrivedNs + ShardContext.replicaWaitNs(timeoutMs: bounded.timeoutMs)
        let size =
            switch request.operation.kind {
            case .read: bounded.r
            case .blindWrite: bounded.w
            case .readModifyWrite: max(bounded.r, bounded.w)
            }
        return context.now.monotonicNs < endNs
            && (context.awaitsVerdict(onQuorumOf: size, request.key, replicas)
                // Its own quorums count only once the majority is gone.
                || 2 * size <= replicas.primaries && needsLock(replicas)
                    && context.usesMajorities(replicas)
                    && context.isOrdered(request.key)
                    && !context.routing.canReachMajority(of: replicas))
    }

    /// Whether its locking round would wait for a stalled replica.
    func awaitsStalledReplica(of replicas: ReplicaSet, _ context: borrowing ShardContext) -> Bool {
        needsLock(replicas) && request.locksMajority(of: replicas, context)
            && request.needsStalledReplica(of: replicas, context)
    }

    /// Whether this primary should leave it to another.
    ///
    /// | This replica | Its clients' commands              | Forwarded commands |
    /// |--------------|------------------------------------|--------------------|
    /// | catching up  | are forwarded                      | are refused        |
    /// | no space     | are forwarded, except quorum reads | run if they can    |
    /// | stalled      | are forwarded                      | run                |
    ///
    /// Without a fitter primary to forward to, it coordinates as well as it can.
    func hasFitterPeer(among replicas: ReplicaSet, _ context: inout ShardContext) -> Bool {
        let isRead = request.operation.kind == .read
        if context.space.holdsBatches {
            // It could not even store a newer copy. A peer below its floor still has its reserve.
            return replicas.nodes[..<replicas.primaries].contains {
                context.routing.canReach($0)
                    && (isRead || !context.fullPeers.exhausted.contains($0))
            }
        }
        switch context.routing.fitness(of: context.routing.node) {
        case .serving, .catchingUp, .unreachable: return false
        case .noSpace:
            // Its own copy alone would lack the writes that it has forwarded.
            return !(isRead && needsRead(replicas))
                && context.routing.countPeers(in: replicas, asFitAs: .catchingUp) > 0
        case .stalled: return context.routing.countPeers(in: replicas, asFitAs: .noSpace) > 0
        }
    }
}
