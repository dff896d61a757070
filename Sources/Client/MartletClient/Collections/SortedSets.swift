// Sorted set commands.

/// A member of a sorted set with its score.
public struct Scored<Member: StoredValue>: Sendable {
    public var member: Member
    public var score: Double

    public init(_ member: Member, score: Double) {
        self.member = member
        self.score = score
    }
}

extension Scored: Equatable where Member: Equatable {}
extension Scored: Hashable where Member: Hashable {}

/// How a new score must compare with the member's current one for `zadd` to update it.
public enum ScoreCondition: String, Sendable, Hashable {
    case isGreater = "GT"
    case isLess = "LT"
}

/// The end of a sorted set with the lowest or the highest scores.
public enum SortedSetEnd: String, Sendable, Hashable {
    case min = "MIN"
    case max = "MAX"
}

/// How a union or an intersection combines the scores that a member has in several sets.
public enum ScoreAggregate: String, Sendable, Hashable {
    case sum = "SUM"
    case min = "MIN"
    case max = "MAX"

    fileprivate func arguments(_ weights: [Double]) -> Arguments {
        var arguments = Arguments.flag("WEIGHTS", !weights.isEmpty)
        arguments += weights as Arguments
        if self != .sum { arguments += ["AGGREGATE", rawValue] as Arguments }
        return arguments
    }
}

extension Martlet {
    /// Adds members or updates their scores. Returns how many are new.
    ///
    /// - Parameter newScore: restricts updates only; new members are still added.
    /// - Parameter countsUpdates: also count the members whose score has changed.
    @discardableResult
    public func zadd(
        _ key: Key, _ scores: [some StoredValue & Hashable: Double],
        if condition: SetCondition? = nil, newScore: ScoreCondition? = nil,
        countsUpdates: Bool = false
    ) async throws -> Int {
        guard !scores.isEmpty else { return 0 }
        return try await run(
            .zadd(key, scores, if: condition, newScore: newScore, countsUpdates: countsUpdates))
    }

    /// Adds one member or updates its score. Returns whether it is new.
    @discardableResult
    public func zadd(
        _ key: Key, _ member: some StoredValue, score: Double, if condition: SetCondition? = nil,
        newScore: ScoreCondition? = nil
    ) async throws -> Bool {
        try await run(.zadd(key, member, score: score, if: condition, newScore: newScore))
    }

    /// Like `zincrby`, with the conditions of `zadd`. Returns nil if they do not hold.
    @discardableResult
    public func zadd(
        _ key: Key, _ member: some StoredValue, increment: Double,
        if condition: SetCondition? = nil, newScore: ScoreCondition? = nil
    ) async throws -> Double? {
        try await run(.zadd(key, member, increment: increment, if: condition, newScore: newScore))
    }

    /// Adds to a member's score, which starts at 0. Returns the new score.
    @discardableResult
    public func zincrby(_ key: Key, _ member: some StoredValue, by amount: Double = 1) async throws
        -> Double
    {
        try await run(.zincrby(key, member, by: amount))
    }

    /// Removes members. Returns how many existed.
    @discardableResult
    public func zrem(_ key: Key, _ members: [any StoredValue]) async throws -> Int {
        guard !members.isEmpty else { return 0 }
        return try await run(.zrem(key, members))
    }

    @discardableResult
    public func zrem(_ key: Key, _ members: any StoredValue...) async throws -> Int {
        try await zrem(key, members)
    }

    /// Removes the members in a range, with `ZREMRANGEBYRANK`, `ZREMRANGEBYSCORE` or
    /// `ZREMRANGEBYLEX`. Returns how many there were.
    @discardableResult
    public func zremrange(_ key: Key, _ range: SortedSetRange) async throws -> Int {
        try await run(.zremrange(key, range))
    }

    /// The number of members.
    public func zcard(_ key: Key) async throws -> Int {
        try await run(.zcard(key))
    }

    /// The number of members with a score between the bounds.
    public func zcount(
        _ key: Key, from lower: ScoreBound = .unbounded, to upper: ScoreBound = .unbounded
    ) async throws -> Int {
        try await run(.zcount(key, from: lower, to: upper))
    }

    /// The number of members between the bounds, in a set whose scores are all equal.
    public func zlexcount(
        _ key: Key, from lower: LexBound = .unbounded, to upper: LexBound = .unbounded
    ) async throws -> Int {
        try await run(.zlexcount(key, from: lower, to: upper))
    }

    /// A member's score; nil if it does not exist.
    public func zscore(_ key: Key, _ member: some StoredValue) async throws -> Double? {
        try await run(.zscore(key, member))
    }

    /// The scores of the members, in order; nil for those that do not exist.
    public func zmscore(_ key: Key, _ members: [any StoredValue]) async throws -> [Double?] {
        guard !members.isEmpty else { return [] }
        return try await run(.zmscore(key, members))
    }

    /// A member's rank, where 0 has the lowest score; nil if it does not exist.
    public func zrank(_ key: Key, _ member: some StoredValue) async throws -> Int? {
        try await run(.zrank(key, member))
    }

    /// A member's rank, where 0 has the highest score; nil if it does not exist.
    public func zrevrank(_ key: Key, _ member: some StoredValue) async throws -> Int? {
        try await run(.zrevrank(key, member))
    }

    /// The members in a range, lowest score first.
    ///
    /// - Parameter isReversed: highest score first. Ranks then count from the highest score; other
    ///   bounds are still given from lower to upper.
    /// - Parameter limit: which of the matches to return, such as `0..<10`. Not for ranges of
    ///   ranks.
    public func zrange<Stored: StoredValue>(
        _ key: Key, _ range: SortedSetRange = .all, isReversed: Bool = false,
        limit: Range<Int>? = nil, as type: Stored.Type = String.self
    ) async throws -> [Stored] {
        try await run(.zrange(key, range, isReversed: isReversed, limit: limit, as: type))
    }

    /// Like `zrange`, with the scores. Not for lexicographic ranges.
    public func zrangeWithScores<Stored: StoredValue>(
        _ key: Key, _ range: SortedSetRange = .all, isReversed: Bool = false,
        limit: Range<Int>? = nil, as type: Stored.Type = String.self
    ) async throws -> [Scored<Stored>] {
        try await run(.zrangeWithScores(key, range, isReversed: isReversed, limit: limit, as: type))
    }

    /// Replaces `destination` with the result of `zrange`. Returns its size.
    @discardableResult
    public func zrangestore(
        _ key: Key, _ range: SortedSetRange = .all, isReversed: Bool = false,
        limit: Range<Int>? = nil, into destination: Key
    ) async throws -> Int {
        try await run(
            .zrangestore(key, range, isReversed: isReversed, limit: limit, into: destination))
    }

    /// A random member; nil if the set does not exist.
    public func zrandmember<Stored: StoredValue>(_ key: Key, as type: Stored.Type = String.self)
        async throws -> Stored?
    {
        try await run(.zrandmember(key, as: type))
    }

    /// Up to `count` distinct random members. A negative `count` picks exactly that many, possibly
    /// with repeats.
    public func zrandmember<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type = String.self
    ) async throws -> [Stored] {
        try await run(.zrandmember(key, count: count, as: type))
    }

    /// Like `zrandmember`, with the scores.
    public func zrandmemberWithScores<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type = String.self
    ) async throws -> [Scored<Stored>] {
        try await run(.zrandmemberWithScores(key, count: count, as: type))
    }

    /// The members that match a glob pattern and their scores, read in pages of about `pageCount`.
    public func zscan<Stored: StoredValue>(
        _ key: Key, matching pattern: String? = nil, pageCount: Int = 1000,
        as type: Stored.Type = String.self
    ) -> CollectionScan<Scored<Stored>> {
        CollectionScan(self, "ZSCAN", key, pattern, pageCount) { try $0.scored(Stored.self) }
    }

    /// Removes and returns the member with the lowest score; nil if the set does not exist.
    public func zpopmin<Stored: StoredValue>(_ key: Key, as type: Stored.Type = String.self)
        async throws -> Scored<Stored>?
    {
        try await run(.zpopmin(key, as: type))
    }

    /// Removes and returns up to `count` members, lowest score first.
    public func zpopmin<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type = String.self
    ) async throws -> [Scored<Stored>] {
        try await run(.zpopmin(key, count: count, as: type))
    }

    /// Removes and returns the member with the highest score; nil if the set does not exist.
    public func zpopmax<Stored: StoredValue>(_ key: Key, as type: Stored.Type = String.self)
        async throws -> Scored<Stored>?
    {
        try await run(.zpopmax(key, as: type))
    }

    /// Removes and returns up to `count` members, highest score first.
    public func zpopmax<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type = String.self
    ) async throws -> [Scored<Stored>] {
        try await run(.zpopmax(key, count: count, as: type))
    }

    /// Pops up to `count` members from the first of the sets that exists; nil if none does.
    public func zmpop<Stored: StoredValue>(
        _ keys: [Key], from end: SortedSetEnd, count: Int = 1, as type: Stored.Type = String.self
    ) async throws -> (key: Key, elements: [Scored<Stored>])? {
        try await run(.zmpop(keys, from: end, count: count, as: type))
    }

    /// The members that are in any of the sets, lowest score first.
    ///
    /// - Parameter weights: a factor for the scores of each set; empty means 1 for all.
    public func zunion<Stored: StoredValue>(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum,
        as type: Stored.Type = String.self
    ) async throws -> [Stored] {
        try await run(.zunion(keys, weights: weights, aggregate: aggregate, as: type))
    }

    /// Like `zunion`, with the scores.
    public func zunionWithScores<Stored: StoredValue>(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum,
        as type: Stored.Type = String.self
    ) async throws -> [Scored<Stored>] {
        try await run(.zunionWithScores(keys, weights: weights, aggregate: aggregate, as: type))
    }

    /// Replaces `destination` with the result of `zunion`. Returns its size.
    @discardableResult
    public func zunionstore(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum,
        into destination: Key
    ) async throws -> Int {
        try await run(.zunionstore(keys, weights: weights, aggregate: aggregate, into: destination))
    }

    /// The members that are in all of the sets, lowest score first.
    ///
    /// - Parameter weights: a factor for the scores of each set; empty means 1 for all.
    public func zinter<Stored: StoredValue>(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum,
        as type: Stored.Type = String.self
    ) async throws -> [Stored] {
        try await run(.zinter(keys, weights: weights, aggregate: aggregate, as: type))
    }

    /// Like `zinter`, with the scores.
    public func zinterWithScores<Stored: StoredValue>(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum,
        as type: Stored.Type = String.self
    ) async throws -> [Scored<Stored>] {
        try await run(.zinterWithScores(keys, weights: weights, aggregate: aggregate, as: type))
    }

    /// Replaces `destination` with the result of `zinter`. Returns its size.
    @discardableResult
    public func zinterstore(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum,
        into destination: Key
    ) async throws -> Int {
        try await run(.zinterstore(keys, weights: weights, aggregate: aggregate, into: destination))
    }

    /// The members that are in the first of the sets and in no other, lowest score first.
    public func zdiff<Stored: StoredValue>(_ keys: [Key], as type: Stored.Type = String.self)
        async throws -> [Stored]
    {
        try await run(.zdiff(keys, as: type))
    }

    /// Like `zdiff`, with the scores.
    public func zdiffWithScores<Stored: StoredValue>(
        _ keys: [Key], as type: Stored.Type = String.self
    ) async throws -> [Scored<Stored>] {
        try await run(.zdiffWithScores(keys, as: type))
    }

    /// Replaces `destination` with the result of `zdiff`. Returns its size.
    @discardableResult
    public func zdiffstore(_ keys: [Key], into destination: Key) async throws -> Int {
        try await run(.zdiffstore(keys, into: destination))
    }

    /// The size of the intersection, counted no further than `limit`; 0 means no limit.
    public func zintercard(_ keys: [Key], limit: Int = 0) async throws -> Int {
        try await run(.zintercard(keys, limit: limit))
    }
}

extension Pipeline.Operation {
    public static func zadd(
        _ key: Key, _ scores: [some StoredValue & Hashable: Double],
        if condition: SetCondition? = nil, newScore: ScoreCondition? = nil,
        countsUpdates: Bool = false
    ) -> Self where Value == Int {
        write(
            "ZADD", key, .option(condition?.rawValue), .option(newScore?.rawValue),
            .flag("CH", countsUpdates), .sorted(scores) { [$1, $0] }
        ) { try $0.integer() }
    }

    public static func zadd(
        _ key: Key, _ member: some StoredValue, score: Double, if condition: SetCondition? = nil,
        newScore: ScoreCondition? = nil
    ) -> Self where Value == Bool {
        write(
            "ZADD", key, .option(condition?.rawValue), .option(newScore?.rawValue), [score, member]
        ) { try $0.flag() }
    }

    public static func zadd(
        _ key: Key, _ member: some StoredValue, increment: Double,
        if condition: SetCondition? = nil, newScore: ScoreCondition? = nil
    ) -> Self where Value == Double? {
        write(
            "ZADD", key, .option(condition?.rawValue), .option(newScore?.rawValue),
            ["INCR", increment, member]
        ) { try $0.optional { try $0.number() } }
    }

    public static func zincrby(_ key: Key, _ member: some StoredValue, by amount: Double = 1)
        -> Self where Value == Double
    {
        write("ZINCRBY", key, [amount, member]) { try $0.number() }
    }

    public static func zrem(_ key: Key, _ members: [any StoredValue]) -> Self where Value == Int {
        write("ZREM", key, members) { try $0.integer() }
    }

    public static func zrem(_ key: Key, _ members: any StoredValue...) -> Self where Value == Int {
        zrem(key, members)
    }

    public static func zremrange(_ key: Key, _ range: SortedSetRange) -> Self where Value == Int {
        write("ZREMRANGE" + range.kind.rawValue, key, [range.lower, range.upper]) {
            try $0.integer()
        }
    }

    public static func zcard(_ key: Key) -> Self where Value == Int {
        read("ZCARD", key) { try $0.integer() }
    }

    public static func zcount(
        _ key: Key, from lower: ScoreBound = .unbounded, to upper: ScoreBound = .unbounded
    ) -> Self where Value == Int {
        read("ZCOUNT", key, [lower.argument(or: "-inf"), upper.argument(or: "+inf")]) {
            try $0.integer()
        }
    }

    public static func zlexcount(
        _ key: Key, from lower: LexBound = .unbounded, to upper: LexBound = .unbounded
    ) -> Self where Value == Int {
        read("ZLEXCOUNT", key, [lower.argument(or: "-"), upper.argument(or: "+")]) {
            try $0.integer()
        }
    }

    public static func zscore(_ key: Key, _ member: some StoredValue) -> Self
    where Value == Double? {
        read("ZSCORE", key, [member]) { try $0.optional { try $0.number() } }
    }

    public static func zmscore(_ key: Key, _ members: [any StoredValue]) -> Self
    where Value == [Double?] {
        read("ZMSCORE", key, members) { try $0.list { try $0.optional { try $0.number() } } }
    }

    public static func zrank(_ key: Key, _ member: some StoredValue) -> Self where Value == Int? {
        read("ZRANK", key, [member]) { try $0.optional { try $0.integer() } }
    }

    public static func zrevrank(_ key: Key, _ member: some StoredValue) -> Self
    where Value == Int? {
        read("ZREVRANK", key, [member]) { try $0.optional { try $0.integer() } }
    }

    public static func zrange<Stored: StoredValue>(
        _ key: Key, _ range: SortedSetRange = .all, isReversed: Bool = false,
        limit: Range<Int>? = nil, as type: Stored.Type
    ) -> Self where Value == [Stored] {
        read("ZRANGE", key, range.arguments(isReversed: isReversed), .limit(limit)) {
            try $0.elements(Stored.self)
        }
    }

    public static func zrange(
        _ key: Key, _ range: SortedSetRange = .all, isReversed: Bool = false,
        limit: Range<Int>? = nil
    ) -> Self where Value == [String] {
        zrange(key, range, isReversed: isReversed, limit: limit, as: String.self)
    }

    public static func zrangeWithScores<Stored: StoredValue>(
        _ key: Key, _ range: SortedSetRange = .all, isReversed: Bool = false,
        limit: Range<Int>? = nil, as type: Stored.Type
    ) -> Self where Value == [Scored<Stored>] {
        read("ZRANGE", key, range.arguments(isReversed: isReversed), .limit(limit), ["WITHSCORES"])
        { try $0.scored(Stored.self) }
    }

    public static func zrangeWithScores(
        _ key: Key, _ range: SortedSetRange = .all, isReversed: Bool = false,
        limit: Range<Int>? = nil
    ) -> Self where Value == [Scored<String>] {
        zrangeWithScores(key, range, isReversed: isReversed, limit: limit, as: String.self)
    }

    public static func zrangestore(
        _ key: Key, _ range: SortedSetRange = .all, isReversed: Bool = false,
        limit: Range<Int>? = nil, into destination: Key
    ) -> Self where Value == Int {
        write(
            "ZRANGESTORE", destination, [key], range.arguments(isReversed: isReversed),
            .limit(limit)
        ) { try $0.integer() }
    }

    public static func zrandmember<Stored: StoredValue>(_ key: Key, as type: Stored.Type) -> Self
    where Value == Stored? {
        read("ZRANDMEMBER", key) { try $0.value(Stored.self) }
    }

    public static func zrandmember(_ key: Key) -> Self where Value == String? {
        zrandmember(key, as: String.self)
    }

    public static func zrandmember<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type
    ) -> Self where Value == [Stored] {
        read("ZRANDMEMBER", key, [count]) { try $0.elements(Stored.self) }
    }

    public static func zrandmember(_ key: Key, count: Int) -> Self where Value == [String] {
        zrandmember(key, count: count, as: String.self)
    }

    public static func zrandmemberWithScores<Stored: StoredValue>(
        _ key: Key, count: Int, as type: Stored.Type
    ) -> Self where Value == [Scored<Stored>] {
        read("ZRANDMEMBER", key, [count, "WITHSCORES"]) { try $0.scored(Stored.self) }
    }

    public static func zrandmemberWithScores(_ key: Key, count: Int) -> Self
    where Value == [Scored<String>] {
        zrandmemberWithScores(key, count: count, as: String.self)
    }

    public static func zpopmin<Stored: StoredValue>(_ key: Key, as type: Stored.Type) -> Self
    where Value == Scored<Stored>? {
        write("ZPOPMIN", key) { try $0.scored(Stored.self).first }
    }

    public static func zpopmin(_ key: Key) -> Self where Value == Scored<String>? {
        zpopmin(key, as: String.self)
    }

    public static func zpopmin<Stored: StoredValue>(_ key: Key, count: Int, as type: Stored.Type)
        -> Self where Value == [Scored<Stored>]
    {
        write("ZPOPMIN", key, [count]) { try $0.scored(Stored.self) }
    }

    public static func zpopmin(_ key: Key, count: Int) -> Self where Value == [Scored<String>] {
        zpopmin(key, count: count, as: String.self)
    }

    public static func zpopmax<Stored: StoredValue>(_ key: Key, as type: Stored.Type) -> Self
    where Value == Scored<Stored>? {
        write("ZPOPMAX", key) { try $0.scored(Stored.self).first }
    }

    public static func zpopmax(_ key: Key) -> Self where Value == Scored<String>? {
        zpopmax(key, as: String.self)
    }

    public static func zpopmax<Stored: StoredValue>(_ key: Key, count: Int, as type: Stored.Type)
        -> Self where Value == [Scored<Stored>]
    {
        write("ZPOPMAX", key, [count]) { try $0.scored(Stored.self) }
    }

    public static func zpopmax(_ key: Key, count: Int) -> Self where Value == [Scored<String>] {
        zpopmax(key, count: count, as: String.self)
    }

    public static func zmpop<Stored: StoredValue>(
        _ keys: [Key], from end: SortedSetEnd, count: Int = 1, as type: Stored.Type
    ) -> Self where Value == (key: Key, elements: [Scored<Stored>])? {
        write("ZMPOP", routedBy: keys.first, .counted(keys), [end.rawValue, "COUNT", count]) {
            try $0.popped { try $0.scored(Stored.self) }
        }
    }

    public static func zmpop(_ keys: [Key], from end: SortedSetEnd, count: Int = 1) -> Self
    where Value == (key: Key, elements: [Scored<String>])? {
        zmpop(keys, from: end, count: count, as: String.self)
    }

    public static func zunion<Stored: StoredValue>(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum,
        as type: Stored.Type
    ) -> Self where Value == [Stored] {
        read("ZUNION", routedBy: keys.first, .counted(keys), aggregate.arguments(weights)) {
            try $0.elements(Stored.self)
        }
    }

    public static func zunion(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum
    ) -> Self where Value == [String] {
        zunion(keys, weights: weights, aggregate: aggregate, as: String.self)
    }

    public static func zunionWithScores<Stored: StoredValue>(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum,
        as type: Stored.Type
    ) -> Self where Value == [Scored<Stored>] {
        read(
            "ZUNION", routedBy: keys.first, .counted(keys), aggregate.arguments(weights),
            ["WITHSCORES"]
        ) { try $0.scored(Stored.self) }
    }

    public static func zunionWithScores(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum
    ) -> Self where Value == [Scored<String>] {
        zunionWithScores(keys, weights: weights, aggregate: aggregate, as: String.self)
    }

    public static func zunionstore(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum,
        into destination: Key
    ) -> Self where Value == Int {
        write("ZUNIONSTORE", destination, .counted(keys), aggregate.arguments(weights)) {
            try $0.integer()
        }
    }

    public static func zinter<Stored: StoredValue>(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum,
        as type: Stored.Type
    ) -> Self where Value == [Stored] {
        read("ZINTER", routedBy: keys.first, .counted(keys), aggregate.arguments(weights)) {
            try $0.elements(Stored.self)
        }
    }

    public static func zinter(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum
    ) -> Self where Value == [String] {
        zinter(keys, weights: weights, aggregate: aggregate, as: String.self)
    }

    public static func zinterWithScores<Stored: StoredValue>(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum,
        as type: Stored.Type
    ) -> Self where Value == [Scored<Stored>] {
        read(
            "ZINTER", routedBy: keys.first, .counted(keys), aggregate.arguments(weights),
            ["WITHSCORES"]
        ) { try $0.scored(Stored.self) }
    }

    public static func zinterWithScores(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum
    ) -> Self where Value == [Scored<String>] {
        zinterWithScores(keys, weights: weights, aggregate: aggregate, as: String.self)
    }

    public static func zinterstore(
        _ keys: [Key], weights: [Double] = [], aggregate: ScoreAggregate = .sum,
        into destination: Key
    ) -> Self where Value == Int {
        write("ZINTERSTORE", destination, .counted(keys), aggregate.arguments(weights)) {
            try $0.integer()
        }
    }

    public static func zdiff<Stored: StoredValue>(_ keys: [Key], as type: Stored.Type) -> Self
    where Value == [Stored] {
        read("ZDIFF", routedBy: keys.first, .counted(keys)) { try $0.elements(Stored.self) }
    }

    public static func zdiff(_ keys: [Key]) -> Self where Value == [String] {
        zdiff(keys, as: String.self)
    }

    public static func zdiffWithScores<Stored: StoredValue>(_ keys: [Key], as type: Stored.Type)
        -> Self where Value == [Scored<Stored>]
    {
        read("ZDIFF", routedBy: keys.first, .counted(keys), ["WITHSCORES"]) {
            try $0.scored(Stored.self)
        }
    }

    public static func zdiffWithScores(_ keys: [Key]) -> Self where Value == [Scored<String>] {
        zdiffWithScores(keys, as: String.self)
    }

    public static func zdiffstore(_ keys: [Key], into destination: Key) -> Self where Value == Int {
        write("ZDIFFSTORE", destination, .counted(keys)) { try $0.integer() }
    }

    public static func zintercard(_ keys: [Key], limit: Int = 0) -> Self where Value == Int {
        read("ZINTERCARD", routedBy: keys.first, .counted(keys), ["LIMIT", limit]) {
            try $0.integer()
        }
    }
}
