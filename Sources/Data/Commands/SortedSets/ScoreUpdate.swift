internal import MartletObjects
internal import MartletRESP

/// The options of `ZADD`, and the write that it shares with `ZINCRBY` and `GEOADD`.
struct ScoreUpdate: Sendable {
    private static let type = SortedSetCommands.type

    static let all: [CommandSpec] = [
        CommandSpec(
            "zadd", arity: -4, type: type, since: "1.2.0", flags: [.write, .denyoom, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .update])],
            complexity: "O(log N) per member",
            summary: "Set the scores of members, adding those that are new",
            run: .key { arguments throws(CommandFailure) in try parse(arguments, ScoreUpdate()) }),
        CommandSpec(
            "zincrby", arity: 4, type: type, since: "1.2.0", flags: [.write, .denyoom, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .access, .update])],
            complexity: "O(log N)",
            summary: "Add an amount to the score of a member",
            run: .key { arguments throws(CommandFailure) in
                try parse(arguments, ScoreUpdate(increments: true))
            }),
    ]

    var onlyNew = false
    var onlyExisting = false
    var onlyGreater = false
    var onlyLess = false
    var countsChanges = false
    var increments = false

    /// Returns whether `keyword` is an option.
    mutating func take(_ keyword: Keyword) -> Bool {
        switch keyword {
        case .nx: onlyNew = true
        case .xx: onlyExisting = true
        case .gt: onlyGreater = true
        case .lt: onlyLess = true
        case "ch": countsChanges = true
        case "incr": increments = true
        default: return false
        }
        return true
    }

    private static func parse(_ arguments: ArgumentList, _ defaults: ScoreUpdate)
        throws(CommandFailure) -> KeyOperation
    {
        var update = defaults
        var first = 2
        while first < arguments.argumentCount, update.take(arguments.keyword(first)) { first += 1 }
        let rest = arguments.argumentCount - first
        guard rest > 0, rest.isMultiple(of: 2) else { throw .syntax }
        if update.onlyNew, update.onlyExisting {
            throw CommandFailure("ERR XX and NX options at the same time are not compatible")
        }
        if [update.onlyNew, update.onlyGreater, update.onlyLess].count(where: { $0 }) > 1 {
            throw CommandFailure(
                "ERR GT, LT, and/or NX options at the same time are not compatible")
        }
        if update.increments, rest > 2 {
            throw CommandFailure("ERR INCR option supports a single increment-element pair")
        }
        var members: [ScoredMember] = []
        for index in stride(from: first, to: arguments.argumentCount, by: 2) {
            let score = try arguments.requiredDouble(index)
            members.append(ScoredMember(member: arguments.argument(index + 1), score: score))
        }
        return update.operation(members)
    }

    func operation(_ members: [ScoredMember]) -> KeyOperation {
        let size = members.reduce(0) { $0 + $1.member.count + 8 }
        return KeyOperation(.readModifyWrite, payloadSize: size, traits: .mayBeRedundant) {
            input throws(CommandFailure) in
            let set = try input.sortedSet() ?? .empty
            return increments ? try increment(members[0], in: set) : assign(members, in: set)
        }
    }

    private func allows(_ score: Double, replacing old: Double?) -> Bool {
        guard let old else { return !onlyExisting }
        return !(onlyNew || onlyGreater && score <= old || onlyLess && score >= old)
    }

    private func increment(_ amount: ScoredMember, in set: SortedSetView) throws(CommandFailure)
        -> Outcome
    {
        let old = set.score(of: amount.member)
        let score = old.map { $0 + amount.score } ?? amount.score
        guard allows(score, replacing: old) else { return Outcome(.null) }
        guard !score.isNaN else {
            throw CommandFailure("ERR resulting score is not a number (NaN)")
        }
        let edit = SortedSetEdit.increment(amount.member, by: amount.score.asStoredScore)
        return Outcome(.double(score), .edit(.sortedSet([edit])))
    }

    /// A score that does not change is written too, so that it wins over a concurrent removal.
    private func assign(_ members: [ScoredMember], in set: SortedSetView) -> Outcome {
        // A command may name a member twice.
        var assigned: [[UInt8]: Double] = [:]
        var edits: [SortedSetEdit] = []
        var (count, isRedundant) = (Int64(0), true)
        for new in members {
            let old = assigned[new.member] ?? set.score(of: new.member)
            guard allows(new.score, replacing: old) else { continue }
            if old == nil || countsChanges && old != new.score { count += 1 }
            if old != new.score { isRedundant = false }
            if members.count > 1 { assigned[new.member] = new.score }
            edits.append(.set(new.member, score: new.score.asStoredScore))
        }
        guard !edits.isEmpty else { return Outcome(.integer(0)) }
        return Outcome(.integer(count), .edit(.sortedSet(edits)), isRedundant: isRedundant)
    }
}

extension Double {
    /// Negative zero is stored as zero, as in Redis' small sorted sets.
    var asStoredScore: Double { self == 0 ? 0 : self }
}
