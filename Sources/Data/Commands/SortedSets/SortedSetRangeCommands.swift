internal import MartletObjects
internal import MartletRESP

/// Commands that read, count, remove or copy a range of a sorted set.
enum SortedSetRangeCommands {
    private static let type = SortedSetCommands.type
    private static let perMember = "O(log N + M) for M members in the range"

    static let all: [CommandSpec] = [
        CommandSpec(
            "zrange", arity: -4, type: type, since: "1.2.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: perMember,
            summary: "Get the members in a rank, score or lexicographical range",
            run: read(nil)),
        CommandSpec(
            "zrevrange", arity: -4, type: type, since: "1.2.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: perMember,
            summary: "Get the members in a range of ranks, in descending order",
            deprecation: Deprecation(since: "6.2.0", replacement: "`ZRANGE ... REV`"),
            run: read((.rank, isReversed: true))),
        CommandSpec(
            "zrangebyscore", arity: -4, type: type, since: "1.0.5", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: perMember,
            summary: "Get the members in a range of scores",
            deprecation: Deprecation(since: "6.2.0", replacement: "`ZRANGE ... BYSCORE`"),
            run: read((.score, isReversed: false))),
        CommandSpec(
            "zrevrangebyscore", arity: -4, type: type, since: "2.2.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: perMember,
            summary: "Get the members in a range of scores, in descending order",
            deprecation: Deprecation(since: "6.2.0", replacement: "`ZRANGE ... BYSCORE REV`"),
            run: read((.score, isReversed: true))),
        CommandSpec(
            "zrangebylex", arity: -4, type: type, since: "2.8.9", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: perMember,
            summary: "Get the members in a lexicographical range",
            deprecation: Deprecation(since: "6.2.0", replacement: "`ZRANGE ... BYLEX`"),
            run: read((.member, isReversed: false))),
        CommandSpec(
            "zrevrangebylex", arity: -4, type: type, since: "2.8.9", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: perMember,
            summary: "Get the members in a lexicographical range, in descending order",
            deprecation: Deprecation(since: "6.2.0", replacement: "`ZRANGE ... BYLEX REV`"),
            run: read((.member, isReversed: true))),
        CommandSpec(
            "zrangestore", arity: -5, type: type, since: "6.2.0", flags: [.write, .denyoom],
            keys: [KeySpec(at: 1, [.overwrite, .update]), KeySpec(at: 2, [.readOnly, .access])],
            complexity: perMember,
            summary: "Copy a range of a sorted set to another key",
            run: .plan(store)),
        CommandSpec(
            "zcount", arity: 4, type: type, since: "2.0.0", flags: [.readonly, .fast],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N)",
            summary: "Count the members in a range of scores",
            run: count(.score)),
        CommandSpec(
            "zlexcount", arity: 4, type: type, since: "2.8.9", flags: [.readonly, .fast],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            complexity: "O(log N)",
            summary: "Count the members in a lexicographical range",
            run: count(.member)),
        CommandSpec(
            "zremrangebyrank", arity: 4, type: type, since: "2.0.0", flags: [.write],
            keys: [KeySpec(at: 1, [.readWrite, .delete])],
            complexity: perMember,
            summary: "Remove the members in a range of ranks",
            run: remove(.rank)),
        CommandSpec(
            "zremrangebyscore", arity: 4, type: type, since: "1.2.0", flags: [.write],
            keys: [KeySpec(at: 1, [.readWrite, .delete])],
            complexity: perMember,
            summary: "Remove the members in a range of scores",
            run: remove(.score)),
        CommandSpec(
            "zremrangebylex", arity: 4, type: type, since: "2.8.9", flags: [.write],
            keys: [KeySpec(at: 1, [.readWrite, .delete])],
            complexity: perMember,
            summary: "Remove the members in a lexicographical range",
            run: remove(.member)),
        CommandSpec(
            "martlet.zrange", arity: -4, type: type, since: "0.2.0", flags: [.readonly],
            keys: [KeySpec(at: 1, [.readOnly, .access])],
            summary: "Get the members and scores that ZRANGESTORE stores",
            isInternal: true,
            run: read(nil, isForStore: true)),
    ]

    private static func read(
        _ form: (kind: SortedSetRange.Kind, isReversed: Bool)?, isForStore: Bool = false
    ) -> CommandImplementation {
        .key { arguments throws(CommandFailure) in
            let query = try SortedSetQuery(arguments, form: form, isForStore: isForStore)
            let operation = KeyOperation(.read) { input throws(CommandFailure) in
                let set = try input.sortedSet() ?? .empty
                if !isForStore, set.count > 1024 {
                    try input.checkReply(elements: query.ranks(in: set).count)
                }
                if !isForStore { try input.checkReply(bytes: set.size(of: query.ranks(in: set))) }
                if isForStore { try input.checkCopy(elements: query.ranks(in: set).count) }
                let members = query.members(of: set)
                return Outcome(Reply(members, withScores: query.withScores || isForStore))
            }
            if isForStore {
                return operation.processing { try query.ranks(in: $0.sortedSet() ?? .empty).count }
            }
            return operation.streaming { input in
                guard let set = try input.sortedSet() else { return nil }
                return ReplyElements(
                    query.ranks(in: set), isReversed: query.isReversed, size: set.size
                ) {
                    let members = set.members(in: $0)
                    return Reply(
                        query.isReversed ? members.reversed() : members,
                        withScores: query.withScores)
                }
            }
        }
    }

    private static func store(_ arguments: any RequestArguments) throws(CommandFailure)
        -> any MultiKeyCommand
    {
        // Invalid arguments are refused without asking the source's replicas.
        let source = ArgumentList(arguments.arguments(from: 1))
        _ = try SortedSetQuery(source, form: nil, isForStore: true)
        let query = Operation("martlet.zrange", arguments: source.arguments(from: 2))
        return SortedSetStore(
            KeyRequest(key: arguments.argument(2), operation: query), at: arguments.argument(1))
    }

    private static func count(_ kind: SortedSetRange.Kind) -> CommandImplementation {
        .key { arguments throws(CommandFailure) in
            let range = try SortedSetRange(kind, arguments)
            return KeyOperation(.read, workload: .constant) { input throws(CommandFailure) in
                Outcome(.integer(Int64(range.ranks(in: try input.sortedSet() ?? .empty).count)))
            }
        }
    }

    private static func remove(_ kind: SortedSetRange.Kind) -> CommandImplementation {
        .key { arguments throws(CommandFailure) in
            let range = try SortedSetRange(kind, arguments)
            return KeyOperation(.readModifyWrite) { input throws(CommandFailure) in
                let set = try input.sortedSet() ?? .empty
                let ranks = range.ranks(in: set)
                try input.checkRemoval(elements: ranks.count)
                let members = set.members(in: ranks).map(\.member)
                return Outcome(.integer(Int64(members.count)), .removal(ofScored: members))
            }.processing { try range.ranks(in: $0.sortedSet() ?? .empty).count }
        }
    }
}

/// Runs a query that replies with members and scores, and replaces a key by the result.
struct SortedSetStore: MultiKeyCommand {
    private let query: KeyRequest
    private let destination: [UInt8]
    /// The size of the result, once it is being written.
    private var count: Int?

    init(_ query: KeyRequest, at destination: [UInt8]) {
        self.query = query
        self.destination = destination
    }

    func elementCount(given replies: [Reply]) -> Int {
        if case .pairs(let items) = replies.first { items.count / 2 } else { 0 }
    }

    mutating func advance(_ replies: [Reply]) -> MultiKeyPlan.Step {
        if let count { return .finished(.integer(Int64(count))) }
        guard let members = replies.first?.scoredMembers else { return .requests([query]) }
        count = members.count
        return .each([destination], .store(.sortedSet(members)))
    }
}
