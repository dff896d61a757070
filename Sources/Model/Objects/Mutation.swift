/// What a string key shows to a command at one moment: siblings resolved, increments added up,
/// what has expired left out.
public struct StringView: Sendable, Equatable {
    public var bytes: [UInt8]
    /// Milliseconds since 1970; nil for a key that does not expire.
    public var deadlineMs: UInt64?

    public init(bytes: [UInt8], deadlineMs: UInt64? = nil) {
        self.bytes = bytes
        self.deadlineMs = deadlineMs
    }
}

/// What a write does to a key's expiry.
public enum DeadlineChange: Sendable, Equatable {
    case keep
    case remove
    /// Milliseconds since 1970.
    case set(UInt64)

    /// - Parameter deadlineMs: nil for never.
    public init(to deadlineMs: UInt64?) { self = deadlineMs.map(Self.set) ?? .remove }
}

/// What a command does to an object, said without causality: the engine adds the dot and the stamp.
public enum Mutation: Sendable, Equatable {
    /// Supersedes all that the coordinator knows of the key. `ifAbsent` marks a `SET NX`, which
    /// replaces nothing that it has not seen.
    case assign([UInt8], deadline: DeadlineChange, ifAbsent: Bool = false)
    /// Adds to the key as a counter; concurrent increments add up. The deadline stays.
    case increment(Int64)
    /// The same for decimal amounts (`INCRBYFLOAT`).
    case incrementDecimal(FixedDecimal)
    /// Changes the expiry alone; `.keep` is not meaningful here.
    case setDeadline(DeadlineChange)
    /// Drops the values and keeps the context.
    case delete
    /// Removes the last elements of a collection, which may yet be reinserted: see `isVacated`.
    case vacate
    /// Writes elements of a collection. The TTL stays.
    indirect case edit(Edits)
    /// Replaces all that the coordinator knows of the key; an empty collection deletes it.
    ///
    /// A collection gets no second round (`Overwrite`), in which two of them could remove each
    /// other. So the command must read a quorum first. With `.keep` it leaves the TTL as an edit
    /// does, so that a concurrent `EXPIRE` or `PERSIST` takes effect.
    indirect case replace(Value, deadline: DeadlineChange)

    /// Whether it replaces the whole value, including what only other replicas hold.
    public var isOverwrite: Bool {
        switch self {
        case .assign(_, _, let ifAbsent): !ifAbsent
        case .delete, .replace(.string, _): true
        case .increment, .incrementDecimal, .setDeadline, .vacate, .edit, .replace: false
        }
    }
}
