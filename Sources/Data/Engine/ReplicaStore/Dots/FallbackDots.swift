internal import MartletCausality
internal import MartletRecords

/// The last dot that this node made of each key as a fallback.
///
/// A primary continues the actor in its own copy. A fallback loses its copy when the hints are
/// delivered, and what it finds later may be older than its newest dot. So it continues only from
/// this table, and otherwise begins an actor above every epoch that it may have used.
struct FallbackDots: Sendable {
    /// Beyond this, all keys are forgotten, which costs each one more actor.
    static let countMax = 8192

    /// Looked up by key and never iterated.
    private var latest: [ObjectKey: Dot] = [:]
    /// The highest epoch used before the table was last cleared.
    private var usedMs: UInt64
    /// The highest fallback epoch of this run; 0 for none.
    private(set) var reachedMs: UInt64 = 0

    init(usedMs: UInt64) { self.usedMs = usedMs }

    /// The dot to continue from, if it is exactly its actor's latest in `known`.
    func latest(of key: ObjectKey, in known: CausalContext) -> Dot? {
        guard let dot = latest[key], known.highestCounter(of: dot.actor) == dot.counter else {
            return nil
        }
        return dot
    }

    /// The least epoch that a new actor of the key may have.
    func freshEpochMs(of key: ObjectKey) -> UInt64 {
        max(usedMs, latest[key]?.actor.epochMs ?? 0) + 1
    }

    /// - Parameter reachedMs: the shard's highest epoch.
    mutating func note(_ dot: Dot, of key: ObjectKey, reachedMs: UInt64) {
        if latest.count >= Self.countMax, latest[key] == nil { forget(usedMs: reachedMs) }
        latest[key] = dot
        self.reachedMs = max(self.reachedMs, dot.actor.epochMs)
    }

    /// No actor issued so far is reused afterwards.
    mutating func forget(usedMs: UInt64) {
        latest.removeAll()
        self.usedMs = max(self.usedMs, usedMs)
    }
}
