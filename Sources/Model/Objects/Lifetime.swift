internal import MartletEssentials

/// How long there is a value, whether or not anybody has looked since it expired.
public enum Lifetime: Sendable, Equatable {
    /// There is none.
    case over
    case unlimited
    /// Milliseconds since 1970.
    case until(UInt64)
}

extension Object {
    public var lifetime: Lifetime {
        if collections != nil { return hasValue ? endMs.map { .until($0) } ?? .unlimited : .over }
        // Nearly all have one entry, and each write asks.
        if entries.count == 1 {
            guard entries[0].content.isLive else { return .over }
            if case .at(let deadlineMs) = entries[0].deadline { return .until(deadlineMs) }
            return .unlimited
        }
        guard hasValue else { return .over }
        return deadlineMs.map { .until($0) } ?? .unlimited
    }
}
