/// Decides when a replicated write has succeeded, or can no longer succeed.
///
/// One value lives for one client write, until every replica has settled. It does no I/O and reads
/// no clock: the coordinator passes it every event and carries out the effect it returns. A replica
/// is its place in the preference list; places below `primaries` are the key's primaries, those
/// above are fallbacks, which are added when one is asked, and which count for `w` and `dw` and
/// never for `pw` (Dynamo, section 4.6; riak's replication properties).
///
/// While the key is on its way to other replicas, a write needs its numbers among those of before
/// and among those to come (`Succession`).
public struct WriteQuorum: Sendable {
    public enum Event: Sendable {
        /// The replica has the write; `isDurable`: past an fsync.
        case stored(by: Int, isDurable: Bool)
        case failed(Int)
        case deadlinePassed
    }

    public enum Effect: Equatable, Sendable { case none, acknowledge, reject(Shortfall) }

    /// How far a write came that was not acknowledged, or would come. It may still take effect.
    public struct Shortfall: Equatable, Sendable {
        /// What there are too few of.
        public enum Kind: Equatable, Sendable { case replicas, primaries, durable }

        public var stored: Int
        public var required: Int
        public var kind: Kind

        public init(stored: Int, required: Int, kind: Kind = .replicas) {
            self.stored = stored
            self.required = required
            self.kind = kind
        }
    }

    /// How many replicas must have the write, must be primaries, must have it on disk.
    public struct Requirement: Equatable, Sendable {
        public var w: Int
        public var pw: Int
        public var dw: Int

        public init(w: Int, pw: Int = 0, dw: Int = 0) {
            self.w = w
            self.pw = pw
            self.dw = dw
        }

        /// What a write would lack if all that can be reached took it; nil when it can succeed.
        /// Asked before a write is made, so that one which must fail leaves nothing behind.
        ///
        /// - Parameter fallbacks: how many would stand in for primaries.
        public func shortfall(primaries: Int, fallbacks: Int) -> Shortfall? {
            guard primaries < pw || primaries + fallbacks < max(w, dw) else { return nil }
            let replicas = primaries + fallbacks
            return worst(stored: replicas, primaries: primaries, durable: replicas)
        }

        /// The requirement that is missed by most is the one to tell.
        func worst(stored: Int, primaries: Int, durable: Int) -> Shortfall {
            let candidates = [
                Shortfall(stored: stored, required: w),
                Shortfall(stored: primaries, required: pw, kind: .primaries),
                Shortfall(stored: durable, required: dw, kind: .durable),
            ]
            var worst = candidates[0]
            for one in candidates where one.required - one.stored > worst.required - worst.stored {
                worst = one
            }
            return worst
        }
    }

    /// Two sets of primaries that share all but one or two: whoever reads asks either.
    public struct Succession: Equatable, Sendable {
        /// Places that are not in the set by which the write is made.
        public var absent: PlaceSet
        /// Places that are not in the other one.
        public var absentFromOther: PlaceSet
        private let w: UInt8
        private let pw: UInt8
        private let dw: UInt8

        public init(absent: PlaceSet, absentFromOther: PlaceSet, requirement: Requirement) {
            self.absent = absent
            self.absentFromOther = absentFromOther
            w = UInt8(clamping: requirement.w)
            pw = UInt8(clamping: requirement.pw)
            dw = UInt8(clamping: requirement.dw)
        }

        /// How many of the other one must have the write.
        public var requirement: Requirement { Requirement(w: Int(w), pw: Int(pw), dw: Int(dw)) }
    }

    // Small: every write is moved a few times with its quorum.
    private let w: UInt8
    private let pw: UInt8
    private let dw: UInt8
    private let primaries: UInt8
    private var pending: PlaceSet
    private var stored = PlaceSet()
    private var durable = PlaceSet()
    private var succession: Succession?

    /// - Parameter primaries: of both sets, where there are two.
    /// - Precondition: `requirement.w >= 1 && requirement.pw <= primaries`.
    public init(primaries: Int, requirement: Requirement, _ succession: Succession? = nil) {
        precondition(1 <= requirement.w)
        precondition(requirement.pw <= primaries)
        precondition(primaries <= PlaceSet.placesMax)
        w = UInt8(clamping: requirement.w)
        pw = UInt8(clamping: requirement.pw)
        dw = UInt8(clamping: requirement.dw)
        self.primaries = UInt8(primaries)
        self.succession = succession
        pending = PlaceSet(first: primaries)
    }

    /// Counts on the fallback at `place`, which is about to be asked.
    ///
    /// - Parameter target: the place of whom it stands in for: it is read by whoever would read
    ///   that one.
    /// - Precondition: `primaries <= place && place < PlaceSet.placesMax`, and no place twice.
    public mutating func add(fallback place: Int, for target: Int) {
        precondition(Int(primaries) <= place && place < PlaceSet.placesMax)
        pending.insert(place)
        guard let succession else { return }
        if succession.absent.contains(target) { self.succession?.absent.insert(place) }
        if succession.absentFromOther.contains(target) {
            self.succession?.absentFromOther.insert(place)
        }
    }

    public var requirement: Requirement { Requirement(w: Int(w), pw: Int(pw), dw: Int(dw)) }

    /// Begins anew, for another write under the same requirement.
    public mutating func restart() {
        let succession = succession.map { succession in
            Succession(
                absent: succession.absent.intersection(PlaceSet(first: Int(primaries))),
                absentFromOther: succession.absentFromOther.intersection(
                    PlaceSet(first: Int(primaries))),
                requirement: succession.requirement)
        }
        self = WriteQuorum(
            primaries: Int(primaries), requirement: requirement, succession)
    }

    /// Whether a read needs as many replicas as the write.
    public func isLikeRead(r: Int, pr: Int) -> Bool { r == w && pr == pw && dw == 0 }

    /// Whether replicas need to say when the write is on disk.
    public var wantsDurability: Bool { dw > 0 }

    /// Whether every replica has answered, or was given up.
    public var isSettled: Bool { pending.isEmpty }

    /// Whether the write has succeeded, or failed: the client is to be answered once.
    public private(set) var isDecided = false

    public func isPending(_ place: Int) -> Bool { pending.contains(place) }

    /// Takes note of `event`. The client is answered once, so later events yield `.none`.
    public mutating func apply(_ event: Event) -> Effect {
        switch event {
        case .stored(let place, let isDurable):
            guard pending.remove(place) else { break }
            stored.insert(place)
            if isDurable { durable.insert(place) }
        case .failed(let place): _ = pending.remove(place)
        case .deadlinePassed: pending.removeAll()
        }
        guard !isDecided else { return .none }
        if isMet {
            isDecided = true
            return .acknowledge
        }
        guard !isAttainable else { return .none }
        isDecided = true
        return .reject(shortfall)
    }

    private var isMet: Bool { isEnough(stored, durable: durable) }

    private var isAttainable: Bool {
        isEnough(stored.union(pending), durable: durable.union(pending))
    }

    private func isEnough(_ stored: PlaceSet, durable: PlaceSet) -> Bool {
        guard let succession else {
            return stored.count >= w && stored.count(below: Int(primaries)) >= pw
                && durable.count >= dw
        }
        let (own, other) = shortfalls(stored, durable: durable, succession)
        return own.stored >= own.required && other.stored >= other.required
    }

    private var shortfall: Shortfall {
        guard let succession else {
            return requirement.worst(
                stored: stored.count, primaries: stored.count(below: Int(primaries)),
                durable: durable.count)
        }
        let (own, other) = shortfalls(stored, durable: durable, succession)
        return own.required - own.stored >= other.required - other.stored ? own : other
    }

    /// What each of the two sets lacks most.
    private func shortfalls(
        _ stored: PlaceSet, durable: PlaceSet, _ succession: Succession
    ) -> (Shortfall, Shortfall) {
        func worst(_ absent: PlaceSet, _ requirement: Requirement) -> Shortfall {
            let present = stored.subtracting(absent)
            return requirement.worst(
                stored: present.count, primaries: present.count(below: Int(primaries)),
                durable: durable.subtracting(absent).count)
        }
        return (
            worst(succession.absent, requirement),
            worst(succession.absentFromOther, succession.requirement)
        )
    }
}
