internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletRecords

/// Taking locks from owners that have failed or are silent. None of that decides safety.
extension LockService {
    /// Keeps the scans of a large transaction's locks to about a hundredth of the time.
    private static let pauseNsPerLock: UInt64 = 20_000
    /// How long a round waits behind one transaction before it releases its other locks.
    private static let claimWaitNs: UInt64 = 250_000_000
    /// How long a slow peer keeps a lock that another round waits for.
    private static let slowHoldNs: UInt64 = 400_000_000

    mutating func expireLeases(_ context: inout ShardContext) {
        for (key, lock) in keyLocks.expired(nowNs: context.now.monotonicNs) {
            context.counters.lockTimeouts += 1
            if lock.owner.link == nil, !lock.isGranted {
                notices.post(.ownLockRefused(round: lock.owner.round), &context)
            }
            if lock.isRecovering {
                unlock(key, of: lock.owner, &context)
            } else {
                revoke(lock, on: key, &context)
            }
        }
    }

    /// Releases the locks that came through a connection which has closed. Their rounds have
    /// failed with it, so that each would be held until its lease ends.
    mutating func dropLocks(through link: LinkID, _ context: inout ShardContext) {
        for (key, lock) in keyLocks.all where lock.owner.link == link {
            revoke(lock, on: key, &context)
        }
    }

    /// Releases the locks of a node that has become unreachable.
    mutating func dropLocks(of node: NodeNumber, _ context: inout ShardContext) {
        for (key, lock) in keyLocks.all
        where lock.check?.node == node || lock.isGranted && lock.claim?.id.driver == node {
            revoke(lock, on: key, &context)
        }
    }

    /// Ends the lock of this shard's round, which then starts again.
    mutating func revokeOwn(on key: ObjectKey, _ context: inout ShardContext) {
        if let owner = keyLocks.owner(on: key, where: { $0.isGranted && $0.owner.link == nil }) {
            unlock(key, of: owner, &context)
        }
    }

    mutating func noteRecovered(_ id: TransactionID, _ context: inout ShardContext) {
        for (key, lock) in keyLocks.all where lock.claim?.id == id && lock.isRecovering {
            unlock(key, of: lock.owner, &context)
        }
    }

    /// Releases a lock, unless its transaction has to be decided and finished by this node first.
    private mutating func revoke(
        _ lock: KeyLocks.Lock, on key: ObjectKey, _ context: inout ShardContext
    ) {
        // Without the lock, this replica takes neither the transaction's intent nor its proposal.
        guard let id = lock.claim?.id, lock.isGranted,
            lock.owner.link == nil || intents.contains(key)
        else {
            return unlock(key, of: lock.owner, &context)
        }
        guard !lock.isRecovering else { return }
        var endNs = context.now.monotonicNs + Intents.waitNs
        if injected(.dropsLocksOfLostDrivers) { endNs = 0 }
        keyLocks.update(on: key) {
            if $0.owner == lock.owner { ($0.isRecovering, $0.expiresNs) = (true, endNs) }
        }
        context.counters.recoveries += 1
        if endNs > 0 { context.effects.append(.recoverTransaction(id)) }
    }

    /// Looks at the locks that are in a round's way, and probes their holders.
    mutating func review(_ stalledPeers: inout StalledPeers, _ context: inout ShardContext) {
        let nowNs = context.now.monotonicNs
        // A round that arrives later then need not wait for the probe.
        if nowNs >= nextHoldersReviewNs {
            nextHoldersReviewNs = nowNs + UInt64(keyLocks.count) * Self.pauseNsPerLock
            for (node, key) in keyLocks.holders(sinceNs: nowNs - min(nowNs, StalledPeers.silenceNs))
            {
                stalledPeers.probe(node, about: key, &context)
            }
        }
        for (key, locks) in keyLocks.lines {
            let holder = locks.first { $0.isGranted && $0.isExclusive }
            let isBehindClaim =
                holder.map { $0.claim != nil && nowNs >= $0.sinceNs + Self.claimWaitNs }
                ?? intents.contains(key)
            for lock in locks where !lock.isGranted && nowNs >= lock.sinceNs + Self.claimWaitNs {
                // One that may not wait has other keys, for which the holder's successor may wait.
                guard isBehindClaim || lock.claim?.mayWait == false else { continue }
                _ = keyLocks.remove(lock.owner, from: key)
                if let link = lock.owner.link {
                    context.refuse(lock.owner.round, .busy, link)
                } else {
                    notices.post(.ownLockRefused(round: lock.owner.round, isBusy: true), &context)
                }
            }
            guard let holder, !holder.isRecovering,
                nowNs >= holder.sinceNs + StalledPeers.silenceNs,
                // A long transaction holds its loops, and has said for how long.
                holder.renewedUntilNs <= nowNs
            else { continue }
            let own = context.routing.node
            let owners = [holder.check?.node, holder.claim?.id.driver].compactMap(\.self).filter {
                $0 != own
            }
            for node in owners { stalledPeers.probe(node, about: key, &context) }
            let isTooSlow =
                nowNs >= holder.sinceNs + Self.slowHoldNs && owners.contains { context.isSlow($0) }
                && context.quickMajority(of: context.routing.replicas(of: key)) != nil
            guard isTooSlow || owners.contains(where: stalledPeers.contains) else { continue }
            context.counters.lockTimeouts += 1
            revoke(holder, on: key, &context)
        }
    }
}
