internal import MartletEssentials
internal import MartletInjection
internal import MartletMembership
internal import MartletPeerProtocol
internal import MartletRecords

/// The replica's side of locks, and the intents that transactions store under them.
///
/// A peer's lock request is a digest check that is served when the lock is granted, so the response
/// shows what the previous holder has written. `Coordination.grantLocks` does that.
struct LockService: Sendable {
    /// Locks per command that this shard may have in flight: several peers may each be as busy.
    private static let locksPerCommandMax = 4
    private static let lastRequestsNs: UInt64 = 100_000_000

    var keyLocks = KeyLocks()
    var intents = Intents()
    var notices = Outbox<CoordinationNotice>()
    private let commandsMax: Int

    init(commandsMax: Int) { self.commandsMax = commandsMax }

    var isFull: Bool { keyLocks.count >= Self.locksPerCommandMax * commandsMax }

    /// Queues a peer's request for a lock. Returns false if it was refused or is a duplicate.
    mutating func request(
        _ request: PeerRequest, mode: LockMode, _ check: KeyLocks.Check, _ branches: Branches,
        _ queues: inout KeyQueues, _ context: inout ShardContext
    ) -> Bool {
        let (id, key, link, timeoutMs) = (request.id, request.key, request.link, request.timeoutMs)
        guard timeoutMs > 0 else {
            context.dropLate(id, link)
            return false
        }
        guard context.accepts(check.header, about: key) else {
            context.refuse(id, .epoch, link)
            return false
        }
        guard !isFull else {
            context.refuse(id, .overloaded, link)
            return false
        }
        // The last requests of a node that has failed can arrive after its locks were dropped.
        if !context.routing.canReach(check.node), let lostNs = branches.driversLostNs[check.node],
            context.now.monotonicNs < lostNs + Self.lastRequestsNs
        {
            context.refuse(id, .locked, link)
            return false
        }
        let lock = KeyLocks.Lock(
            owner: .init(round: id, link: link), mode: mode, timeoutMs: timeoutMs, check: check,
            context.now)
        guard admits(lock, sinceNs: mode.sinceNs, on: key, context.now) else {
            context.refuse(id, .locked, link)
            return false
        }
        guard keyLocks.add(lock, on: key) else { return false }
        if mode.claim != nil, queues.queue(of: key) != nil {
            notices.post(.claimArrived(key), &context)
        }
        return true
    }

    /// The same for a round of this shard.
    mutating func requestOwn(
        _ id: UInt64, on key: ObjectKey, _ locks: RoundLocks, timeoutMs: UInt32,
        _ context: inout ShardContext
    ) -> Bool {
        var lock = KeyLocks.Lock(
            owner: .init(round: id, link: nil), mode: locks.mode, timeoutMs: timeoutMs, context.now)
        lock.isOfMajority = locks.isOfMajority
        guard admits(lock, sinceNs: locks.mode.sinceNs, on: key, context.now) else {
            notices.post(.ownLockRefused(round: id), &context)
            return false
        }
        let isNew = keyLocks.add(lock, on: key)
        invariant(isNew, "a round has locked its key twice")
        return true
    }

    /// - Parameter sinceNs: when the lock's round began.
    @inline(__always)
    private mutating func admits(
        _ lock: KeyLocks.Lock, sinceNs: UInt64, on key: ObjectKey, _ now: Now
    ) -> Bool {
        if keyLocks.admits(lock, on: key), !intents.wasDropped(on: key, sinceNs: sinceNs) {
            return true
        }
        keyLocks.trimLeases(on: key, ofAll: true, now)
        return false
    }

    /// Gives a transaction the lock of a key that is free.
    ///
    /// - Parameter check: nil for a round of this shard.
    mutating func grantAtOnce(
        _ claim: TransactionClaim, on key: ObjectKey, to owner: KeyLocks.Owner,
        _ check: KeyLocks.Check?, _ context: borrowing ShardContext
    ) {
        let lock = KeyLocks.Lock(
            owner: owner, mode: LockMode(sinceNs: context.now.monotonicNs, claim: claim),
            timeoutMs: context.settings.requestTimeoutMs, check: check, context.now)
        keyLocks.addGranted(lock, on: key)
    }

    /// Releases a lock, or withdraws a request for one. Returns whether others may be due.
    mutating func unlock(
        _ key: ObjectKey, of owner: KeyLocks.Owner, _ context: inout ShardContext
    ) -> Bool {
        // It has expired or was refused.
        guard let lock = keyLocks.remove(owner, from: key) else { return false }
        if let link = owner.link, !lock.isGranted { context.dropLate(owner.round, link) }
        if let claim = lock.claim, !intents.isEmpty {
            intents.doubt(claim.id, on: key, hasWaited: lock.isRecovering, &context)
        }
        guard keyLocks.contains(key) else { return false }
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
        return true
    }

    /// Why a peer's digest check is refused for a transaction's sake; nil if it is served.
    ///
    /// - Parameter owner: the round that has sent it.
    @inline(never)
    mutating func refusal(
        ofCheckBy owner: KeyLocks.Owner, on key: ObjectKey, _ context: inout ShardContext
    ) -> PeerMessage.Refusal? {
        let isLocking = keyLocks.contains(owner, on: key)
        if intents.blocks(key, isOrdered: isLocking, &context) {
            return isLocking && intents.isWorthWaiting(for: key) ? .busy : .locked
        }

        // Its coordinator may lack the lock, and would read past a write that is already decided.
        let isClaimed = keyLocks.contains(on: key) {
            $0.isOfMajority && $0.isGranted && !$0.isRecovering && $0.claim?.mayWrite == true
        }
        return !isLocking && (isClaimed || intents.wasDropped(on: key, sinceNs: 0)) ? .locked : nil
    }

    @inline(__always) var mayRefuseChecks: Bool {
        keyLocks.claimCount > 0 || !intents.isEmpty || intents.hasDropped
    }

    // MARK: Leases

    mutating func renewLeases(of id: TransactionID, untilNs: UInt64) {
        // Locks outlast the branch that they protect.
        keyLocks.updateAll { lock in
            guard lock.claim?.id == id, !lock.isRecovering else { return }
            lock.renewedUntilNs = untilNs + Branch.shortLeaseNs
            lock.expiresNs = max(lock.expiresNs, lock.renewedUntilNs)
        }
    }

    /// A lock's lease has ended. Returns whether the lock must be released now.
    mutating func expire(_ lock: KeyLocks.Lock, on key: ObjectKey, _ context: inout ShardContext)
        -> Bool
    {
        context.counters.lockTimeouts += 1
        return lock.isRecovering || revoke(lock, on: key, &context)
    }

    /// Takes a lock from an owner that has failed. Returns whether it must be released now.
    mutating func revoke(_ lock: KeyLocks.Lock, on key: ObjectKey, _ context: inout ShardContext)
        -> Bool
    {
        guard lock.claim != nil, lock.isGranted else { return true }
        // Without the lock, this replica takes neither the transaction's intent nor its proposal.
        if lock.owner.link != nil, !intents.contains(key) { return true }
        recover(lock, on: key, &context)
        return false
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
        if injected(.dropsLocksOfLostDrivers) { return endLease(of: lock.owner, on: key) }
        context.effects.append(.recoverTransaction(id))
    }

    // MARK: Intents

    func mayStoreIntent(of id: TransactionID, on key: ObjectKey, through link: LinkID) -> Bool {
        if injected(.storesIntentsWithoutLocks) { return true }
        return keyLocks.isHeld(by: id, through: link, on: key)
    }

    @inline(never)
    mutating func serveIntent(
        _ message: PeerMessage, link: LinkID, _ header: PeerFrameHeader,
        _ context: inout ShardContext
    ) {
        guard case .intent(let number, let name, let id, let record, let wantsDurability) = message
        else {
            fatalError("the message is no intent")
        }
        let key = ObjectKey(name)
        guard number != 0 else { return intents.remove(of: id, on: key, &context) }
        guard context.accepts(header, about: key) else {
            return context.refuse(number, .epoch, link)
        }
        guard mayStoreIntent(of: id, on: key, through: link) else {
            return context.refuse(number, .locked, link)
        }
        if record.isEmpty {
            return context.effects.append(
                .answer(link, .wrote(id: number, isDurable: false), after: .none))
        }
        guard context.space.allows(.reserve) else { return context.refuse(number, .diskFull, link) }
        guard !intents.isFull else { return context.refuse(number, .overloaded, link) }
        intents.add(record, of: id, on: key, &context)
        let isDurable = context.settings.acknowledgesDurable || wantsDurability
        if isDurable { context.syncSoon() }
        let hold = Hold(batch: context.batches.last, isDurable: isDurable)
        context.effects.append(.answer(link, .wrote(id: number, isDurable: isDurable), after: hold))
    }
}

// MARK: Injected bugs

extension LockService {
    private mutating func endLease(of owner: KeyLocks.Owner, on key: ObjectKey) {
        keyLocks.update(on: key) { if $0.owner == owner { $0.expiresNs = 0 } }
    }
}
