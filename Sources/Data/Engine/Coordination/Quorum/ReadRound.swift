internal import MartletEssentials
internal import MartletMembership
internal import MartletObjects
internal import MartletPeerProtocol
internal import MartletRecords
internal import MartletReplication

/// A quorum read of one key. The commands that it serves stay in the key's queue.
///
/// A key has one read in flight. Commands that arrive meanwhile share the next, which starts after
/// each of them has arrived, so a hot key costs one round of messages instead of hundreds.
struct ReadRound: InFlight {
    enum Response {
        /// The replica holds what it was asked to compare with.
        case same
        /// It holds an object with this digest, which has been merged.
        case differs(UInt64)
        case repaired
        case failed

        @inline(__always) var showsCopy: Bool {
            switch self {
            case .same, .differs: true
            case .repaired, .failed: false
            }
        }
    }

    enum Ending {
        /// Without a repair, only writes can go on, which carry the merged object to every replica.
        case succeeded(isReplicated: Bool)
        /// The commands that need it are rejected, unless they outlast a stall.
        case failed(ReadQuorum.Shortfall)
        /// Its commands start again at once, and do without these places.
        case restart(avoiding: PlaceSet = PlaceSet())
        /// A replica has refused or delayed it, perhaps for a lock or an intent that this node does
        /// not know of. If it is busy, a transaction has the key there.
        case refused(isBusy: Bool)
        /// A topology change concerns it.
        case interrupted

        @inline(__always) var isSuccess: Bool { if case .succeeded = self { true } else { false } }
    }

    /// What a response has changed.
    struct Progress {
        let event: ReadQuorum.Event
        let wasPending: Bool
        let wasRepairing: Bool
        let askedNs: UInt64?
        var next = ReadQuorum.Effect.none
        /// The round is detached, and this was the last response.
        var isOver = false
    }

    /// What the served commands need to know once the round has ended.
    struct Result {
        let ending: Ending
        var round: KeyRound
        let queue: QueueID
        let handle: CacheHandle
        /// The object that reads show; nil for the cached one.
        let shown: ObjectSnapshot?
        /// See `ReadRound`.
        let startedNs: UInt64
        let sinceNs: UInt64
        let logSerial: UInt64?
        let lostCopies: PlaceSet
        let hasPrimary: Bool
        let isStale: Bool
        /// The replicas that hold what it has read.
        let counted: PlaceSet
        /// Whether every response was `same`.
        let isUnanimous: Bool
        /// Whether it has timed out, or has lost a replica.
        let isStalled: Bool

        @inline(__always) var replicas: ReplicaSet { round.replicas }

        /// Whether a majority round has seen the copy of every primary.
        var isComplete: Bool {
            round.plan.isOfMajority
                && counted.count(below: replicas.primaries) == replicas.primaries
        }
    }

    /// A read repair is hedged after this long: an fsync on a slow disk, and a margin.
    static let slowRepairNs: UInt64 = 30_000_000

    var quorum: ReadQuorum
    var round: KeyRound
    let key: ObjectKey
    /// The key's queue and its pinned entry. Both are invalid once the round is detached.
    let queue: QueueID
    let handle: CacheHandle
    let consistency: Consistency
    let askedAtStart: PlaceSet
    let startedNs: UInt64
    /// The latest deadline of the commands that it serves.
    let deadlineNs: UInt64
    /// The digest of the local copy at the start.
    let fingerprint: UInt64
    /// For an `OptimisticRead`: replicas agree only if their copies are older. Otherwise 0.
    let sinceNs: UInt64
    /// For the read that makes a linearizable key current: `LeaderState.serial`.
    var logSerial: UInt64?
    /// Whether its first command may write, which spares the repair.
    let mayWrite: Bool
    /// See `LockState`.
    let avoided: PlaceSet
    var lostCopies = PlaceSet()
    /// Whether a transaction has had the key during a locking round. Its commands must then see the
    /// key as it is at the end.
    var followsTransaction = false
    var differing: [(place: Int, fingerprint: UInt64)] = []
    /// Where copies differed: what r replicas must hold before the reply, and since when it is
    /// being sent to them.
    var merged: ObjectSnapshot?
    var repairStartedNs: UInt64 = 0
    var askedWithMerged = PlaceSet()
    /// The last replica that was asked after the start.
    var lastAsked: (place: Int, atNs: UInt64)?
    /// The replica that was asked because another was slow, and the one that was only probed.
    var hedge: Int?
    var probe: Int?
    /// Most rounds end before their replicas are slow, so the deadline is scheduled only then.
    var isDeadlineScheduled = false
    var hasFallbacks = false
    /// Whether another node that is a primary has responded.
    var hasPrimary = false
    /// The result may be out of date: an overwrite has superseded something since the start.
    var isStale = false
    /// Whether a replica that it awaited has become unreachable.
    var hasLostReplica = false
    /// It serves no command any more, and only collects latencies and repair acknowledgements.
    var isDetached = false

    @inline(__always)
    init(
        _ plan: consuming ReadPlan, for command: borrowing PendingCommand, in queue: QueueID,
        _ handle: CacheHandle, untilNs: UInt64, _ now: Now
    ) {
        (quorum, key, self.queue, self.handle) = (plan.quorum, command.request.key, queue, handle)
        (consistency, fingerprint) = (plan.consistency, plan.fingerprint)
        (askedAtStart, round) = (plan.asked.union(plan.round.places), plan.round)
        (startedNs, deadlineNs, sinceNs) = (
            now.monotonicNs, untilNs, command.request.stableSinceNs ?? 0
        )
        (mayWrite, avoided) = (command.mayWriteInsteadOfRepair, command.lock.avoided)
    }

    @inline(__always) var replicas: ReplicaSet { round.replicas }
    @inline(__always) var isAwaitingLocks: Bool { !round.ungranted.isEmpty && !isDetached }

    /// - Parameter atStart: the object then. Later writes may not be replicated yet.
    @inline(__always)
    func result(_ ending: Ending, atStart: ObjectSnapshot?, _ now: Now) -> Result {
        Result(
            ending: ending, round: round, queue: queue, handle: handle,
            shown: followsTransaction ? nil : merged ?? atStart, startedNs: startedNs,
            sinceNs: sinceNs,
            logSerial: logSerial, lostCopies: lostCopies, hasPrimary: hasPrimary, isStale: isStale,
            counted: quorum.counted, isUnanimous: differing.isEmpty,
            isStalled: hasLostReplica || now.monotonicNs >= deadlineNs)
    }

    // MARK: Locks

    mutating func requestLocks(
        at places: PlaceSet, _ locks: inout LockService, _ store: inout ReplicaStore,
        _ context: inout ShardContext
    ) {
        if round.needsBallot(toLock: places) {
            let least = store.highestBallot(of: handle, context)
            _ = round.apply(.drew(store.acceptor.promises.draw(above: least, &context)))
        }
        let timeoutMs = context.remainingMs(until: deadlineNs)
        for place in 0..<replicas.holders where places.contains(place) {
            guard place != replicas.own else {
                locks.requestOwn(round, on: key, timeoutMs: timeoutMs, &context)
                continue
            }
            let node = replicas.nodes[place]
            let sinceNs = context.peerClocks.leastNs(
                node, atNs: max(1, startedNs), nowNs: context.now.monotonicNs)
            let message = PeerMessage.lock(
                id: round.id, key: PeerKey(key),
                mode: LockMode(
                    sinceNs: sinceNs, claim: round.plan.mode.claim, ballot: round.ballot),
                fingerprint: fingerprint, patienceMs: timeoutMs)
            context.send(
                message, to: node, about: replicas,
                after: store.holdBehindWrites(of: handle, context))
        }
    }

    mutating func noteGrant(by node: NodeNumber, _ store: inout ReplicaStore) -> KeyRound.Effect {
        guard isAwaitingLocks, let place = replicas.holderPlace(of: node),
            round.requested.contains(place)
        else { return .none }
        // The other replicas were asked about this copy as it was at the start.
        if place == replicas.own, case let own = store.withObject(handle, { $0.fingerprint }),
            own != fingerprint
        {
            differing.append((place, own))
        }
        return round.apply(.granted(by: place))
    }
    /// The wait for locks is over.
    mutating func resume() -> ReadQuorum.Effect {
        let next = quorum.resume()
        return next == .merge && differing.isEmpty ? .answer : next
    }

    // MARK: Copies

    mutating func noteAsked(_ place: Int, nowNs: UInt64) {
        lastAsked = (place, nowNs)
        if merged != nil { askedWithMerged.insert(place) }
    }

    /// Its replicas are slow.
    mutating func hedgeNext() -> ReadQuorum.Effect {
        let next = quorum.apply(.slow)
        if case .ask(let place) = next { hedge = place }
        return next
    }

    /// Lets it ask the fallbacks that may count, once no primary is left to ask.
    mutating func addFallbacks(_ context: inout ShardContext) {
        guard !isDetached, !hasFallbacks, !quorum.canAskMore,
            sinceNs == 0 || context.atomicity(of: key) == .available
        else { return }
        let places = context.fallbacksToRead(inQuorumOf: consistency.r, key, replicas)
        hasFallbacks = !places.isEmpty
        for place in places { quorum.append(place) }
    }
    /// Nil if the node does not count for the quorum.
    @inline(__always)
    mutating func apply(_ response: Response, from node: NodeNumber) -> Progress? {
        guard let place = replicas.readPlace(of: node) else {
            // A companion's copy has been merged, and the primaries may lack part of it.
            if case .differs(let theirs) = response {
                differing.append((replicas.primaries, theirs))
            }
            return nil
        }
        var progress = Progress(
            event: event(for: response, from: place), wasPending: quorum.isPending(place),
            wasRepairing: quorum.isRepairing(place), askedNs: askedNs(place))
        if case .differs(let theirs) = response { differing.append((place, theirs)) }
        if case .failed = response, !replicas.isHeldHere {
            // A fallback coordinator goes on with as few primaries as the command allows.
            quorum.fail(place)
            quorum.relaxPrimaries(to: isDetached ? 0 : consistency.pr)
        }
        progress.next = quorum.apply(progress.event)
        // Equal copies need no merge.
        if case .merge = progress.next, differing.isEmpty { progress.next = .answer }
        if place < replicas.primaries, progress.event.isAnswer { hasPrimary = true }
        progress.isOver = isDetached && quorum.isQuiet
        return progress
    }

    @inline(__always)
    private func event(for response: Response, from place: Int) -> ReadQuorum.Event {
        let theirs: UInt64
        switch response {
        case .failed: return .failed(place)
        case .repaired: return .repaired(place)
        case .same where askedWithMerged.contains(place): return .answered(by: place)
        case .same: theirs = fingerprint
        case .differs(let digest): theirs = digest
        }
        guard let merged, !isDetached, theirs != merged.fingerprint else {
            return .answered(by: place)
        }
        return .behind(place)
    }

    /// Nil if that is no longer known.
    @inline(__always)
    func askedNs(_ place: Int) -> UInt64? {
        if let lastAsked, lastAsked.place == place { return lastAsked.atNs }
        return askedAtStart.contains(place) ? startedNs : nil
    }

    /// The peers that a locking round waits for.
    var silentPlaces: PlaceSet {
        var silent = isAwaitingLocks ? round.requested : PlaceSet()
        for place in 0..<replicas.primaries where !isAwaitingLocks && quorum.isPending(place) {
            silent.insert(place)
        }
        return silent.subtracting(replicas.ownPlace)
    }

    /// The nodes that owe a response or the acknowledgement of a repair.
    var awaitedNodes: [NodeNumber] {
        (0..<PlaceSet.placesMax).filter { place in
            quorum.isPending(place) || quorum.isRepairing(place)
                || isAwaitingLocks && round.ungranted.contains(place) && place != replicas.own
        }
        .map { replicas.nodes[$0] }
    }

    /// When another replica should be asked.
    func hedgeNs(_ latencies: borrowing PeerLatencies) -> UInt64 {
        if let asked = lastAsked, asked.place != probe, quorum.isPending(asked.place) {
            return asked.atNs + latencies.slowNs(of: replicas.nodes[asked.place])
        }
        if merged != nil { return repairStartedNs + Self.slowRepairNs }
        var dueNs = UInt64.max
        for place in 0..<PlaceSet.placesMax where quorum.isPending(place) && place != probe {
            dueNs = min(dueNs, startedNs + latencies.slowNs(of: replicas.nodes[place]))
        }
        return dueNs
    }
}
