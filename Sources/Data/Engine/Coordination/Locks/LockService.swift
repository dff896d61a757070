internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// The replica's side of locks, and the intents that transactions store under them.
///
/// A peer's lock request is a digest check that is served when the lock is granted, so the response
/// shows what the previous holder has written. `ReplicaService.grantLocks` does that.
struct LockService: Sendable {
    /// Locks per command that this shard may have in flight: several peers may each be as busy.
    private static let locksPerCommandMax = 4
    private static let lastRequestsNs: UInt64 = 100_000_000

    var keyLocks = KeyLocks()
    var intents = Intents()
    var notices = Outbox<CoordinationNotice>()
    var nextHoldersReviewNs: UInt64 = 0

    // MARK: Locking

    /// Queues a peer's request for a lock, unless it is a duplicate.
    mutating func request(
        _ request: PeerRequest, mode: LockMode, _ check: KeyLocks.Check,
        _ context: inout ShardContext
    ) {
        guard mayLock(request, for: check.node, &context) else { return }
        let lock = KeyLocks.Lock(
            owner: .init(round: request.id, link: request.link), mode: mode,
            timeoutMs: request.timeoutMs, check: check, context.now)
        guard admits(lock, sinceNs: mode.sinceNs, on: request.key, context.now) else {
            return context.refuse(request.id, .locked, request.link)
        }
        if keyLocks.add(lock, on: request.key) {
            noteRequest(on: request.key, isClaim: mode.claim != nil, &context)
        }
    }

    /// The same for a round of this shard.
    mutating func requestOwn(
        _ round: KeyRound, on key: ObjectKey, timeoutMs: UInt32, _ context: inout ShardContext
    ) {
        let mode = round.plan.mode
        var lock = KeyLocks.Lock(
            owner: .init(round: round.id, link: nil), mode: mode, timeoutMs: timeoutMs, context.now)
        lock.isOfMajority = round.plan.isOfMajority
        guard admits(lock, sinceNs: mode.sinceNs, on: key, context.now) else {
            return notices.post(.ownLockRefused(round: round.id), &context)
        }
        let isNew = keyLocks.add(lock, on: key)
        invariant(isNew, "a round has locked its key twice")
        noteRequest(on: key, isClaim: mode.claim != nil, &context)
    }

    /// Gives a direct prepare its lock. Returns false after refusing it, since it never waits.
    mutating func grantIfFree(
        _ request: PeerRequest, to round: UInt64, of node: NodeNumber, _ claim: TransactionClaim,
        _ context: inout ShardContext
    ) -> Bool {
        guard mayLock(request, for: node, &context) else { return false }
        guard !keyLocks.contains(request.key) else {
            context.effects.append(
                .answer(request.link, .refused(id: request.id, .locked), after: .none))
            return false
        }
        let check = KeyLocks.Check(node: node, fingerprint: 0, header: request.header)
        grantAtOnce(
            claim, on: request.key, to: .init(round: round, link: request.link), check, &context)
        return true
    }

    /// Gives a transaction the lock of a key that is free.
    ///
    /// - Parameter check: nil for a round of this shard.
    mutating func grantAtOnce(
        _ claim: TransactionClaim, on key: ObjectKey, to owner: KeyLocks.Owner,
        _ check: KeyLocks.Check?, _ context: inout ShardContext
    ) {
        keyLocks.addGranted(
            KeyLocks.Lock(
                owner: owner, claim, timeoutMs: context.settings.requestTimeoutMs, check,
                context.now), on: key)
        notices.post(.claimArrived(key), &context)
    }

    private mutating func noteRequest(
        on key: ObjectKey, isClaim: Bool, _ context: inout ShardContext
    ) {
        if isClaim { notices.post(.claimArrived(key), &context) }
        notices.post(.grantLocks(key), &context)
    }

    /// Returns false after refusing the request.
    @inline(__always)
    private mutating func mayLock(
        _ request: PeerRequest, for node: NodeNumber, _ context: inout ShardContext
    ) -> Bool {
        let (id, link, nowNs) = (request.id, request.link, context.now.monotonicNs)
        if request.timeoutMs == 0 {
            context.dropLate(id, link)
        } else if !context.accepts(request.header, about: request.key) {
            context.refuse(id, .epoch, link)
        } else if keyLocks.count >= Self.locksPerCommandMax * context.settings.inFlightMax {
            context.refuse(id, .overloaded, link)
        } else if !context.routing.canReach(node), let lostNs = context.lostNs[node],
            nowNs < lostNs + Self.lastRequestsNs
        {
            // The last requests of a node that has failed can arrive after its locks were dropped.
            context.refuse(id, .locked, link)
        } else {
            return true
        }
        return false
    }

    /// - Parameter sinceNs: when the lock's round began.
    @inline(__always)
    private mutating func admits(
        _ lock: KeyLocks.Lock, sinceNs: UInt64, on key: ObjectKey, _ now: Now
    ) -> Bool {
        var isBehind = intents.wasDropped(on: key, sinceNs: sinceNs)
        if injected(.locksAfterDrop) { isBehind = false }
        if keyLocks.admits(lock, on: key), !isBehind { return true }
        keyLocks.trimLeases(on: key, ofAll: true, now)
        return false
    }

    mutating func renewLeases(of id: TransactionID, untilNs: UInt64) {
        // Locks outlast the branch that they protect.
        keyLocks.updateAll { lock in
            guard lock.claim?.id == id, !lock.isRecovering else { return }
            lock.renewedUntilNs = untilNs + Branch.shortLeaseNs
            lock.expiresNs = max(lock.expiresNs, lock.renewedUntilNs)
        }
    }

    // MARK: Unlocking

    /// Releases the locks of one of this shard's rounds.
    ///
    /// - Parameter places: nil for all.
    @inline(never)
    mutating func release(
        _ round: KeyRound, at places: PlaceSet? = nil, on key: ObjectKey,
        _ context: inout ShardContext
    ) {
        let (replicas, id) = (round.replicas, round.id)
        (places ?? round.places).each { place in
            guard place != replicas.own else {
                return unlock(key, of: .init(round: id, link: nil), &context)
            }
            // It must not overtake the writes that were made under the lock.
            context.send(
                .unlock(id, PeerKey(key)), to: replicas.nodes[place], about: replicas,
                after: context.batches.holdForStores, isDeferrable: round.isDirect)
        }
    }
    /// Releases a lock, or withdraws a request for one.
    mutating func unlock(_ key: ObjectKey, of owner: KeyLocks.Owner, _ context: inout ShardContext)
    {
        // It has expired or was refused.
        guard let lock = keyLocks.remove(owner, from: key) else { return }
        if let link = owner.link, !lock.isGranted { context.dropLate(owner.round, link) }
        if let claim = lock.claim, !intents.isEmpty {
            intents.doubt(claim.id, on: key, hasWaited: lock.isRecovering, &context)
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
        notices.post(.grantLocks(key), &context)
    }

    // MARK: Reads

    @inline(__always) var mayRefuseChecks: Bool {
        keyLocks.claimCount > 0 || !intents.isEmpty || intents.hasDropped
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
        guard !isLocking else { return nil }
        // Its coordinator may lack the lock, and would read past a write that is already decided.
        var isClaimed = keyLocks.contains(on: key) {
            $0.isOfMajority && $0.isGranted && !$0.isRecovering && $0.claim?.mayWrite == true
        }
        if injected(.readsPassWriteLocks) { isClaimed = false }
        let isBehind =
            intents.wasDropped(on: key, sinceNs: 0)
            && context.hasMajority(context.routing.replicas(of: key))
        return isClaimed || isBehind ? .locked : nil
    }

    // MARK: Intents

    /// Stores a transaction's record beside its lock. Without a record it confirms the lock, and
    /// without an ID it drops the intent.
    @inline(never)
    mutating func store(
        _ record: [UInt8], of id: TransactionID, _ request: PeerRequest, wantsDurability: Bool,
        _ context: inout ShardContext
    ) {
        let (number, key, link) = (request.id, request.key, request.link)
        guard number != 0 else { return intents.remove(of: id, on: key, &context) }
        guard context.accepts(request.header, about: key) else {
            return context.refuse(number, .epoch, link)
        }
        var hasLock = keyLocks.isHeld(by: id, through: link, on: key)
        if injected(.storesIntentsWithoutLocks) { hasLock = true }
        guard hasLock else { return context.refuse(number, .locked, link) }
        guard !record.isEmpty else {
            return context.effects.append(
                .answer(link, .wrote(id: number, isDurable: false), after: .none))
        }
        if let refusal = intents.refusal(context) { return context.refuse(number, refusal, link) }
        intents.add(record, of: id, on: key, &context)
        context.acknowledge(number, link, wantsDurability: wantsDurability)
    }

    /// A write has been merged. If it is a transaction's, that needs neither its intent nor its
    /// lock any more.
    @inline(never)
    mutating func noteWrite(_ record: [UInt8], on key: ObjectKey, _ context: inout ShardContext) {
        if let id = intents.remove(record, on: key, &context) {
            noteCommit(of: id, on: key, &context)
        }
    }
    /// The transaction's write is stored here. Its coordinator sends no release to a replica that
    /// has had the intent.
    mutating func noteCommit(of id: TransactionID, on key: ObjectKey, _ context: inout ShardContext)
    {
        if let owner = keyLocks.owner(
            on: key, where: { $0.claim?.id == id && $0.isGranted && $0.owner.link != nil })
        {
            unlock(key, of: owner, &context)
        } else if keyLocks.contains(key) {
            notices.post(.grantLocks(key), &context)
        }
    }

    /// A flush has voided every prepared write. No release follows for their locks either.
    mutating func dropIntents(_ context: inout ShardContext) {
        for (id, key) in intents.removeAll(of: nil, &context) {
            noteCommit(of: id, on: key, &context)
        }
    }

    /// Drops the intents of a branch that has only read, or will never commit.
    mutating func withdrawIntent(of branch: Branch, _ context: inout ShardContext) {
        intents.remove(of: branch.id, on: branch.key, &context)
        let replicas = branch.round.replicas
        let message = PeerMessage.intent(
            id: 0, key: PeerKey(branch.key), branch.id, record: [], wantsDurability: false)
        branch.round.places.subtracting(replicas.ownPlace).each {
            context.send(
                message, to: replicas.nodes[$0], about: replicas,
                after: context.batches.holdForStores, isDeferrable: branch.round.isDirect)
        }
    }
}
