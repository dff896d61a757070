public import MartletCausality

/// What one write event has left in a key's head, and no write has superseded.
///
/// One dot has two parts that are superseded separately: the content (a register, or one actor's
/// share of a counter: see Counter.swift) and a deadline. `EXPIRE` replaces deadlines and leaves
/// contents alone, so that a concurrent `SET` is neither expired nor hidden by it.
///
/// Invariant: at least one part is present.
public struct Entry: Sendable, Equatable {
    public enum Content: Sendable, Equatable {
        case none
        case register([UInt8])
        case share(Share)
        /// The deadline has passed here and the register is gone; the dot stays, so that a replica
        /// that knows of a later deadline can still bring the value back.
        case expired

        /// Whether a client may see it, as far as this entry tells.
        var isLive: Bool {
            switch self {
            case .none, .expired: false
            case .register: true
            case .share(let share): !share.isExpired
            }
        }

        /// Whether it was there until its deadline.
        var hasExpired: Bool {
            switch self {
            case .none, .register: false
            case .share(let share): share.isExpired
            case .expired: true
            }
        }
    }

    /// Among concurrent deadlines the longest wins, and `.never` is longest: a session that was
    /// refreshed on one side of a partition is not expired by the other.
    public enum Deadline: Sendable, Equatable {
        case none
        /// Milliseconds since 1970.
        case at(UInt64)
        case never
    }

    public var dot: Dot
    public var stamp: Timestamp
    /// Added to the timestamp in the order of siblings, and nowhere else. It raises an overwrite
    /// above what was acknowledged before it: see `Overwrite`.
    public private(set) var lift: UInt64 = 0
    public var content: Content
    public var deadline: Deadline
    /// Of the deadline.
    var span = TTLSpan.implicit
    /// Whether concurrent increments count into the register even if they are older, as into that
    /// of a `DPUT`. A plain `SET` replaces older ones. False once the register is gone.
    public var isCausal: Bool
    /// Whether the register comes from a `SET NX` at feature level 5. It is no overwrite: all
    /// concurrent increments count into it, and it voids no TTL.
    var isConditional = false

    public init(
        dot: Dot, stamp: Timestamp, content: Content, deadline: Deadline, isCausal: Bool = false
    ) {
        self.dot = dot
        self.stamp = stamp
        self.content = content
        self.deadline = deadline
        self.isCausal = isCausal
    }

    /// Takes over the content of the same event, as it is elsewhere.
    mutating func adopt(contentOf other: Entry) {
        content = other.content
        isCausal = other.isCausal
    }

    mutating func dropContent() { (content, isCausal, isConditional) = (.none, false, false) }

    mutating func dropDeadline() { (deadline, span) = (.none, .implicit) }

    /// Whether what `share` has added counts into this register.
    func counts(_ share: Entry) -> Bool { isCausal || isConditional || stamp <= share.stamp }

    /// Nil without a deadline, and for one that never comes.
    var deadlineMs: UInt64? { if case .at(let ms) = deadline { ms } else { nil } }

    var isShare: Bool { if case .share = content { true } else { false } }

    /// Whether it is a whole value, expired or not.
    public var isRegister: Bool {
        switch content {
        case .register, .expired: true
        case .none, .share: false
        }
    }

    /// Where it stands among siblings.
    var rank: Timestamp { Timestamp(rawValue: stamp.rawValue &+ lift) }

    /// The order in which siblings are shown, total and the same on every node: the higher rank
    /// first, ties broken by dot.
    public func wins(over other: Entry) -> Bool {
        (rank, dot) > (other.rank, other.dot)
    }

    /// Whether it was written later, as far as stamps tell.
    func isLater(than other: Entry) -> Bool {
        (stamp, dot) > (other.stamp, other.dot)
    }

    /// Lifts it above `rank`, if it is not there.
    mutating func lift(above rank: Timestamp) {
        guard self.rank <= rank else { return }
        lift = rank.rawValue - stamp.rawValue + 1
    }

    /// Merges the lift of another copy.
    mutating func lift(asFarAs other: UInt64) { lift = max(lift, other) }

    /// Replaces an impossible timestamp, and the lift that was based on it.
    mutating func settle(at stamp: Timestamp) {
        self.stamp = stamp
        lift = 0
    }

    var hasContent: Bool {
        if case .none = content { return false }
        return true
    }

    var hasDeadline: Bool {
        if case .none = deadline { return false }
        return true
    }

    /// Which parts are there, and whether the content has expired: all that two replicas may hold
    /// differently of one dot. Part of fingerprints, so on the wire.
    var parts: UInt8 {
        var parts: UInt8 = content.hasExpired ? 1 : 0
        if hasContent { parts |= 2 }
        if hasDeadline { parts |= 4 }
        return parts
    }
}
