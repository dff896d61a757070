internal import MartletObjects
internal import MartletRESP

/// The union, intersection or difference of sorted sets and sets, whose members have the score 1.
///
/// It first asks for the size of each source. That checks all types before any option, as in Redis,
/// and lets it combine the sources from the smallest up, on which Redis' rounding depends, without
/// holding them all in memory. An intersection or difference does not read a source that is much
/// larger than its result so far, but looks up the result's members there.
struct SortedSetAlgebra: MultiKeyCommand {
    private static let type = SortedSetCommands.type
    private static let cost = "O(N + M log M) for N members in the sources and M in the result"

    static let all: [CommandSpec] = [
        CommandSpec(
            "zunion", arity: -3, type: type, since: "6.2.0", flags: [.readonly, .movableKeys],
            keys: [KeySpec(countAt: 1, [.readOnly, .access])],
            complexity: cost,
            summary: "Get the members that are in any of several sorted sets",
            run: plan("zunion", .union, .members)),
        CommandSpec(
            "zunionstore", arity: -4, type: type, since: "2.0.0",
            flags: [.write, .denyoom, .movableKeys],
            keys: [
                KeySpec(at: 1, [.overwrite, .update]), KeySpec(countAt: 2, [.readOnly, .access]),
            ],
            complexity: cost,
            summary: "Store the members that are in any of several sorted sets",
            run: plan("zunionstore", .union, .stored)),
        CommandSpec(
            "zinter", arity: -3, type: type, since: "6.2.0", flags: [.readonly, .movableKeys],
            keys: [KeySpec(countAt: 1, [.readOnly, .access])],
            complexity: cost,
            summary: "Get the members that are in all of several sorted sets",
            run: plan("zinter", .intersection, .members)),
        CommandSpec(
            "zinterstore", arity: -4, type: type, since: "2.0.0",
            flags: [.write, .denyoom, .movableKeys],
            keys: [
                KeySpec(at: 1, [.overwrite, .update]), KeySpec(countAt: 2, [.readOnly, .access]),
            ],
            complexity: cost,
            summary: "Store the members that are in all of several sorted sets",
            run: plan("zinterstore", .intersection, .stored)),
        CommandSpec(
            "zintercard", arity: -3, type: type, since: "7.0.0", flags: [.readonly, .movableKeys],
            keys: [KeySpec(countAt: 1, [.readOnly, .access])],
            complexity: "O(N) for N members in the sources",
            summary: "Count the members that are in all of several sorted sets",
            run: plan("zintercard", .intersection, .count)),
        CommandSpec(
            "zdiff", arity: -3, type: type, since: "6.2.0", flags: [.readonly, .movableKeys],
            keys: [KeySpec(countAt: 1, [.readOnly, .access])],
            complexity: cost,
            summary: "Get the members of a sorted set that are in none of the others",
            run: plan("zdiff", .difference, .members)),
        CommandSpec(
            "zdiffstore", arity: -4, type: type, since: "6.2.0",
            flags: [.write, .denyoom, .movableKeys],
            keys: [
                KeySpec(at: 1, [.overwrite, .update]), KeySpec(countAt: 2, [.readOnly, .access]),
            ],
            complexity: cost,
            summary: "Store the members of a sorted set that are in none of the others",
            run: plan("zdiffstore", .difference, .stored)),
        CommandSpec(
            "martlet.zcard", arity: 2, type: type, since: "0.2.0", flags: [.readonly, .fast],
            keys: [KeySpec(at: 1, [.readOnly])],
            summary: "Count the members of a sorted set or a set",
            isInternal: true,
            run: .key(cardinality)),
    ]

    private enum Output: Sendable { case members, stored, count }

    private enum Stage: Sendable {
        case new, measuring, reading, sorting
        /// The next source is asked for its type, and then for these members.
        case typing
        case probing([[UInt8]])
        case storing(count: Int)
    }

    /// Decoding and hashing so many bytes costs about as much as one short member.
    private static let bytesPerMember = 256
    /// A smaller source is read in less time than the extra step takes.
    private static let probedSizeMin = 128

    private let output: Output
    private let sources: [[UInt8]]
    private let destination: [UInt8]?
    private var weights: [Double]
    private var withScores = false
    /// 0 for none.
    private var limit = 0
    private var invalidOption: CommandFailure?

    private var stage = Stage.new
    private var reader = ValueReader([])
    /// The sources that are still to be read, in their order.
    private var unread: ArraySlice<(key: [UInt8], weight: Double, size: Int)> = []
    private var budget: SourceBudget
    private var combination: ScoreCombination
    private var result: [ScoredMember] = []
    private var sort = IncrementalSort(count: 0)

    private static func plan(_ name: String, _ kind: ScoreCombination.Kind, _ output: Output)
        -> CommandImplementation
    {
        .plan { arguments throws(CommandFailure) in
            try SortedSetAlgebra(name, kind, output, arguments)
        }
    }

    private static func cardinality(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            if case .set(let set) = input.contents { return Outcome(.integer(Int64(set.count))) }
            return Outcome(.integer(Int64(try input.sortedSet()?.count ?? 0)))
        }
    }

    private init(
        _ name: String, _ kind: ScoreCombination.Kind, _ output: Output,
        _ arguments: any RequestArguments
    ) throws(CommandFailure) {
        let first = output == .stored ? 3 : 2
        let count = Int(try arguments.requiredInteger(first - 1))
        guard count >= 1 else {
            throw CommandFailure("ERR at least 1 input key is needed for '\(name)' command")
        }
        guard count <= arguments.argumentCount - first else { throw .syntax }
        self.output = output
        sources = (first..<first + count).map { arguments.argument($0) }
        destination = output == .stored ? arguments.argument(1) : nil
        weights = [Double](repeating: 1, count: count)
        budget = SourceBudget(keys: kind == .difference ? [] : sources)
        combination = ScoreCombination(kind)
        if kind == .union, output == .members {
            combination.replyBudget = ReplyBudget(sizeMax: arguments.replySizeMax)
        }
        do {
            try readOptions(arguments, from: first + count)
        } catch {
            invalidOption = error
        }
    }

    private mutating func readOptions(_ arguments: any RequestArguments, from first: Int)
        throws(CommandFailure)
    {
        let combinesScores = combination.kind != .difference && output != .count
        var index = first
        while index < arguments.argumentCount {
            let option = arguments.keyword(index)
            index += 1
            let rest = arguments.argumentCount - index
            switch option {
            case "weights" where combinesScores && rest >= sources.count:
                let failure = CommandFailure("ERR weight value is not a float")
                for source in sources.indices {
                    weights[source] = try arguments.requiredDouble(index + source, or: failure)
                }
                index += sources.count
            case "aggregate" where combinesScores && rest >= 1:
                combination.aggregate = try ScoreCombination.Aggregate(arguments.keyword(index))
                index += 1
            case "withscores" where output == .members: withScores = true
            case "limit" where output == .count && rest >= 1:
                limit = try arguments.count(at: index, "LIMIT can't be negative")
                index += 1
            default: throw .syntax
            }
        }
    }

    func elementCount(given replies: [Reply]) -> Int {
        switch stage {
        case .reading:
            unread.prefix(replies.count).reduce(combination.slotCount) { $0 + $1.size }
                + ValueReader.size(of: replies) / Self.bytesPerMember
        case .typing, .probing: combination.slotCount
        case .new, .measuring, .sorting, .storing: 0
        }
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        do throws(CommandFailure) {
            switch stage {
            case .new:
                stage = .measuring
                return .each(sources, Operation("martlet.zcard"))
            case .measuring:
                if let invalidOption { throw invalidOption }
                try schedule(
                    sizes: replies.map { if case .integer(let size) = $0 { Int(size) } else { 0 } })
            case .reading:
                for reply in replies where !combination.staysEmpty {
                    let (source, value) = (unread.removeFirst(), try reader.value(in: reply))
                    try budget.spend(bytes: value?.storedSize ?? 0, on: source.key)
                    try combination.add(value, weight: source.weight)
                }
            case .typing: return try probe(isSet: replies[0] == .simple("set"))
            case .probing(let members):
                let found = Self.members(members, in: replies[0])
                try combination.add(.sortedSet(found), weight: unread.removeFirst().weight)
                stage = .reading
            case .sorting: return sortResult()
            case .storing(let count): return .finished(.integer(Int64(count)))
            }
        } catch {
            return .finished(.error(error.text))
        }
        guard !combination.staysEmpty, let source = unread.first else { return finish() }
        guard !isProbed(source.size) else {
            reader.skip()
            stage = .typing
            return .each([source.key], Operation("TYPE"))
        }
        return reader.next(keysMax: nextKeyCount) ?? finish()
    }

    /// Whether a source of this size is asked only for the members of the result.
    private func isProbed(_ size: Int) -> Bool {
        let count = combination.hasSource ? combination.count : unread.first?.size ?? 0
        return combination.kind != .union && size >= Self.probedSizeMin && size > 2 * count
    }

    private mutating func probe(isSet: Bool) throws(CommandFailure) -> MultiKeyPlan.Step {
        let members = combination.members.map(\.member)
        try budget.spend(bytes: Value.set(members).storedSize)
        stage = .probing(members)
        let operation = Operation(isSet ? "SMISMEMBER" : "ZMSCORE", arguments: members)
        return .each(unread.prefix(1).map(\.key), operation)
    }

    /// Those of the members that a source has, by its reply to `probe`.
    private static func members(_ asked: [[UInt8]], in reply: Reply) -> [ScoredMember] {
        guard case .array(let items) = reply else { return [] }
        return zip(asked, items).compactMap { member, item in
            if case .double(let score) = item { return ScoredMember(member: member, score: score) }
            return item == .integer(1) ? ScoredMember(member: member, score: 1) : nil
        }
    }

    /// The sources come from the smallest up, so those read so far say little about the next.
    private var nextKeyCount: Int {
        var (keys, members) = (0, 0)
        for source in unread.prefix(SourceBudget.keysAtOnceMax) {
            guard members < SourceBudget.elementsAtOnceMax, !isProbed(source.size) else { break }
            keys += 1
            members += source.size
        }
        return keys
    }

    private mutating func schedule(sizes: [Int]) throws(CommandFailure) {
        if combination.kind == .union { try SourceBudget.check(elements: sizes.reduce(0, +)) }
        var order = Array(sources.indices)
        // The sort is stable.
        if combination.kind != .difference { order.sort { sizes[$0] < sizes[$1] } }
        if combination.kind != .union, sizes[order[0]] == 0 { order = [] }
        order.removeAll { sizes[$0] == 0 }
        reader = ValueReader(order.map { sources[$0] })
        unread = order.map { (key: sources[$0], weight: weights[$0], size: sizes[$0]) }[...]
        stage = .reading
    }

    private mutating func finish() -> MultiKeyPlan.Step {
        let members = combination.members
        if let destination {
            stage = .storing(count: members.count)
            // The last step runs on the loop, and so must have nothing to free.
            combination = ScoreCombination(combination.kind)
            let stored = members.map {
                ScoredMember(member: $0.member, score: $0.score.asStoredScore)
            }
            return .each([destination], .store(.sortedSet(stored)))
        }
        guard output == .count else {
            (result, sort, stage) = (members, IncrementalSort(count: members.count), .sorting)
            return sortResult()
        }
        return .finished(.integer(Int64(limit > 0 ? min(limit, members.count) : members.count)))
    }

    private mutating func sortResult() -> MultiKeyPlan.Step {
        let members = result
        guard sort.advance(by: { members[$0] < members[$1] }) else { return .later }
        return .finished(Reply(sort.order.map { members[$0] }, withScores: withScores))
    }
}
