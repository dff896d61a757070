internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRecords

/// The locks that coordinators hold or wait for at this replica.
///
/// They exclude each other, and are granted in order of arrival. They live in memory and may end at
/// any time, since they only make coordinators take turns: a proposal without its lock is checked
/// before it is accepted.
///
/// A transaction's lock makes every command on its key wait, and is not dropped when it expires or
/// its owner fails: the transaction may have committed, and is recovered first.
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
        /// What the grant promises; zero for nothing.
        var ballot = Ballot.zero
    }

    struct Lock: Sendable {
        let owner: Owner
        /// See `LockMode.shared`.
        let isExclusive: Bool
        var expiresNs: UInt64
        var claim: TransactionClaim?
        /// Whether its transaction is being recovered.
        var isRecovering = false
        /// The end of its last renewal.
        var renewedUntilNs: UInt64 = 0
        /// Nil for a round of this shard.
        var check: Check?
        var isGranted = false
        /// False if its round locks this replica alone.
        var isOfMajority = true
        /// When it was requested, and once it is granted, when that was.
        var sinceNs: UInt64

        /// - Parameter timeoutMs: how long it may wait. Its lease starts when it is granted.
        init(owner: Owner, mode: LockMode, timeoutMs: UInt32, check: Check? = nil, _ now: Now) {
            self.init(
                owner: owner, mode.claim, isExclusive: mode.isExclusive, timeoutMs: timeoutMs,
                check, now)
        }

        init(
            owner: Owner, _ claim: TransactionClaim?, isExclusive: Bool = true, timeoutMs: UInt32,
            _ check: Check?, _ now: Now
        ) {
            (self.owner, self.check, sinceNs) = (owner, check, now.monotonicNs)
            (self.isExclusive, self.claim) = (isExclusive, claim)
            let ms = UInt64(timeoutMs) + (claim.map { UInt64($0.leaseMs) + 100 } ?? 0)
            expiresNs = now.monotonicNs + ms * 1_000_000
        }
    }

    /// The longest lease. It bounds how long a stalled coordinator delays others.
    private static let leaseMsMax: UInt32 = 2000

    /// Each key's locks in order of arrival; never empty.
    private var locks = KeyTable<InlineFirst<Lock>>()
    private(set) var count = 0
    private(set) var claimCount = 0
    private var waitingCount = 0
    /// No lock expires earlier.
    private var firstExpiryNs = UInt64.max

    @inline(__always) var isEmpty: Bool { count == 0 }

    @inline(__always)
    func contains(_ key: ObjectKey) -> Bool { count > 0 && locks.contains(key) }

    /// When the transactions that have or want the key must have ended; nil if there are none.
    @inline(never)
    func claimsEndNs(on key: ObjectKey, except id: TransactionID? = nil) -> UInt64? {
        guard let index = locks.index(of: key) else { return nil }
        var endNs: UInt64?
        locks.values[index].forEach { lock in
            if let claim = lock.claim, claim.id != id { endNs = max(endNs ?? 0, lock.expiresNs) }
        }
        return endNs
    }

    /// Whether the transaction has the key's lock, and nobody has begun to take it away.
    func isHeld(by id: TransactionID, on key: ObjectKey) -> Bool {
        contains(on: key) { $0.claim?.id == id && $0.isGranted && !$0.isRecovering }
    }

    /// Whether `owner` has the key's lock, and its recovery has not begun.
    func isHeld(by owner: Owner, on key: ObjectKey) -> Bool {
        contains(on: key) { $0.owner == owner && $0.isGranted && !$0.isRecovering }
    }

    @inline(__always)
    func contains(on key: ObjectKey, where matches: (Lock) -> Bool) -> Bool {
        guard count > 0, let index = locks.index(of: key) else { return false }
        return locks.values[index].indices.contains { matches(locks.values[index][$0]) }
    }

    /// The keys at which a round waits, each with its locks.
    var lines: [(key: ObjectKey, locks: InlineFirst<Lock>)] {
        guard waitingCount > 0 else { return [] }
        return locks.keys.indices.lazy
            .filter { locks.values[$0].count > 1 || !locks.values[$0][0].isGranted }
            .filter { locks.values[$0].contains { !$0.isGranted } }
            .map { (locks.keys[$0], locks.values[$0]) }
    }

    /// The peers whose rounds have had a lock since then, each with one such key.
    func holders(sinceNs: UInt64) -> [(node: NodeNumber, key: ObjectKey)] {
        var found: [(node: NodeNumber, key: ObjectKey)] = []
        for index in locks.keys.indices
        where locks.values[index].count > 1 || locks.values[index][0].sinceNs <= sinceNs {
            for lock in locks.values[index]
            where lock.isGranted && lock.sinceNs <= sinceNs {
                guard let node = lock.check?.node, !found.contains(where: { $0.node == node })
                else { continue }
                found.append((node, locks.keys[index]))
            }
        }
        return found
    }

    /// Whether the transaction has the lock through this coordinator. A `begin` that was sent to a
    /// second one may have taken it later.
    ///
    /// - Parameter link: nil for this shard.
    func isHeld(by id: TransactionID, through link: LinkID?, on key: ObjectKey) -> Bool {
        contains(on: key) {
            $0.claim?.id == id && $0.isGranted && !$0.isRecovering
                && $0.owner.link == link
        }
    }

    func owner(on key: ObjectKey, where matches: (Lock) -> Bool) -> Owner? {
        var owner: Owner?
        _ = contains(on: key) { lock in
            if matches(lock) { owner = lock.owner }
            return owner != nil
        }
        return owner
    }

    func contains(_ owner: Owner, on key: ObjectKey) -> Bool {
        contains(on: key) { $0.owner == owner }
    }

    /// False for a transaction that may not wait, behind another. Its coordinator checks that too,
    /// but knows only the locks since its own start.
    @inline(__always)
    func admits(_ lock: Lock, on key: ObjectKey) -> Bool {
        if injected(.transactionsAlwaysWait) { return true }
        guard let claim = lock.claim, !claim.mayWait, lock.isExclusive else { return true }
        return claimsEndNs(on: key, except: claim.id) == nil
    }

    /// Returns false for a duplicate.
    mutating func add(_ lock: Lock, on key: ObjectKey) -> Bool {
        invariant(!lock.isGranted, "a lock was granted before it was queued")
        guard !contains(lock.owner, on: key) else { return false }
        append(lock, on: key)
        return true
    }

    /// Adds the only lock of a key.
    mutating func addGranted(_ lock: Lock, on key: ObjectKey) {
        var lock = lock
        lock.isGranted = true
        append(lock, on: key)
    }

    private mutating func append(_ lock: Lock, on key: ObjectKey) {
        invariant(locks.isEmpty == (count == 0), "the lock count does not match the table")
        firstExpiryNs = min(isEmpty ? .max : firstExpiryNs, lock.expiresNs)
        locks.values[locks.index(of: key) ?? locks.insert(InlineFirst(), for: key)].append(lock)
        count += 1
        if !lock.isGranted { waitingCount += 1 }
        if lock.claim != nil { claimCount += 1 }
    }

    /// - Returns: nil if the lock has expired.
    mutating func remove(_ owner: Owner, from key: ObjectKey) -> Lock? {
        guard let index = locks.index(of: key),
            let place = locks.values[index].indices.first(where: {
                locks.values[index][$0].owner == owner
            })
        else { return nil }
        let lock = locks.values[index].remove(at: place)
        if locks.values[index].isEmpty { locks.remove(at: index) }
        count -= 1
        if !lock.isGranted { waitingCount -= 1 }
        if lock.claim != nil { claimCount -= 1 }
        invariant(0 <= claimCount && claimCount <= count, "a lock was released twice")
        return lock
    }

    mutating func removeWaiting(on key: ObjectKey) -> [Owner] {
        let owners =
            locks.index(of: key).map { locks.values[$0].filter { !$0.isGranted }.map(\.owner) }
            ?? []
        for owner in owners { _ = remove(owner, from: key) }
        return owners
    }

    /// Changes the key's locks in place.
    mutating func update(on key: ObjectKey, _ change: (inout Lock) -> Void) {
        if let index = locks.index(of: key) { update(at: index, change) }
    }

    mutating func updateAll(_ change: (inout Lock) -> Void) {
        firstExpiryNs = .max
        for index in 0..<locks.count { update(at: index, change) }
    }

    private mutating func update(at index: Int, _ change: (inout Lock) -> Void) {
        for place in locks.values[index].indices {
            change(&locks.values[index][place])
            firstExpiryNs = min(firstExpiryNs, locks.values[index][place].expiresNs)
        }
    }

    /// A granted lock is in another's way. It loses what its lease has allowed for waiting, which
    /// can be a minute. A driver that is still running renews it.
    ///
    /// - Parameter ofAll: whether that includes locks that are not exclusive.
    mutating func trimLeases(on key: ObjectKey, ofAll: Bool, _ now: Now) {
        guard claimCount > 0, let index = locks.index(of: key),
            ofAll || locks.values[index].count > 1
        else { return }
        update(at: index) { lock in
            guard lock.isGranted, ofAll || lock.isExclusive, !lock.isRecovering,
                let claim = lock.claim
            else { return }
            let ms = UInt64(claim.leaseMs) + UInt64(Self.leaseMsMax)
            lock.expiresNs = min(
                lock.expiresNs, max(lock.renewedUntilNs, now.monotonicNs + ms * 1_000_000))
        }
    }

    /// Grants the key's locks that need not wait any longer, and returns them.
    mutating func grant(on key: ObjectKey, _ now: Now) -> InlineFirst<Lock> {
        guard let index = locks.index(of: key) else { return InlineFirst() }
        let endNs = now.monotonicNs + UInt64(Self.leaseMsMax) * 1_000_000
        let granted = locks.values[index].grant(nowNs: now.monotonicNs, leaseEndNs: endNs)
        waitingCount -= granted.count
        invariant(waitingCount >= 0, "a lock was granted twice")
        if !granted.isEmpty { firstExpiryNs = min(firstExpiryNs, endNs) }
        return granted
    }

    /// The locks that have expired. Scans the table only if one may have.
    mutating func expired(nowNs: UInt64) -> [(key: ObjectKey, lock: Lock)] {
        guard firstExpiryNs <= nowNs else { return [] }
        let all = all
        firstExpiryNs = all.map(\.lock.expiresNs).filter { $0 > nowNs }.min() ?? .max
        return all.filter { $0.lock.expiresNs <= nowNs }
    }

    var all: [(key: ObjectKey, lock: Lock)] {
        zip(locks.keys, locks.values).flatMap { key, all in all.map { (key, $0) } }
    }
}

extension InlineFirst<KeyLocks.Lock> {
    fileprivate mutating func grant(nowNs: UInt64, leaseEndNs: UInt64) -> InlineFirst<KeyLocks.Lock>
    {
        var (granted, isTaken) = (InlineFirst<KeyLocks.Lock>(), false)
        for index in indices {
            if injected(.sharesExclusiveLocks) { isTaken = false }
            let mustWait = self[index].isExclusive && exchange(&isTaken, with: true)
            invariant(
                !mustWait || !self[index].isGranted, "an exclusive lock was granted out of turn")
            guard !mustWait, !self[index].isGranted else { continue }
            (self[index].isGranted, self[index].sinceNs) = (true, nowNs)
            if self[index].claim == nil { self[index].expiresNs = leaseEndNs }
            granted.append(self[index])
        }
        return granted
    }
}
