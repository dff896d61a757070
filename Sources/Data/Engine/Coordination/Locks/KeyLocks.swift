internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletRecords

/// The locks that coordinators hold or wait for at this replica.
///
/// Every lock keeps this node from coordinating an unlocked `SET` of its key. Exclusive locks also
/// exclude each other, and are granted in order of arrival. Locks live in memory and expire, since
/// they only avoid conflicts: writes that race without them are merged.
///
/// A transaction's lock makes every command on its key wait, and is not dropped when it expires or
/// its owner fails: the transaction may have committed, and is recovered first. It shares its
/// key only with locks that have a common arbiter, which orders them. Others are refused, since
/// waiting for them could deadlock. They meet if an arbiter has failed or returned.
struct KeyLocks: Sendable {
    /// A lock belongs to a read round.
    struct Owner: Equatable, Sendable {
        let round: UInt64
        /// Nil for a round of this shard.
        let link: LinkID?
    }

    /// The digest check that is served when a peer's lock is granted.
    struct Check: Sendable {
        let node: NodeNumber
        let fingerprint: UInt64
        let header: PeerFrameHeader
    }

    struct Lock: Sendable {
        let owner: Owner
        let isExclusive: Bool
        /// Without those that may have lost the lock.
        var arbiters: Arbiters
        var expiresNs: UInt64
        var claim: TransactionClaim?
        /// Whether its transaction is being recovered.
        var isRecovering = false
        /// Nil for a round of this shard.
        var check: Check?
        var isGranted = false
        fileprivate var sequence: UInt64 = 0

        init(owner: Owner, mode: LockMode, expiresNs: UInt64, check: Check? = nil) {
            self.owner = owner
            (isExclusive, arbiters, claim) = (mode.isExclusive, mode.arbiters, mode.claim)
            self.expiresNs = expiresNs
            self.check = check
        }

        fileprivate func conflicts(with other: Lock) -> Bool {
            guard owner != other.owner, claim != nil || other.claim != nil else { return false }
            // Its coordinator checks this too, but knows only the locks since its own start.
            if isExclusive, claim?.mayWait == false, other.claim != nil,
                other.claim?.id != claim?.id
            {
                return true
            }
            if injected(.ignoresOtherArbiters) { return false }
            return !arbiters.intersects(other.arbiters)
        }
    }

    /// The longest lease. It bounds how long a stalled coordinator delays others.
    private static let leaseMsMax: UInt32 = 2000

    /// Each key's locks in order of arrival; never empty. Looked up, or iterated in sorted order.
    private var locks: [ObjectKey: [Lock]] = [:]
    private var lastSequence: UInt64 = 0
    private(set) var count = 0
    private(set) var claimCount = 0
    /// No lock expires earlier.
    private var firstExpiryNs = UInt64.max

    @inline(__always) var isEmpty: Bool { count == 0 }

    @inline(__always)
    func contains(_ key: ObjectKey) -> Bool { count > 0 && locks[key] != nil }

    /// When the transactions that have or want the key must have ended; nil if there are none.
    @inline(never)
    func claimsEndNs(on key: ObjectKey, except id: TransactionID? = nil) -> UInt64? {
        locks[key]?.lazy.filter { $0.claim != nil && $0.claim?.id != id }.map(\.expiresNs).max()
    }

    @inline(__always)
    func admits(_ lock: Lock, on key: ObjectKey) -> Bool {
        guard claimCount > 0 || lock.claim != nil else { return true }
        return locks[key]?.contains(where: lock.conflicts(with:)) != true
    }

    /// The node has become unreachable, and may return without its locks.
    mutating func forget(arbiter node: NodeNumber) {
        locks = locks.mapValues { all in
            all.map { lock in
                var lock = lock
                lock.arbiters.removeAll { $0 == node }
                return lock
            }
        }
    }

    /// Returns false for a duplicate.
    mutating func add(_ lock: Lock, on key: ObjectKey) -> Bool {
        invariant(!lock.isGranted, "a lock was granted before it was queued")
        invariant(locks.isEmpty == (count == 0), "the lock count does not match the table")
        var lock = lock
        lastSequence += 1
        lock.sequence = lastSequence
        guard locks[key, default: []].appendIfNew(lock) else { return false }
        count += 1
        if lock.claim != nil { claimCount += 1 }
        firstExpiryNs = min(firstExpiryNs, lock.expiresNs)
        return true
    }

    /// - Returns: nil if the lock has expired.
    mutating func remove(_ owner: Owner, from key: ObjectKey) -> Lock? {
        guard var all = locks.removeValue(forKey: key) else { return nil }
        defer { if !all.isEmpty { locks[key] = all } }
        guard let index = all.firstIndex(where: { $0.owner == owner }) else { return nil }
        count -= 1
        if all[index].claim != nil { claimCount -= 1 }
        invariant(0 <= claimCount && claimCount <= count, "a lock was released twice")
        return all.remove(at: index)
    }

    /// Changes the key's locks in place.
    mutating func update(on key: ObjectKey, _ change: (inout Lock) -> Void) {
        guard var all = locks.removeValue(forKey: key) else { return }
        for index in all.indices {
            change(&all[index])
            firstExpiryNs = min(firstExpiryNs, all[index].expiresNs)
        }
        locks[key] = all
    }

    /// A transaction's lease starts when it gets its lock, at the latest after `timeoutMs`.
    static func leaseEndNs(of mode: LockMode, timeoutMs: UInt32, _ now: Now) -> UInt64 {
        let ms = mode.claim.map { UInt64($0.leaseMs) + UInt64(timeoutMs) + 100 }
        return now.monotonicNs + (ms ?? UInt64(min(timeoutMs, leaseMsMax))) * 1_000_000
    }

    /// Restarts the leases of the locks that belong to no transaction.
    mutating func renew(on key: ObjectKey, _ now: Now) {
        let endNs = now.monotonicNs + UInt64(Self.leaseMsMax) * 1_000_000
        update(on: key) { if $0.claim == nil { $0.expiresNs = max($0.expiresNs, endNs) } }
    }

    /// Grants the key's locks that need not wait any longer, and returns them.
    mutating func grant(on key: ObjectKey) -> InlineFirst<Lock> {
        locks[key]?.grant() ?? InlineFirst()
    }

    /// The locks that have expired. Scans the table only if one may have.
    mutating func expired(nowNs: UInt64) -> [(key: ObjectKey, lock: Lock)] {
        guard firstExpiryNs <= nowNs else { return [] }
        let all = all
        firstExpiryNs = all.map(\.lock.expiresNs).filter { $0 > nowNs }.min() ?? .max
        return all.filter { $0.lock.expiresNs <= nowNs }
    }

    /// All locks, those of the key with the oldest one first.
    var all: [(key: ObjectKey, lock: Lock)] {
        locks.sorted { $0.value[0].sequence < $1.value[0].sequence }
            .flatMap { key, all in all.map { (key, $0) } }
    }
}

extension [KeyLocks.Lock] {
    fileprivate mutating func appendIfNew(_ lock: KeyLocks.Lock) -> Bool {
        guard !contains(where: { $0.owner == lock.owner }) else { return false }
        append(lock)
        return true
    }

    fileprivate mutating func grant() -> InlineFirst<KeyLocks.Lock> {
        var (granted, isTaken) = (InlineFirst<KeyLocks.Lock>(), false)
        for index in indices {
            if injected(.sharesExclusiveLocks) { isTaken = false }
            let mustWait = self[index].isExclusive && exchange(&isTaken, with: true)
            invariant(
                !mustWait || !self[index].isGranted, "an exclusive lock was granted out of turn")
            guard !mustWait, !self[index].isGranted else { continue }
            self[index].isGranted = true
            granted.append(self[index])
        }
        return granted
    }
}
