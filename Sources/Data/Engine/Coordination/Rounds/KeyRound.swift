internal import MartletEssentials
internal import MartletInjection
internal import MartletPeerProtocol
internal import MartletReplication

/// A key's round at its coordinator, from its first request until its write is chosen.
///
///     reading ──► idle
///     locking ──► adopting ─────────────────► idle, or resolving
///        └──────► evaluating ─► proposing ──► idle, or resolving
///                  ▲    └─────► preparing ──► prepared, or idle
///     direct ──────┘
///
/// It only counts. Its owner sends the messages: a `ReadRound` up to `evaluating`, and then a
/// `Proposal`, or a transaction's `Branch`. Rules are numbered as in docs/internals/ballots.md.
struct KeyRound: Sendable {
    enum State: Sendable {
        /// It asks for copies, and takes no lock.
        case reading
        /// It collects grants.
        case locking
        /// No intent is open, so its commands run.
        case evaluating
        /// It proposes another round's intent again.
        case adopting
        case proposing
        /// It stores a transaction's intent, or has the replicas confirm what that has read.
        case preparing
        /// It awaits the transaction's decision.
        case prepared
        /// Its proposal may have been accepted somewhere: see `Doubt`.
        case resolving
        case idle
    }

    /// Replicas are named by their places.
    enum Event {
        /// Its locks have this ID.
        case started(as: UInt64)
        case drew(Ballot)
        case granted(by: Int)
        /// A replica has promised this ballot, which may be higher than it was asked for.
        case raised(to: Ballot, by: Int)
        case shown(AcceptedProposal, by: Int)
        /// The coordinator has merged the copies and promised last. These intents are still open.
        case promised(open: [AcceptedProposal])
        /// See `Votes`.
        case drafted(needsLock: Bool, storesOwn: Bool)
        /// A transaction's intent or confirmation is sent to these, which include the coordinator.
        case prepares(at: PlaceSet)
        case asked(PlaceSet)
        case accepted(by: Int, isDurable: Bool)
        /// The refusal is nil if the connection broke.
        case failed(at: Int, PeerMessage.Refusal?)
        /// At feature level 5, a repair has brought the proposal's record.
        case spread
    }

    enum Effect: Equatable {
        case none
        case lock(PlaceSet)
        /// It has all grants.
        case merge
        /// Its commands need a new round.
        case restart
        case adopt(AcceptedProposal)
        case evaluate
        /// Further replicas may have the proposal now.
        case askMore
        /// The coordinator's durable acceptance would choose it.
        case storeOwn
        case chosen
        case prepared
        /// No majority will ever have it. A proposal's commands may run again.
        case refused
        /// The outcome is unknown.
        case resolve
    }

    private(set) var state: State
    private(set) var id: UInt64 = 0
    private(set) var plan = LockPlan()
    /// What its grants promise. Zero without ballots, and until a peer is asked.
    private(set) var ballot = Ballot.zero
    /// The highest that a replica has shown, and the places that have it.
    private(set) var intent: AcceptedProposal?
    private var acceptors = PlaceSet()
    private(set) var votes: Votes
    /// Whether it has skipped locking, so that a replica has to check its base.
    private(set) var isDirect = false
    /// The places that have not granted their lock yet, and those of them that were not asked.
    private(set) var ungranted = PlaceSet()
    private var deferred = PlaceSet()

    @inline(__always)
    init(readingAmong replicas: ReplicaSet) { (state, votes) = (.reading, Votes(replicas)) }

    init(locking plan: LockPlan, among replicas: ReplicaSet) {
        invariant(replicas.own.map(plan.places.contains) == true, "a round omits its coordinator")
        (state, self.plan, votes) = (.locking, plan, Votes(replicas))
        (ungranted, deferred) = (plan.places, plan.places)
    }

    /// A round of which only the coordinator has promised the ballot so far.
    ///
    /// - Parameter id: of its lock there; 0 for none.
    @inline(__always)
    init(directAt ballot: Ballot, id: UInt64 = 0, among replicas: ReplicaSet) {
        (state, self.id, self.ballot, votes) = (.evaluating, id, ballot, Votes(replicas))
        (plan, isDirect) = (LockPlan(directAmong: replicas), true)
    }

    /// The round of a key's only replica, which has granted this lock.
    init(soleWith id: UInt64, among replicas: ReplicaSet) {
        (state, self.id, votes) = (.evaluating, id, Votes(replicas))
        plan.places = replicas.ownPlace
    }

    @inline(__always) var replicas: ReplicaSet { votes.replicas }
    /// Where a lock is held or requested, or will be.
    @inline(__always) var places: PlaceSet { plan.places }
    @inline(__always) var hasLocks: Bool { !plan.places.isEmpty }
    /// False for the round of a blind write that locks one replica fewer.
    var hasMajority: Bool { replicas.isMajority(places) }
    /// The places that were asked for their lock, and have not responded.
    var requested: PlaceSet { ungranted.subtracting(deferred) }

    /// Whether it must draw a ballot before it asks these places. That happens as late as possible,
    /// so that the ballot is above those of the rounds that it has waited for.
    func needsBallot(toLock places: PlaceSet) -> Bool {
        plan.needsBallot && ballot.isZero && places != replicas.ownPlace
    }

    /// Rule 3: whether the coordinator's own intent is chosen, since enough grants have shown it
    /// too.
    func provesChosen(_ own: Ballot) -> Bool {
        if injected(.learnsFromMinority) { return true }
        return own == intent?.ballot && replicas.holders == replicas.primaries
            && replicas.isMajority(acceptors.union(replicas.ownPlace))
    }
    @inline(__always)
    mutating func apply(_ event: Event) -> Effect {
        switch event {
        case .started(let id):
            self.id = id
            return state == .locking ? nextLocks() : .none
        case .drew(let drawn):
            invariant(ballot.isZero && drawn > ballot, "rule 1: a round has drawn two ballots")
            ballot = drawn
        case .granted(let place):
            guard !deferred.contains(place), ungranted.remove(place) else { return .none }
            return ungranted.isEmpty ? .merge : nextLocks()
        case .raised(let raised, let place): return raise(to: raised, at: place)
        case .shown(let shown, let place):
            guard plan.needsBallot, shown.ballot >= intent?.ballot ?? .zero else { break }
            if shown.ballot != intent?.ballot { (intent, acceptors) = (shown, PlaceSet()) }
            acceptors.insert(place)
        case .promised(let open): return begin(beside: open)
        case .drafted(let needsLock, let storesOwn):
            invariant(state == .evaluating || state == .adopting, "a round proposes out of turn")
            invariant(
                !isDirect || places == replicas.ownPlace,
                "rule 6: a direct proposal has locks")
            if state == .evaluating { state = .proposing }
            votes.begin(locked: places, needsLock: needsLock, storesOwn: storesOwn)
        case .prepares(let asked):
            invariant(state == .evaluating, "a round prepares out of turn")
            state = .preparing
            votes.noteSent(to: asked)
            return tally(mayAskMore: false)
        case .asked(let asked):
            votes.noteSent(to: asked)
            return tally(mayAskMore: false)
        case .accepted(let place, let isDurable):
            votes.noteAccepted(by: place, isDurable: isDurable)
            return tally(mayAskMore: true)
        case .failed(let place, let refusal):
            votes.noteFailure(at: place, refusal)
            return tally(mayAskMore: true)
        case .spread:
            votes.noteSpread()
            return tally(mayAskMore: false)
        }
        return .none
    }

    /// A direct prepare has asked these places for their locks too.
    mutating func noteLocks(at asked: PlaceSet) { plan.places = places.union(asked) }

    // MARK: Locking

    private mutating func nextLocks() -> Effect {
        guard requested.isEmpty, !deferred.isEmpty else { return .none }
        let first = plan.first(among: deferred)
        let due = plan.isInOrder || deferred == places ? PlaceSet(first) : deferred
        deferred = deferred.subtracting(due)
        return .lock(due)
    }

    /// Rule 5. A peer that was asked for the lower ballot has not promised the higher.
    private mutating func raise(to raised: Ballot, at place: Int) -> Effect {
        guard plan.needsBallot, requested.contains(place), raised > ballot else { return .none }
        invariant(state == .locking, "rule 5: a ballot is raised after its last grant")
        ballot = raised
        if injected(.keepsStaleGrants) { return .none }
        let asked = places.subtracting(deferred).subtracting(replicas.ownPlace)
        return asked == PlaceSet(place) ? .none : .restart
    }

    private mutating func begin(beside open: [AcceptedProposal]) -> Effect {
        invariant(state == .locking && ungranted.isEmpty, "rule 4: a round lacks a grant")
        var highest = open.max { $0.ballot < $1.ballot }
        if injected(.skipsAdoption) { highest = nil }
        if injected(.adoptsLowest) { highest = open.min { $0.ballot < $1.ballot } }
        guard let highest else {
            state = .evaluating
            return .evaluate
        }
        guard hasMajority, highest.ballot < ballot else { return .restart }
        state = .adopting
        return .adopt(highest)
    }

    // MARK: Counting

    private mutating func tally(mayAskMore: Bool) -> Effect {
        switch state {
        case .adopting, .proposing: return tallyProposal(mayAskMore: mayAskMore)
        case .preparing where votes.isChosenByOthers:
            state = .prepared
            return .prepared
        case .preparing where !replicas.isMajority(votes.accepted.union(votes.awaited)):
            state = .idle
            return .refused
        case .preparing, .prepared, .idle: return .none
        case .reading, .locking, .evaluating, .resolving: fatalError("the round awaits no vote")
        }
    }

    private mutating func tallyProposal(mayAskMore: Bool) -> Effect {
        switch votes.verdict {
        case .lacksOwn: return .storeOwn
        case .chosen:
            invariant(
                votes.isStored || votes.needsNoPeer,
                "rule 3: a proposal is chosen that no peer has accepted")
            state = .idle
            return .chosen
        case .refused:
            state = .idle
            return .refused
        case .open where mayAskMore && votes.isStored: return .askMore
        // Without a ballot it is sent again.
        case .open where ballot.isZero || !votes.awaited.isEmpty: return .none
        case .open, .defeated:
            state = .resolving
            return .resolve
        }
    }
}
