internal import MartletCommands
internal import MartletEssentials
internal import MartletPeerProtocol
internal import MartletRESP
internal import MartletRecords

/// What a primary does with a command while it is not fit to coordinate it.
///
/// | This replica | Its clients' commands              | Forwarded commands |
/// |--------------|------------------------------------|--------------------|
/// | catching up  | are forwarded                      | are refused        |
/// | no space     | are forwarded, except quorum reads | run if they can    |
/// | stalled      | are forwarded                      | run                |
///
/// Without a fitter primary to forward to, it coordinates as well as it can.
extension Coordination {
    /// Nil if this node coordinates the command.
    @inline(__always)
    mutating func deferIfUnfit(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step? {
        guard store.hasLaggingKeys || context.space.isLow || context.disk.isStalled else {
            return nil
        }
        return deferToFitterPeer(command, replicas, &store, &context)
    }

    @inline(never)
    private mutating func deferToFitterPeer(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Step? {
        let request = command.request
        // A transaction's later steps belong to its branch.
        guard request.kind != .step else { return nil }
        if Self.leavesToPeers(request.key, replicas, &store, &context) {
            guard request.mayBeForwarded else {
                refuse(request, CoordinationError.catchingUp, .unreadable, &context)
                return .done
            }
        } else {
            guard request.mayBeForwarded, Self.hasFitterPeer(for: command, replicas, &context)
            else { return nil }
        }
        // Another coordinator would not see a write that this node has yet to replicate.
        let connection = ConnectionKey(request.origin, request.key)
        guard ownWrites.contains(connection) || writes.isUnanswered(connection) else {
            return .forward
        }
        ownWrites.insert(connection)
        return .wait(.ownWrite)
    }

    /// Whether this replica cannot complete its copy of the key in time, and another may have one.
    private static func leavesToPeers(
        _ key: ObjectKey, _ replicas: ReplicaSet, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) -> Bool {
        return replicas.isHeldHere && store.isCatchingUp(on: key, context.now)
            && context.routing.canReachPrimary(of: replicas)
    }

    private static func hasFitterPeer(
        for command: PendingCommand, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> Bool {
        let isRead = command.request.operation.kind == .read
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
            let isQuorumRead = isRead && command.needsRead(replicas)
            return !isQuorumRead
                && context.routing.countPeers(in: replicas, asFitAs: .catchingUp) > 0
        case .stalled: return context.routing.countPeers(in: replicas, asFitAs: .noSpace) > 0
        }
    }

    /// Ends a round whose coordinator has turned out to be catching up, so that its commands go to
    /// another. The replicas that it cannot merge have not failed. Returns whether it has ended.
    @discardableResult
    mutating func abandonIfCatchingUp(
        _ id: UInt64, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) -> Bool {
        guard let round = reads.rounds[id], !round.isDetached, logs.reads[id] == nil,
            Self.leavesToPeers(round.key, round.replicas, &store, &context)
        else { return false }
        failRead(id, nil, &store, &context)
        return true
    }

    /// A round may be waiting for a fetch that has become a long copy.
    @inline(never)
    mutating func abandonReadsOfCopiedKeys(
        _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        for key in store.copies.incoming.map(\.key) {
            guard let queue = queues.queue(of: key), case .reading(let id) = queues[queue].state
            else { continue }
            abandonIfCatchingUp(id, &store, &context)
        }
    }

    /// Whether the command waits to learn if fallback nodes may take its disconnected primaries'
    /// place. The other half of its timeout is for running.
    @inline(never)
    static func awaitsVerdict(
        _ command: PendingCommand, _ replicas: ReplicaSet, _ context: inout ShardContext
    ) -> Bool {
        let bounded = command.request.consistency.bounded(by: replicas.primaries)
        let endNs = command.arrivedNs + ShardContext.replicaWaitNs(timeoutMs: bounded.timeoutMs)
        let size =
            switch command.request.operation.kind {
            case .read: bounded.r
            case .blindWrite: bounded.w
            case .readModifyWrite: max(bounded.r, bounded.w)
            }
        return context.now.monotonicNs < endNs
            && (context.awaitsVerdict(onQuorumOf: size, command.request.key, replicas)
                // Its own quorums count only once the majority is gone.
                || 2 * size <= replicas.primaries && command.needsLock(replicas)
                    && context.usesMajorities(replicas)
                    && context.isOrdered(command.request.key)
                    && !context.routing.canReachMajority(of: replicas))
    }
}

extension WriteRounds {
    /// Whether the connection has a write of the key without a reply. Scans the table.
    fileprivate func isUnanswered(_ connection: ConnectionKey) -> Bool {
        guard commandCount > 0 else { return false }
        return rounds.least { round in
            !round.isAnswered && round.key == connection.key
                && round.connections.contains(connection) ? 0 : .max
        } == 0
    }
}
