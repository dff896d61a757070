internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletRecords

/// The replica's side of locks. A peer's lock request is a digest check that is served when the
/// lock is granted, so the response shows what the previous holder has written.
extension Coordination {

    /// Locks per command that this shard may have in flight: several peers may each be as busy.
    private static let locksPerCommandMax = 4
    private static let lastRequestsNs: UInt64 = 100_000_000

    mutating func serveLock(
        _ id: UInt64, on key: ObjectKey, mode: LockMode, _ check: KeyLocks.Check,
        timeoutMs: UInt32, link: LinkID, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        guard timeoutMs > 0 else { return context.dropLate(id, link) }
        guard context.accepts(check.header, about: key) else {
            return context.refuse(id, .epoch, link)
        }
        guard keyLocks.count < Self.locksPerCommandMax * limits.count else {
            return context.refuse(id, .overloaded, link)
        }
        // The last requests of a node that has failed can arrive after its locks were dropped.
        if !context.routing.canReach(check.node), let lostNs = branches.driversLostNs[check.node],
            context.now.monotonicNs < lostNs + Self.lastRequestsNs
        {
            return context.refuse(id, .locked, link)
        }
        var lock = KeyLocks.Lock(
            owner: KeyLocks.Owner(round: id, link: link), mode: mode,
            expiresNs: KeyLocks.leaseEndNs(of: mode, timeoutMs: timeoutMs, context.now),
            check: check)
        // The arbiter may have failed after the request was sent.
        lock.arbiters.removeAll { $0 != context.routing.node && !context.routing.canReach($0) }
        guard keyLocks.admits(lock, on: key, at: context.routing.featureLevel) else {
            keyLocks.trimLeases(on: key, ofAll: true, context.now)
            return context.refuse(id, .locked, link)
        }
        guard keyLocks.add(lock, on: key) else { return }
        if mode.claim != nil, queues.queue(of: key) != nil {
            notices.post(.claimArrived(key), &context)
        }
        grantLocks(on: key, &store, &context)
    }

    /// Releases a lock, or withdraws a request for one.
    mutating func unlock(
        _ key: ObjectKey, of owner: KeyLocks.Owner, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        // It has expired or was refused.
        guard let lock = keyLocks.remove(owner, from: key) else { return }
        if let link = owner.link, !lock.isGranted { context.dropLate(owner.round, link) }
        if let claim = lock.claim {
            if !intents.isEmpty {
                intents.doubt(claim.id, on: key, hasWaited: lock.isRecovering, &context)
            }
            noteClaimReleased(on: key, &context)
        }
        guard keyLocks.contains(key) else { return }
        // Other replicas may have answered these rounds before they stored the transaction's write.
        if lock.isRecovering {
            for owner in keyLocks.removeWaiting(on: key) {
                if let link = owner.link {
                    context.refuse(owner.round, .locked, link)
                } else {
                    notices.post(.ownLockRefused(round: owner.round), &context)
                }
            }
        }
        grantLocks(on: key, &store, &context)
    }

    /// Grants the locks that are due. None is while an unlocked `SET` of this node is in flight: it
    /// may still have to supersede what it did not know. Nor while a write is prepared: the arbiter
    /// may lack it.
    mutating func grantLocks(
        on key: ObjectKey, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        defer { keyLocks.trimLeases(on: key, ofAll: false, context.now) }
        var isOverwriting = store.peek(key).map { lastWrites.overwrite(of: $0) != 0 } ?? false
        if injected(.locksBesideOverwrites) { isOverwriting = false }
        guard !isOverwriting, !intents.isPrepared(key) else { return }
        for lock in keyLocks.grant(on: key) {
            let id = lock.owner.round
            guard let link = lock.owner.link, let check = lock.check else {
                notices.post(.ownLockGranted(round: id), &context)
                continue
            }
            // A load is never given up early: the response tells the peer that the disk works.
            serve(
                .check(link, id: id, fingerprint: check.fingerprint), id: id, key, check.header,
                UInt32(StalledPeers.excludedNsMax / 1_000_000), link: link, &store, &context)
        }
    }

    mutating func expireLocks(_ store: inout ReplicaStore, _ context: inout ShardContext) {
        for (key, lock) in keyLocks.expired(nowNs: context.now.monotonicNs) {
            if lock.claim == nil, keyLocks.claimsEndNs(on: key) != nil {
                // It waits for a transaction, and its lease starts afterwards.
                keyLocks.renew(on: key, context.now)
            } else if lock.claim != nil, lock.isGranted, !lock.isRecovering {
                context.counters.lockTimeouts += 1
                recover(lock, on: key, &context)
            } else {
                context.counters.lockTimeouts += 1
                unlock(key, of: lock.owner, &store, &context)
            }
        }
    }

    /// Releases the locks of a node that has become unreachable.
    mutating func dropLocks(
        of node: NodeNumber, _ store: inout ReplicaStore, _ context: inout ShardContext
    ) {
        stalledPeers.remove(node)
        dropBranches(ofDriver: node, &store, &context)
        keyLocks.forget(arbiter: node)
        for (key, lock) in keyLocks.all
        where lock.check?.node == node || lock.claim?.id.driver == node {
            if lock.claim != nil, lock.isGranted {
                recover(lock, on: key, &context)
            } else if lock.check?.node == node {
                unlock(key, of: lock.owner, &store, &context)
            }
        }
    }
}
