internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletReplication

/// The locks that one read round takes on its key, by place: those of a majority, or the
/// coordinator's alone.
struct RoundLocks: Sendable {
    /// Where a lock is held or requested, or will be.
    private(set) var places = PlaceSet()
    /// The places that have not granted their lock yet.
    private(set) var awaited = PlaceSet()
    /// Those of them that have not been asked.
    private var deferred = PlaceSet()
    /// It has the claim, if the round is a transaction's.
    private(set) var mode = LockMode.plain(sinceNs: 0)
    /// False if it locks the coordinator alone.
    private(set) var isOfMajority = false
    /// Whether its writes are proposals. Otherwise they are stored before they are sent.
    var isProposing = false
    /// Whether its grants are promises.
    var needsBallot = false
    /// What they promise; zero until a peer is asked.
    var ballot = Ballot.zero
    /// The highest intent that a replica has shown.
    var intent: AcceptedProposal?
    /// Whether it has asked every responsive holder, and not only a majority.
    private(set) var locksAll = false
    /// Whether another transaction has had the key during the round. Its commands must then see
    /// the key as it is at the end.
    var followsTransaction = false
    /// Whether it asks for one lock at a time.
    ///
    /// A transaction first tries asking for all others once it has the first. Two that begin at
    /// different replicas can then deadlock. `reviewLocks` ends both, and they retry in order.
    private var isInOrder = true

    @inline(__always) var isLocking: Bool { !places.isEmpty }
    /// The places that have been asked, and have not responded.
    var requested: PlaceSet { awaited.subtracting(deferred) }
    var hasGrant: Bool { awaited != places }

    init() {}

    init(aloneAmong replicas: ReplicaSet, for command: PendingCommand, _ now: Now) {
        self.init(ofMajorityAt: replicas.ownPlace, locksAll: false, for: command, now)
        isOfMajority = false
    }

    init(ofMajorityAt places: PlaceSet, locksAll: Bool, for command: PendingCommand, _ now: Now) {
        (self.places, awaited, deferred) = (places, places, places)
        (isOfMajority, self.locksAll) = (true, locksAll)
        mode = LockMode(sinceNs: max(1, now.monotonicNs), claim: command.request.claim)
        isInOrder = mode.claim == nil || command.lock.locksInOrder
    }

    /// Returns false for a response that the round does not await.
    mutating func noteGrant(at place: Int) -> Bool {
        !deferred.contains(place) && awaited.remove(place)
    }

    /// A replica has promised a higher ballot than it was asked for. Returns false if another peer
    /// was asked for the lower one, so that the round has to start again.
    mutating func raise(to raised: Ballot, at place: Int, own: PlaceSet) -> Bool {
        guard requested.contains(place), raised > ballot else { return true }
        ballot = raised
        if injected(.keepsStaleGrants) { return true }
        return places.subtracting(deferred).subtracting(own) == PlaceSet(place)
    }

    /// The places that the round asks now.
    @inline(__always)
    mutating func takeDeferred(in replicas: ReplicaSet, _ routing: Routing) -> PlaceSet {
        guard requested.isEmpty, var first = deferred.first else { return PlaceSet() }
        deferred.each {
            if routing.lockRank(of: replicas.nodes[$0])
                < routing.lockRank(of: replicas.nodes[first])
            {
                first = $0
            }
        }
        let due = isInOrder || deferred == places ? PlaceSet(first) : deferred
        deferred = deferred.subtracting(due)
        return due
    }
}
