internal import MartletRESP

/// Pops that wait for an element.
enum BlockingCommands {
    private static let popAccess: KeyAccess = [.readWrite, .access, .delete]
    private static let sources = [KeySpec(from: 1, last: -2, step: 1, popAccess)]
    private static let move = [KeySpec(at: 1, popAccess), KeySpec(at: 2, [.readWrite, .insert])]

    static let onLists: [CommandSpec] = [
        CommandSpec(
            "blpop", arity: -3, type: ListCommands.type, since: "2.0.0",
            flags: [.write, .blocking], keys: sources, complexity: "O(1) per key",
            summary: "Pop the head of the first non-empty list, or block until there is one",
            run: .plan { arguments throws(CommandFailure) in try pop(arguments, .left) }),
        CommandSpec(
            "brpop", arity: -3, type: ListCommands.type, since: "2.0.0",
            flags: [.write, .blocking], keys: sources, complexity: "O(1) per key",
            summary: "Pop the tail of the first non-empty list, or block until there is one",
            run: .plan { arguments throws(CommandFailure) in try pop(arguments, .right) }),
        CommandSpec(
            "blmpop", arity: -5, type: ListCommands.type, since: "7.0.0",
            flags: [.write, .blocking, .movableKeys], keys: [KeySpec(countAt: 2, popAccess)],
            complexity: "O(1) per key and per element",
            summary: "Pop elements from the first non-empty list, or block until there is one",
            run: .plan { arguments throws(CommandFailure) in
                try popMany(arguments, ends: MultiPop.End.ofLists)
            }),
        CommandSpec(
            "blmove", arity: 6, type: ListCommands.type, since: "6.2.0",
            flags: [.write, .denyoom, .blocking], keys: move, complexity: "O(1)",
            summary: "Move an element from one list to another, or block until there is one",
            run: .plan { arguments throws(CommandFailure) in
                try move(
                    arguments, from: ListEnd(arguments.keyword(3)),
                    to: ListEnd(arguments.keyword(4)))
            }),
        CommandSpec(
            "brpoplpush", arity: 4, type: ListCommands.type, since: "2.2.0",
            flags: [.write, .denyoom, .blocking], keys: move, complexity: "O(1)",
            summary: "Move the tail of one list to the head of another, blocking if it is empty",
            deprecation: Deprecation(since: "6.2.0", replacement: "`BLMOVE ... RIGHT LEFT`"),
            run: .plan { arguments throws(CommandFailure) in
                try move(arguments, from: .right, to: .left)
            }),
    ]

    static let onSortedSets: [CommandSpec] = [
        CommandSpec(
            "bzpopmin", arity: -3, type: SortedSetCommands.type, since: "5.0.0",
            flags: [.write, .blocking, .fast], keys: sources,
            complexity: "O(1) per key",
            summary: "Pop the lowest-scoring member of the first non-empty sorted set, or block",
            run: .plan { arguments throws(CommandFailure) in try pop(arguments, .min) }),
        CommandSpec(
            "bzpopmax", arity: -3, type: SortedSetCommands.type, since: "5.0.0",
            flags: [.write, .blocking, .fast], keys: sources,
            complexity: "O(1) per key",
            summary:
                "Pop the highest-scoring member of the first non-empty sorted set, or block",
            run: .plan { arguments throws(CommandFailure) in try pop(arguments, .max) }),
        CommandSpec(
            "bzmpop", arity: -5, type: SortedSetCommands.type, since: "7.0.0",
            flags: [.write, .blocking, .movableKeys], keys: [KeySpec(countAt: 2, popAccess)],
            complexity: "O(1) per key and per member",
            summary: "Pop members from the first non-empty sorted set, or block until there is one",
            run: .plan { arguments throws(CommandFailure) in
                try popMany(arguments, ends: MultiPop.End.ofSortedSets)
            }),
    ]

    private static func pop(_ arguments: any RequestArguments, _ end: MultiPop.End)
        throws(CommandFailure) -> BlockingPop
    {
        let last = arguments.argumentCount - 1
        let pop = MultiPop(keys: (1..<last).map { arguments.argument($0) }, from: end, count: 1)
        return try BlockingPop(pop, isFlat: true, timeout: arguments.argument(last))
    }

    private static func popMany(_ arguments: any RequestArguments, ends: [MultiPop.End])
        throws(CommandFailure) -> BlockingPop
    {
        let pop = try MultiPop(arguments, countAt: 2, ends: ends)
        return try BlockingPop(pop, isFlat: false, timeout: arguments.argument(1))
    }

    private static func move(_ arguments: any RequestArguments, from: ListEnd, to: ListEnd)
        throws(CommandFailure) -> BlockingMove
    {
        try BlockingMove(
            arguments.argument(1), arguments.argument(2), ends: (from, to),
            timeout: arguments.argument(arguments.argumentCount - 1))
    }
}
