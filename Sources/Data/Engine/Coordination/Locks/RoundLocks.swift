internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletReplication

/// The locks that one read round takes on its key, by place.
///
/// A majority round has an exclusive lock at each of its places. Any other round
/// locks every responsive holder, and exclusively the *arbiter*: the one with the lowest node
/// number among the primaries. While a partition moves, the old and the new replicas each have an
/// arbiter. Coordinators whose topologies can coexist share one of the two sets, and so an arbiter.
/// Two arbiters are locked in the order of their numbers, which rules out deadlock.
struct RoundLocks: Sendable {
    /// Whether the round serves commands that need the lock. It may have taken none itself, if a
    /// transaction of this shard keeps the key locked.
    var isLocking = false
    /// Where a lock is held or requested, or will be.
    private(set) var places = PlaceSet()
    private(set) var arbiters = PlaceSet()
    /// The places that have not responded yet.
    private(set) var awaited = PlaceSet()
    /// Not asked yet: the second arbiter until the first has responded, and the places that follow
    /// the arbiters.
    private(set) var deferred = PlaceSet()
    /// When the round stops waiting.
    var untilNs: UInt64 = 0
    /// Of a shared lock. It has the claim, if the round is a transaction's.
    var mode = LockMode.plain(isExclusive: false, Arbiters())
    /// Whether another transaction has had the key during the round. Its commands must then see
    /// the key as it is at the end.
    var followsTransaction = false
    /// Whether another node may respond before the previous holder of the lock has written. The
    /// round then relies on the arbiter's copy to show that write.
    private(set) var reliesOnArbiter = false

    /// Whether a majority round has asked every responsive holder, and not only a majority.
    private(set) var locksAll = false
    /// Whether a majority round asks for one lock at a time.
    ///
    /// A transaction first tries asking for all others once it has the first. Two that begin at
    /// different replicas can then deadlock. `reviewLocks` ends both, and they retry in order.
    private var isInOrder = true

    @inline(__always) var isOfMajority: Bool { mode.majoritySinceNs != nil }

    /// The places that have been asked, and have not responded.
    var requested: PlaceSet { awaited.subtracting(deferred) }

    var hasGrant: Bool { awaited != places }

    init() {}

    init(ofMajorityAt places: PlaceSet, locksAll: Bool, for command: PendingCommand, _ now: Now) {
        (isLocking, self.places, awaited, deferred, self.locksAll) = (
            true, places, places, places, locksAll
        )
        mode = LockMode(majoritySinceNs: max(1, now.monotonicNs), claim: command.request.claim)
        isInOrder = mode.claim == nil || command.lock.locksInOrder
    }

    /// Returns false for a response that the round does not await.
    mutating func noteGrant(at place: Int) -> Bool {
        !deferred.contains(place) && awaited.remove(place)
    }

    /// The places that a majority round asks now.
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

    /// - Parameter places: the holders that are expected to respond, including this node.
    init(at places: PlaceSet, of replicas: ReplicaSet) {
        (isLocking, self.places, awaited) = (true, places, places)
        func arbiter(among set: PlaceSet) -> Int? {
            (0..<replicas.holders).lazy.filter(set.intersection(places).contains)
                .min { replicas.nodes[$0] < replicas.nodes[$1] }
        }
        guard let current = arbiter(among: PlaceSet(first: replicas.primaries)) else {
            fatalError("a coordinator that locks is a primary")
        }
        arbiters.insert(current)
        if injected(.locksOneArbiter) { return }
        guard let other = replicas.nextPrimaries.flatMap(arbiter), other != current else { return }
        arbiters.insert(other)
        deferred.insert(replicas.nodes[other] < replicas.nodes[current] ? current : other)
    }

    /// - Parameter afterArbiters: whether the other nodes are asked only once the arbiters have
    ///   granted their locks. That takes a second round trip.
    mutating func orderRequests(own: Int?, afterArbiters: Bool) {
        var others = places.subtracting(arbiters)
        if let own { _ = others.remove(own) }
        if afterArbiters { deferred = deferred.union(others) }
        reliesOnArbiter = !afterArbiters && !others.isEmpty
    }

    func arbiterNodes(of replicas: ReplicaSet) -> Arbiters {
        var nodes = (0..<replicas.holders).lazy.filter(arbiters.contains).makeIterator()
        return Arbiters(
            nodes.next().map { replicas.nodes[$0] }, nodes.next().map { replicas.nodes[$0] })
    }

    var isAwaitingArbiter: Bool { !awaited.intersection(arbiters).isEmpty }

    /// The place has granted or refused its lock. Returns the places to ask now.
    mutating func noteResponse(from place: Int) -> PlaceSet {
        guard awaited.remove(place), arbiters.contains(place) else { return PlaceSet() }
        let due = isAwaitingArbiter ? deferred.intersection(arbiters) : deferred
        deferred = deferred.subtracting(due)
        return due.intersection(awaited)
    }

    /// Stops waiting. Returns the places that were asked and are silent, and those never asked.
    mutating func giveUp() -> (silent: PlaceSet, unasked: PlaceSet) {
        defer { (awaited, deferred) = (PlaceSet(), PlaceSet()) }
        return (awaited.subtracting(deferred), deferred.intersection(awaited))
    }
}
