internal import MartletObjects
internal import MartletRESP

/// A range of a sorted set: by rank, by score or by member.
enum SortedSetRange: Sendable {
    enum Kind: Sendable { case rank, score, member }

    /// A place between two members.
    enum Cut: Sendable {
        case start, end
        /// Before the members with this score, or after them.
        case score(Double, isAfter: Bool)
        case member([UInt8], isAfter: Bool)
    }

    case ranks(IndexRange)
    case between(Cut, Cut)

    /// Parses the third and fourth argument.
    ///
    /// - Parameter isReversed: whether the upper bound of scores or members comes first.
    init(_ kind: Kind, _ arguments: ArgumentList, isReversed: Bool = false) throws(CommandFailure) {
        let lower = arguments.argument(isReversed ? 3 : 2)
        let upper = arguments.argument(isReversed ? 2 : 3)
        switch kind {
        case .rank: self = .ranks(try IndexRange(arguments, at: 2))
        case .score:
            self = .between(
                try Cut(score: lower, isUpper: false), try Cut(score: upper, isUpper: true))
        case .member:
            self = .between(
                try Cut(member: lower, isUpper: false), try Cut(member: upper, isUpper: true))
        }
    }

    /// - Parameter isReversed: whether a range of ranks counts from the highest score.
    func ranks(in set: SortedSetView, isReversed: Bool = false) -> Range<Int> {
        switch self {
        case .ranks(let range):
            let ranks = range.indices(count: set.count)
            return isReversed ? set.count - ranks.upperBound..<set.count - ranks.lowerBound : ranks
        case .between(let lower, let upper):
            let first = lower.rank(in: set)
            return first..<max(first, upper.rank(in: set))
        }
    }
}

extension SortedSetRange.Cut {
    fileprivate init(score text: [UInt8], isUpper: Bool) throws(CommandFailure) {
        let isExclusive = text.first == UInt8(ascii: "(")
        guard let score = Double(cString: text.dropFirst(isExclusive ? 1 : 0)) else {
            throw CommandFailure("ERR min or max is not a float")
        }
        self = .score(score, isAfter: isUpper != isExclusive)
    }

    fileprivate init(member text: [UInt8], isUpper: Bool) throws(CommandFailure) {
        switch text.first {
        case UInt8(ascii: "-") where text.count == 1: self = .start
        case UInt8(ascii: "+") where text.count == 1: self = .end
        case UInt8(ascii: "["): self = .member(Array(text.dropFirst()), isAfter: isUpper)
        case UInt8(ascii: "("): self = .member(Array(text.dropFirst()), isAfter: !isUpper)
        default: throw CommandFailure("ERR min or max not valid string range item")
        }
    }

    /// The number of members before it.
    fileprivate func rank(in set: SortedSetView) -> Int {
        switch self {
        case .start: 0
        case .end: set.count
        case .score(let score, let isAfter): set.count(belowScore: score, orEqual: isAfter)
        case .member(let member, let isAfter): set.count(belowMember: member, orEqual: isAfter)
        }
    }
}

/// The arguments of `ZRANGE` or of one of its older forms.
struct SortedSetQuery: Sendable {
    private let range: SortedSetRange
    let isReversed: Bool
    private var offset = 0
    /// Negative for no limit.
    private var limit = -1
    private(set) var withScores = false

    /// - Parameters:
    ///   - form: what the command's name says; nil if options say it.
    ///   - isForStore: whether `WITHSCORES` is refused.
    init(
        _ arguments: ArgumentList, form: (kind: SortedSetRange.Kind, isReversed: Bool)?,
        isForStore: Bool = false
    ) throws(CommandFailure) {
        var (kind, isReversed) = (form?.kind, form?.isReversed)
        var index = 4
        while index < arguments.argumentCount {
            switch arguments.keyword(index) {
            case "withscores" where !isForStore: withScores = true
            case "limit" where index + 2 < arguments.argumentCount:
                offset = Int(try arguments.requiredInteger(index + 1))
                limit = Int(try arguments.requiredInteger(index + 2))
                index += 2
            case "rev" where isReversed == nil: isReversed = true
            case "byscore" where kind == nil: kind = .score
            case "bylex" where kind == nil: kind = .member
            default: throw .syntax
            }
            index += 1
        }
        if kind ?? .rank == .rank {
            guard limit == -1 else {
                throw CommandFailure(
                    "ERR syntax error, LIMIT is only supported in combination with either BYSCORE "
                        + "or BYLEX")
            }
            offset = 0
        }
        if withScores, kind == .member {
            throw CommandFailure(
                "ERR syntax error, WITHSCORES not supported in combination with BYLEX")
        }
        self.isReversed = isReversed ?? false
        range = try SortedSetRange(kind ?? .rank, arguments, isReversed: isReversed ?? false)
    }

    func members(of set: SortedSetView) -> [ScoredMember] {
        isReversed ? set.members(in: ranks(in: set)).reversed() : set.members(in: ranks(in: set))
    }

    func ranks(in set: SortedSetView) -> Range<Int> {
        guard offset >= 0 else { return 0..<0 }
        let ranks = range.ranks(in: set, isReversed: isReversed)
        let count = limit < 0 ? ranks.count : limit
        return isReversed
            ? ranks.dropLast(offset).suffix(count) : ranks.dropFirst(offset).prefix(count)
    }
}
