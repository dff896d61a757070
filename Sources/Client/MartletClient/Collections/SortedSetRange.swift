/// One end of a range of scores. A number literal is an inclusive bound.
public enum ScoreBound: Sendable, Hashable {
    case inclusive(Double)
    case exclusive(Double)
    case unbounded

    func argument(or infinity: String) -> [UInt8] {
        switch self {
        case .inclusive(let score): score.storedBytes
        case .exclusive(let score): [UInt8(ascii: "(")] + score.storedBytes
        case .unbounded: infinity.storedBytes
        }
    }
}

extension ScoreBound: ExpressibleByIntegerLiteral, ExpressibleByFloatLiteral {
    public init(integerLiteral score: Int) { self = .inclusive(Double(score)) }
    public init(floatLiteral score: Double) { self = .inclusive(score) }
}

/// One end of a range of members, which are compared byte by byte.
public enum LexBound: Sendable {
    case inclusive(any StoredValue)
    case exclusive(any StoredValue)
    case unbounded

    func argument(or infinity: String) -> [UInt8] {
        switch self {
        case .inclusive(let member): [UInt8(ascii: "[")] + member.storedBytes
        case .exclusive(let member): [UInt8(ascii: "(")] + member.storedBytes
        case .unbounded: infinity.storedBytes
        }
    }
}

/// A part of a sorted set, selected by rank, by score or lexicographically.
///
///     try await client.zrange("board", .scores(from: 10, to: .exclusive(20)))
public struct SortedSetRange: Sendable, Hashable {
    enum Kind: String { case rank = "BYRANK", score = "BYSCORE", lex = "BYLEX" }

    let kind: Kind
    let lower: [UInt8]
    let upper: [UInt8]

    public static let all = ranks()

    /// The ranks from `start` to `end`, inclusive. Negative ranks count from the last member.
    public static func ranks(from start: Int = 0, to end: Int = -1) -> Self {
        Self(kind: .rank, lower: start.storedBytes, upper: end.storedBytes)
    }

    /// The members with a score between the bounds.
    public static func scores(
        from lower: ScoreBound = .unbounded, to upper: ScoreBound = .unbounded
    ) -> Self {
        Self(kind: .score, lower: lower.argument(or: "-inf"), upper: upper.argument(or: "+inf"))
    }

    /// The members between the bounds, in a set whose scores are all equal.
    public static func lex(
        from lower: LexBound = .unbounded, to upper: LexBound = .unbounded
    ) -> Self {
        Self(kind: .lex, lower: lower.argument(or: "-"), upper: upper.argument(or: "+"))
    }

    /// The arguments of `ZRANGE`, which with `REV` takes the upper score or member first.
    func arguments(isReversed: Bool) -> Arguments {
        var arguments: Arguments = isReversed && kind != .rank ? [upper, lower] : [lower, upper]
        if kind != .rank { arguments.append(kind.rawValue) }
        if isReversed { arguments.append("REV") }
        return arguments
    }
}
