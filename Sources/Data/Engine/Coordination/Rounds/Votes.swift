internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletReplication

/// How the other replicas have responded to a proposal, by place.
///
/// The coordinator's own replica counts as accepting, since it takes no other proposal and grants
/// no lock until this one has ended. It accepts last, and so merges at once, unless acceptances
/// must be durable.
struct Votes: Sendable {
    enum Verdict: Equatable {
        case open
        /// The coordinator's durable acceptance would choose it.
        case lacksOwn
        /// A majority has accepted it.
        case chosen
        /// No replica has it or ever will, so its commands may run again.
        case refused
        /// Some replica has it, and no majority can accept it any more.
        case defeated
    }

    let replicas: ReplicaSet
    /// The places whose locks the coordinator has, and its own.
    private(set) var locked = PlaceSet()
    /// Whether only those places may accept it.
    private(set) var needsLock = false
    /// Whether the coordinator's own acceptance counts only once it is stored.
    private var storesOwn = false
    private(set) var asked = PlaceSet()
    private(set) var awaited = PlaceSet()
    private(set) var accepted = PlaceSet()
    private(set) var durable = PlaceSet()
    /// Their connection broke before they responded, so they may have accepted it.
    private(set) var doubted = PlaceSet()
    /// They have refused it for lack of space, as they would an ordinary write.
    private(set) var full = PlaceSet()
    /// They would refuse it again.
    private var opposed = PlaceSet()
    /// Whether a replica has its record by a repair, which proves that another has accepted it.
    private var hasSpread = false
    /// Whether the replica that leaves in a move has dropped the partition. Every node then reads
    /// and writes a majority of the new primaries, so that of the old ones is no longer needed.
    private var hasCompanionLeft = false
    /// The refusal that says most about what to do with its commands.
    private(set) var refusal: PeerMessage.Refusal?

    @inline(__always)
    init(_ replicas: ReplicaSet) { self.replicas = replicas }

    mutating func begin(locked: PlaceSet, needsLock: Bool, storesOwn: Bool) {
        invariant(replicas.own.map(locked.contains) == true, "a coordinator lacks its own lock")
        (self.locked, self.needsLock, self.storesOwn) = (locked, needsLock, storesOwn)
    }

    /// Whether it is chosen without taking the coordinator's acceptance for granted.
    var isChosenByOthers: Bool { isMajority(accepted) }

    /// Whether the coordinator is a majority by itself, as a sole primary is once a move has ended.
    var needsNoPeer: Bool { isMajority(replicas.ownPlace) }

    /// Whether some replica is known to have its record.
    var isStored: Bool { !accepted.isEmpty || hasSpread }

    @inline(__always)
    private func isMajority(_ places: PlaceSet) -> Bool {
        hasCompanionLeft
            ? 2 * places.count(below: replicas.primaries) > replicas.primaries
            : replicas.isMajority(places)
    }

    var verdict: Verdict {
        let own = replicas.ownPlace
        if injected(.choosesByOneAcceptance), !accepted.isEmpty { return .chosen }
        if isMajority(accepted) || hasSpread && replicas.isAnyPairMajority { return .chosen }
        if isMajority(accepted.union(own)) {
            return !storesOwn ? .chosen : asked.intersection(own).isEmpty ? .lacksOwn : .open
        }
        guard isStored else { return awaited.isEmpty && doubted.isEmpty ? .refused : .open }
        let willing = needsLock ? locked : PlaceSet(first: replicas.holders)
        return isMajority(willing.subtracting(opposed).union(accepted)) ? .open : .defeated
    }

    /// The places among `candidates` to which it may be sent now. An acceptance anywhere else could
    /// leave a minority with a write that has lost.
    func targets(among candidates: PlaceSet) -> PlaceSet {
        var targets = PlaceSet()
        let assured = locked.union(accepted)
        (needsLock ? candidates.intersection(locked) : candidates)
            .subtracting(awaited.union(accepted).union(opposed))
            .each { if isMajority(assured.union(PlaceSet($0))) { targets.insert($0) } }
        return targets
    }

    mutating func noteSent(to places: PlaceSet) {
        (asked, awaited) = (asked.union(places), awaited.union(places))
    }

    mutating func noteAccepted(by place: Int, isDurable: Bool) {
        guard asked.contains(place) else { return }
        _ = awaited.remove(place)
        accepted.insert(place)
        if isDurable { durable.insert(place) }
    }

    /// - Parameter reason: nil if the connection broke.
    mutating func noteFailure(at place: Int, _ reason: PeerMessage.Refusal?) {
        guard awaited.remove(place) else { return }
        if injected(.repeatsDoubtfulProposals), reason == nil { return }
        guard let reason else { return doubted.insert(place) }
        if reason == .merged { hasSpread = true }
        if reason == .notReplica, replicas.isCompanionLeaving, place >= replicas.primaries {
            hasCompanionLeft = true
            opposed.insert(place)
        }
        if reason == .diskFull { full.insert(place) }
        if reason == .conflict || needsLock && reason == .locked {
            opposed.insert(place)
        }
        if refusal.map({ Self.weight(of: $0) < Self.weight(of: reason) }) ?? true {
            refusal = reason
        }
    }

    mutating func noteSpread() { hasSpread = true }

    private static func weight(of refusal: PeerMessage.Refusal) -> Int {
        refusal.isContention ? 2 : refusal == .epoch ? 1 : 0
    }
}

extension PeerMessage.Refusal {
    /// Whether a replica that refuses a proposal for this reason takes an ordinary write.
    var isContention: Bool { self == .locked || self == .conflict || self == .merged }
}
