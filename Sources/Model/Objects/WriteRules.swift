internal import MartletCausality

/// What a write may store, and what it has to leave for writes that are concurrent with it.
public struct WriteRules: Sendable, Equatable {
    /// Whether TTLs get spans, and `SET NX` its own kind of register.
    var hasSpans: Bool
    /// Whether a replica may be writing the key without having seen this write.
    let mayRace: Bool
    /// No write that is concurrent with an event up to this time is still on its way.
    let stableMs: UInt64

    /// Stores nothing that a node of feature level 4 cannot read.
    public static let level4 = WriteRules(hasSpans: false, mayRace: false, stableMs: 0)

    public static func level5(mayRace: Bool, stableMs: UInt64 = 0) -> WriteRules {
        WriteRules(hasSpans: true, mayRace: mayRace, stableMs: stableMs)
    }
}

/// One write, as the parts of an object see it.
struct Write: Sendable {
    let event: WriteEvent
    /// The time that TTLs are compared with.
    let nowMs: UInt64
    var rules: WriteRules
}
