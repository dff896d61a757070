internal import MartletCommands
internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletPlacement
internal import MartletRecords

/// How long a transaction keeps its locks, and how they end without its driver.
extension Coordination {
    mutating func renewLease(of id: TransactionID, ms: UInt32, _ now: Now) {
        let untilNs = now.monotonicNs + UInt64(ms) * 1_000_000
        branches.renewLeases(of: id, untilNs: untilNs)
        logs.renewLocks(of: id, untilNs: untilNs)
        // Locks outlast the branch that they protect.
        keyLocks.updateAll { lock in
            guard lock.claim?.id == id, !lock.isRecovering else { return }
            lock.renewedUntilNs = untilNs + Branch.shortLeaseNs
            lock.expiresNs = max(lock.expiresNs, lock.renewedUntilNs)
        }
        for lane in queues.allLanes {
            let request = queues[queues.head(of: lane)].command.request
            guard request.mayBeForwarded, request.operation.transactionStep?.id != id,
                keyLocks.isHeld(by: id, on: request.key)
            else { continue }
            extendTimeouts(in: lane, by: ms, now)
        }
    }

    /// Has the lock's transaction decided and finished by this node, before the lock goes.
    mutating func recover(_ lock: KeyLocks.Lock, on key: ObjectKey, _ context: inout ShardContext) {
        invariant(lock.isGranted, "only a granted lock needs recovery")
        guard let id = lock.claim?.id, !lock.isRecovering else { return }
        let endNs = context.now.monotonicNs + Intents.waitNs
        keyLocks.update(on: key) {
            if $0.owner == lock.owner { ($0.isRecovering, $0.expiresNs) = (true, endNs) }
        }
        context.counters.recoveries += 1
        if injected(.dropsLocksOfLostDrivers) {
            return keyLocks.update(on: key) { if $0.owner == lock.owner { $0.expiresNs = 0 } }
        }
        context.effects.append(.recoverTransaction(id))
    }

    mutating func noteRecovered(
        _ id: TransactionID, isResolved: Bool, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if isResolved { intents.removeAll(of: id, &context) }
        wakeRetries(&context)
        unlockLogs(of: id, &context)
        for branch in branches.all where branch.id == id {
            endBranch(of: branch.key, mayCommit: true, &store, &context)
        }
        for (key, lock) in keyLocks.all where lock.claim?.id == id && lock.isRecovering {
            unlock(key, of: lock.owner, &store, &context)
        }
    }

    /// A branch that is not prepared can simply go, since its transaction cannot commit without it.
    /// Any other waits for its recovery, or for the end of that.
    mutating func expireBranches(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        guard !branches.isEmpty else { return }
        let nowNs = context.now.monotonicNs
        for branch in branches.expired(nowNs: nowNs) {
            guard branch.isPrepared, !branch.isRecovering else {
                endBranch(of: branch.key, mayCommit: true, &store, &context)
                continue
            }
            branches.beginRecovery(of: branch.key, untilNs: nowNs + Intents.waitNs)
            context.effects.append(.recoverTransaction(branch.id))
        }
    }

    mutating func dropBranches(
        ofDriver node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        branches.driversLostNs[node] = context.now.monotonicNs
        logs.expireLocks { $0.driver == node }
        for branch in branches.all where branch.id.driver == node && !branch.isPrepared {
            endBranch(of: branch.key, mayCommit: false, &store, &context)
        }
    }

    /// A move waits for the branches of earlier epochs (`oldestEpoch`), so they can continue. After
    /// a flush, or on a replica that turns out to be unverified, what they have read is void.
    mutating func interruptBranches(
        _ change: Routing.Change, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        if change.isFlush { intents.removeAll(of: nil, &context) }
        guard change.isFlush || !change.isMove else { return }
        for branch in branches.all where change.concerns(branch.key.position) {
            // Its transaction may still commit, and must keep its locks until then.
            if change.onlyReorders(branch.key.position) { continue }
            endBranch(of: branch.key, mayCommit: true, &store, &context)
        }
    }

    /// Peers send no steps to a node that is stopping, so their branches would delay the stop and
    /// keep their keys locked for the whole lease.
    mutating func abandonPeersBranches(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        logs.expireLocks { [own = context.routing.node] in $0.driver != own }
        for branch in branches.all
        where branch.id.driver != context.routing.node && !branch.isPrepared {
            endBranch(of: branch.key, mayCommit: false, &store, &context)
        }
        branches.shortenLeases(where: { $0.id.driver != context.routing.node }, context.now)
    }

}
