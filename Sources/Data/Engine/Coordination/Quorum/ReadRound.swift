internal import MartletEssentials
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
        let id: UInt64
        let queue: QueueID
        let handle: CacheHandle
        let replicas: ReplicaSet
        /// The object that reads show; nil for the cached one.
        var shown: ObjectSnapshot?
        /// Whether reads show the cached object even if it has changed during the round.
        let showsCurrent: Bool
        let hasPrimary: Bool
        let isStale: Bool
        let isLocking: Bool
        let lockedPlaces: PlaceSet
        /// See `RoundLocks`.
        let isOfMajority: Bool
        let locksAll: Bool
        let isProposing: Bool
        let ballot: Ballot
        let intent: AcceptedProposal?
        /// Whether every primary has shown its copy.
        let isComplete: Bool
        /// See `ReadRound.sinceNs`.
        let sinceNs: UInt64
        /// Whether every response was `same`.
        let isUnanimous: Bool

        /// False for the round of a blind write that has locked one replica fewer.
        var hasMajority: Bool { replicas.isMajority(lockedPlaces) }
    }

    /// A read repair is hedged after this long: an fsync on a slow disk, and a margin.
    static let slowRepairNs: UInt64 = 30_000_000

    var quorum: ReadQuorum
    let key: ObjectKey
    let replicas: ReplicaSet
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
    var locks = RoundLocks()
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
    /// The result may be out of date: an overwrite has superseded something since the start, or a
    /// proposal was accepted beside its lock.
    var isStale = false
    /// Whether a replica that it awaited has become unreachable.
    var hasLostReplica = false
    /// It serves no command any more, and only collects latencies and repair acknowledgements.
    var isDetached = false

    @inline(__always) var isAwaitingLocks: Bool { !locks.awaited.isEmpty && !isDetached }

    /// The wait for locks is over.
    mutating func resume() -> ReadQuorum.Effect {
        let next = quorum.resume()
        return next == .merge && differing.isEmpty ? .answer : next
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

    /// The digest of the copy that the place has last shown.
    func fingerprint(at place: Int) -> UInt64 {
        differing.last { $0.place == place }?.fingerprint ?? fingerprint
    }

    /// The primaries that have responded with less than `merged`.
    func places(behind merged: ObjectSnapshot) -> PlaceSet {
        var behind = PlaceSet()
        for place in 0..<replicas.primaries where quorum.isCounted(place) && place != replicas.own {
            let theirs = differing.first { $0.place == place }?.fingerprint
            if (theirs ?? fingerprint) != merged.fingerprint { behind.insert(place) }
        }
        return behind
    }

    /// The nodes that owe a response or the acknowledgement of a repair.
    var awaitedNodes: [NodeNumber] {
        (0..<PlaceSet.placesMax).filter { place in
            quorum.isPending(place) || quorum.isRepairing(place)
                || isAwaitingLocks && locks.awaited.contains(place) && place != replicas.own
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
