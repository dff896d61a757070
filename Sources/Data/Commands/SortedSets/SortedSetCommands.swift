internal import MartletEssentials
internal import MartletObjects
internal import MartletRESP

/// Commands on sorted sets: those on single members, the pops and the scan are here.
enum SortedSetCommands {
    static let type = (group: CommandGroup.sortedSet, category: CommandCategories.sortedSet)
    static let all = ScoreUpdate.all + members + SortedSetRangeCommands.all + SortedSetAlgebra.all

    private static let members: [CommandSpec] = [
        CommandSpec(
            "zrem", arity: -3, type: type, since: "1.2.0", flags: [.write, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .delete])],
            complexity: "O(log N) per member",
            summary: "Remove members from a sorted set",
            run: .key(remove)),
        CommandSpec(
            "zcard", arity: 2, type: type, since: "1.2.0", flags: [.readonly, .fast],
            keys: [KeySpec(at: 1, [.readOnly])],
            complexity: "O(1)",
            summary: "Count the members of a sorted set",
            run: .key(cardinality)),
        CommandSpec(
            "zscore", arity: 3, type: type, since: "1.2.0", flags: [.readonly, .fast],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N)",
            summary: "Get the score of a member",
            run: .key(score)),
        CommandSpec(
            "zmscore", arity: -3, type: type, since: "6.2.0", flags: [.readonly, .fast],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N) per member",
            summary: "Get the scores of several members",
            run: .key(scores)),
        CommandSpec(
            "zrank", arity: -3, type: type, since: "2.0.0", flags: [.readonly, .fast],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N)",
            summary: "Get the rank of a member, counted from the lowest score",
            run: .key { arguments throws(CommandFailure) in try rank(arguments, isReversed: false) }
        ),
        CommandSpec(
            "zrevrank", arity: -3, type: type, since: "2.0.0", flags: [.readonly, .fast],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N)",
            summary: "Get the rank of a member, counted from the highest score",
            run: .key { arguments throws(CommandFailure) in
                try rank(arguments, isReversed: true)
            }),
        CommandSpec(
            "zpopmin", arity: -2, type: type, since: "5.0.0", flags: [.write, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .access, .delete])],
            complexity: "O(log N) per member",
            summary: "Pop the members with the lowest scores",
            run: .key { arguments throws(CommandFailure) in try pop(arguments, highest: false) }),
        CommandSpec(
            "zpopmax", arity: -2, type: type, since: "5.0.0", flags: [.write, .fast],
            keys: [KeySpec(at: 1, [.readWrite, .access, .delete])],
            complexity: "O(log N) per member",
            summary: "Pop the members with the highest scores",
            run: .key { arguments throws(CommandFailure) in try pop(arguments, highest: true) }),
        CommandSpec(
            "zmpop", arity: -4, type: type, since: "7.0.0", flags: [.write, .movableKeys],
            keys: [KeySpec(countAt: 1, [.readWrite, .access, .delete])],
            complexity: "O(1) per key tried, and O(log N) per member",
            summary: "Pop members from the first non-empty sorted set",
            run: .plan { arguments throws(CommandFailure) in
                try MultiPop(arguments, countAt: 1, ends: MultiPop.End.ofSortedSets)
            }),
        CommandSpec(
            "zrandmember", arity: -2, type: type, since: "6.2.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output"],
            complexity: "O(log N) per member",
            summary: "Pick members of a sorted set at random",
            run: .key(randomMembers)),
        CommandSpec(
            "zscan", arity: -3, type: type, since: "2.8.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            tips: ["nondeterministic_output"],
            complexity: "O(log N + M) for a page of M members",
            summary: "Get the next page of the members and scores of a sorted set",
            run: .key(scan)),
    ]

    private static func remove(_ arguments: ArgumentList) -> KeyOperation {
        let members = arguments.arguments(from: 2)
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            let set = try input.sortedSet() ?? .empty
            var seen = Set<[UInt8]>()
            let present = members.filter { set.score(of: $0) != nil && seen.insert($0).inserted }
            return Outcome(.integer(Int64(present.count)), .removal(ofScored: present))
        }
    }

    private static func cardinality(_: ArgumentList) -> KeyOperation {
        KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            Outcome(.integer(Int64(try input.sortedSet()?.count ?? 0)))
        }
    }

    private static func score(_ arguments: ArgumentList) -> KeyOperation {
        let member = arguments.argument(2)
        return KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
            Outcome(try input.sortedSet()?.score(of: member).map(Reply.double) ?? .null)
        }
    }

    private static func scores(_ arguments: ArgumentList) -> KeyOperation {
        lookUp(arguments) { $0.map(Reply.double) ?? .null }
    }

    /// Replies for each member from the third argument on, given its score or nil.
    static func lookUp(_ arguments: ArgumentList, reply: @escaping @Sendable (Double?) -> Reply)
        -> KeyOperation
    {
        let members = arguments.arguments(from: 2)
        return KeyOperation(.read, workload: WorkEstimate(fixed: 128 * members.count)) {
            input throws(CommandFailure) in
            let set = try input.sortedSet() ?? .empty
            return Outcome(.array(members.map { reply(set.score(of: $0)) }))
        }
    }

    private static func rank(_ arguments: ArgumentList, isReversed: Bool) throws(CommandFailure)
        -> KeyOperation
    {
        let (member, withScore) = (arguments.argument(2), arguments.argumentCount > 3)
        guard arguments.argumentCount <= 4 else {
            throw CommandTable.spec(CommandID(named: isReversed ? "zrevrank" : "zrank"))
                .arityFailure
        }
        guard !withScore || arguments.keyword(3) == "withscore" else { throw .syntax }
        return KeyOperation(.read, workload: .constant) {
            input throws(CommandFailure) in
            guard let set = try input.sortedSet(), let rank = set.rank(of: member) else {
                return Outcome(withScore ? .nullArray : .null)
            }
            let place = Reply.number(isReversed ? set.count - 1 - rank : rank)
            return Outcome(
                withScore ? .array([place, .double(set.member(at: rank).score)]) : place)
        }
    }

    private static func pop(_ arguments: ArgumentList, highest: Bool) throws(CommandFailure)
        -> KeyOperation
    {
        guard arguments.argumentCount <= 3 else { throw .syntax }
        let count = arguments.argumentCount == 3 ? try arguments.count(at: 2) : nil
        return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
            let set = try input.sortedSet() ?? .empty
            let taken = min(count ?? 1, set.count)
            try input.checkReply(elements: taken)
            let ranks = highest ? set.count - taken..<set.count : 0..<taken
            try input.checkReply(bytes: set.size(of: ranks))
            var members = set.members(in: ranks)
            if highest { members.reverse() }
            // Without a count the pair is flat in RESP3 too.
            let items = members.flatMap(\.replyItems)
            return Outcome(
                count == nil ? .array(items) : .pairs(items),
                .removal(ofScored: members.map(\.member)))
        }
    }

    private static func randomMembers(_ arguments: ArgumentList) throws(CommandFailure)
        -> KeyOperation
    {
        let picks = try RandomPicks(arguments, option: "withscores")
        return KeyOperation(.read, workload: picks?.workload ?? .readsElements(1)) {
            input throws(CommandFailure) in
            let set = try input.sortedSet() ?? .empty
            var random = input.makeRandom()
            guard let picks else {
                let rank = (0..<set.count).randomElement(using: &random)
                return Outcome(rank.map { .bulk(set.member(at: $0).member) } ?? .null)
            }
            let members = try picks.elements(
                size: set.count, input, at: set.member(at:), bytes: \.member.count)
            return Outcome(Reply(members, withScores: picks.hasOption))
        }
    }

    private static func scan(_ arguments: ArgumentList) throws(CommandFailure) -> KeyOperation {
        let scan = try ElementScan(arguments)
        return KeyOperation(.read) { input throws(CommandFailure) in
            let set = try input.sortedSet() ?? .empty
            // As in Redis, a set that fits one page comes in order.
            let page = { (cursor: UInt64, count: Int) in
                cursor == 0 && count >= set.count && input.size <= input.replySizeMax
                    ? ElementPage(elements: set.members(in: 0..<set.count), cursor: 0)
                    : set.scan(from: cursor, count: count)
            }
            let reply = try scan.reply(size: set.count, page: page, name: \.member) {
                [.bulk($0.member), .bulk($0.score.replyText)]
            }
            return Outcome(reply)
        }
    }
}

extension ScoredMember {
    fileprivate var replyItems: [Reply] { [.bulk(member), .double(score)] }
}

extension Reply {
    init(_ members: [ScoredMember], withScores: Bool) {
        self =
            withScores
            ? .pairs(members.flatMap(\.replyItems)) : .array(members.map { .bulk($0.member) })
    }

    /// The members of a reply with scores.
    var scoredMembers: [ScoredMember] {
        guard case .pairs(let items) = self else { return [] }
        return stride(from: 1, to: items.count, by: 2).compactMap { index in
            guard case .bulk(let member) = items[index - 1], case .double(let score) = items[index]
            else { return nil }
            return ScoredMember(member: member, score: score)
        }
    }
}

extension Mutation {
    /// Removes members of a sorted set; nil if there are none.
    static func removal(ofScored members: [[UInt8]]) -> Mutation? {
        members.isEmpty ? nil : .edit(.sortedSet(members.map { .remove($0) }))
    }
}
